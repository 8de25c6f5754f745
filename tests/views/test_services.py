"""The services view, checked against real services."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

import nats
import pytest
from nats.micro import add_service
from nats.micro.request import Request, ServiceError

from natslab.runtime.lab import Lab
from natslab.tape.event import Snap
from natslab.views import services
from tests.kit.streams import Bench
from tests.kit.waiting import TIMEOUT
from tests.kit.wording import mentions
from tests.views.pictures import check, snapshotted


async def handle(request: Request) -> None:
    if request.data == b"raise":
        raise ServiceError("400", "too many")
    if request.data == b"hang":
        await asyncio.Event().wait()
    await (request.respond_error("404", "none left") if request.data == b"no" else request.respond(b"yes"))


def serve(lab: Lab, client: Any, name: str, version: str = "1.0.0", **more: Any) -> Any:
    service = lab.run_coroutine(add_service(client, name=name, version=version, **more))
    lab.run_coroutine(service.add_endpoint(name="get", subject=f"{name}.get", handler=handle))
    for _ in range(2):
        lab.run_coroutine(client.flush())
    return service


def ask(lab: Lab, subject: str, *bodies: bytes) -> None:
    for body in bodies:
        lab.run_coroutine(lab.run_coroutine(lab.client("web")).request(subject, body, timeout=TIMEOUT))


def checked_state(lab: Lab, *of: str) -> Any:
    state = lab.view("services", *of).state
    check(services, state)
    return state


def test_all_errors_are_counted_without_stats_requests(lab: Lab) -> None:
    ann, called = lab.run_coroutine(lab.connect("ann")), []
    serve(lab, ann, "tea", stats_handler=called.append)
    ask(lab, "tea.get", b"", b"raise", b"no", b"")
    state = checked_state(lab, "tea")
    assert mentions(snapshotted(services.describe(state)), "tea", 1, 4, 2, "ann")
    endpoint = state.services["tea"][0].endpoints["tea.get"]
    assert [failed for _, failed in endpoint.answers] == [False, True, True, False]
    assert endpoint.num_errors == 1, "nats-py counts only what is raised"
    assert (ann.stats["in_msgs"], called) == (4, [])


@pytest.mark.slow
def test_dead_instance_and_successor_have_separate_rows(lab: Lab) -> None:
    serve(lab, lab.run_coroutine(lab.connect("ben")), "soup")
    for _ in range(3):
        lab.run_coroutine(
            lab.run_coroutine(lab.client("web")).publish("soup.get", b"hang", reply="one.inbox")
        )
    lab.settle()
    lab.kill_client("ben")
    again = serve(lab, lab.run_coroutine(lab.connect("ben")), "soup", "2.0.0")
    ask(lab, "soup.get", b"")
    lab.run_coroutine(again.stop())
    rows = services.table(checked_state(lab, "soup.*")).rows
    assert [" ".join(row[1:9]) for row in rows[:-1]] == [
        "ben 1.0.0 died soup.get q 3 0 3",
        "ben 2.0.0 stopped soup.get q 1 0 0",
    ]


def test_a_flood_to_two_queue_groups(lab: Lab, wait_for: Callable[..., float]) -> None:
    both = [
        serve(lab, lab.run_coroutine(lab.connect(group)), "cake", queue_group=group)
        for group in ("old", "new")
    ]
    lab.run_coroutine(
        lab.run_coroutine(lab.client("web")).publish_many("cake.get", b"raise", 3000, reply="nobody")
    )
    wait_for(lambda: all(service.stats().endpoints[0].num_errors == 3000 for service in both), 60)
    state = checked_state(lab, "cake")
    assert services.table(state).rows[-1][6:9] == ["6000", "6000", "0"]
    assert mentions(services.describe(state)[1], "cake.get")


def test_external_service_is_counted_after_stats_request(go: Bench, wait_for: Callable[..., float]) -> None:
    lab = go.lab
    client = lab.run_coroutine(nats.connect(**lab.login, name="far"))
    serve(lab, client, "mail", metadata={"token": "hush-hush"})
    ask(lab, "mail.get", b"", b"raise")
    assert mentions(snapshotted(services.describe(checked_state(lab, "mail"))[0]), "mail", 1)
    answers = go("nats service stats mail").facts
    summary = services.describe(checked_state(lab, "mail"))
    assert mentions(summary, "mail", 2, 1)
    assert "hush-hush" not in str(lab.tape.between(0, lab.tape.head))
    lab.run_coroutine(client.close())
    wait_for(lambda: checked_state(lab, "mail").services["mail"][0].gone == "stopped")

    alone = services.start(())  # built from the stats replies alone
    for instances in (answers, [], answers):
        services.fold(alone, Snap(what="services", data={"instances": instances}))
        check(services, alone)
        assert bool(alone.services["mail"][0].gone) == (not instances)
        assert mentions(services.describe(alone), "mail", 2, 1)
        assert (services.describe(alone)[0] == summary[0]) == bool(instances)
        assert "mean" in services.table(alone).text()


def test_many_instances_long_names_and_invalid_replies() -> None:
    def stats(n: int) -> dict[str, Any]:
        counts = {
            "num_requests": 999 * 10 ** (n % 7),
            "num_errors": 9999 * (n % 2),
            "processing_time": 10**11,
        }
        endpoints = [{"subject": f"{e}.{'W' * 60}", "queue_group": "W" * 50, **counts} for e in range(n % 7)]
        return {
            "name": f"<b>\n{'W' * 40}{n % 5}",
            "id": f"WWWWW{n}",
            "version": f"1.{n % 3}.0-beta",
            "endpoints": endpoints,
        }

    junk = [None, {"name": 5}, {"name": "a", "id": "b", "endpoints": [{"subject": "s", "num_errors": -1}]}]
    state = services.start(())
    services.fold(state, Snap(what="services", data={"instances": [*junk, *map(stats, range(100))]}))
    check(services, state)
    assert mentions(snapshotted(services.describe(state)[0]), 5, 100)
