"""Randomly generated commands: each gives a result or a NatslabError, never a traceback."""

from __future__ import annotations

import random
import shlex
from pathlib import Path

import click
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from natslab.commands import parse
from natslab.commands.catalogue import load_all
from natslab.commands.common import registry
from natslab.commands.run import Command
from natslab.errors import NatslabError
from natslab.runtime.lab import Lab

load_all()
VERBS = [
    (root.name or "", path, [p for p in verb.params if isinstance(p, click.Option)])
    for root in (registry.NATS, registry.NATSLAB)
    for path, verb in root.walk()
]

# Hostile or merely odd arguments, for any position in a command.
NASTY = [
    *"| |a|a.b|a..b|.a|a.|a.*|*|a*|-|--|-1|0|1|7|99999999999999999999|1.5|1s|10ms|-5s|1e9|inf|nan".split("|"),
    *'true|on|n1|n9|{}|{"a": 1}|{a:1}|{=x}|{=|{{Count}}|{{Random 1 9}}|{{Random 9 99999999999}}'.split("|"),
    *"{{|}}|é|💥|$SYS.REQ.SERVER.PING|$JS.API.INFO|_INBOX.x|_NATSLAB.x|<script>|'|\"|\\|#|#x|&&|;|`id`".split(
        "|"
    ),
    *"$(id)|~|/|nats://127.0.0.1:1|nats://|://|nats://a:b@[::1|help|a:b|:|a b:c|eof|newline|name".split("|"),
    *[
        "rtt",
        "routing",
        "queue",
        "2",
        "100",
        "|",
        ">",
        "a.>",
        ">.a",
        ">f",
        "_INBOX.>",
        "\0",
        "\n",
        "\x1b[31m",
    ],
    *["\r\nPUB x 1\r\n", "\ud800", "K:v\nX: y", "a" * 5000],
]

BODIES = [
    None,
    None,
    None,
    "",
    "hello",
    "def handle(m): return 1",
    "def handle(:",
    "pub a b\npub 'c",
    "\0\ud800",
]

# Flags that would make a run wait, write a file, start a program or connect elsewhere: only parsed.
_NOT_RUN_WITH = {
    "version",
    "sleep",
    "wait",
    "count",
    "timeout",
    "replies",
    "server_url",
    "dump",
    "translate",
    "command",
    "creds",
    "nkey",
    "tlscert",
    "tlskey",
    "tlsca",
    "user",
    "token",
    "for_",
}
# Commands that would stop the lab, run for a long time, or write a file.
_NOT_RUN = {
    "up",
    "metrics",
    "down",
    "kill",
    "term",
    "restart",
    "freeze",
    "ldm",
    "rescue",
    "upgrade",  # installs
    "save",
    "generate",  # any word would be a folder to write to
    "open",
    "doctor",
    "attach",  # any word with a dot would be a host
    "sample",
    "permissions",  # starts servers
    "clinic",  # starts servers
    "play",  # starts servers
    "class",  # opens a listener, dials a host
    "tap",  # opens listeners
    "instrument",  # wraps nats.connect for the whole process
    "browser",  # dials a WebSocket
    "view",
    "picture",
}


@pytest.fixture(autouse=True)
def own_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Run in a temporary folder, because some commands write files."""
    monkeypatch.chdir(tmp_path)


def junk(chance: random.Random, most: int) -> str:
    """Return random text, about half of it characters that are special in a command line."""
    return "".join(
        chance.choice(" '\"\\#{}=-.>*|\n\t")
        if chance.random() < 0.5
        else chr(chance.choice((chance.randrange(128), chance.randrange(0x11000))))
        for _ in range(chance.randrange(most))
    )


def word(chance: random.Random) -> str:
    return chance.choice(NASTY) if chance.random() < 0.85 else junk(chance, 12)


def random_command(chance: random.Random, calm: bool = False) -> str:
    """Return a real command name followed by random flags and arguments."""
    root, path, options = chance.choice(VERBS)
    said = [root, *path]
    if calm:
        options = [o for o in options if o.name not in _NOT_RUN_WITH]
        said += ["--timeout", "50ms"] if root == "nats" else []
    for _ in range(chance.randrange(5)):
        kind = chance.random()
        if kind < 0.5:
            said.append(word(chance))
        elif kind < 0.95 and options:
            option = chance.choice(options)
            said.append(chance.choice([*option.opts, *option.secondary_opts]))
            if not option.is_flag:
                said.append(word(chance))
        else:
            said.append("--" + junk(chance, 6))
    if not calm and chance.random() < 0.1:
        chance.shuffle(said)
    # Sometimes unquoted: then quotes, comments and backslashes mean something.
    return " ".join(said) if chance.random() < 0.2 and not calm else shlex.join(said)


def parses(line: str, body: str | None) -> bool:
    """Return whether the command parses. Exceptions other than NatslabError propagate."""
    try:
        parse(line, body)
    except NatslabError as e:
        said = e
    else:
        return True
    assert said.what
    assert isinstance(said.hint, str)
    return False


@pytest.mark.parametrize("count", [1600, pytest.param(8000, marks=pytest.mark.soak)])
def test_random_commands_parse_or_are_refused(count: int) -> None:
    chance = random.Random(20)
    understood = sum(parses(random_command(chance), chance.choice(BODIES)) for _ in range(count))
    assert count / 8 < understood < count * 7 / 8  # both outcomes occur


@pytest.mark.parametrize("count", [500, pytest.param(2000, marks=pytest.mark.soak)])
def test_random_junk_parses_or_is_refused(count: int) -> None:
    chance = random.Random(21)
    for _ in range(count):
        parses(junk(chance, 80), chance.choice(BODIES))


@settings(max_examples=300, deadline=None)
@given(st.text(max_size=60), st.none() | st.text(max_size=20))
def test_any_text_parses_or_is_refused(line: str, body: str | None) -> None:
    parses(line, body)


@pytest.mark.parametrize("length", [10_001, pytest.param(100_001, marks=pytest.mark.soak)])
@pytest.mark.parametrize(
    ("start", "unit"), [("pub ", "a."), ("", "'"), ("", "\\"), ("", "{="), ("", "pub x ")]
)
def test_very_long_commands_are_refused(start: str, unit: str, length: int) -> None:
    with pytest.raises(NatslabError):
        parse(start + unit * (length // len(unit))).run()


@pytest.mark.slow
def test_random_commands_run_without_internal_errors(lab: Lab) -> None:
    chance = random.Random(22)
    ran = failed = 0
    while ran < 300:
        line, body = random_command(chance, calm=True), chance.choice(BODIES)
        try:
            command = parse(line, body)
        except NatslabError:
            continue
        if not isinstance(command, Command) or command.verb.split(" ")[0] in _NOT_RUN:
            continue
        ran += 1
        try:
            shown = repr(command.run())
        except NatslabError as e:
            failed += 1
            shown = e.what + e.hint
        assert shown is not None
        assert "fault of natslab" not in shown, (line, shown)
        for handle in list(lab.jobs.values()):
            handle.stop()
    assert 30 < failed < 270  # both outcomes occur


def test_lab_still_works_after_random_commands(lab: Lab) -> None:
    heard = parse("sub sound").run()
    parse("pub sound x").run()
    heard.wait(2, count=1)
