"""Import paths and signatures of commit 5f1054a keep working."""

import pytest

import natslab
from natslab.commands import parse
from tests.kit.streams import go
from tests.released.checks import RELEASED, incompatible_names, read_json

SAMPLES = RELEASED / "5f1054a"


@pytest.fixture
def documented_objects():
    """The objects that the documentation exposes to users."""
    go("natslab up --auth callout --tls --websocket --mqtt")
    with natslab.current() as lab:
        with natslab.attach("natslab") as attached:
            look = attached.look()
        go("natslab use lab")
        view = lab.view("routing")
        yield {
            "lab": lab, "server": lab.server("n1"), "view": view, "table": view.table(),
            "metrics": lab.metrics(), "permissions": lab.permissions, "certificates": lab.certificates,
            "callout": lab.callout, "websocket": lab.websocket, "mqtt": lab.mqtt,
            "recording": natslab.open(SAMPLES / "tape-jwt"), "attached": attached, "look": look,
            "command": parse("rtt"), "job": go("sub news"),
        }  # fmt: skip


@pytest.mark.slow
def test_released_names_accept_their_arguments(documented_objects):
    assert incompatible_names(read_json(SAMPLES / "surface-python.json")["names"], documented_objects) == {}
