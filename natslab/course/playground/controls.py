"""The controls that one of the levels 1 to 4 offers now, and the command that each of them runs."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from natslab.course.playground import changed_lines
from natslab.course.playground.actions import (
    Action,
    list_numbers,
    list_server_repairs,
    make_button,
    make_options,
)
from natslab.course.playground.crew import Crew
from natslab.course.playground.orders import GROUP, SHOP, STREAM
from natslab.course.playground.panel import Control

_RATES = (1, 2, 3, 5, 8)
_PACKING_TIMES = (0.3, 0.5, 0.9, 1.8, 3, 6)
_ACK_WAITS = (0.5, 2, 5, 10, 30)  # at 1 s, the first two packers can ack just before a redelivery is fetched
_FILTERS = ("orders.*", "orders.eu", "orders.us", "returns.*")


def list_actions(crew: Crew, ack_wait: float) -> list[Action]:
    """Return the controls for the present state of a level's clients and servers."""
    if crew.level.servers > 1:
        return [*_list_server_actions(crew), *_list_settings(crew, ack_wait), *_list_repairs(crew)[:2]]
    return [*_list_receiver_actions(crew), *_list_settings(crew, ack_wait), *_list_repairs(crew)[:1]]


def _list_settings(crew: Crew, ack_wait: float) -> Iterator[Action]:
    shop, set_ = crew.shop, "natslab shop set"
    if crew.level.has_packers:
        rates = list_numbers(_RATES, shop.rate)
        rate = make_options("slider", "rate", "orders a second", f"{set_} --rate", *rates)
        yield rate._replace(read_code=partial(changed_lines.read_rate, crew))
    if "ack" in crew.level.flags:
        edit = f"nats consumer edit {STREAM} {GROUP} -f --wait"
        yield make_options("slider", "ack-wait", "ack wait", edit, *list_numbers(_ACK_WAITS, ack_wait, "s"))
        moments = {"on receipt": "before", "after the work": "after"}
        moment = "before" if crew.settings["packer-1"].acks_first else "after"
        ack = make_options("choice", "ack", "a packer acks (confirms)", f"{set_} --ack", moments, moment)
        yield ack._replace(read_code=partial(changed_lines.read_ack, crew))
    if "ids" in crew.level.flags:
        flags = {"off": "--no-ids", "on": "--ids"}
        ids = make_options(
            "choice", "ids", "message ids", set_, flags, flags["on" if shop.sends_ids else "off"]
        )
        yield ids._replace(read_code=partial(changed_lines.read_ids, crew))


def _list_receiver_actions(crew: Crew) -> Iterator[Action]:
    has_packers = crew.level.has_packers
    for name in crew.receivers:
        yield from (_list_packer_actions if has_packers else _list_subscriber_actions)(crew, name)
    if crew.next_name:
        label = "Add a packer" if has_packers else "Add a subscriber"
        control = Control(key="add", kind="button", label=label, title=label, slot="add")
        read_code = partial(changed_lines.read_subscription, crew, crew.next_name)
        yield Action(control, "natslab shop add", read_code=read_code)


def _list_subscriber_actions(crew: Crew, name: str) -> Iterator[Action]:
    slot, read_code = f"client/{name}", partial(changed_lines.read_subscription, crew, name)
    field = Control(
        key=f"filter/{name}", kind="text", label="subject", title=f"subject of {name}", slot=slot,
        value=crew.settings[name].subject, options=_FILTERS,
    )  # fmt: skip
    yield Action(field, f"natslab shop edit {name} --subject", read_code=read_code)
    if crew.is_alive(name):
        disconnect = make_button("Disconnect", name, f"shop disconnect {name}", slot)
        yield disconnect._replace(read_code=lambda: f"await nc.close()  # {name}")
    else:
        yield make_button("Connect", name, f"shop connect {name}", slot)._replace(read_code=read_code)


def _list_packer_actions(crew: Crew, name: str) -> Iterator[Action]:
    slot, packer, edit = f"client/{name}", crew.settings[name], f"shop edit {name}"
    time = make_options(
        "slider", f"time/{name}", "takes", f"natslab {edit} --time",
        *list_numbers(_PACKING_TIMES, packer.seconds, "s"), title=f"packing time of {name}", slot=slot,
    )  # fmt: skip
    yield time._replace(read_code=partial(changed_lines.read_packing, crew, name))
    if not crew.is_alive(name):
        yield make_button("Restart", name, f"restart {name}", slot)
        return
    if "group" in crew.level.flags:
        label, flag = ("Leave group", "--no-group") if packer.queue else ("Join group", "--group")
        effect = "gets every order" if packer.queue else "shares the orders"
        group = make_button(label, name, f"{edit} {flag}", slot, title=f"{label}: {name} then {effect}")
        yield group._replace(read_code=partial(changed_lines.read_subscription, crew, name))
    yield make_button("Kill", name, f"kill {name}", slot)


def _list_server_actions(crew: Crew) -> Iterator[Action]:
    servers = dict(crew.lab.fleet.servers)
    force = " --force" * (sum(server.state == "up" for server in servers.values()) == 1)
    for name, server in servers.items():
        slot = f"server/{name}"
        if server.state == "up":
            yield make_button("Kill", name, f"kill {name}{force}", slot)
        else:
            yield make_button("Restart", name, f"restart {name}", slot)
        if _needs_healing(crew, name):
            yield make_button("Heal", name, f"heal {name}", slot, title=f"Heal the links of {name}")
        elif server.state == "up":
            yield make_button("Cut off", name, f"cut --isolate {name}", slot)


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
    is_cluster = crew.level.servers > 1
    dead = [name for name in (SHOP, *crew.receivers * is_cluster) if not crew.is_alive(name)]
    servers = [] if is_cluster else list_server_repairs(crew.lab)
    return servers + [make_button("Restart", name, f"restart {name}") for name in dead]
