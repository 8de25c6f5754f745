"""Every reader of a deployment stops at the same limits on expansion."""

import json
from pathlib import Path

import pytest

from natslab._util.expansion import MAX_NESTING, MAX_TOTAL_SIZE, MAX_TOTAL_VALUES, MAX_VALUE_SIZE
from natslab.errors import LabError
from tests.kit.systems import needs_links


def service(**options):
    return json.dumps({"services": {"a": {"image": "nats:alpine", **options}}})


def lines(pairs, prefix=""):
    return "".join(f"{prefix}{name}={value}\n" for name, value in pairs)


def pod(pairs):
    env = [{"name": name, "value": value.replace("{", "(").replace("}", ")")} for name, value in pairs]
    return json.dumps({"kind": "Pod", "spec": {"containers": [{"image": "nats", "env": env}]}})


def script(pairs):
    return ["sh", "-c", "nats-server " + " ".join(f"-l {value}" for _, value in pairs).replace("$", "$$")]


DOUBLING = [("V0", "x"), *((f"V{n + 1}", f"${{V{n}}}" * 2) for n in range(19))]  # V19 has 512 KB
READERS = {
    ".env": lambda more: {"f.yaml": service(), ".env": lines(DOUBLING + more)},
    "env_file": lambda more: {"f.yaml": service(env_file="e"), "e": lines(DOUBLING + more)},
    "compose": lambda more: {"f.yaml": service(environment=dict(more)), ".env": lines(DOUBLING)},
    "ARG": lambda more: {"f.yaml": service(build="."), "Dockerfile": lines(DOUBLING + more, "ARG ")},
    "ENV": lambda more: {"f.yaml": service(build="."), "Dockerfile": lines(DOUBLING + more, "ENV ")},
    "shell": lambda more: {"f.yaml": service(env_file="e", command=script(more)), "e": lines(DOUBLING)},
    "pod": lambda more: {"f.yaml": pod(DOUBLING + more)},
}
EXCESSES = {
    MAX_VALUE_SIZE: [("LARGE", "${V19}" * 3)],
    MAX_TOTAL_SIZE: [(f"COPY{n}", "${V19}") for n in range(40)],
    MAX_NESTING: [("DEEP", "${UNSET:-" * 1000 + "}" * 1000)],
}


@pytest.mark.parametrize(
    ("reader", "limit"),
    [(reader, limit) for reader in READERS for limit in EXCESSES if (reader, limit) != ("pod", MAX_NESTING)],
)
def test_reader_refuses_expansion_beyond_the_limit(write, read, reader, limit):
    for name, text in READERS[reader](EXCESSES[limit]).items():
        write(name, text)
    with pytest.raises(LabError, match=f"{limit:,}"):
        read("f.yaml")


@pytest.mark.slow
def test_files_of_different_formats_share_the_total(write, read):
    write(".env", lines(DOUBLING + EXCESSES[MAX_TOTAL_SIZE][:29]))
    config = write("b.conf", f"TEXT: {'x' * 100_000}\n" + "log_file: $TEXT\n" * 10)
    compose = write("f.yaml", service())
    assert read(compose).names + read(config).names == ("a", "b")
    mounting = write("g.yaml", service(volumes=["./b.conf:/b.conf"], command="-c /b.conf"))
    for files in ([compose, config], [mounting]):
        with pytest.raises(LabError, match=f"{MAX_TOTAL_SIZE:,}"):
            read(*files)


def test_stages_cannot_multiply_variables(write, read):
    variables = lines(((f"V{n}", "") for n in range(1000)), "ENV ")
    write("Dockerfile", f"FROM nats AS a\n{variables}" + "FROM a\n" * 1000)
    with pytest.raises(LabError, match=f"{MAX_TOTAL_VALUES:,}"):
        read(write("f.yaml", service(build=".")))


def test_text_that_expands_to_nothing_still_counts(write, read):
    document = json.loads(service(configs=["c"] * 400))
    document["configs"] = {"c": {"content": f"${{{'X' * 50_000}:-}}"}}
    with pytest.raises(LabError, match=f"{MAX_TOTAL_SIZE:,}"):
        read(write("f.yaml", json.dumps(document)))


def test_each_mount_of_a_volume_counts(write, read):
    container = {"image": "nats", "volumeMounts": [{"name": "v", "mountPath": "/a"}] * 400}
    spec = {"containers": [container], "volumes": [{"name": "v", "secret": {"secretName": "x" * 50_000}}]}
    with pytest.raises(LabError, match=f"{MAX_TOTAL_SIZE:,}"):
        read(write("f.yaml", json.dumps({"kind": "Pod", "spec": spec})))


@needs_links
def test_wildcards_cannot_multiply_through_links(write, read):
    for name in "ab":
        Path(name).symlink_to(".")
    write("Dockerfile", f"FROM nats\nCOPY {'*/' * 15}none /")
    with pytest.raises(LabError, match=f"{MAX_TOTAL_VALUES:,}"):
        read(write("f.yaml", service(build=".")))
