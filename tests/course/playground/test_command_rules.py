"""Parsing, refusal and completion of the lines that are typed in the playground."""

import random
import re

import pytest

from natslab import CommandError
from natslab.commands import parse
from natslab.commands.catalogue import load_all
from natslab.commands.common.registry import NATS, Group
from natslab.course.playground.cells import format_magic, split_command
from natslab.course.playground.command_rules import MAX_LINE, list_completions, parse_typed, reword


@pytest.mark.parametrize(
    ("line", "verb"),
    [
        ("nats pub a b", "publish"),
        ("$ nats pub a b", "publish"),
        ("%nats pub a b", "publish"),
        ("pub a b", "publish"),
        ("kill n1", "kill"),
        ("%natslab restart n1", "restart"),
    ],
)
def test_a_command_may_be_typed_as_in_a_terminal_or_a_cell(line, verb):
    assert parse_typed(line).verb == verb


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        ("nats pub a b --server localhost:1", "--server"),
        ("nats -s localhost:1 pub a b", "--server"),
        ("nats --context mine stream ls", "--context"),
        ("nats sub a --creds my.creds", "--creds"),
        ("nats sub a --translate cat", "--translate"),
        ("nats reply a --command date", "--command"),
        ("nats stream add A --config a.json", "--config"),
        ("nats stream backup A folder", "files"),
        ("nats obj put FILES a.txt", "files"),
        ("nats ctx ls", "context"),
        ("nats bench pub a", "bench"),
        ("nats server passwd --generate --cost 31", "passwd"),
        ("nats pub a --force-stdin", "standard input"),
        ("nats create stream A", "nats stream create"),
        ("natslab up", "up"),
        ("natslab down", "down"),
        ("attach nats://localhost:1", "attach"),
        ("natslab snippet", "snippet"),
        ("nats pub a b\nnats pub c d", "control character"),
        ("nats pub a \x1b[2J", "control character"),
        ("nats pub a " + "é" * (MAX_LINE // 2), "4 kB"),
    ],
    ids=lambda value: value[:30],
)
def test_what_would_leave_the_lab_is_refused_with_its_cause(line, cause):
    with pytest.raises(CommandError, match=cause):
        parse_typed(line)


@pytest.mark.parametrize("line", ["natslab", "natslab help", "natslab --help"])
def test_the_help_of_natslab_lists_only_what_is_allowed(line):
    names = re.findall(r"^  (\w+)  ", str(parse_typed(line).run()), re.MULTILINE)
    assert "kill" in names and all(parse_typed(f"natslab help {name}") for name in names)


def test_an_alias_of_an_allowed_command_is_allowed():
    assert parse_typed("natslab pause n1").verb == "freeze"


def test_a_line_may_fill_the_limit():
    assert parse_typed("nats pub a ".ljust(MAX_LINE, "x")).verb == "publish"


def list_verbs(group, path):
    for name in group.names():
        command = group.find(name)
        words = f"{path} {name}"
        yield from list_verbs(command, words) if isinstance(command, Group) else [(words, command)]


def test_no_accepted_parameter_is_described_as_a_file_or_a_program():
    """A new flag that takes a path as plain text would get past the rules."""
    load_all()
    accepted = []
    for path, verb in list_verbs(NATS, "nats"):
        for param in verb.params:
            words = set((getattr(param, "help", "") or "").lower().replace(",", " ").split())
            if getattr(param, "is_flag", True) or not words & {"path", "folder", "directory", "program"}:
                continue
            arguments = " a" * sum(each.required and not hasattr(each, "is_flag") for each in verb.params)
            try:
                parse_typed(f"{path}{arguments} {param.opts[0]} x")
            except CommandError:
                continue
            accepted.append(f"{path} {param.opts[0]}")
    assert accepted == []


def test_typed_text_stays_text_also_in_a_notebook():
    rng = random.Random(0)
    pieces = [
        "{=1+1}",
        "{=",
        "}",
        "{{Count}}",
        "\\",
        "'",
        '"',
        " ",
        "#",
        ";",
        "$x",
        "{x}",
        "é",
        "?",
        "`",
        "|",
    ]
    for _ in range(300):
        payload = "x" + "".join(rng.choices(pieces, k=rng.randrange(6)))
        typed = parse_typed("nats pub a '" + payload.replace("'", "'\\''") + "'")
        assert payload in typed.values.values()
        assert parse(format_magic(split_command(typed.raw_line))[1:], names={}).values == typed.values


def test_completion_offers_only_what_is_accepted():
    def complete(line):
        return [word for word, _ in list_completions(line)]

    assert complete("nats str") == complete("str") == ["stream"]
    assert complete("ki") == ["kill"]
    assert complete("nats cont") == complete("natslab dow") == complete("natslab snippet ") == []


def test_hints_name_commands_as_they_are_typed_here():
    assert reword("Run %js stream ls, or %natslab heal.") == "Run nats stream ls, or natslab heal."
