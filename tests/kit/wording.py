"""Assertions on messages that stay true when a message is reworded.

Assert the error's type and the facts it names with `mentions`. Where the exact text matters, keep it in a
snapshot, which `make snapshots` updates:

    error = refusal("js stream info NOPE")
    assert isinstance(error, JetStreamError) and error.code == 10059
    assert mentions(error, "NOPE")
    assert stable(error) == snapshot
"""

import os
import re
import tempfile

from natslab.errors import NatslabError

#: pytest resolves the folder, which may be a symbolic link; natslab does not.
_ROOTS = [tempfile.gettempdir(), os.environ.get("PYTEST_DEBUG_TEMPROOT") or tempfile.gettempdir()]
_TEMPORARY = f"(?:{'|'.join(map(re.escape, [*map(os.path.realpath, _ROOTS), *_ROOTS]))})"
_SEP = r"(?:/|\\{1,2})" if os.sep == "\\" else "/"  # repr doubles a backslash
_TEMPORARY = _TEMPORARY.replace(re.escape(os.sep), _SEP)
_VOLATILE = [
    (
        rf"{_TEMPORARY}{_SEP}pytest-of-[^/\\]+{_SEP}pytest-\d+({_SEP}popen-gw\d+)?{_SEP}[^/\\\s'\"]*\d",
        "<tmp>",
    ),
    (rf"{_TEMPORARY}{_SEP}natslab-[\w-]+", "<lab folder>"),
    (r"(<tmp>|<lab folder>)\S+", lambda path: re.sub(_SEP, "/", path[0])),
    (r"(?<=127\.0\.0\.1:)\d+|(?<=localhost:)\d+", "<port>"),
    (r"\bORD\d+", "{S}"),  # the names that the `go` fixture gives to each test's stream and subjects
    (r"\bord\d+", "{s}"),
]


def mentions(message, *facts):
    """Whether an error or a text contains every fact as a whole word: 5 is not found in 10059 or 5.2."""
    text = str(message)
    return all(re.search(_whole_word(str(fact)), text) for fact in facts)


def stable(message, *volatile):
    """Return a text, or an error's type and text, without what differs from run to run.

    Temporary folders, loopback ports and the stream names of the `go` fixture are replaced by placeholders.
    `volatile` are regular expressions for anything else to mask, such as a duration.
    """
    text = f"{type(message).__name__}: {message}" if isinstance(message, NatslabError) else str(message)
    for pattern, placeholder in [*_VOLATILE, *((pattern, "<varies>") for pattern in volatile)]:
        text = re.sub(pattern, placeholder, text)
    return text


def _whole_word(fact):
    assert fact, "every text contains the empty string"
    before = r"(?<!\w)(?<!\d[.,])" if fact[0].isdigit() else r"(?<!\w)" if fact[0].isalnum() else ""
    after = r"(?!\w|[.,]\d)" if fact[-1].isdigit() else r"(?!\w)" if fact[-1].isalnum() else ""
    return before + re.escape(fact) + after
