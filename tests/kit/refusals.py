"""Checks of refusals and other messages in one call: the facts they name, and their text in a snapshot.

    @cases("line, facts", [("pub a..b x", "a..b"), ("pub a x --count 0", "--count", 0)])
    def test_invalid_input(go, line, facts, snapshot):
        with raises(CommandError, snapshot, *facts):
            go(line)

`refused` and `all_refused` run the command themselves and return the text:

    assert refused("auth account info NOPE", CommandError, "NOPE") == snapshot
"""

import contextlib
import re

import pytest

from tests.kit.streams import refusal
from tests.kit.wording import mentions, stable


def assert_message(message, snapshot, *facts, volatile=()):
    """Assert that an error, a text or a list of notes names every fact and equals its snapshot.

    `volatile` are regular expressions for what differs between runs.
    """
    if isinstance(message, list | tuple):
        message = "\n".join(message)
    assert [fact for fact in facts if not mentions(message, fact)] == [], str(message)
    assert stable(message, *volatile) == snapshot


@contextlib.contextmanager
def raises(error_type, snapshot, *facts, volatile=()):
    """Like `pytest.raises`, followed by `assert_message` on the error."""
    with pytest.raises(error_type) as caught:
        yield caught
    assert_message(caught.value, snapshot, *facts, volatile=volatile)


def refused(command, kind, *facts, body=None):
    """Assert that a command raises a `kind` that mentions the facts. Return the error's stable text."""
    error = refusal(command, body)
    assert isinstance(error, kind), f"{command}: {error!r}"
    assert mentions(error, *facts), f"{command}: {error}"
    return stable(error)


def all_refused(kind, table, template="{}"):
    """Call `refused` for each entry of `table`, which maps a command to its space-separated facts.

    The command is put into `template`. Return the stable texts by key.
    """
    return {key: refused(template.replace("{}", key), kind, *facts.split()) for key, facts in table.items()}


def by_role(message, **roles):
    """Return the stable text with each named server replaced by its role, so that no election matters."""
    text = stable(message)
    for role, name in roles.items():
        text = re.sub(rf"\b{re.escape(name)}\b", f"<{role}>", text)
    return re.sub(r"\bn\d\b", "<server>", text)


def cases(names, rows):
    """Parametrize a test. The last name receives the rest of each row; a row of one value needs no tuple.

    A case is named after its inputs, so its snapshot stays with it when rows are added.
    """
    inputs = names.count(",")
    rows = [row if isinstance(row, tuple) else (row,) for row in rows]
    return pytest.mark.parametrize(
        names, [pytest.param(*row[:inputs], row[inputs:], id=case_id(row[:inputs])) for row in rows]
    )


def case_id(inputs):
    """Return a short ASCII name for a case, made of its strings."""
    text = " ".join(value for value in inputs if isinstance(value, str))
    return " ".join(re.sub(r"[^\w.*>=,/-]+", " ", text, flags=re.ASCII).split())[:70].strip() or "blank"
