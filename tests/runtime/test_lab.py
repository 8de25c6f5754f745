"""The public Python API of a lab."""

from __future__ import annotations

import asyncio
import xml.etree.ElementTree as ET
from pathlib import Path

import nats
import pytest

import natslab
from natslab.errors import CommandError, LabError, ServerError
from natslab.runtime.lab import Lab
from tests.kit.waiting import TIMEOUT

pytestmark = pytest.mark.lab(fresh=True)


def publish(lab: Lab, subject: str, *payloads: bytes) -> None:
    async def go() -> None:
        client = await lab.client("shop")
        for payload in payloads:
            await client.publish(subject, payload)

    lab.run_coroutine(go())


def test_unknown_module_attribute_raises_attribute_error() -> None:
    with pytest.raises(AttributeError):
        natslab.nothing  # noqa: B018


def test_lab_client_is_cached_until_it_is_closed(lab: Lab) -> None:
    async def go() -> None:
        mine = await lab.connect("shop")  # the user's client already has this name
        first, second = await asyncio.gather(lab.client("shop"), lab.client("shop"))
        assert first is second is await lab.client("shop")
        assert first is not mine and first.label == "shop#2"
        await first.close()
        third = await lab.client("shop")
        assert third is not first and third.is_connected

    lab.run_coroutine(go())


def test_view_action_runs_without_the_magics(lab: Lab) -> None:
    said: list[dict[str, object]] = []

    def wait(op: str) -> None:
        for _ in range(200):
            if any(message["op"] == op for message in said):
                return
            lab.run_coroutine(asyncio.sleep(0.05))
        pytest.fail(f"no {op}: {said}")

    frames = lab.view("topology").frames(said.append)
    frames.receive({"op": "hello"})
    wait("scene")
    frames.receive({"op": "act", "key": "srv/n1", "i": 0})
    wait("said")
    assert lab.server("n1").state == "down"
    frames.close()


def test_one_lab_per_kernel(lab: Lab) -> None:
    assert natslab.current() is lab
    assert natslab.Lab.up(servers=1) is lab, "the same description gives the lab that is up"
    with pytest.raises(LabError, match="Another lab"):
        natslab.Lab.up(servers=1, max_payload=2048)
    assert natslab.current() is lab
    assert lab.server("n1").state == "up"


def test_current_without_a_lab_suggests_natslab_up() -> None:
    with pytest.raises(LabError) as e:
        natslab.current()
    assert "%natslab up" in e.value.hint


def test_too_many_servers_raises_and_starts_nothing() -> None:
    with pytest.raises(LabError):
        natslab.Lab.up(servers=10)
    with pytest.raises(LabError):
        natslab.current()


def test_any_client_connects_with_the_url_or_the_login(lab: Lab) -> None:
    async def go() -> list[bytes]:
        one = await nats.connect(lab.url)
        two = await nats.connect(**lab.login)
        sub = await one.subscribe("greet")
        await one.flush()
        await one.flush()  # one flush is not a barrier
        await two.publish("greet", b"hello")
        got = (await sub.next_msg(timeout=TIMEOUT)).data
        await one.close()
        await two.close()
        return [got]

    assert asyncio.run(go()) == [b"hello"]


def test_client_on_the_callers_loop_is_observed(lab: Lab) -> None:
    async def go() -> None:
        client = await lab.connect("billing")
        await client.subscribe("orders.*")
        await client.sync()
        await client.publish("orders.new", b"x")
        await client.sync()
        await client.close()

    asyncio.run(go())
    state = lab.view("routing").state
    assert state.last.publisher == "billing"
    assert state.last.receivers == ["billing"]


def test_connection_without_a_password_is_rejected(lab: Lab) -> None:
    async def go() -> None:
        port = lab.login["servers"][0].rpartition(":")[2]
        await nats.connect(
            f"nats://127.0.0.1:{port}", allow_reconnect=False, connect_timeout=30, max_reconnect_attempts=0,
            error_cb=quiet,
        )  # fmt: skip

    async def quiet(e: Exception) -> None:
        pass

    with pytest.raises(nats.errors.Error):
        asyncio.run(go())


def test_view_renders_in_every_output_format(lab: Lab) -> None:
    publish(lab, "orders.new", b"one")
    view = lab.view("routing")
    assert view is lab.view("routing")
    assert view.state.last.subject == "orders.new"
    assert "orders.new" in view.describe()
    assert "orders.new" in view.table().text()
    assert view.scene().view == "routing"
    for theme in ("", "light", "dark"):
        ET.fromstring(view.svg(theme=theme))
    picture = view.picture()
    assert picture.text.startswith("[routing] ")
    assert picture.svg.startswith('<svg class="natslab')
    assert set(picture._repr_mimebundle_()) == {"text/plain", "image/svg+xml"}
    assert view.dot().startswith("digraph")
    with pytest.raises(CommandError, match="requests"):
        lab.view("requests").dot()


def test_view_state_is_current_right_after_a_publish(lab: Lab) -> None:
    for i in range(1, 6):
        publish(lab, "orders.new", b"x")
        assert lab.view("routing").state.published == i
        assert lab.view("routing").state.last.outcome == "nobody"


def test_server_handle_controls_the_named_server(lab: Lab) -> None:
    n1 = lab.server("n1")
    n1.kill()
    assert n1.state == "down"
    with pytest.raises(ServerError):
        n1.kill()
    n1.restart()
    assert n1.state == "up"
    n1.freeze()
    with pytest.raises(ServerError):
        n1.report("varz")
    n1.thaw()
    assert n1.report("varz")["server_name"] == "n1"
    with pytest.raises(CommandError, match="n7") as e:
        lab.server("n7")
    assert "n1" in e.value.hint


def test_server_state_changes_are_recorded(lab: Lab) -> None:
    lab.server("n1").kill()
    lab.server("n1").restart()
    lab.settle()
    states = [e.state for e in lab.tape.between(0, lab.tape.head) if type(e).__name__ == "Server"]
    assert states[-3:] == ["down", "starting", "up"]


def test_saved_tape_opens_without_a_server(lab: Lab, tmp_path: Path) -> None:
    publish(lab, "orders.new", b"one", b"two")
    lab.save(tmp_path / "run.tape")
    before = lab.view("routing").picture()
    lab.down()
    again = natslab.open(tmp_path / "run.tape").view("routing")
    assert again.state.published == 2
    assert again.picture().text == before.text


def test_view_stays_readable_after_down(lab: Lab) -> None:
    publish(lab, "orders.new", b"one")
    view = lab.view("routing")
    assert view.state.published == 1
    lab.down()
    assert view.state.published == 1
    with pytest.raises(LabError):
        natslab.current()


@pytest.mark.slow
def test_unwatched_lab_adds_no_headers_or_events() -> None:
    with natslab.Lab.up(servers=1, watch=False) as lab:

        async def go() -> dict[str, str] | None:
            client = await lab.connect("plain")
            raw = await nats.connect(lab.url)
            sub = await raw.subscribe("a")
            await raw.flush()
            await raw.flush()  # one flush is not a barrier
            await client.publish("a", b"x")
            headers = (await sub.next_msg(timeout=TIMEOUT)).headers
            await raw.close()
            await client.close()
            return headers

        assert asyncio.run(go()) is None
        assert lab.tape.head == 0
