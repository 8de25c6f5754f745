"""The value types of flags and arguments, flag decorators, and the flags common to all commands."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any, TypeVar

import click

from natslab._util.escaping import one_line
from natslab._util.go_regex import GoRegex, compile_go_regex
from natslab._util.times import parse_duration
from natslab.commands.common.locations import scheme_of
from natslab.errors import CommandError

F = TypeVar("F", bound=Callable[..., Any])

_UNIT_SPACE = re.compile(r"(?<=\d)\s+(?=[^\W\d])|(?<=[^\W\d])\s+(?=\d)")  # 1 h 30 m
_MAX_SECONDS = 1e9  # anything longer is a typo
MAX_INT = 2**63 - 1  # the server's largest integer
MAX_MESSAGE_SIZE = 2**31 - 1  # the largest message size limit it accepts, in bytes
_SIZE_UNITS = {"": 1, "K": 1 << 10, "M": 1 << 20, "G": 1 << 30, "T": 1 << 40}
_SIZE = re.compile(r"(\d{1,18})\s*([KMGT]?)(?:I?B)?", re.IGNORECASE | re.ASCII)


def parse_seconds(text: str) -> float | None:
    """Return a CLI duration ("100ms", "1m30s", "10") in seconds; None if invalid or above 1e9."""
    value = parse_duration(_UNIT_SPACE.sub("", text.strip()))
    return value if value is not None and value <= _MAX_SECONDS else None


def parse_size(text: str) -> int | None:
    """Return a CLI size ("512", "1MB" = 1024 * 1024) in bytes: -1 for "-1" (no limit), None if invalid."""
    text = text.strip()
    if text == "-1":
        return -1
    match = _SIZE.fullmatch(text)
    return int(match[1]) * _SIZE_UNITS[match[2].upper()] if match else None


class Duration(click.ParamType[float]):
    """A click type for a CLI duration such as "1m30s", converted to seconds."""

    name = "duration"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> float:
        """Return the duration in seconds. Raises click.BadParameter if it is invalid."""
        if isinstance(value, (int, float)):
            return float(value)
        secs = parse_seconds(value)
        if secs is None:
            self.fail(
                f"{value!r} is not a valid duration. Use a value such as 100ms, 2s or 1m30s.", param, ctx
            )
        return secs


class Number(click.ParamType[int]):
    """A click type for an integer from `low` to `high`, inclusive."""

    name = "number"

    def __init__(self, low: int = 0, high: int = MAX_INT) -> None:
        self.low = low
        self.high = high

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        """Return the value as an int. Raises click.BadParameter if it is not one or is out of range."""
        try:
            number = int(str(value)[:32])
        except ValueError:
            self.fail(f"{str(value)!r} is not a whole number.", param, ctx)
        if number > MAX_INT:
            self.fail(f"{str(value)[:32]} is too large.", param, ctx)
        if number < self.low:
            self.fail(f"{number} is below the minimum of {self.low}.", param, ctx)
        if number > self.high:
            self.fail(f"{number} is above the maximum of {self.high:,}.", param, ctx)
        return number


class Size(click.ParamType[int]):
    """A click type for a CLI size of at most `high` bytes: 1MB is 1024 * 1024, and -1 means no limit."""

    name = "size"

    def __init__(self, high: int = MAX_INT) -> None:
        self.high = high

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        """Return the size in bytes. Raises click.BadParameter if it is invalid or above `high`."""
        if isinstance(value, int):
            return value
        nbytes = parse_size(value)
        if nbytes is None:
            self.fail(f"{value!r} is not a valid size. Use a value such as 512, 10KB or 1MB.", param, ctx)
        if nbytes > self.high:
            self.fail(f"{value!r} is above the maximum of {self.high:,} bytes.", param, ctx)
        return nbytes


class Nanos(click.ParamType[int]):
    """A click type for a CLI duration, converted to nanoseconds as in JetStream's configurations."""

    name = "duration"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        """Return the duration in nanoseconds; 0 for "" and "-1". Raises click.BadParameter if invalid."""
        if isinstance(value, int):
            return value
        if value.strip() in ("", "-1"):
            return 0
        secs = parse_seconds(value)
        if secs is None:
            self.fail(f"{value!r} is not a valid duration. Use a value such as 100ms, 30s or 1h.", param, ctx)
        return round(secs * 1e9)


class File(click.ParamType[Path]):
    """A click type for a file path. The file's existence is checked only when it is used."""

    name = "file"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Path:
        """Return the value as a Path with `~` expanded. Raises click.BadParameter if it contains NUL."""
        if isinstance(value, Path):
            return value
        if "\0" in value:
            self.fail("a file name cannot contain a NUL character.", param, ctx)
        try:
            return Path(value).expanduser()
        except RuntimeError:
            return Path(value)


class Location(click.ParamType[Path | str]):
    """A click type for a file path, or a URI such as env://NAME."""

    name = "file"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Path | str:
        """Return a URI unchanged as a string, and anything else as a Path with `~` expanded."""
        return str(value) if scheme_of(value) else FILE.convert(value, param, ctx)


DURATION = Duration()
NANOS = Nanos()
SIZE = Size()
MESSAGE_SIZE = Size(MAX_MESSAGE_SIZE)
COUNT = Number(1)
NUMBER = Number(0)
FILE = File()
LOCATION = Location()


def flag(*names: str, help: str, **options: Any) -> Callable[[F], F]:
    """Return a decorator that adds a flag with a value to a command; `options` go to `click.option`."""
    return click.option(*names, help=help, **options)


def multi_flag(*names: str, help: str, **options: Any) -> Callable[[F], F]:
    """Return a decorator that adds a repeatable flag to a command; its value is a tuple."""
    return click.option(*names, help=help, multiple=True, **options)


def switch(
    name: str, *names: str, help: str, default: bool = False, hidden: bool = False
) -> Callable[[F], F]:
    """Return a decorator that adds a boolean flag, and its `--no-` form, to a command."""
    return click.option(
        f"{name}/--no-{name.removeprefix('--')}", *names, help=help, default=default, hidden=hidden
    )


def templates_flag(run: F) -> F:
    """Add --templates, which is on by default, to a command that sends a payload."""
    help = "expand templates such as {{Count}}, {{Time}}, {{ID}} and {{Random 1 9}}"
    return switch("--templates", default=True, help=help)(run)


def optional_switch(name: str, *, help: str) -> Callable[[F], F]:
    """Return a `--name/--no-name` option decorator whose value is None if neither is given."""
    return click.option(f"{name}/--no-{name.removeprefix('--')}", default=None, help=help)


#: Flags that many commands share. JSON has the CLI's -j; the --json that natslab adds has no short form.
FORCE = switch("--force", "-f", help="confirm the operation")
REPLACE = switch("--force", "-f", help="replace a file that natslab did not write, or that has changed")
JSON = switch("--json", "-j", help="show the result as JSON")


#: With one of these flags `sub` reads a stream instead of subscribing.
STREAM_FLAGS = (
    "start_sequence", "all", "new", "last", "since", "last_per_subject",
    "durable", "terminate_at_end", "stream", "direct",
)  # fmt: skip


def require_force(force: bool, message: str, remedy: str) -> None:
    """Raise CommandError with `message` and `remedy` unless `force` is set.

    This replaces the CLI's confirmation prompt, which a cell cannot show.
    """
    if not force:
        raise CommandError(
            message, f"Nothing was done. To proceed, {'run: ' if remedy.startswith('%') else ''}{remedy}"
        )


def compile_regex(text: str, flag: str, *, ignore_case: bool = False) -> GoRegex:
    """Compile a regular expression as the CLI reads it. Raises CommandError, which names `flag`."""
    try:
        return compile_go_regex(text, ignore_case=ignore_case)
    except ValueError as e:
        raise CommandError(
            f"{flag} {one_line(text, 60)!r} cannot be used as a regular expression: {one_line(str(e), 200)}.",
            "Fix the expression, or use plain text without special characters.",
        ) from None


def split_commas(texts: Iterable[str]) -> list[str]:
    """Split each text at commas, and return all non-empty parts, stripped, in one list."""
    return [name.strip() for text in texts for name in text.split(",") if name.strip()]


def combine_flags(*options: Callable[[Any], Any]) -> Callable[[F], F]:
    """Return one decorator that applies these flag and argument decorators; help keeps their order."""

    def decorate(run: F) -> F:
        for option in reversed(options):
            run = option(run)
        return run

    return decorate


def common_flags() -> list[click.Parameter]:
    """Return new instances of the flags that may appear before or after any `%nats` command.

    Names, short forms and defaults are the CLI's. Its environment variables are not read, because the session
    decides which server a command uses. The last four flags are natslab's own.
    """

    def opt(*names: str, **options: Any) -> click.Option:
        return click.Option(names, **options)

    def boolean(name: str, **options: Any) -> click.Option:
        """Return a `--NAME/--no-NAME` option that is off by default."""
        return click.Option([f"--{name}/--no-{name}"], default=False, **options)

    return [
        opt(
            "--server",
            "-s",
            "server_url",
            help="connect to these servers (comma-separated) instead of the lab",
        ),
        opt("--user", help="user name, or a token if no password is given"),
        opt("--password", help="password for --user"),
        opt("--token", help="authentication token"),
        opt("--connection-name", help="name of the connection"),
        opt("--creds", type=LOCATION, help="credentials file"),
        opt("--nkey", type=LOCATION, help="file containing an NKey seed"),
        opt("--jwt", help="user JWT; used as a bearer token if --seed is not given"),
        opt("--seed", help="NKey seed for --jwt"),
        opt("--tlscert", type=LOCATION, help="TLS client certificate file"),
        opt("--tlskey", type=LOCATION, help="TLS private key file"),
        opt("--tlsca", type=LOCATION, help="TLS certificate authority file"),
        boolean("tlsfirst", help="perform the TLS handshake before the server sends INFO"),
        boolean("tls-first", hidden=True, help="the same as --tlsfirst"),
        opt("--timeout", type=DURATION, default="5s", show_default=True, help="how long to wait for a reply"),
        opt("--socks-proxy", help="connect through this SOCKS5 proxy: socks5://HOST:PORT"),
        opt("--js-api-prefix", help="subject prefix of the JetStream API"),
        opt("--js-event-prefix", help="subject prefix of JetStream events"),
        opt("--js-domain", help="JetStream domain"),
        opt("--domain", hidden=True, help="the same as --js-domain"),
        opt("--inbox-prefix", help="subject prefix of inboxes"),
        opt("--colors", type=click.Choice(COLORS), help="ignored: the output is not coloured"),
        opt("--context", help="use this context, by name or .json file; see `nats context`"),
        boolean("trace", help="show the API requests and replies"),
        click.Option(
            ["--no-context"],
            is_flag=True,
            default=False,
            help="ignore the selected context (applies only in a terminal)",
        ),
        opt("--as", "as_name", help="run the command as a lab client with this name"),
        opt("--on", help="connect to this lab server"),
        click.Option(
            ["--force", "-f"],
            is_flag=True,
            default=False,
            help="allow the command to change an attached NATS system",
        ),
        boolean("explain", help="explain the command and show its protocol messages without running it"),
    ]


#: The CLI's environment variable for each flag, used when the flag is not given.
ENVIRONMENT = {
    "--server": "NATS_URL", "--user": "NATS_USER", "--password": "NATS_PASSWORD", "--token": "NATS_TOKEN",
    "--creds": "NATS_CREDS", "--nkey": "NATS_NKEY", "--tlscert": "NATS_CERT", "--tlskey": "NATS_KEY",
    "--tlsca": "NATS_CA", "--timeout": "NATS_TIMEOUT", "--jwt": "NATS_JWT", "--seed": "NATS_SEED",
    "--socks-proxy": "NATS_SOCKS_PROXY",
}  # fmt: skip
COLORS = ["blue", "cyan", "double", "green", "magenta", "red", "rounded", "yellow"]
