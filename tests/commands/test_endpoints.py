"""WebSocket and MQTT listeners of a lab."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from natslab import ClientError, Lab, current
from tests.kit.refusals import assert_message, raises
from tests.kit.streams import go, refusal
from tests.kit.wording import mentions, stable

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def down() -> Iterator[None]:
    yield
    go("%natslab down")


@pytest.mark.parametrize(
    "flags", ["", "--mutual --tls-first", "--servers 2"], ids=["plain", "tls", "cluster"]
)
def test_mqtt_and_websocket_clients_exchange_messages(flags: str, snapshot) -> None:
    go(f"%natslab up --websocket --mqtt {flags}")
    lab, long = current(), "é" * 20_000
    varz = lab.server("n1").report("varz")
    assert varz["websocket"]["host"] == varz["mqtt"]["host"] == "127.0.0.1"
    assert lab.websocket.url.startswith("wss:" if "tls" in flags else "ws:")

    async def talk() -> None:
        page, device = await lab.websocket.connect("page"), await lab.mqtt.connect("device")
        await device.subscribe("down/+")
        await page.send("SUB up.* 1", "PUB down.a 40000", long)
        assert await device.received(1) == [("down/a", long, 0)]
        await device.publish("up/b", long, qos=1)
        assert await page.received() == ["MSG up.b 1 40000", long]
        for client, endpoint in ((page, lab.websocket), (device, lab.mqtt)):
            await client.close()
            with raises(ClientError, snapshot):
                await endpoint.connect("stranger", token="a guess")

    lab.run_coroutine(talk())


@pytest.mark.parametrize("auth", ["jwt", "nkeys"])
def test_origins_and_logins_survive_reload_and_restart(auth: str, snapshot) -> None:
    lab = Lab.up(auth=auth, origins=["https://shop.example"])
    url = lab.websocket.url
    lab.add_user("web")
    lab.server("n1").restart()
    assert lab.websocket.url == url
    lab.run_coroutine(
        lab.run_coroutine(lab.websocket.connect("page", origin="https://shop.example", user="web")).close()
    )
    with raises(ClientError, snapshot, 403, "http://shop.example", "allowed_origins"):
        lab.run_coroutine(lab.websocket.connect("page", origin="http://shop.example"))


def test_routing_view_does_not_show_mqtt_as_missed(snapshot) -> None:
    lab = Lab.up(mqtt=True)
    sign = lab.run_coroutine(lab.mqtt.connect("sign"))
    lab.run_coroutine(sign.subscribe("menu"))
    lab.refresh()
    go("pub menu mint")
    assert lab.run_coroutine(sign.received(1))
    lab.refresh()
    picture = repr(go("%natslab picture routing"))
    assert stable(picture) == snapshot
    assert "\nsign " in picture

    assert mentions(go("%natslab picture journey"), "MQTT")
    lab.run_coroutine(sign.close())


def test_the_browser_gets_a_login_only_for_a_server_of_the_lab(snapshot) -> None:
    Lab.up(websocket=True)
    with raises(ClientError, snapshot):
        go("%natslab browser")._build_connect_line('{"server_id": "another"}')


def test_invalid_endpoint_options_are_refused(snapshot) -> None:
    assert_message(refusal("%natslab up --origin '*'"), snapshot)
    assert "MQTT" in refusal("%natslab up --mqtt --auth nkeys").what
    Lab.up()
    assert "--websocket" in refusal("%natslab browser").hint


def test_websocket_client_answers_the_ping_of_the_server(wait_for):
    lab = Lab.up(websocket=True)
    lab.configure('ping_interval: "200ms"\nping_max: 1000')
    page = lab.run_coroutine(lab.websocket.connect("page"))

    def rtt():
        """The server measures it during the login, and again only when it receives a PONG."""
        return next(
            c["rtt"] for c in lab.server("n1").report("connz")["connections"] if c.get("name") == "page"
        )

    at_login = rtt()
    wait_for(lambda: lab.run_coroutine(page.received()) == [] and rtt() != at_login)
    lab.run_coroutine(page.close())


def test_websocket_payload_may_contain_line_ends(snapshot):
    lab = Lab.up(websocket=True)
    page = lab.run_coroutine(lab.websocket.connect("page"))
    lab.run_coroutine(page.send("SUB a 1"))
    go("pub a", "one\r\nPONG\r\nthree")
    assert lab.run_coroutine(page.received()) == ["MSG a 1 16", "one\r\nPONG\r\nthree"]
    with raises(ClientError, snapshot, "-ERR"):
        lab.run_coroutine(page.send("SUB _NATSLAB.x 2"))
    lab.run_coroutine(page.close())
    with raises(ClientError, snapshot, "lab.websocket.connect"):
        lab.run_coroutine(page.send())


def test_mqtt_client_acknowledges_qos_1_and_reports_misuse(snapshot, wait_for):
    lab = Lab.up(mqtt=True)
    device = lab.run_coroutine(lab.mqtt.connect("device"))
    lab.run_coroutine(device.subscribe("a", qos=1))
    lab.run_coroutine(device.publish("a", "hello", qos=1))
    assert lab.run_coroutine(device.received(1)) == [("a", "hello", 1)]
    wait_for(lambda: go("consumer ls $MQTT_msgs")[0].ack_floor.stream_seq == 1)
    with raises(ClientError, snapshot, "QoS", 2):
        lab.run_coroutine(device.publish("a", "x", qos=2))
    with raises(ClientError, snapshot, "$MQTT/sub/x"):
        lab.run_coroutine(device.subscribe("$MQTT/sub/x"))
    lab.run_coroutine(device.close())
    with raises(ClientError, snapshot, "lab.mqtt.connect"):
        lab.run_coroutine(device.publish("a", "x"))
