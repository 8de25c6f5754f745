"""The kinds of value that flags and arguments take, and the flags that every verb has."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any, TypeVar

import click

from natslab._util.times import (
    parse_duration,
)
from natslab.commands.common.locations import scheme_of
from natslab.errors import CommandError

F = TypeVar("F", bound=Callable[..., Any])

_BETWEEN = re.compile(r"(?<=\d)\s+(?=[^\W\d])|(?<=[^\W\d])\s+(?=\d)")  # 1 h 30 m
_LONGEST = 1e9  # seconds; more is a slip of the finger
LARGEST = 2**63 - 1  # the server's largest whole number
LARGEST_MESSAGE = 2**31 - 1  # the most bytes to which it can limit a message
_SIZES = {"": 1, "K": 1 << 10, "M": 1 << 20, "G": 1 << 30, "T": 1 << 40}
_SIZE = re.compile(r"(\d{1,18})\s*([KMGT]?)(?:I?B)?", re.IGNORECASE | re.ASCII)


def seconds(text: str) -> float | None:
    """A duration as the CLI writes it ("100ms", "1m30s", "10" = seconds), or None if it is none."""
    value = parse_duration(_BETWEEN.sub("", text.strip()))
    return value if value is not None and value <= _LONGEST else None


def size(text: str) -> int | None:
    """Bytes, written as the CLI writes sizes ("1MB" = 1024 * 1024, "512", "-1" = no limit), or None."""
    text = text.strip()
    if text == "-1":
        return -1
    found = _SIZE.fullmatch(text)
    return int(found[1]) * _SIZES[found[2].upper()] if found else None


class Duration(click.ParamType[float]):
    """Seconds, written as the CLI writes durations."""

    name = "duration"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> float:
        """Seconds as a float; fails for what is no duration."""
        if isinstance(value, (int, float)):
            return float(value)
        found = seconds(value)
        if found is None:
            self.fail(f"{value!r} is not a duration; write 100ms, 2s or 1m30s.", param, ctx)
        return found


class Number(click.ParamType[int]):
    """A whole number of at least `low`, and at most `high`."""

    name = "number"

    def __init__(self, low: int = 0, high: int = LARGEST) -> None:
        self.low = low
        self.high = high

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        """The number; fails below `low` and above `high`."""
        try:
            number = int(str(value)[:32])
        except ValueError:
            self.fail(f"{str(value)!r} is not a whole number.", param, ctx)
        if number > LARGEST:
            self.fail(f"{str(value)[:32]} is too large.", param, ctx)
        if number < self.low:
            self.fail(f"{number} is less than {self.low}.", param, ctx)
        if number > self.high:
            self.fail(f"{number} is more than {self.high:,}.", param, ctx)
        return number


class Size(click.ParamType[int]):
    """Bytes, at most `high`, written as the CLI writes sizes: 1MB = 1024 * 1024; -1 is no limit."""

    name = "size"

    def __init__(self, high: int = LARGEST) -> None:
        self.high = high

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        """The bytes; fails for what is no size."""
        if isinstance(value, int):
            return value
        found = size(value)
        if found is None:
            self.fail(f"{value!r} is not a size; write 512, 10KB or 1MB.", param, ctx)
        if found > self.high:
            self.fail(f"{value!r} is too large: {self.high:,} bytes at most.", param, ctx)
        return found


class Nanos(click.ParamType[int]):
    """A duration in nanoseconds, as JetStream's configurations have it; -1 and nothing are none."""

    name = "duration"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        """The nanoseconds; fails for what is no duration."""
        if isinstance(value, int):
            return value
        if value.strip() in ("", "-1"):
            return 0
        found = seconds(value)
        if found is None:
            self.fail(f"{value!r} is not a duration; write 100ms, 30s or 1h.", param, ctx)
        return round(found * 1e9)


class File(click.ParamType[Path]):
    """A file name; `~` is the home folder. Whether it exists is asked when it is used."""

    name = "file"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Path:
        """The path."""
        if isinstance(value, Path):
            return value
        if "\0" in value:
            self.fail("a file name cannot hold a NUL character.", param, ctx)
        try:
            return Path(value).expanduser()
        except RuntimeError:
            return Path(value)


class Location(click.ParamType[Path | str]):
    """A file name, or a URI such as env://NAME, which stays text."""

    name = "file"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Path | str:
        """The path or the URI."""
        return str(value) if scheme_of(value) else FILE.convert(value, param, ctx)


DURATION = Duration()
NANOS = Nanos()
SIZE = Size()
MESSAGE_SIZE = Size(LARGEST_MESSAGE)
COUNT = Number(1)
NUMBER = Number(0)
FILE = File()
LOCATION = Location()


def flag(*names: str, help: str, **more: Any) -> Callable[[F], F]:
    """A flag that takes a value."""
    return click.option(*names, help=help, **more)


def many(*names: str, help: str, **more: Any) -> Callable[[F], F]:
    """A flag that may be given several times."""
    return click.option(*names, help=help, multiple=True, **more)


def switch(
    name: str, *names: str, help: str, default: bool = False, hidden: bool = False
) -> Callable[[F], F]:
    """A flag without a value, with its `--no-` form."""
    return click.option(
        f"{name}/--no-{name.removeprefix('--')}", *names, help=help, default=default, hidden=hidden
    )


#: The flags that many verbs share. JSON has the CLI's letter; natslab's own --json has none.
FORCE = switch("--force", "-f", help="do it without being asked")
JSON = switch("--json", "-j", help="show the facts as JSON")


#: With one of these flags `sub` reads a stream instead of subscribing.
STREAM_FLAGS = (
    "start_sequence", "all", "new", "last", "since", "last_per_subject",
    "durable", "terminate_at_end", "stream", "direct",
)  # fmt: skip


def need_force(force: bool, what: str, how: str) -> None:
    """What the CLI would ask is a flag here, because a cell has no prompt. Raises CommandError."""
    if not force:
        raise CommandError(what, f"Nothing was done. To do it: {how}")


def several(texts: Iterable[str]) -> list[str]:
    """The names in these texts: each has one, or several with commas between them."""
    return [name.strip() for text in texts for name in text.split(",") if name.strip()]


def together(*options: Callable[[Any], Any]) -> Callable[[F], F]:
    """Flags and arguments that several verbs have, as one decorator; the help lists them in this order."""

    def add(run: F) -> F:
        for option in reversed(options):
            run = option(run)
        return run

    return add


def common() -> list[click.Parameter]:
    """Fresh copies of the flags that may stand before or after every verb of `%nats`.

    Names, letters and defaults are the CLI's; its environment variables are not read, because the
    lab of the notebook decides where a line goes. The last four are natslab's own.
    """

    def opt(*names: str, **more: Any) -> click.Option:
        return click.Option(names, **more)

    def yes(name: str, **more: Any) -> click.Option:
        return click.Option([f"--{name}/--no-{name}"], default=False, **more)

    return [
        opt(
            "--server",
            "-s",
            "server_url",
            help="connect to these servers (comma-separated) instead of the lab",
        ),
        opt("--user", help="user name, or a token when there is no password"),
        opt("--password", help="password"),
        opt("--token", help="token"),
        opt("--connection-name", help="name of the connection"),
        opt("--creds", type=LOCATION, help="credentials file"),
        opt("--nkey", type=LOCATION, help="file with an nkey seed"),
        opt("--jwt", help="user JWT; without --seed, a bearer token"),
        opt("--seed", help="nkey seed for --jwt"),
        opt("--tlscert", type=LOCATION, help="certificate file"),
        opt("--tlskey", type=LOCATION, help="private key file"),
        opt("--tlsca", type=LOCATION, help="certificate authority file"),
        yes("tlsfirst", help="TLS before anything else"),
        yes("tls-first", hidden=True, help="the same as --tlsfirst"),
        opt("--timeout", type=DURATION, default="5s", show_default=True, help="wait so long for an answer"),
        opt("--socks-proxy", help="connect through this SOCKS5 proxy: socks5://HOST:PORT"),
        opt("--js-api-prefix", help="subject prefix of the JetStream API"),
        opt("--js-event-prefix", help="subject prefix of JetStream events"),
        opt("--js-domain", help="JetStream domain"),
        opt("--domain", hidden=True, help="the same as --js-domain"),
        opt("--inbox-prefix", help="subject prefix of inboxes"),
        opt("--colors", type=click.Choice(COLORS), help="accepted; outputs here have no colours"),
        opt("--context", help="use this context, by name or .json file; see `nats context`"),
        yes("trace", help="show the API requests and replies"),
        click.Option(
            ["--no-context"], is_flag=True, default=False, help="in a terminal: without the selected context"
        ),
        opt("--as", "as_name", help="the lab's client of this name does it"),
        opt("--on", help="on this server of the lab"),
        click.Option(["--force", "-f"], is_flag=True, default=False, help="do it on an attached NATS too"),
        yes("explain", help="say what it would do and show the bytes on the wire; do nothing"),
    ]


#: What the environment says where the line does not; the CLI's names.
ENVIRONMENT = {
    "--server": "NATS_URL", "--user": "NATS_USER", "--password": "NATS_PASSWORD", "--token": "NATS_TOKEN",
    "--creds": "NATS_CREDS", "--nkey": "NATS_NKEY", "--tlscert": "NATS_CERT", "--tlskey": "NATS_KEY",
    "--tlsca": "NATS_CA", "--timeout": "NATS_TIMEOUT", "--jwt": "NATS_JWT", "--seed": "NATS_SEED",
    "--socks-proxy": "NATS_SOCKS_PROXY",
}  # fmt: skip
COLORS = ["blue", "cyan", "double", "green", "magenta", "red", "rounded", "yellow"]
