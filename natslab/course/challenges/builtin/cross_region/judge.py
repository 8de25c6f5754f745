"""The judges of the challenge "Cross-region replication", which separate and destroy regions."""

import asyncio
import contextlib
import json
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass

import nats.errors
from nats.aio.msg import Msg

from natslab.course.challenges.attempt import Attempt, Undecided
from natslab.course.challenges.workloads import Stored, parse_object, random_ids, read_stream, retry
from natslab.errors import NatslabError
from natslab.loop import run
from natslab.runtime.lab import Lab

REGIONS = ("east", "west")
RTO = 60  # seconds
RETRY_WINDOW = 120  # seconds in which a shop may publish an order again
LOCAL_TIMEOUT = 15  # seconds for anything that happens within one region
COPY_TIMEOUT = 45  # seconds for a copy to another region; a source's first retry comes after 10 s
HEAL_TIMEOUT = 120  # seconds after a partition, in which a source may wait 30 s for a reply, and back off


@dataclass(frozen=True)
class Order:
    """An order from one of a region's shops."""

    id: str
    region: str
    payload: bytes

    @property
    def subject(self) -> str:
        """The subject to which it is published."""
        return f"orders.{self.region}.{self.id}"


def other(region: str) -> str:
    """Return the name of the other region."""
    return REGIONS[1 - REGIONS.index(region)]


def server_of(region: str) -> str:
    """Return the name of a region's only server."""
    return f"{region.upper()}-n1"


def stream_of(region: str) -> str:
    """Return the name of the stream that holds all orders in a region."""
    return f"ALL_{region.upper()}"


def wait_until(condition: Callable[[], object], seconds: float) -> bool:
    """Wait until `condition()` is true, and return False if it is not after `seconds`."""
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.1)
    return True


class Shop:
    """The supercluster with the program's streams, a client in each cluster, and the acknowledged orders."""

    def __init__(self, attempt: Attempt) -> None:
        """Start the servers, have the program set up the streams, and check that the first orders spread."""
        self.attempt = attempt
        self.regions = attempt.random.sample(REGIONS, 2)  # the same for every stage with this seed
        self.unused_ids = random_ids(attempt.random, "order", 100)
        self.orders: list[Order] = []
        self.first_published: dict[Order, float] = {}  # time.monotonic()
        self.lab = Lab.supercluster({"NORTH": 1, "EAST": 1, "WEST": 1})
        self.clients = {name: attempt.connect(self.lab, server_of(name)) for name in ("north", *REGIONS)}
        self.program = attempt.start_program(self.lab, "regions")
        self.request("regions.setup", {})
        for region in REGIONS:
            assert self.wait_for_count(region, 0, 5), (
                f"Placement: the cluster {region.upper()} has no stream {stream_of(region)}."
            )
        self.take_orders("Local service", *REGIONS)
        self.request("regions.setup", {})
        if self.program.exit_code is None:
            self.program.kill()
        for order in self.orders[:2]:
            self.publish_again("Local service", order, order.region)
        self.take_orders("Local service", *REGIONS)
        for region in REGIONS:
            self.expect("Replication", region, self.orders, COPY_TIMEOUT)

    def request(self, subject: str, fields: dict[str, str]) -> None:
        """Send the program a request, and check that it succeeds in time."""
        payload, deadline = json.dumps(fields), time.monotonic() + RTO
        shown, no_responders_until = f"{payload} on {subject}", time.monotonic() + LOCAL_TIMEOUT
        while True:
            try:
                reply = run(self.request_once(subject, payload, deadline - time.monotonic()))
                break
            except nats.errors.NoRespondersError:  # it may still be starting
                assert time.monotonic() < no_responders_until, f"Replies: {shown} has no responders."
                time.sleep(0.1)
            except TimeoutError:
                raise AssertionError(f"Replies: {shown} got no reply within {RTO} s.") from None
        succeeded = "error" not in parse_object(reply.data) and reply.data.lstrip().startswith(b"{")
        assert succeeded, f"Replies: {shown} got the reply {reply.data[:200].decode(errors='replace')!r}."

    async def request_once(self, subject: str, payload: str, timeout: float) -> Msg:
        """Send a request and return its reply; fail without waiting for the timeout if the program exits."""
        reply = asyncio.create_task(self.clients["north"].request(subject, payload.encode(), timeout))
        try:
            while not reply.done():
                code = self.program.exit_code
                await asyncio.wait([reply], timeout=1)
                assert reply.done() or code is None, (
                    f"Replies: {payload} on {subject} got no reply. The program exited with code {code}."
                )
            return reply.result()
        finally:
            reply.cancel()

    def publish_again(self, guarantee: str, order: Order, via: str) -> None:
        """Repeat an order in the region `via`, unless it is too old for the contract to allow that."""
        if time.monotonic() + LOCAL_TIMEOUT > self.first_published[order] + RETRY_WINDOW:
            raise Undecided(f"It is too late to publish {order.id} again. The machine may be too busy.")
        self.publish(guarantee, order, via)

    def publish(self, guarantee: str, order: Order, via: str) -> None:
        """Publish an order in the region `via`, and retry until it is acknowledged."""
        js, headers = self.clients[via].jetstream(timeout=2), {"Nats-Msg-Id": order.id}
        self.first_published.setdefault(order, time.monotonic())
        try:
            run(retry(lambda: js.publish(order.subject, order.payload, headers=headers), LOCAL_TIMEOUT))
        except (TimeoutError, nats.errors.Error, ValueError, TypeError, KeyError) as e:
            raise AssertionError(
                f"{guarantee}: {order.subject}, published in {via.upper()}, got no PubAck ({e})."
            ) from None

    def take_orders(self, guarantee: str, *regions: str, via: str = "") -> list[Order]:
        """Publish two new orders for each region, in that region or in `via`, and return them."""
        orders = []
        for region in 2 * regions:
            order_id = self.unused_ids.pop()
            fields = {"id": order_id, "cents": self.attempt.random.randrange(100, 10_000)}
            orders.append(Order(order_id, region, json.dumps(fields).encode()))
            self.publish(guarantee, orders[-1], via or region)
        self.orders += orders
        return orders

    def count_stored(self, region: str) -> int:
        """Return the number of messages in a region's ALL_ stream, or -1; this needs no meta leader."""
        streams = run(self.lab.fleet.streams(server_of(region)))
        return next((s["state"]["messages"] for s in streams if s["name"] == stream_of(region)), -1)

    def wait_for_count(self, region: str, count: int, seconds: float) -> bool:
        """Return whether a region's ALL_ stream exists and has `count` messages within `seconds`."""
        return wait_until(lambda: self.count_stored(region) >= count, seconds)

    def read_orders(self, region: str) -> list[Order]:
        """Return the orders in a region's ALL_ stream, after checking that each is known and there once."""
        stream = stream_of(region)
        assert self.count_stored(region) >= 0, f"Placement: {stream} is no longer in {region.upper()}."
        known = {(order.subject, order.payload): order for order in self.orders}

        def identify(message: Stored) -> Order:
            """Return the order in a message."""
            order = known.get((message.subject, message.data))
            assert order, f"Replication: {stream} holds {message}, which is not an unchanged order."
            return order

        orders = [identify(message) for message in run(read_stream(self.clients[region], stream))]
        for order, count in Counter(orders).items():
            assert count == 1, f"No duplicates: {stream} holds {order.id} {count} times."
        return orders

    def expect(self, guarantee: str, region: str, expected: list[Order], seconds: float) -> list[Order]:
        """Wait until a region's ALL_ stream has these orders, check their order, and return all it has."""
        wait_until(lambda: set(expected) <= set(self.read_orders(region)), seconds)
        stored, stream = self.read_orders(region), stream_of(region)
        for order in expected:
            assert order in stored, f"{guarantee}: {order.subject} is not in {stream} after {seconds} s."
        for origin in REGIONS:
            actual = [order for order in stored if order.region == origin]
            for first, second in zip(actual, sorted(actual, key=self.orders.index), strict=True):
                assert first == second, (
                    f"Replication: {stream} holds {first.id} before the earlier {second.id}."
                )
        return stored

    def move_meta_leader(self, cluster: str) -> None:
        """Make this cluster's server the meta leader."""

        def step_down() -> bool:
            """Return whether the server leads, and otherwise request that it does."""
            with contextlib.suppress(NatslabError):
                if self.lab.leader() == server_of(cluster):
                    return True
                self.lab.run(f"server cluster step-down --cluster {cluster.upper()}")
            return False

        if not wait_until(step_down, RTO):
            raise Undecided("The meta group has not elected a leader. The machine may be too busy.")

    def fail_over(self, lost: str, at_risk: list[Order]) -> str:
        """Kill a region's server, have the program fail over, and return the measured RPO and RTO.

        `at_risk` are the orders that may be lost.
        """
        survivor, before = other(lost), list(self.orders)
        safe = [order for order in before if order not in at_risk]
        started = time.monotonic()
        self.lab.server(server_of(lost)).kill()
        self.attempt.show_progress(f"{lost.upper()} is lost")
        self.request("regions.failover", {"lost": lost})
        newest = next(order for order in reversed(safe) if order.region == lost)
        self.publish_again("Takeover", newest, survivor)
        recovery = time.monotonic() - started
        orders = self.take_orders("Takeover", *REGIONS, via=survivor)
        self.request("regions.failover", {"lost": lost})
        orders += self.take_orders("Takeover", *REGIONS, via=survivor)
        self.expect("Takeover", survivor, orders, COPY_TIMEOUT)
        missing = set(before) - set(self.expect("Bounded loss", survivor, safe, LOCAL_TIMEOUT))
        return f"{len(missing)} of {len(before)} acknowledged orders lost; recovery took {recovery:.1f} s"


def judge_replication(attempt: Attempt) -> str:
    """Check that each region has the orders of both."""
    return f"{len(Shop(attempt).orders)} orders are in both regions"


def judge_partition(attempt: Attempt) -> str:
    """Cut both regions off, take orders in each, and check that they catch up afterwards."""
    shop = Shop(attempt)
    shop.move_meta_leader("north")
    for region in REGIONS:
        shop.lab.isolate(region.upper())
    expected = len(shop.orders) + 2
    for order in shop.take_orders("Local service", *REGIONS)[-2:]:
        assert shop.wait_for_count(order.region, expected, LOCAL_TIMEOUT), (
            f"Local service: {order.subject} is not in {stream_of(order.region)} during the partition."
        )
    shop.lab.heal()
    attempt.show_progress("the partition has healed")
    started = time.monotonic()
    shop.take_orders("Local service", *REGIONS)
    for region in REGIONS:
        shop.expect("Replication", region, shop.orders, HEAL_TIMEOUT)
    return f"0 of {len(shop.orders)} orders lost; catching up took {time.monotonic() - started:.1f} s"


def judge_failover(attempt: Attempt) -> str:
    """Destroy a region whose orders have all been copied, while the meta leader survives."""
    shop = Shop(attempt)
    shop.move_meta_leader("north")
    attempt.restart_program(shop.program)
    return shop.fail_over(shop.regions[0], [])


def judge_disaster(attempt: Attempt) -> str:
    """Cut off the other region with the meta leader in it, let it take more orders, and destroy it."""
    shop = Shop(attempt)
    lost = shop.regions[1]
    attempt.restart_program(shop.program)
    shop.move_meta_leader(lost)
    shop.lab.isolate(lost.upper())
    return shop.fail_over(lost, shop.take_orders("Local service", lost))
