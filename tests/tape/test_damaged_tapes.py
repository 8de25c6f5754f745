"""Tapes that an editor, a newer natslab or a full disk has changed."""

import pytest

from natslab.errors import LabError
from natslab.tape.event import Mark
from natslab.tape.tape import Tape
from tests.kit.wording import mentions


@pytest.fixture
def lines(tmp_path):
    """The lines of a saved tape: its header, three events, and the event count."""
    tape = Tape()
    for t in (1.0, 2.0, 3.0):
        tape.append(Mark(what="run", t=t))
    content = tape.save(tmp_path / "saved").read_bytes()
    tape.close()
    return content.split(b"\n")


def opened(tmp_path, lines):
    (tmp_path / "changed").write_bytes(b"\n".join(lines))
    return Tape.open(tmp_path / "changed")


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        (lambda lines: [b"\xef\xbb\xbf" + lines[0], *lines[1:]], (3, [], False)),
        (lambda lines: [*lines[:2], b"  ", *lines[2:]], (3, [], False)),
        (lambda lines: [*lines[:3], lines[3][:-5]], (2, [], True)),
        (lambda lines: [*lines[:2], lines[2][:-5], *lines[3:]], (2, [3], False)),
    ],
    ids=["byte order mark", "empty line", "cut off", "damaged line"],
)
def test_readable_events_of_a_damaged_tape_are_loaded(tmp_path, lines, change, expected):
    tape = opened(tmp_path, change(lines))
    assert (len(tape.between(0, tape.head)), tape.damaged_lines, tape.torn) == expected


def test_an_unknown_kind_of_event_is_refused_with_its_line(tmp_path, lines):
    lines[2] = lines[2].replace(b'"mark"', b'"future"')
    with pytest.raises(LabError) as caught:
        opened(tmp_path, lines)
    assert mentions(caught.value, 3)


@pytest.mark.parametrize(("limit", "value"), [("MAX_DAMAGED_LINES", 1), ("MAX_SIZE", 10)])
def test_a_tape_beyond_a_limit_is_refused(tmp_path, lines, monkeypatch, limit, value):
    monkeypatch.setattr(f"natslab.tape.tape.{limit}", value)
    with pytest.raises(LabError, match="changed"):
        opened(tmp_path, [lines[0], b"{", b"{", *lines[1:]])


def test_a_paused_cursor_stays_at_its_event(tmp_path, lines):
    cursor = opened(tmp_path, lines).cursor
    cursor.seek(1)
    assert (cursor.walk(), cursor.n, cursor.t) == (False, 1, 1.0)
