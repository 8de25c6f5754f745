"""Recording a block while the lab keeps running, saved tapes, and journal truncation."""

from __future__ import annotations

import asyncio
from pathlib import Path

import msgspec
import pytest

import natslab
from natslab.commands import parse
from natslab.errors import CommandError, LabError
from natslab.playback.player import Player
from natslab.playback.recording import Recording
from natslab.tape import journal
from natslab.tape.event import Conn, Mark, Pub, Server, Snap, Store, Sub
from natslab.tape.tape import Tape
from tests.kit import lives
from tests.kit.wording import stable
from tests.views.pictures import snapshotted


def run(line: str) -> object:
    return parse(line).run()


def subjects(recording: object) -> list[str]:
    return [e.subject for e in recording.events if isinstance(e, Pub)]  # type: ignore[attr-defined]


def test_a_recording_has_exactly_its_block(lab: natslab.Lab, tmp_path: Path) -> None:
    run("sub rec.* --as w1 --queue q -q")
    run("pub rec.before 1")
    with lab.record(tmp_path / "block.tape") as rec:
        assert subjects(rec) == []
        run("pub rec.in 2")
        run("pub rec.in 3")
        with pytest.raises(LabError) as unfinished:
            rec.view("queue")
        snapshotted(stable(unfinished.value))
    run("pub rec.after 4")
    lab.settle()
    assert subjects(rec) == ["rec.in", "rec.in"]
    assert "Recv" in {type(e).__name__ for e in rec.events}, "what came of the last publish is in it too"
    # Its views include earlier subscribers, but cannot seek to before the block.
    view = rec.view("queue", "q")
    assert view.state.shares == {"q": {"w1": 3}}
    cursor = rec.tape.cursor
    cursor.seek(0)
    assert cursor.n == rec.tape.first > 0
    assert view.at(cursor.n).shares == {"q": {"w1": 1}}
    assert lab.tape.cursor.mode == "live", "the lab's own views stay where they are"
    saved = natslab.open(tmp_path / "block.tape")
    assert subjects(saved) == subjects(rec)
    assert saved.tape.recorded
    assert msgspec.json.encode(saved.view("queue", "q").state) == msgspec.json.encode(view.state)


def test_block_that_raises_is_still_recorded(lab: natslab.Lab) -> None:
    block = lab.record()

    def fails() -> None:
        with block:
            run("pub oops 1")
            raise ZeroDivisionError

    with pytest.raises(ZeroDivisionError):
        fails()
    assert subjects(block) == ["oops"]


def test_record_works_as_an_async_context_manager(lab: natslab.Lab) -> None:
    async def work() -> object:
        client = await lab.connect("worker")
        async with lab.record() as rec:
            await client.publish("async.one", b"1")
        await client.publish("async.two", b"2")
        await client.close()
        return rec

    assert subjects(asyncio.run(work())) == ["async.one"]


def test_record_on_and_off_commands(lab: natslab.Lab) -> None:
    with pytest.raises(CommandError) as not_recording:
        run("natslab record off")
    snapshotted(stable(not_recording.value))
    run("natslab record on")
    with pytest.raises(CommandError, match="already"):
        run("natslab record on")
    run("pub pair 1")
    rec = run("natslab record off")
    run("pub pair.later 1")
    assert subjects(rec) == ["pair"]


def test_a_recording_outlives_its_lab() -> None:
    tape = Tape()
    for event in lives.core(2, 300):
        tape.append(event)
    part = tape.part(500, 900)
    state = Player(tape, "queue").at(900)
    tape.close()
    assert [e.n for e in part.between(part.first, part.head)] == list(range(501, 901))
    assert msgspec.json.encode(Player(part, "queue").at()) == msgspec.json.encode(state)
    assert part.now() == part.between(899, 900)[0].t


# --- the journal's limit --------------------------------------------------------------------


@pytest.fixture
def short(monkeypatch: pytest.MonkeyPatch) -> Tape:
    """A tape whose journal was truncated at its size limit, with even fewer events in memory."""
    monkeypatch.setattr(journal, "MAX_SIZE", 60_000)
    monkeypatch.setattr("natslab.tape.tape.RING_SIZE", 100)
    tape = Tape()
    tape.append(Server(name="n1", state="up"))
    for client in ("stays", "leaves"):
        tape.append(Conn(client=client))
        tape.append(Sub(client=client, sid=1, subject="orders.>"))
    tape.append(Snap(what="stream", data={"name": "ORDERS", "state": {"messages": 1}}))
    tape.append(Snap(what="stream", data={"name": "OLD"}))
    tape.append(Snap(what="stream", data={"name": "OLD", "gone": True}))
    tape.append(Sub(client="leaves", sid=1, subject="orders.>", state="closed"))
    tape.append(Conn(client="leaves", state="closed"))
    for i in range(3_000):
        tape.append(Pub(id=f"c/1/{i}", client="stays", subject="orders.new", t=i / 100))
    return tape


def test_full_journal_drops_obsolete_events(short: Tape, tmp_path: Path) -> None:
    assert 0 < short.cut < short.head
    kept = short.between(0, short.head)
    assert [e.n for e in kept if e.n > short.cut] == list(range(short.cut + 1, short.head + 1))
    before = [e for e in kept if e.n <= short.cut]
    assert [type(e).__name__ for e in before] == ["Server", "Conn", "Sub", "Snap"]
    assert before[3].data["name"] == "ORDERS"  # type: ignore[union-attr]
    path = short.save(tmp_path / "short.tape")
    assert path.stat().st_size < 90_000
    again = Tape.open(path)
    assert (again.cut, again.head, again.first) == (short.cut, short.head, short.cut)
    assert again.between(0, again.head) == kept


def test_truncated_tape_keeps_open_subscriptions(short: Tape) -> None:
    short.cursor.seek(1)
    assert short.cursor.n == short.cut, "before that nothing is known"
    state = Player(short, "routing").at(short.head)
    assert [s.subject for s in state.subs.values() if s.open] == ["orders.>"]


def test_open_view_keeps_its_state_after_truncation(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(journal, "MAX_SIZE", 60_000)
    monkeypatch.setattr("natslab.tape.tape.RING_SIZE", 100)
    monkeypatch.setattr("natslab.playback.player.KEYFRAME_INTERVAL", 0.0)
    tape = Tape()
    player = Player(tape, "queue")
    for i, event in enumerate(lives.core(4, 600)):
        tape.append(event)
        if i % 30 == 0:
            player.at()
    assert tape.cut
    live = player.at()
    assert sum(live.shares["q"].values()) > sum(Player(tape, "queue").at().shares["q"].values())
    player.at(tape.cut)
    assert all(n == 0 or n >= tape.cut for n in player._positions)


def test_unknown_event_raises_with_its_line_number(tmp_path: Path) -> None:
    tape = Tape()
    tape.append(Mark(what="run", text="one"))
    tape.append(Store(stream="ORDERS", seq=1))
    path = tape.save(tmp_path / "new.tape")
    lines = path.read_bytes().split(b"\n")
    lines.insert(2, b'{"kind":"wormhole","n":2}')
    path.write_bytes(b"\n".join(lines))
    with pytest.raises(LabError, match="line 3") as e:
        Tape.open(path)
    snapshotted(stable(e.value))


def test_display_of_running_tape_and_truncated_file(tmp_path, monkeypatch, capsys) -> None:
    shown = []
    monkeypatch.setattr("IPython.display.display", shown.append)
    tape = Tape()
    for text in ("one", "two"):
        tape.append(Mark(what="run", text=text, t=1.5))
    Recording(tape)._ipython_display_()
    assert ".view('routing')" in capsys.readouterr().out and not shown
    path = tape.save(tmp_path / "demo")
    whole = natslab.open(path)
    path.write_bytes(path.read_bytes().rstrip()[:-5])
    natslab.open(path)._ipython_display_()
    assert capsys.readouterr().out.strip() not in ("", repr(whole)) and len(shown) == 1
