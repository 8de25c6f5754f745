"""The controls that a running level offers now, and the command that each of them runs."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from natslab._util.escaping import shell_word
from natslab.course.playground.crew import Crew
from natslab.course.playground.orders import GROUP, SHOP, STREAM
from natslab.course.playground.panel import Control
from natslab.errors import CommandError

_RATES = (1, 2, 3, 5, 8)
_PACKING_TIMES = (0.3, 0.5, 0.9, 1.8, 3, 6)
_ACK_WAITS = (0.5, 2, 5, 10, 30)  # at 1 s, the first two packers can ack just before a redelivery is fetched
_FILTERS = ("orders.*", "orders.eu", "orders.us", "returns.*")


class Action(NamedTuple):
    """A control and its command, which ends with a text field's value, or with an option's argument."""

    control: Control
    command: str
    arguments: Mapping[str, str] = {}

    def build_command(self, value: str) -> str:
        """Return the command for an untrusted value. Raises CommandError if that is not an option."""
        if self.control.kind == "button":
            return self.command
        if self.control.kind == "text":
            return f"{self.command} {shell_word(value.strip())}"
        if value not in self.arguments:
            raise CommandError(
                f"{value[:40]!r} is not an option for “{self.control.title}”.",
                f"Choose one of: {', '.join(self.arguments)}.",
            )
        return f"{self.command} {self.arguments[value]}"


def list_actions(crew: Crew, ack_wait: float) -> list[Action]:
    """Return the controls for the present state of a level's clients and servers."""
    if crew.level.servers > 1:
        return [*_list_server_actions(crew), *_list_settings(crew, ack_wait), *_list_repairs(crew)[:2]]
    return [*_list_receiver_actions(crew), *_list_settings(crew, ack_wait), *_list_repairs(crew)[:1]]


def _make_button(label: str, name: str, command: str, slot: str = "", *, title: str = "") -> Action:
    """Return a button that acts on the client or server `name` with a `%natslab` command."""
    effect, title = label.split()[0].lower(), title or f"{label} {name}"
    control = Control(
        key=f"{effect}/{name}", kind="button", label=label if slot else title, title=title, slot=slot,
        is_destructive=effect in ("kill", "cut", "disconnect"),
    )  # fmt: skip
    return Action(control, f"natslab {command}")


def _make_slider(
    key: str,
    label: str,
    command: str,
    value: float,
    stops: tuple[float, ...],
    unit: str = "",
    client: str = "",
) -> Action:
    """Return a slider. A value that a command has set between its stops becomes another stop."""
    arguments = {f"{stop:g} {unit}".strip(): f"{stop:g}{unit}" for stop in sorted({*stops, value})}
    control = Control(
        key=key, kind="slider", label=label, title=f"packing time of {client}" if client else label,
        slot=client and f"client/{client}", value=f"{value:g} {unit}".strip(), options=tuple(arguments),
    )  # fmt: skip
    return Action(control, command, arguments)


def _make_choice(key: str, label: str, arguments: dict[str, str], index: int) -> Action:
    options = tuple(arguments)
    control = Control(key=key, kind="choice", label=label, title=label, value=options[index], options=options)
    return Action(control, "natslab shop set", arguments)


def _list_settings(crew: Crew, ack_wait: float) -> Iterator[Action]:
    if crew.level.has_packers:
        yield _make_slider("rate", "orders a second", "natslab shop set --rate", crew.shop.rate, _RATES)
    if "ack" in crew.level.flags:
        edit = f"nats consumer edit {STREAM} {GROUP} -f --wait"
        yield _make_slider("ack-wait", "ack wait", edit, ack_wait, _ACK_WAITS, "s")
        moments = {"on receipt": "--ack before", "after the work": "--ack after"}
        yield _make_choice(
            "ack", "a packer acks (confirms)", moments, not crew.settings["packer-1"].acks_first
        )
    if "ids" in crew.level.flags:
        yield _make_choice("ids", "message ids", {"off": "--no-ids", "on": "--ids"}, crew.shop.sends_ids)


def _list_receiver_actions(crew: Crew) -> Iterator[Action]:
    has_packers = crew.level.has_packers
    for name in crew.receivers:
        yield from (_list_packer_actions if has_packers else _list_subscriber_actions)(crew, name)
    if crew.next_name:
        label = "Add a packer" if has_packers else "Add a subscriber"
        yield Action(
            Control(key="add", kind="button", label=label, title=label, slot="add"), "natslab shop add"
        )


def _list_subscriber_actions(crew: Crew, name: str) -> Iterator[Action]:
    slot = f"client/{name}"
    field = Control(
        key=f"filter/{name}", kind="text", label="subject", title=f"subject of {name}", slot=slot,
        value=crew.settings[name].subject, options=_FILTERS,
    )  # fmt: skip
    yield Action(field, f"natslab shop edit {name} --subject")
    if crew.is_alive(name):
        yield _make_button("Disconnect", name, f"shop disconnect {name}", slot)
    else:
        yield _make_button("Connect", name, f"shop connect {name}", slot)


def _list_packer_actions(crew: Crew, name: str) -> Iterator[Action]:
    slot, packer, edit = f"client/{name}", crew.settings[name], f"shop edit {name}"
    yield _make_slider(
        f"time/{name}", "takes", f"natslab {edit} --time", packer.seconds, _PACKING_TIMES, "s", name
    )
    if not crew.is_alive(name):
        yield _make_button("Restart", name, f"restart {name}", slot)
        return
    if "group" in crew.level.flags:
        label, flag = ("Leave group", "--no-group") if packer.queue else ("Join group", "--group")
        effect = "gets every order" if packer.queue else "shares the orders"
        yield _make_button(label, name, f"{edit} {flag}", slot, title=f"{label}: {name} then {effect}")
    yield _make_button("Kill", name, f"kill {name}", slot)


def _list_server_actions(crew: Crew) -> Iterator[Action]:
    servers = dict(crew.lab.fleet.servers)
    force = " --force" * (sum(server.state == "up" for server in servers.values()) == 1)
    for name, server in servers.items():
        slot = f"server/{name}"
        if server.state == "up":
            yield _make_button("Kill", name, f"kill {name}{force}", slot)
        else:
            yield _make_button("Restart", name, f"restart {name}", slot)
        if _needs_healing(crew, name):
            yield _make_button("Heal", name, f"heal {name}", slot, title=f"Heal the links of {name}")
        elif server.state == "up":
            yield _make_button("Cut off", name, f"cut --isolate {name}", slot)


def _is_isolated(crew: Crew, server: str) -> bool:
    return all(link.state != "open" for link in tuple(crew.lab.fleet.links.values()) if server in link.names)


def _needs_healing(crew: Crew, server: str) -> bool:
    """Return whether a server is cut off, or has a faulty link to one that is not."""
    links = (link for link in tuple(crew.lab.fleet.links.values()) if server in link.names)
    return _is_isolated(crew, server) or any(
        link.state != "open" and not any(_is_isolated(crew, end) for end in link.names) for link in links
    )


def _list_repairs(crew: Crew) -> list[Action]:
    """Return buttons for the faults that no control in the picture undoes, the most urgent first."""
    fleet, is_cluster = crew.lab.fleet, crew.level.servers > 1
    names = [] if is_cluster else [name for name, server in fleet.servers.items() if server.state != "up"]
    names += [name for name in (SHOP, *crew.receivers * is_cluster) if not crew.is_alive(name)]
    return [_make_button("Restart", name, f"restart {name}") for name in names]
