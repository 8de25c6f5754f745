"""WebSocket and MQTT listeners of a lab."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from natslab import ClientError, Lab, current
from tests.kit.streams import go, refusal


@pytest.fixture(autouse=True)
def down() -> Iterator[None]:
    yield
    go("%natslab down")


@pytest.mark.parametrize("flags", ["", "--mutual --tls-first", "--servers 2"])
def test_a_device_and_a_page_talk_on_loopback_with_a_login(flags: str) -> None:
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
            with pytest.raises(ClientError, match="refused"):
                await endpoint.connect("stranger", token="a guess")

    lab.do(talk())


@pytest.mark.parametrize("auth", ["jwt", "nkeys"])
def test_origins_and_signed_logins_hold_over_a_reload_and_a_restart(auth: str) -> None:
    lab = Lab.up(auth=auth, origins=["https://shop.example"])
    url = lab.websocket.url
    lab.add_user("web")
    lab.server("n1").restart()
    assert lab.websocket.url == url
    lab.do(lab.do(lab.websocket.connect("page", origin="https://shop.example", user="web")).close())
    with pytest.raises(ClientError, match="403"):
        lab.do(lab.websocket.connect("page", origin="http://shop.example"))


def test_routing_does_not_say_that_a_device_missed_what_it_got() -> None:
    lab = Lab.up(mqtt=True)
    sign = lab.do(lab.mqtt.connect("sign"))
    lab.do(sign.subscribe("menu"))
    lab.look()
    go("pub menu mint")
    assert lab.do(sign.received(1))
    picture = repr(go("%natslab picture routing"))
    assert "matches only MQTT clients" in picture
    assert "\nsign " in picture
    assert "gone" not in picture
    assert "leaves out MQTT" in repr(go("%natslab picture journey"))
    lab.do(sign.close())


def test_the_browser_gets_a_login_only_for_a_server_of_the_lab() -> None:
    Lab.up(websocket=True)
    with pytest.raises(ClientError, match="no server of this lab"):
        go("%natslab browser")._login('{"server_id": "another"}')


def test_what_cannot_work_is_refused() -> None:
    assert "no origin" in refusal("%natslab up --origin '*'").what
    assert "MQTT" in refusal("%natslab up --mqtt --auth nkeys").what
    Lab.up()
    assert "--websocket" in refusal("%natslab browser").hint
