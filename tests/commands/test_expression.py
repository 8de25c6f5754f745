"""The conditions of `--expression` and `--filter`."""

from __future__ import annotations

import random

import pytest

from natslab.commands.common.expression import compile_condition
from natslab.errors import CommandError
from tests.kit.refusals import cases, raises
from tests.kit.streams import Bench

SCOPE = {
    "config": {"name": "ORDERS", "subjects": ["orders.>", "more"], "max_msgs": -1},
    "state": {"messages": 12, "first_seq": 3, "subjects": {"a.b": 4}},
}


@pytest.mark.parametrize(
    ("text", "want"),
    [
        ("state.messages > 10", True),
        ("state.messages > 10 and state.messages <= 11", False),
        ('"more" in config.subjects', True),
        ("'x' not in config.subjects", True),
        ("not (config.name startsWith 'ORD')", False),
        ("config.name matches '^O.*S$' && !false", True),
        ("config.name contains `DE` || nil", True),
        ("len(config.subjects) == 2", True),
        ("any(config.subjects, {# endsWith '>'})", True),
        ("all(config.subjects, # endsWith '>')", False),
        ("count(config.subjects, len(#) > 4) == 1", True),
        ("state.messages - 2 * 5 == 2", True),
        ("(state.messages + 3) % 5 == 0 ? config.max_msgs == -1 : false", True),
        ("state.subjects['a.b'] == 4", True),
        ('config.subjects[1] == "more"', True),
        ("state.FirstSeq == 3 && state.Msgs == 12", True),  # the Go field names
        ("state.num_deleted == 0", True),  # omitted by the server
        ("state.num_deleted > 0 or config.description != ''", False),
        ("lower(config.name) in ['orders', 'x']", True),
        ("state.messages in 10..20", True),
        ("state.messages > state.num_deleted", True),
        ("state.messages + 1 not in [13]", False),
        ("any([state], .messages == 12)", True),
        ("(" * 40 + "true" + ")" * 40, True),
        ("len(1..3) == 3 and 2 ** 3 == 8 and 'a' + 'b' == 'ab'", True),
    ],
)
def test_expression_is_evaluated(text: str, want: bool) -> None:
    assert compile_condition(text, ("config", "state"))(SCOPE) is want


@cases(
    "text, facts",
    [
        "",
        ("state.messages >", "state.messages >"),
        ("state.messages > 10 10", 10),
        ("stat.messages > 10", "stat.messages > 10"),
        ("(state.messages > 10", "(state.messages > 10"),
        ("state.messages @ 3", "@"),
        ("exit(1)", "exit"),
        ("1 in [1 2]", "]", 2),
        ("state.messages", "state.messages"),
        ("state.messages > 'a'", "state.messages > 'a'"),
        ("config.name matches '('", "config.name matches '('"),
        ("state.messages / 0 == 1", "state.messages / 0 == 1"),
        ("(" * 5000, 50),
        ("!" * 5000 + "true", 50),
        "1+" * 4000 + "1 > 0",
        ("true" + " " * 10_000, "10,000"),
        (".state.messages > 0", ".state.messages > 0"),
        ("# > 0", "# > 0"),
        ("state. > 0", "state. > 0"),
        ("any(1..9999, any(1..9999, false))", "any(1..9999, any(1..9999, false))"),
        "len(" + "map(" * 40 + "['ab']" + ", # + #)" * 40 + ") > 0",
        "len(" + "map(" * 40 + "[9]" + ", # * #)" * 40 + ") > 0",
        ("9 ** 9 ** 9 ** 9 > 1", "9 ** 9 ** 9 ** 9 > 1"),
        ("len(1..9999999999) > 1", "len(1..9999999999) > 1"),
        ("'a' * 9999999999 == 'b'", "'a' * 9999999999 == 'b'"),
    ],
)
def test_invalid_expression_is_refused(text: str, facts, snapshot) -> None:
    with raises(CommandError, snapshot, *facts, volatile=[r"\(34, .*\)"]) as caught:
        compile_condition(text, ("config", "state"))(SCOPE)
    assert caught.value.hint


def test_random_expressions_evaluate_or_are_refused() -> None:
    chance = random.Random(5)
    values = [
        "state",
        "state.messages",
        "config.subjects",
        "config.name",
        "#",
        ".name",
        "nil",
        "1.5",
        "0",
        "'('",
    ]
    operators = "+ - * / % ** .. == < in matches contains && || ?? not".split()
    forms = [
        "{} {o} {}",
        "({} {o} {})",
        "[{}, {}]",
        "{}[{}]",
        "any({}, {})",
        "map({}, {})",
        "len({})",
        "int({})",
    ]
    forms += ["-{}", "!{}", "{} ? {} : 1", "{} not in {}"]

    def generate(depth: int) -> str:
        if not depth or chance.random() < 0.2:
            return chance.choice(values)
        form = chance.choice(forms)
        return form.format(generate(depth - 1), generate(depth - 1), o=chance.choice(operators))

    answered = 0
    for _ in range(2000):
        text = generate(3) + chance.choice(["", " == nil"])
        if chance.random() < 0.3:
            cut = chance.randrange(len(text))
            text = text[:cut] + chance.choice(["", *".#()[]{}'\\,"]) + text[cut + 1 :]
        try:
            assert compile_condition(text, ("config", "state"))(SCOPE) in (True, False)
            answered += 1
        except CommandError:
            continue
    assert 200 < answered < 1800


def test_filters_streams_consumers_and_connections(go: Bench) -> None:
    go("js stream add {S} --subjects {S}.> --defaults")
    go("pub {S}.a x --count 3 -J")
    found = go("js stream find --expression 'state.messages == 3' --names")
    assert go.stream in found.names
    assert go.stream not in go("js stream find --expression 'state.messages == 3' --invert --names").names
    go("js consumer add {S} c --pull --max-pending 7 --defaults")
    assert go("js consumer find {S} --expression 'config.max_ack_pending == 7'").names == ["c"]
    assert go("js consumer find {S} --expression 'state.num_pending < 3'").names == []
    go("pub x y --as sue")
    assert [c["name"] for c in go("server report connections --filter 'conn.name == \"sue\"'")] == ["sue"]
