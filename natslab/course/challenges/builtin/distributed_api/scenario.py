"""The workload, the two services and the guarantees of the challenge "Distributed API"."""

import asyncio
import json
import time
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from pathlib import Path
from random import Random

from nats.aio.client import Client
from nats.aio.msg import Msg

from natslab.course.challenges.workloads import parse_object, quote, random_ids, request

STAGE, SEED, SERVERS = "gateway", 0, 1  # the grader replaces these

ERROR = "Nats-Service-Error-Code"
TIME_LIMIT, MAX_TRIAL_INTERVAL = 10, 3  # seconds
MAX_ATTEMPTS, BREAKER_THRESHOLD, CONCURRENT = 3, 5, 8


@dataclass
class Call:
    """One request. `catalog` and `reviews` list what the services do at first: an error code or "silent"."""

    id: str
    sku: str
    price: int
    rating: int
    catalog: list[str]
    reviews: list[str]
    attempts: Counter[str] = field(default_factory=Counter)

    @property
    def fields(self) -> dict[str, str]:
        """The request's JSON object."""
        return {"id": self.id, "sku": self.sku}


class Shop:
    """The two services, and the clients of the gateway."""

    def __init__(self, nc: Client) -> None:
        self.nc, self.random = nc, Random(SEED)
        self.ids = random_ids(self.random, "request", 1000)
        self.calls: dict[str, Call] = {}
        self.replies: defaultdict[str, list[Msg]] = defaultdict(list)  # by the name of the request
        self.unsent: set[str] = set()  # the names of the requests that have not reached a gateway
        self.inbox = nc.new_inbox()
        self.held: list[tuple[Msg, Call]] | None = None  # requests that the catalog has not answered yet

    def new_call(self, catalog: list[str] | None = None, reviews: list[str] | None = None) -> Call:
        """Return a new request, for which the services begin with these failures."""
        sku, price, rating = (
            f"sku-{self.random.randint(10, 12)}",
            self.random.randint(100, 9999),
            self.random.randint(1, 5),
        )
        call = Call(self.ids.pop(), sku, price, rating, catalog or [], reviews or [])
        self.calls[call.id] = call
        return call

    async def serve(self, msg: Msg) -> None:
        """Handle an attempt at either service."""
        service, call = msg.subject.partition(".")[0], self.calls.get(str(parse_object(msg.data).get("id")))
        if call is None or parse_object(msg.data).get("sku") != call.sku:
            await self.nc.publish(msg.reply, headers={ERROR: "404"})
            return
        failures = (call.catalog if service == "catalog" else call.reviews)[call.attempts[service] :]
        call.attempts[service] += 1
        if failures:
            if failures[0] != "silent":
                await self.nc.publish(msg.reply, headers={ERROR: failures[0]})
        elif service == "reviews":
            await self.nc.publish(msg.reply, json.dumps({"rating": call.rating}).encode())
        elif self.held is None:
            await self.nc.publish(msg.reply, json.dumps({"price": call.price}).encode())
        else:
            self.held.append((msg, call))

    async def record_reply(self, msg: Msg) -> None:
        """Keep every reply of the gateway, including any second one."""
        name = msg.subject.rpartition(".")[2]
        if (msg.headers or {}).get("Status") == "503":  # the server's own: there are no responders
            self.unsent.add(name)
        else:
            self.replies[name].append(msg)

    async def send(self, name: str, payload: bytes) -> Msg:
        """Send the gateway one request, again while there are no responders, and return its reply."""
        self.unsent.add(name)
        deadline, next_attempt = time.monotonic() + TIME_LIMIT, 0.0
        while not self.replies[name]:
            if name in self.unsent and time.monotonic() >= next_attempt:
                self.unsent.remove(name)
                next_attempt = time.monotonic() + 0.2
                await self.nc.publish("api.product", payload, reply=f"{self.inbox}.{name}")
            assert time.monotonic() < deadline, (
                f"Replies: {quote(payload)} got no reply within {TIME_LIMIT} s."
            )
            await asyncio.sleep(0.005)
        return self.replies[name][0]

    async def ask(self, call: Call) -> Msg:
        """Send the gateway a valid request, and return its reply."""
        return await self.send(call.id, json.dumps(call.fields).encode())


shops: list[Shop] = []


def error_code(reply: Msg) -> str:
    """Return a reply's error code; "" if it has none."""
    return (reply.headers or {}).get(ERROR, "")


def check_reply(name: str, reply: Msg, expected: str | dict[str, int | None]) -> None:
    """Check that a reply has the expected error code, or the expected fields and no error code."""
    code = error_code(reply)
    is_right = (
        code == expected
        if isinstance(expected, str)
        else not code and expected.items() <= parse_object(reply.data).items()
    )
    wanted = f"the error {expected}" if isinstance(expected, str) else json.dumps(expected)
    assert is_right, (
        f"Right answer: {name} got {f'the error {code}' if code else quote(reply.data)} instead of {wanted}."
    )


async def expect(shop: Shop, call: Call, expected: str | dict[str, int | None] | None = None) -> None:
    """Send a request and check its reply, which by default must have the price and the rating."""
    check_reply(call.id, await shop.ask(call), expected or {"price": call.price, "rating": call.rating})


async def play_gateway(shop: Shop) -> None:
    """Send valid requests, one for an unknown SKU, and invalid ones."""
    await expect(shop, shop.new_call())
    await expect(shop, shop.new_call(["404"] * 10), "404")
    for number, payload in enumerate(
        [b'{"id": "re', b"[]", b'{"id": "request-1"}', b'{"id": 1, "sku": "sku-10"}']
    ):
        check_reply(quote(payload), await shop.send(f"invalid-{number}", payload), "400")
    for _ in range(4):
        await expect(shop, shop.new_call())


async def play_concurrency(shop: Shop) -> None:
    """Hold the catalog's replies until it has an attempt for each of several requests."""
    held = shop.held = []
    calls = [shop.new_call() for _ in range(CONCURRENT)]
    replies = asyncio.gather(*(shop.ask(call) for call in calls), return_exceptions=True)
    deadline = time.monotonic() + TIME_LIMIT / 2
    while (count := len({call.id for _, call in held})) < CONCURRENT:
        waiting = next(call.id for call in calls if not call.attempts["catalog"])
        is_serial = time.monotonic() > deadline or any(shop.replies[call.id] for call in calls)
        assert not is_serial, (
            f"Concurrency: the catalog got only {count} of {CONCURRENT} requests; {waiting} had to wait."
        )
        await asyncio.sleep(0.005)
    shop.held = None
    for msg, call in reversed(held):
        await shop.nc.publish(msg.reply, json.dumps({"price": call.price}).encode())
    for call, reply in zip(calls, await replies, strict=True):
        if isinstance(reply, BaseException):
            raise reply
        check_reply(call.id, reply, {"price": call.price, "rating": call.rating})


async def play_retries(shop: Shop) -> None:
    """Let attempts fail in each way, but never often enough in a row to open the breaker."""
    await expect(shop, shop.new_call(["silent"]))  # first, so that the SIGTERM finds it in progress
    await expect(shop, shop.new_call(["503", "503"]))
    await expect(shop, shop.new_call(["503"] * 10), "503")
    await expect(shop, shop.new_call())
    for failure in ("503", "silent"):
        call = shop.new_call(reviews=[failure] * 10)
        await expect(shop, call, {"price": call.price, "rating": None})


async def open_breaker(shop: Shop) -> None:
    """Send requests that fail, until the breaker must be open."""
    attempts = 0
    for number in (1, 2):
        await expect(shop, call := shop.new_call(["503"] * 10), "503")
        attempts += call.attempts["catalog"]
        assert attempts >= min(number * MAX_ATTEMPTS, BREAKER_THRESHOLD), (
            f"Circuit breaker: {call.id} was refused after only {attempts} failed attempts in a row."
        )


async def watch_trials(shop: Shop) -> None:
    """Keep sending requests while the catalog fails, and check that only single, spaced trials reach it."""
    began, earliest_trial = time.monotonic(), 0.0
    while (sent := time.monotonic()) < began + MAX_TRIAL_INTERVAL + 1:
        await expect(shop, call := shop.new_call(["503"] * 10), "503")
        if attempts := call.attempts["catalog"]:
            assert attempts == 1, (
                f"Circuit breaker: it should be open, but {call.id} caused {attempts} attempts."
            )
            assert time.monotonic() >= earliest_trial, (
                f"Circuit breaker: {call.id} reached the catalog less than a second after the previous trial."
            )
            earliest_trial = sent + 1
        await asyncio.sleep(0.1)


async def play_circuit_breaker(shop: Shop) -> None:
    """Cause errors that must not open the breaker; then let the catalog fail for a while, and recover."""
    for _ in range(BREAKER_THRESHOLD + 1):
        await expect(shop, shop.new_call(["404"] * 10), "404")
    for _ in range(BREAKER_THRESHOLD + 1):
        await expect(shop, shop.new_call(["503"]))
    await open_breaker(shop)
    await watch_trials(shop)
    deadline = time.monotonic() + TIME_LIMIT
    while error_code(reply := await shop.ask(call := shop.new_call())) == "503":
        assert time.monotonic() < deadline, (
            f"Circuit breaker: {call.id} failed {TIME_LIMIT} s after the catalog recovered."
        )
        await asyncio.sleep(0.2)
    check_reply(call.id, reply, {"price": call.price, "rating": call.rating})
    for _ in range(3):
        await expect(shop, shop.new_call())


async def play_lost_server(shop: Shop) -> None:
    """Send requests as a client that repeats them."""
    for call in (shop.new_call(), shop.new_call()):
        deadline = time.monotonic() + 30
        reply = await request(shop.nc, "api.product", call.fields, 30)
        while error_code(reply) == "503" and time.monotonic() < deadline:
            await asyncio.sleep(0.2)
            reply = await request(shop.nc, "api.product", call.fields, 30)
        has_rating = parse_object(reply.data).get("rating") is not None
        check_reply(call.id, reply, {"price": call.price, "rating": call.rating if has_rating else None})


WORKLOADS = {
    "gateway": play_gateway,
    "concurrency": play_concurrency,
    "retries": play_retries,
    "circuit-breaker": play_circuit_breaker,
    "lost-server": play_lost_server,
}


async def setup(nc: Client, folder: Path) -> None:
    """Start the two services."""
    shops.append(shop := Shop(nc))
    await nc.subscribe("catalog.get", cb=shop.serve)
    await nc.subscribe("reviews.get", cb=shop.serve)
    await nc.subscribe(f"{shop.inbox}.*", cb=shop.record_reply)


async def workload(nc: Client, folder: Path) -> None:
    """Send the stage's requests, and check each reply."""
    await WORKLOADS[STAGE](shops[0])


async def invariant(nc: Client, folder: Path) -> None:
    """Check the numbers of replies and of attempts."""
    if STAGE == "lost-server":
        return
    for name, replies in shops[0].replies.items():
        assert len(replies) == 1, f"Replies: {name} got {len(replies)} replies."
    for call in shops[0].calls.values():
        for service, count in call.attempts.items():
            allowed = 1 if service == "catalog" and "404" in call.catalog else MAX_ATTEMPTS
            assert count <= allowed, (
                f"Retry budget: {call.id} caused {count} attempts at the {service} service; the "
                f"limit is {allowed}."
            )
