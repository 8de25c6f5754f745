"""Compose's rules for env files, variables, YAML and commands, compared with `docker compose config`."""

import json
import random
import subprocess
from pathlib import Path

import pytest

from natslab._util.expansion import Budget
from natslab._util.files import load_yaml
from natslab.errors import LabError
from natslab.operations.deployment.importing.compose import Project
from natslab.operations.deployment.importing.yaml_scalars import Loader
from tests.kit.wording import mentions
from tests.plugins.missing_programs import require

NAMES = ["VA", "VB", "VC", "vd", "V_5"]
TEXTS = [
    "tea",
    "7",
    " ",
    "$$",
    "$ ",
    "$1",
    "#",
    " #",
    "=",
    ":",
    "-",
    "é",
    "}",
    "{x}",
    "{}",
    "{{x}}",
    "{",
    "\t",
]
ESCAPES = [r"\n", r"\\", r"\$ ", r"\x", r"\"", r"\'", r"\0101", r"\09", r"\t"]
SCALARS = (
    "NO yes on Off y True FALSE tRue null ~ 010 089 0o17 0x1F 0b11 1_000 _1 +1 -0 1.50 1. .5 1e3 1e999 1e-7 "
    "1234567.0 22:22 = 1.2.3 8MB 12345678901234567890 123456789012345678901234 '010' 0.0001"
).split()
WORDS = [
    "-js",
    " ",
    " ",
    "\n",
    "''",
    "'a \\b'",
    '"c \\d\\""',
    "\\ ",
    "\\n",
    "#",
    "`a b`",
    "$$(a b)",
    " 2>x",
    "a&b",
]


def random_template(rng, texts, depth=0):
    def piece():
        name, kind = rng.choice(NAMES), rng.random()
        if kind < 0.3 and depth < 3:
            return f"${{{name}{rng.choice([':-', '-', ':+', '+'])}{random_template(rng, texts, depth + 1)}}}"
        return rng.choice([f"${name}", f"${{{name}}}"] if kind < 0.55 else texts)

    return "".join(piece() for _ in range(rng.randrange(4)))


def random_env_file(rng, *, raw=False):
    lines = []
    for name in rng.choices(NAMES, k=rng.randrange(7)):
        quote = rng.choice(["", "'", '"'])
        value = random_template(rng, TEXTS + ESCAPES) + rng.choice(
            ["", "\nmore" if quote and not raw else ""]
        )
        # A comment or a line break inside ${...} would make Compose refuse the whole project.
        references, brace, rest = value.rpartition("}")
        value = references.replace(r"\n" if quote else " #", "-") + brace + rest
        start = f"{name}=" if raw else rng.choice(["{}=", "{}=", "export {}=", " {} = ", "{}: "]).format(name)
        assignment = f"{start}{quote}{value}{quote}{rng.choice(['', ' ', ' # note'])}"
        lines.append(rng.choice([assignment] * 6 + [name, "", f"# {name}='"]))
    return "".join(line + rng.choice(["\n", "\r\n"]) for line in lines)


def random_service(rng, name):
    files = []
    for number in range(rng.randrange(3)):
        path, raw = f"{name}-{number}.env", rng.random() < 0.3
        Path(path).write_bytes(random_env_file(rng, raw=raw).encode())
        files.append({"path": path, "format": "raw"} if raw else path)
    values = {name: f"x{random_template(rng, TEXTS)}" for name in rng.sample(NAMES, 2)}
    values["PROJECT"] = "${COMPOSE_PROJECT_NAME}"
    as_list = json.dumps([rng.choice([name, f"{name}={value}"]) for name, value in values.items()])
    as_map = "".join(
        f"\n      {name}: {rng.choice([json.dumps(value), rng.choice(SCALARS)])}"
        for name, value in values.items()
    )
    command = rng.choice(["-D " + "".join(rng.choices(WORDS, k=6)), [f"-{random_template(rng, TEXTS)}"]])
    return (
        f"  {name}:\n    image: nats\n    env_file: {json.dumps(files)}\n    command: {json.dumps(command)}\n"
        f"    profiles: {rng.choice([[], [], ['one'], ['two', 'three']])}\n"
        f"    environment: {rng.choice([as_list, as_map])}\n"
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    "seeds",
    [pytest.param(range(8), id="quick"), pytest.param(range(8, 400), id="long", marks=pytest.mark.soak)],
)
def test_containers_get_what_the_real_compose_gives_them(write, monkeypatch, seeds):
    program = require("docker-compose")
    for seed in seeds:
        rng = random.Random(seed)
        for _ in range(5):  # now and then, stray braces leave a ${ unclosed
            profiles = rng.choice(["", "*", "one", "one, three"])
            Path(".env").write_bytes(f"COMPOSE_PROFILES={profiles}\n{random_env_file(rng)}".encode())
            text = rng.choice(["", "name: shop\n"]) + "services:\n  always: {image: nats}\n"
            text += "".join(random_service(rng, f"s{n}") for n in range(15))
            path = Path(write("compose.yaml", text))
            with monkeypatch.context() as patch:
                patch.setenv(rng.choice(NAMES), rng.choice(["", "from $the shell"]))
                real = subprocess.run([program, "config", "--format", "json"], capture_output=True, text=True)
                services = Project(path, load_yaml(text, Loader), Budget()).select_servers()
            if "invalid" not in real.stderr.lower():
                break
        assert real.returncode == 0, (seed, real.stderr)
        expected = json.loads(real.stdout.replace("$$", "$"))["services"]
        assert {service.name for service in services} == expected.keys(), seed
        for service in services:
            container, wanted = service.container("host"), expected[service.name]
            variables = {
                name: value for name, value in wanted.get("environment", {}).items() if value is not None
            }
            assert container.variables == {"HOSTNAME": "host", "HOME": "/root"} | variables, (
                seed,
                service.name,
            )
            assert container.command == wanted.get("command"), (seed, service.name)


@pytest.mark.slow
def test_env_file_problems_are_reported_by_line_without_their_text(write, read):
    write(".env", "GOOD=tea$$time\nCUT=tea$hunter2\n\nhunter2 !\nOPEN='hunter2\nLAST=${GOOD:-${UNSET}}")
    topology = read(write("c.yaml", "services: {a: {image: nats, command: '--user $CUT --pass $LAST'}}"))
    assert topology.definitions["a"].block("authorization") == {"user": "tea", "password": "tea$time"}
    unset, invalid = topology.warnings
    assert mentions(unset, "2", ".env") and mentions(invalid, "4", "5") and "hunter2" not in unset + invalid


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "named"),
    [
        ("command: '-js ${MORE_FLAGS}'", "MORE_FLAGS"),
        ("command: '--auth tea$HUNTER2'", "$"),
        ("command: '--auth tea&HUNTER2'", "&"),
        ("command: '--auth tea${HUNTER2'", "$$"),
        ("command: [-p, 4222]", "command"),
        ("environment: ['A=${NEEDED:?HUNTER2}']", "NEEDED"),
        ("profiles: [off]", "COMPOSE_PROFILES"),
        ("scale: many", "replicas"),
    ],
)
def test_what_compose_would_drop_or_refuse_is_reported(write, read, options, named):
    (warning,) = read(write("c.yaml", f"services: {{a: {{image: nats, {options}}}}}")).warnings
    assert named in warning and "HUNTER2" not in warning


@pytest.mark.parametrize("login", ["ann:4711&x", "4711;x", "ann:4711|x&y"])
def test_url_that_compose_cuts_inside_its_password_is_not_quoted(write, read, login):
    command = f"--cluster nats://:1 --routes nats://{login}@a:1"
    with pytest.raises(LabError) as error:
        read(write("c.yaml", f"services: {{a: {{image: nats, command: '{command}'}}}}"))
    assert "&" in str(error.value) and "4711" not in str(error.value)


@pytest.mark.slow
def test_parts_that_are_not_merged_are_reported(write, read):
    write("compose.override.yml", "services: {}")
    text = "services: {a: {image: nats}, edge: {extends: {file: b.yaml, service: b}}}\n---\nservices: {}"
    override, extends, document = read(write("compose.yaml", text)).warnings
    assert "compose.override.yml" in override and "edge" in extends and "YAML" in document


@pytest.mark.slow
def test_environment_selects_the_env_files(write, read, monkeypatch):
    write(".env", "WHO=beside")
    file = write("c.yaml", "services: {a: {image: nats, command: '-n ${WHO:-nobody}'}}")
    monkeypatch.setenv("COMPOSE_DISABLE_ENV_FILE", "true")
    assert read(file).names == ("nobody",)
    monkeypatch.setenv("COMPOSE_ENV_FILES", write("other.env", "WHO=other"))
    assert read(file).names == ("other",)


@pytest.mark.slow
def test_containers_are_reached_by_their_generated_names_and_links_on_a_shared_network(write, read):
    text = """
        name: shop
        services:
          a: {image: nats, command: "--cluster nats://:1"}
          b: {image: nats, command: "--cluster nats://:1 --routes nats://shop-a-1:1"}
          c: {image: nats, command: "--cluster nats://:1 --routes nats://seed:1", links: ["a:seed"]}
          d: {image: nats, command: "--cluster nats://:1 --routes nats://a:1", networks: [apart]}
        """
    topology = read(write("c.yaml", text))
    (warning,) = topology.warnings
    assert list(topology.clusters.values()) == [tuple("abcd")] and mentions(warning, "d", "a:1")


@pytest.mark.slow
def test_raw_env_file_with_an_invalid_name_is_reported(write, read):
    write("raw.env", "A=1\nexport B=2")
    text = "services: {a: {image: nats, env_file: [{path: raw.env, format: raw}]}}"
    (warning,) = read(write("c.yaml", text)).warnings
    assert mentions(warning, "2", "raw.env")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("encoding", "newline", "warnings"),
    [("utf-8-sig", "\r\n", 0), ("utf-16", "\r\n", 1), ("utf-8", "\r", 1)],
)
def test_env_file_is_read_as_editors_save_it(write, read, encoding, newline, warnings):
    Path(".env").write_text("WHO=ann\nWORD='thé'\n", encoding, newline=newline)
    topology = read(write("c.yaml", "services: {a: {image: nats, command: '--user $WHO --pass $WORD'}}"))
    assert topology.definitions["a"].block("authorization") == {"user": "ann", "password": "thé"}
    assert len(topology.warnings) == warnings


@pytest.mark.slow
@pytest.mark.parametrize(("encoding", "line"), [("cp1252", "2"), ("utf-16-le", "1"), ("utf-32", "1")])
def test_env_file_in_another_encoding_is_refused(write, read, encoding, line):
    file = write("c.yaml", "services: {a: {image: nats, command: [--auth, $WORD]}}")
    Path(".env").write_text("WHO=ann\nWORD=thé\n", encoding)
    with pytest.raises(LabError) as error:
        read(file)
    assert mentions(error.value.what, ".env", line, "UTF-8")


@pytest.mark.slow
def test_only_a_server_configuration_may_have_other_bytes(read, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("a.conf").write_text("# café\nmax_payload: 2048\n", "cp1252")
    assert read(Path("a.conf")).definitions
    Path("c.yaml").write_text("services:\n  a: {image: nats, command: [--auth, thé]}", "cp1252")
    with pytest.raises(LabError, match=r"c\.yaml.*line 2 .*UTF-8"):
        read(Path("c.yaml"))
