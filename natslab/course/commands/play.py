"""`%natslab play` and `%natslab shop`: start the playground, and change the clients of its shop."""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING

import click

from natslab._util.text import available_hint
from natslab.clients.jsapi import Api
from natslab.clients.subject import check_subject
from natslab.commands.common.context import Context
from natslab.commands.common.flags import DURATION, Number, flag
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Text
from natslab.commands.jetstream.consumer_lookup import fetch_consumer_info
from natslab.commands.jetstream.names import check_name
from natslab.course.playground.crew import Crew, find_crew
from natslab.course.playground.levels import BILLING, PACKERS, check_level
from natslab.course.playground.orders import GROUP
from natslab.errors import CommandError, LabError

if TYPE_CHECKING:
    from natslab.course.playground.playground import Playground

MAX_FILTER = 60  # characters

SHOP = NATSLAB.group(
    "shop",
    help="Change the playground's shop and its receivers.\n\nThe playground has a lab of its own, so run "
    'these commands with its handle: playground.lab.run("natslab shop add").',
)


class _Playing:
    """The playground that a session has started last."""

    def __init__(self) -> None:
        self.playground: Playground | None = None
        self.lock = threading.Lock()


@NATSLAB.verb("play", example="%natslab play 3", records="")
@click.argument("level", default="1")
def play(context: Context, level: str) -> Playground:
    """Open the playground: a running shop that you can break, with goals.

    The levels are 1 (subjects), 2 (queue groups), 3 (acks), 4 (RAFT) and 5 (your own design for a sale).
    `sandbox` is an empty lab with a command line. The playground has a lab of its own, and replaces the
    previous playground. The result has `.lab`, `.goals` and `.stop()`.
    """
    from natslab.course.playground.playground import Playground

    key = check_level(level)  # a mistake must not end the previous one
    playing = context.session.state(_Playing)
    with playing.lock:
        if playing.playground is not None:
            playing.playground.stop()
        playing.playground = Playground(key)
        return playing.playground


@SHOP.verb("set", example="%natslab shop set --rate 3")
@flag("--rate", type=float, help="orders a second, from 0.1 to 10")
@flag("--ack", type=click.Choice(["before", "after"]), help="in level 3: ack before or after the work")
@flag("--ids/--no-ids", default=None, help="in level 4: send each order with a Nats-Msg-Id")
def set_(context: Context, rate: float | None, ack: str | None, ids: bool | None) -> Text:
    """Change how orders are sent and acknowledged, from the next one on."""
    crew, changes = _require_crew(context), []
    _check_flags(crew, rate=rate, ack=ack, ids=ids)
    if rate is not None:
        crew.shop.rate = _check_range("--rate", rate, "")
        changes.append(f"Orders come at {rate:g} a second.")
    if ack is not None:
        for packer in crew.settings.values():
            packer.acks_first = ack == "before"
        changes.append(f"Packers ack {ack} the work.")
    if ids is not None:
        crew.shop.sends_ids = ids
        changes.append(f"New orders have {'a' if ids else 'no'} message id.")
    return Text(" ".join(changes))


@SHOP.verb("add", example="%natslab shop add")
def add(context: Context) -> Text:
    """Add a subscriber or a packer. `%natslab kill` and `%natslab restart` accept its name."""
    crew = _require_crew(context)
    if not (name := crew.next_name):
        raise CommandError(
            f"The shop has no room for more than {len(crew.receivers)} receivers.",
            "To bring a dead one back, run: %natslab restart NAME",
        )
    crew.lab.run_coroutine(crew.start(name))
    return Text(f"{name} is running.", client=name)


@SHOP.verb("edit", example="%natslab shop edit packer-1 --time 3s")
@click.argument("name")
@flag("--subject", help="in level 1: the subject to subscribe to, which may have wildcards")
@flag("--time", type=DURATION, help="from level 2: the time to pack an order, from 0.1s to 10s")
@flag("--group/--no-group", default=None, help="in level 2: subscribe as a member of the queue group")
def edit(context: Context, name: str, subject: str | None, time: float | None, group: bool | None) -> Text:
    """Change one subscriber or packer."""
    crew, changes = _require_crew(context, name), []
    _check_flags(crew, subject=subject, time=time, group=group)
    settings = crew.settings[name]
    if time is not None:
        settings.seconds = _check_range("--time", time, "s")
        changes.append(f"{name} packs an order in {time:g} s.")
    if subject is not None:
        settings.subject = _check_filter(subject)
        changes.append(f"The subject of {name} is {subject}")
    if group is not None:
        settings.queue = GROUP if group else ""
        changes.append(f"{name} subscribes {'in' if group else 'outside'} the queue group.")
    if subject is not None or group is not None:
        crew.lab.run_coroutine(crew.resubscribe(name))
    return Text(" ".join(changes), client=name)


@SHOP.verb("team", example="%natslab shop team packers --read ORDERS/packers --ack after")
@click.argument("name", type=click.Choice([GROUP, BILLING]))
@flag("--read", help="where its orders come from: a consumer, as STREAM/CONSUMER, or the subject orders.new")
@flag(
    "--ack",
    type=click.Choice(["before", "after", "progress"]),
    help="ack before or after the work; with progress, after it, and report progress meanwhile",
)
@flag("--size", type=Number(1, len(PACKERS)), help="the number of packers")
def team(context: Context, name: str, read: str | None, ack: str | None, size: int | None) -> Text:
    """Choose how the packers, or billing, get their orders in level 5."""
    crew = _require_crew(context)
    if crew.level.kind != "sale":
        raise CommandError("This command works only in level 5.", "Use: %natslab shop edit NAME")
    if (read, ack, size) == (None, None, None):
        raise CommandError("No setting was given.", "Use --read, --ack or --size.")
    if size and name == BILLING:
        raise CommandError("Billing is always one client.", "Leave --size out.")
    members = PACKERS if name == GROUP else (BILLING,)
    for server in (each for each in crew.lab.fleet.servers.values() if each.state != "up"):
        raise CommandError(
            f"The server {server.name} is {server.state}.", f"Run: %natslab restart {server.name}"
        )
    source = _parse_source(crew, read) if read is not None else None
    for worker in (crew.settings[member] for member in members):
        worker.ack = ack or worker.ack
        worker.stream, worker.consumer = source or (worker.stream, worker.consumer)
    running = [member for member in members if member in crew.receivers]
    wanted = members[:size] if size else running
    # A worker that cannot start again stays a member, so that the sale has it.
    for member in members:
        if member in running and member not in wanted:
            crew.lab.run_coroutine(crew.remove(member))
        elif member in running and source:
            crew.lab.run_coroutine(crew.disconnect(member))
    for member in wanted:
        if source or member not in running:
            crew.lab.run_coroutine(crew.start(member))
    worker = crew.settings[members[0]]
    origin = f"the consumer {worker.consumer}, with --ack {worker.ack}" if worker.consumer else "orders.new"
    return Text(f"{', '.join(wanted)} now read{'s' * (len(wanted) == 1)} from {origin}.")


def _parse_source(crew: Crew, text: str) -> tuple[str, str]:
    """Return the stream and name of an existing consumer, or two empty names for the shop's subject."""
    stream, _, consumer = text.partition("/")
    if text == crew.shop.subjects[0]:
        return "", ""
    if not (stream and consumer):
        raise CommandError(
            f"{text[:60]!r} is neither a consumer nor the shop's subject.",
            "Use ORDERS/packers, or orders.new",
        )

    async def check_consumer() -> None:
        await fetch_consumer_info(Api(await crew.lab.client("you")), stream, consumer)

    check_name(stream, "stream")
    check_name(consumer, "consumer")
    crew.lab.run_coroutine(check_consumer())
    return stream, consumer


@SHOP.verb("disconnect", example="%natslab shop disconnect billing", records="fault")
@click.argument("name")
def disconnect(context: Context, name: str) -> Text:
    """Close the connection of a subscriber or a packer, without finishing its work."""
    crew = _require_crew(context, name)
    crew.lab.run_coroutine(crew.disconnect(name))
    return Text(f"{name} is disconnected. Connect it again: %natslab shop connect {name}", client=name)


@SHOP.verb("connect", example="%natslab shop connect billing", records="fault")
@click.argument("name")
def connect(context: Context, name: str) -> Text:
    """Connect a subscriber or a packer again, unless it is running."""
    crew = _require_crew(context, name)
    if not crew.is_alive(name):
        crew.lab.run_coroutine(crew.start(name))
    return Text(f"{name} is connected.", client=name)


def _require_crew(context: Context, receiver: str | None = None) -> Crew:
    """Return the lab's crew. Raises NatslabError if there is none, or if it lacks the `receiver`."""
    crew = find_crew(context.session.lab)
    if crew is None:
        raise LabError(
            "This command works only in the playground's own lab.",
            "Run `playground = %natslab play`, and pass the command to playground.lab.run().",
        )
    if receiver is not None and receiver not in crew.receivers:
        raise CommandError(
            f"The shop has no receiver called {receiver[:60]!r}.", available_hint(crew.receivers)
        )
    return crew


def _check_flags(crew: Crew, **values: object) -> None:
    """Raise CommandError unless a flag is given, and all that are given apply to the crew's level."""
    hint = f"Use {' or '.join(f'--{name}' for name in values if name in crew.level.flags)}."
    if crew.level.kind == "sale":
        raise CommandError("This command does not apply to level 5.", "Use: %natslab shop team --help")
    given = [name for name, value in values.items() if value is not None]
    if not given:
        raise CommandError("No setting was given.", hint)
    for name in given:
        if name not in crew.level.flags:
            raise CommandError(f"--{name} does not apply to level {crew.level.number}.", hint)


def _check_range(name: str, value: float, unit: str) -> float:
    if not 0.1 <= value <= 10:
        raise CommandError(f"{name} cannot be {value:g}{unit}.", f"Choose from 0.1{unit} to 10{unit}.")
    return value


def _check_filter(subject: str) -> str:
    if not 0 < len(subject) <= MAX_FILTER or not subject.isprintable():
        raise CommandError(f"The subject needs 1 to {MAX_FILTER} printable characters.", "Try orders.*")
    try:
        check_subject(subject, wildcards=True)
    except CommandError as error:  # its own suggestion may match no order
        raise CommandError(error.what, "Try orders.*") from None
    return subject
