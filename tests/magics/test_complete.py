"""Completion of commands, in the middle and at the end of a line, including names from the lab."""

from __future__ import annotations

import warnings
from collections.abc import Iterator

import pytest
from IPython.core.interactiveshell import InteractiveShell

from natslab.commands import parse
from natslab.commands.completion import complete, split_last_word
from natslab.magics import register
from natslab.magics.editor.complete import split_magic
from natslab.runtime.lab import Lab
from tests.kit.shell import WITHOUT_HISTORY
from tests.kit.streams import go
from tests.kit.waiting import wait_until


@pytest.fixture(scope="module")
def busy(shared: Lab) -> None:
    go("sub 'orders.>' --queue packers --as audit")
    go("pub orders.eu.new hello")
    go("pub orders.us.new hello --as shop")
    shared.settle()


@pytest.fixture
def ip() -> Iterator[InteractiveShell]:
    shell = InteractiveShell(config=WITHOUT_HISTORY)
    shell.Completer.use_jedi = False
    register.load(shell)
    yield shell
    register.unload(shell)


def names(tree: str, text: str) -> list[str]:
    return [word for word, _ in complete(tree, text)[0]]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "want"),
    [
        ("pu", ["publish"]),
        ("req", ["request"]),
        ("serve", ["server"]),
        ("server account ", ["info", "purge", "help"]),
        ("server pi", ["ping"]),
        ("pub x --send-on ", ["newline", "eof"]),
        ("pub x --send-on n", ["newline"]),
        ("pub x --send-on=e", ["--send-on=eof"]),
        ("pub --que", []),
        ("sub --que", ["--queue"]),
        ("--timeo", ["--timeout"]),
        ("--timeout 2s pu", ["publish"]),
        ("pub x --no-temp", ["--no-templates"]),
        ("pub 'unclosed", []),
        ("nonsense ", []),
        ("server list --sort na", ["name"]),
    ],
)
def test_commands_and_flags_complete_without_a_lab(text: str, want: list[str]) -> None:
    assert names("nats", text) == want


def test_completions_have_descriptions() -> None:
    assert dict(complete("nats", "pu")[0]) == {"publish": "Publish messages"}
    ((flag, description),) = complete("nats", "pub --cou")[0]
    assert flag == "--count" and description.startswith("number of messages")
    assert "publish" in names("nats", "") and "up" in names("natslab", "")


@pytest.mark.usefixtures("busy")
def test_names_from_the_lab_are_completed(lab: Lab) -> None:
    assert names("nats", "pub ord") == ["orders.us.new", "orders.eu.new"]
    assert names("nats", "pub orders.e") == ["orders.eu.new"]
    assert names("nats", "sub ord") == ["orders.us.new", "orders.eu.new", "orders.>"]
    assert names("nats", "sub x --queue p") == ["packers"]
    assert names("nats", "pub x y --as ") == ["audit", "shop", "you"]
    assert names("nats", "pub x y --on ") == ["n1"]
    assert names("natslab", "kill ") == ["n1"]
    assert names("natslab", "view ro") == ["routing"]
    assert names("natslab", "stop ") == ["1"]
    assert names("natslab", "kill n1 ") == []


@pytest.mark.usefixtures("busy")
def test_a_view_is_offered_the_names_that_it_is_filtered_by(lab: Lab) -> None:
    go("stream add BILLS --subjects 'bills.>' --defaults")
    go("consumer add BILLS clerk --pull --defaults")
    go("kv add RATES")
    go("pub bills.new x -J")
    lab.settle()
    wait_until(lambda: names("natslab", "view acks ") == ["BILLS"])  # a slow server's reply is left out
    wait_until(lambda: names("natslab", "picture acks BILLS ") == ["clerk"])
    wait_until(lambda: names("natslab", "view kv ") == ["RATES"])
    assert names("natslab", "view topology ") == ["n1"]
    assert "bills.new" in names("natslab", "view routing ")
    for view in "acks", "stream", "raft":
        assert "stream add" not in parse(f"natslab picture {view} bills.new").run().text


def test_completion_is_limited_in_size_and_time(lab: Lab, monkeypatch) -> None:
    parse("pub 'many.{{Count}}' x --count 1500").run()
    lab.settle()
    assert len(names("nats", "pub many.")) == 200
    monkeypatch.setattr("natslab.commands.completion._BUDGET", -1)
    assert names("nats", "pub many.") == []


@pytest.mark.parametrize(
    ("text", "at", "want"),
    [
        ("%nats pu", None, "publish"),
        ("h = %nats sub --que", None, "--queue"),
        ("%nats pub --cou x y", 15, "--count"),
        ("x = 1\n%nats server li", None, "list"),
        ("%%nats pub --send", None, "--send-on"),
        ("%%nats script\nnats pub a b\nnats server pin", None, "ping"),
        ("%%nats script\nserver pin", None, "ping"),
        ("%natslab pic", None, "picture"),
    ],
)
def test_ipython_completer_offers_commands_and_flags(
    ip: InteractiveShell, text: str, at: int | None, want: str
) -> None:
    at = len(text) if at is None else at
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        found = list(ip.Completer.completions(text, at))
    whole = [text[: c.start] + c.text + text[c.end :] for c in found]
    assert any(want in w for w in whole), whole
    assert all(c.type for c in found)


@pytest.mark.parametrize("text", ["x = foo.", "nats pub", "# %nats", "print('%nats pu"])
def test_non_magic_lines_get_no_command_completions(ip: InteractiveShell, text: str) -> None:
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        assert not any(c.text == "publish" for c in ip.Completer.completions(text, len(text)))


def test_completion_of_aliases_choices_and_files() -> None:
    assert "rm" in names("js", "stream r")
    assert names("js", "stream lis") == ["list"]
    assert complete("nats", "pub --no-such-flag=") == complete("nats", "pub --quiet=") == ([], False)
    assert complete("js", "stream restore ") == ([], False), "files are left to IPython"


def test_escaped_space_stays_in_the_word() -> None:
    assert split_last_word(r"pub my\ sub") == ("pub ", "my sub")


def test_unfinished_magic_name_is_left_to_ipython() -> None:
    assert split_magic("%nats", "%nats", 0) == ("", "")
    assert split_magic("%nats ", "%nats ", 0) == ("nats", "")
