"""The doctor on real servers: error counters do not grow, and a request gets its reply."""

import json

from natslab.loop import run
from tests.kit.external_nats import PASSWORD, until
from tests.kit.waiting import TIMEOUT
from tests.operations.doctor.intervals import short_intervals  # noqa: F401
from tests.operations.doctor.kit import LOGINS, add_stream, expect


@LOGINS
def test_failing_api_requests_are_reported(deployment, system):
    deployment.start()
    js = run(add_stream(deployment, "ORDERS"))
    attached = deployment.attach(system=system)
    expect(attached)

    async def fail():
        deployment.repeat(lambda: js.consumer_info("ORDERS", "deleted"), 0.001)

    run(fail())
    expect(attached, ("API errors", "SHOP", "trouble"))


def send_until_closed(deployment, data):
    with deployment.socket() as connection:
        connection.sendall(data)
        while connection.recv(4096):
            pass


def test_connections_closed_by_the_server_are_reported(deployment):
    def connect(name, password=PASSWORD):
        login = {"user": "app", "pass": password, "name": name, "lang": "go", "verbose": False}
        return f"CONNECT {json.dumps(login)}\r\n".encode()

    deployment.start(conf="max_payload: 64KB")
    for _ in range(3):
        send_until_closed(deployment, connect("rotated", "old"))
        send_until_closed(deployment, connect("uploader") + b"PUB a 100000\r\n")
    send_until_closed(deployment, connect("typo", "wrong"))
    levels = {"rotated": "trouble", "uploader": "trouble", "typo": "note"}
    rule = "closed by the server"  # not a message
    expect(deployment.attach(), *((rule, name, level) for name, level in levels.items()))


def test_reconnecting_mqtt_client_is_reported(deployment):
    deployment.start(conf=f'mqtt {{listen: "{deployment.address("e1", "mqtt")}"}}')
    fields = b"".join(len(text).to_bytes(2) + text for text in (b"fridge", b"app", PASSWORD.encode()))
    packet = b"\x00\x04MQTT\x04\xc2\x00\x3c" + fields
    attached = deployment.attach()
    for count in range(1, 7):
        with deployment.socket(listener="mqtt") as device:
            device.sendall(bytes([0x10, len(packet)]) + packet)
            assert device.recv(4) == b"\x20\x02\x00\x00"
        until(lambda count=count: attached.refresh() and len(attached.survey.latest.closed) == count)
    assert ("reconnects", "fridge") in {
        (finding.rule, finding.name) for finding in attached.refresh().problems
    }


def test_slow_consumers_are_counted_without_a_system_account(deployment):
    deployment.start(conf='write_deadline: "100ms"', accounts=False, jetstream=None)
    attached = deployment.attach("", None)
    assert any("closed connections" in phrase for phrase in attached.refresh().unchecked)
    assert not any("closed connections" in phrase for phrase in attached.refresh().checked)
    feed = run(deployment.connect(user=""))
    with deployment.socket() as deaf:
        deaf.sendall(b'CONNECT {"verbose": false}\r\nSUB ticks 1\r\n')
        while "Slow Consumer" not in deployment.log():
            run(feed.publish("ticks", bytes(500_000)))
    expect(attached, ("slow consumer", "$G", "trouble"))


def test_api_errors_from_missing_keys_are_only_a_note(deployment):
    async def look_up():
        js = await add_stream(deployment, "CACHE", max_msgs_per_subject=1)
        deployment.repeat(lambda: js.get_last_msg("CACHE", "cache.missing"))

    deployment.start()
    run(look_up())
    expect(deployment.attach(), ("API errors", "SHOP", "note"))


@LOGINS
def test_captured_requests_and_missing_pubacks_are_reported(deployment, system):
    async def answer(msg):
        await msg.respond(b"42")

    async def start():
        service, web, shop = [await deployment.connect(name) for name in ("prices", "web", "shop")]
        await service.subscribe("shop.price", "prices", answer)
        deployment.repeat(lambda: web.request("shop.price"))
        deployment.repeat(lambda: shop.request("orders.new", timeout=0.05))

    deployment.start()
    run(add_stream(deployment, "SHOP"))
    run(add_stream(deployment, "ORDERS", no_ack=True))
    run(start())
    expected = (("requests captured", "SHOP", "trouble"), ("no PubAck", "ORDERS", "trouble"))
    expect(deployment.attach(system=system), *expected)


def test_short_lived_publisher_is_only_a_note(deployment):
    deployment.start()
    attached = deployment.attach()
    for count in range(1, 6):
        script, crasher = run(deployment.connect("script")), run(deployment.connect("crasher"))
        run(script.publish("metrics"))
        for client in (script, crasher):
            run(client.close())
        until(lambda count=count: attached.refresh() and len(attached.survey.latest.closed) == 2 * count)
    expect(attached, ("reconnects", "script", "note"), ("reconnects", "crasher", "trouble"))


def test_publishes_dropped_as_duplicates_are_a_note(deployment):
    async def start():
        js = await add_stream(deployment, "ORDERS")
        deployment.repeat(lambda: js.publish("orders.new", b"x", headers={"Nats-Msg-Id": "same"}), 0.005)

    deployment.start()
    run(start())
    expect(deployment.attach(), ("not stored", "client", "note"))


def test_requests_whose_responder_has_gone_are_a_note(deployment):
    async def answer(msg):
        await msg.respond(b"42")

    async def keep_asking():
        deployment.repeat(lambda: caller.request("price"), 0.01)

    deployment.start()
    run(add_stream(deployment, "ORDERS"))
    service, caller = run(deployment.connect("prices")), run(deployment.connect("web"))
    run(service.subscribe("price", cb=answer))
    run(service.flush())
    for _ in range(1000):
        run(caller.request("price", timeout=TIMEOUT))
    run(service.close())
    attached = deployment.attach()
    run(keep_asking())
    expect(attached, ("no longer answered", "web", "note"))
