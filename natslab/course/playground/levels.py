"""The playground's levels: how each begins, what it runs, and what it counts."""

from __future__ import annotations

from collections.abc import Callable, Coroutine, Mapping
from dataclasses import dataclass
from typing import Any, Final, Literal

from nats.aio.client import Client

from natslab.course.playground import apps, goals
from natslab.course.playground.apps import Packer, Shop, Subscriber
from natslab.course.playground.orders import GROUP, STREAM, Total
from natslab.course.playground.panel import LevelKey
from natslab.course.playground.sale_apps import Worker, serve
from natslab.errors import CommandError

SANDBOX: Final = "sandbox"
BILLING = "billing"
MAX_RECEIVERS = 4
MAX_STORED = 200  # orders in the stream
ACK_WAIT = 5.0  # seconds, at first

PACKERS = tuple(f"packer-{n + 1}" for n in range(MAX_RECEIVERS))


@dataclass(frozen=True, kw_only=True)
class Level:
    """One level. Its settings are templates, which a running shop copies.

    Attributes
    ----------
    intro: a sentence about what is new in it.
    kind: how orders reach the receivers: as core subscribers, in a queue group, through one stream and
        consumer, or as the learner designs it for the sale.
    send, receive: the code of the shop and of each receiver.
    receivers: all that it can have, of which the first `initial` run at the start.
    flags: the flags of `%natslab shop` that apply.
    """

    number: int
    title: str
    intro: str
    kind: Literal["subscribers", "queue", "stream", "sale"]
    servers: int = 1
    shop: Shop
    send: Callable[[Client, Shop, int], Coroutine[Any, Any, None]]
    receive: Callable[[Client, Any], Coroutine[Any, Any, Any]]
    receivers: Mapping[str, Subscriber | Packer | Worker]
    initial: int = 2
    flags: tuple[str, ...]
    rules: tuple[goals.Rule, ...]
    totals: tuple[Total, ...]

    @property
    def has_packers(self) -> bool:
        """Whether its receivers take time to pack an order."""
        return self.kind != "subscribers"

    def list_setup(self, ack_wait: float = ACK_WAIT) -> list[str]:
        """Return the commands that create its stream and consumer, if it has them."""
        if self.kind != "stream":
            return []
        limits = f"--max-msgs {MAX_STORED} --max-bytes 100KB"  # the latter keeps the files small
        replicas = f" --replicas {self.servers}" * (self.servers > 1)
        return [
            f"nats stream add {STREAM} --subjects orders.new {limits}{replicas} --defaults",
            f"nats consumer add {STREAM} {GROUP} --pull --wait {ack_wait:g}s --defaults",
        ]


# Packers are a little faster than the orders: nearly always busy, but nothing piles up by itself.
LEVELS = (
    Level(
        number=1,
        title="Deliver",
        intro="Core NATS routes by subject.",
        kind="subscribers",
        shop=Shop(["orders.eu", "orders.us"]),
        send=apps.publish_order,
        receive=apps.subscribe,
        receivers={
            "billing": Subscriber("orders.eu"),
            "returns": Subscriber("returns.*"),
            "shipping": Subscriber("orders.*"),
            "audit": Subscriber("orders.*"),
        },
        flags=("rate", "subject"),
        rules=goals.DELIVER,
        totals=("done", "lost"),
    ),
    Level(
        number=2,
        title="Share the work",
        intro="In a queue group, each order goes to only one of the packers.",
        kind="queue",
        shop=Shop(["orders.new"]),
        send=apps.publish_order,
        receive=apps.join_group,
        receivers=dict.fromkeys(PACKERS, Packer(goals.USUAL_PACKING, queue=GROUP)),
        initial=1,
        flags=("rate", "time", "group"),
        rules=goals.SHARE,
        totals=("done", "lost", "packed twice"),
    ),
    Level(
        number=3,
        title="Lose no order",
        intro="A stream stores the orders, and its consumer offers each one until a packer acks it.",
        kind="stream",
        shop=Shop(["orders.new"], sends_ids=True),
        send=apps.store_order,
        receive=apps.pull_orders,
        receivers=dict.fromkeys(PACKERS, Packer(1.8, acks_first=True)),
        flags=("rate", "time", "ack"),
        rules=goals.ACKNOWLEDGE,
        totals=("done", "lost", "packed twice"),
    ),
    Level(
        number=4,
        title="Lose a server",
        intro="Three servers each keep a replica of the stream, and a majority must store each order.",
        kind="stream",
        servers=3,
        shop=Shop(["orders.new"]),
        send=apps.store_order,
        receive=apps.pull_orders,
        receivers=dict.fromkeys(PACKERS, Packer(0.3)),
        initial=3,
        flags=("rate", "time", "ids"),
        rules=goals.REPLICATE,
        totals=("done", "lost", "stored twice", "packed twice"),
    ),
    Level(
        number=5,
        title="Sale day",
        intro="Design a shop for 25 seconds with a rush, a crash and an outage. Each order must be packed "
        "once within 5 s, and billed once. Packing takes up to 1.4 s.",
        kind="sale",
        shop=Shop(["orders.new"], rate=0.5),  # between the sales
        send=apps.publish_order,
        receive=serve,
        receivers={**dict.fromkeys(PACKERS, Worker("pack", queue=GROUP)), BILLING: Worker("bill")},
        initial=5,
        flags=(),
        rules=(goals.SURVIVE,),
        totals=(),
    ),
)


def get_level(number: object) -> Level:
    """Return the level with this number. Raises CommandError if there is none."""
    for level in LEVELS:
        if level.number == number:
            return level
    choices = ", ".join(f"{level.number} ({level.title})" for level in LEVELS)
    raise CommandError(
        f"The playground has no level {number!r:.40}.", f"Choose one of: {choices}, {SANDBOX}."
    )


def check_level(level: object) -> LevelKey:
    """Return a level's number, or "sandbox", given that or its text. Raises CommandError if there is none."""
    if level == SANDBOX:
        return SANDBOX
    is_number = isinstance(level, str) and level.isascii() and level.isdigit() and len(level) < 20
    return get_level(int(str(level)) if is_number else level).number
