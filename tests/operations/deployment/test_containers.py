"""A container's command: the image's defaults, Docker's variables, Dockerfiles and `sh -c`."""

import random
import subprocess
from pathlib import Path

import pytest

from natslab._util.expansion import Budget
from natslab.errors import LabError
from natslab.operations.deployment.importing.dockerfile import read_dockerfile
from natslab.operations.deployment.importing.shell import ShellWords, UnsupportedSyntax
from tests.operations.deployment.test_files import compose

ETC, ROOT = "/etc/nats/nats-server.conf", "/nats-server.conf"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("image", "target", "options", "is_read"),
    [
        ("nats", ETC, {}, False),
        ("nats:2.14", ETC, {}, False),
        ("mirror.example:5000/library/nats:2.14.1-scratch", ROOT, {}, True),
        ("nats", ETC, {"working_dir": "/etc/nats"}, True),
        ("nats:2-alpine3.22", ETC, {"command": []}, True),
        ("nats", ETC, {"entrypoint": [], "command": f"/nats-server -c {ETC}"}, True),
        ("nats:alpine", ROOT, {}, False),
        ("nats:alpine", ETC, {"command": "nats-server"}, False),
        ("nats:alpine", ETC, {"entrypoint": "nats-server"}, False),
        ("nats:alpine", "/own.conf", {"command": "-js"}, False),
    ],
)
def test_mounted_file_applies_only_if_the_image_reads_it(write, read, image, target, options, is_read):
    write("a.conf", "max_payload: 2048")
    topology = read(compose(write, a={"image": image, "volumes": [f"./a.conf:{target}"], **options}))
    assert ("max_payload" in topology.definitions["a"].settings) == is_read
    assert [target in warning for warning in topology.warnings] == ([] if is_read else [True])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("service", "named"),
    [
        ({"image": "nats@sha256:0", "volumes": [f"./a.conf:{ETC}"]}, ETC),
        ({"image": "nats:alpine", "volumes": [f"./gone.conf:{ETC}"]}, ETC),
        ({"image": "nats:alpine", "volumes": ["generated:/etc/nats"]}, ETC),
        ({"image": "nats", "command": f"-c {ETC}"}, ROOT),
        ({"image": "nats", "working_dir": "/data"}, "/data"),
        ({"image": "nats", "command": "nats-server -js"}, "alpine"),
        ({"image": "nats", "entrypoint": "sh -c nats-server"}, "alpine"),
        ({"image": "nats:alpine", "command": "sh -c nats-server -js"}, "sh -c"),
        ({"image": "nats:alpine", "command": "sh -euc 'nats-server $$MORE_FLAGS'"}, "MORE_FLAGS"),
    ],
)
def test_container_that_may_differ_from_the_lab_is_reported(write, read, service, named):
    write("a.conf", "max_payload: 2048")
    (warning,) = read(compose(write, a=service)).warnings
    assert named in warning


def test_error_after_an_unset_variable_explains_how_to_set_it(write, read):
    with pytest.raises(LabError, match="SHOP_NAME") as error:
        read(compose(write, a={"image": "nats", "command": "--name $SHOP_NAME"}))
    assert ".env" in error.value.hint


@pytest.mark.slow
def test_default_configuration_requires_its_route_login(write, read):
    joining = {"image": "nats", "command": "--cluster nats://:6222 --routes nats://seed:6222"}
    topology = read(compose(write, seed={"image": "nats"}, b=joining))
    assert topology.clusters == {"my_cluster": ("seed", "b")} and "seed:6222" in topology.warnings[0]


@pytest.mark.slow
def test_container_has_its_own_hostname(write, read, monkeypatch):
    monkeypatch.setenv("HOSTNAME", "laptop")
    write("a.conf", "server_name: $HOSTNAME")
    base = {"image": "nats:alpine", "volumes": [f"./a.conf:{ETC}"]}
    file = compose(
        write,
        a=base | {"hostname": "orders", "env_file": "absent.env"},
        b=base | {"hostname": "orders", "environment": {"HOSTNAME": "declared"}},
        c=base | {"scale": 2},
        d=base | {"hostname": "x-7", "command": "sh -c 'nats-server -n $${WHO:-n}$${HOSTNAME##*-}'"},
    )
    assert read(file).names == ("orders", "declared", "c-1", "c-2", "n7")


def test_dockerfile_variables_follow_quotes_and_stages():
    text = r"""
        ARG TAG=2 HIDDEN=x
        FROM other
        ARG OTHER=x
        ENV TAG=wrong
        FROM nats:$TAG
        ARG TAG GIVEN=default UNSET
        ENV A='$TAG' B=\$TAG C="a $GIVEN" D=$HIDDEN$OTHER E=${UNSET-${TAG:+set}}
        ENV F=$C
        """
    image = read_dockerfile(text, Path(), {"GIVEN": "b"}, "", Budget())
    assert image.base == "nats:2"
    assert image.variables == {"A": "$TAG", "B": "$TAG", "C": "a b", "D": "", "E": "set", "F": "a b"}


@pytest.mark.parametrize(
    "script", ["a; b", "a\nb", "a &", "a >b", "a $(b)", 'a "`b`"', "a $$", "a ${B/c}", "a 'b", 'a "b']
)
def test_script_that_would_have_to_run_is_not_guessed(script):
    with pytest.raises(UnsupportedSyntax):
        ShellWords(script, {}, Budget(), is_script=True)


@pytest.mark.slow
def test_words_are_those_of_the_real_shell():
    rng = random.Random(5)
    variables = {"A": "nats-eu-1", "B": ' it\'s  "$A" ', "E": ""}

    def random_text(depth=0):
        name, kind = rng.choice("ABEU"), rng.random()
        if kind < 0.25 and depth < 3:
            return f"${{{name}{rng.choice([':-', '-', ':+', '+'])}{random_text(depth + 1)}{random_text(3)}}}"
        trimmed = f"${{{name}{rng.choice(['#*-', '##*-', '%-*', '%%-*', '#x', '%[0-9]'])}}}"
        literals = ["x", " ", "''", "'$A;'", r"\$", r"\ ", r'"\x\$&"', "x#", "\\\n "]
        return rng.choice([f"${name}", f'"${name}"', f'"${{{name}:-a b}}"', trimmed, *literals])

    commands = [
        "show " + "".join(random_text() for _ in range(5)) + rng.choice(["", ";", " # it's"])
        for _ in range(400)
    ]
    script = "\n".join(['show() { printf "<%s>" show "$@"; echo; }', *commands])
    real = subprocess.run(
        ["/bin/sh"], input=script, env=variables, capture_output=True, text=True, check=True
    )
    for command, expected in zip(commands, real.stdout.splitlines(), strict=True):
        words = ShellWords(command, variables, Budget(), is_script=True).words
        assert "".join(f"<{word}>" for word in words) == expected, command
