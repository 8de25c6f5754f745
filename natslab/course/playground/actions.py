"""A control together with what it does, and the common kinds of them."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Literal, NamedTuple

from natslab._util.escaping import shell_word
from natslab.course.playground.panel import Control
from natslab.errors import CommandError

if TYPE_CHECKING:
    from natslab.runtime.lab import Lab


class Action(NamedTuple):
    """A control and its command, which ends with a text field's value, or with an option's argument.

    Attributes
    ----------
    read_code: after a command that changes the shop's code, returns the changed line.
    perform: replaces the command, and gets the argument.
    """

    control: Control
    command: str = ""
    arguments: Mapping[str, str] = {}
    read_code: Callable[[], str] | None = None
    perform: Callable[[str], None] | None = None

    def build_command(self, value: str) -> str:
        """Return the command for an untrusted value. Raises CommandError if that is not an option."""
        if self.control.kind in ("button", "fill"):
            return self.command
        if self.control.kind == "text":
            return f"{self.command} {shell_word(value.strip())}"
        if value not in self.arguments:
            raise CommandError(
                f"{value[:40]!r} is not an option for “{self.control.title}”.",
                f"Choose one of: {', '.join(self.arguments)}.",
            )
        return f"{self.command} {self.arguments[value]}".strip()


def make_button(label: str, name: str, command: str, slot: str = "", *, title: str = "") -> Action:
    """Return a button that acts on the client or server `name` with a `%natslab` command."""
    effect, title = label.split()[0].lower(), title or f"{label} {name}"
    control = Control(
        key=f"{effect}/{name}", kind="button", label=label if slot else title, title=title, slot=slot,
        is_destructive=effect in ("kill", "cut", "disconnect"),
    )  # fmt: skip
    return Action(control, f"natslab {command}")


def make_fill(label: str, command: str, slot: str = "") -> Action:
    """Return a button that puts a command on the command line, for the user to edit and run."""
    key, title = f"fill/{label.split()[-1].lower()}", f"{label}: fill in its command"
    return Action(Control(key=key, kind="fill", label=label, title=title, slot=slot, value=command), command)


def make_options(
    kind: Literal["slider", "choice", "menu"],
    key: str,
    label: str,
    command: str,
    arguments: Mapping[str, str],
    chosen: str,
    *,
    title: str = "",
    slot: str = "",
) -> Action:
    """Return a control whose options are the keys of `arguments`. It shows the one of argument `chosen`."""
    value = next(option for option, argument in arguments.items() if argument == chosen)
    control = Control(
        key=key, kind=kind, label=label, title=title or label, slot=slot, value=value, options=(*arguments,)
    )
    return Action(control, command, arguments)


def list_numbers(stops: tuple[float, ...], value: float, unit: str = "") -> tuple[dict[str, str], str]:
    """Return the `arguments` and `chosen` of `make_options`. A value between the stops becomes another."""
    arguments = {f"{stop:g} {unit}".strip(): f"{stop:g}{unit}" for stop in sorted({*stops, value})}
    return arguments, f"{value:g}{unit}"


def list_server_repairs(lab: Lab) -> list[Action]:
    """Return a button for each server that is out of order."""
    servers = tuple(lab.fleet.servers.items())
    return [make_button("Restart", name, f"restart {name}") for name, each in servers if each.state != "up"]
