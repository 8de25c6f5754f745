"""The playground's four levels: how each begins, what it runs, and what it counts."""

from __future__ import annotations

from collections.abc import Callable, Coroutine, Mapping
from dataclasses import dataclass
from typing import Any

from nats.aio.client import Client

from natslab.course.playground import apps, goals
from natslab.course.playground.apps import Packer, Shop, Subscriber
from natslab.course.playground.orders import GROUP, STREAM, Total
from natslab.errors import CommandError

MAX_RECEIVERS = 4
MAX_STORED = 200  # orders in the stream
ACK_WAIT = 5.0  # seconds, at first

_PACKERS = tuple(f"packer-{n + 1}" for n in range(MAX_RECEIVERS))


@dataclass(frozen=True, kw_only=True)
class Level:
    """One level. Its settings are templates, which a running shop copies.

    Attributes
    ----------
    send, receive: the code of the shop and of each receiver.
    receivers: all that it can have, of which the first `initial` run at the start.
    flags: the flags of `%natslab shop` that apply.
    """

    number: int
    title: str
    servers: int = 1
    shop: Shop
    send: Callable[[Client, Shop, int], Coroutine[Any, Any, None]]
    receive: Callable[[Client, Any], Coroutine[Any, Any, Any]]
    receivers: Mapping[str, Subscriber | Packer]
    initial: int = 2
    flags: tuple[str, ...]
    rules: tuple[goals.Rule, ...]
    totals: tuple[Total, ...]

    @property
    def has_stream(self) -> bool:
        """Whether its orders pass through JetStream."""
        return self.send is apps.store_order

    @property
    def has_packers(self) -> bool:
        """Whether its receivers take time to pack an order."""
        return self.receive is not apps.subscribe

    def list_setup(self, ack_wait: float = ACK_WAIT) -> list[str]:
        """Return the commands that create its stream and consumer, if it has them."""
        if not self.has_stream:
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
        shop=Shop(["orders.new"]),
        send=apps.publish_order,
        receive=apps.join_group,
        receivers=dict.fromkeys(_PACKERS, Packer(goals.USUAL_PACKING, queue=GROUP)),
        initial=1,
        flags=("rate", "time", "group"),
        rules=goals.SHARE,
        totals=("done", "lost", "packed twice"),
    ),
    Level(
        number=3,
        title="Lose no order",
        shop=Shop(["orders.new"], sends_ids=True),
        send=apps.store_order,
        receive=apps.pull_orders,
        receivers=dict.fromkeys(_PACKERS, Packer(1.8, acks_first=True)),
        flags=("rate", "time", "ack"),
        rules=goals.ACKNOWLEDGE,
        totals=("done", "lost", "packed twice"),
    ),
    Level(
        number=4,
        title="Lose a server",
        servers=3,
        shop=Shop(["orders.new"]),
        send=apps.store_order,
        receive=apps.pull_orders,
        receivers=dict.fromkeys(_PACKERS, Packer(0.3)),
        initial=3,
        flags=("rate", "time", "ids"),
        rules=goals.REPLICATE,
        totals=("done", "lost", "stored twice", "packed twice"),
    ),
)


def get_level(number: object) -> Level:
    """Return the level with this number. Raises CommandError if there is none."""
    for level in LEVELS:
        if level.number == number:
            return level
    choices = ", ".join(f"{level.number} ({level.title})" for level in LEVELS)
    raise CommandError(f"The playground has no level {number!r:.40}.", f"Choose one of: {choices}.")
