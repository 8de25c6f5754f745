"""Views get a tape's events in causal order, however late each one has arrived."""

import random
import signal

import pytest
from msgspec.structs import replace

from natslab.playback.player import Player
from natslab.playback.timeline import Timeline
from natslab.tape import causes, journal, order
from natslab.tape.event import Ack, Deliver, Drop, End, Hop, Link, Mark, Pub, Recv, Server, Snap, Store
from natslab.tape.order import Position
from natslab.tape.tape import Tape
from natslab.tape.unsettled import find_unsettled


def record(*events, **options):
    tape = Tape(**options)
    for event in events:
        tape.append(event)
    return tape


def shown(tape):
    """Return the events' numbers on the tape in the order shown, for events that differ in more than time."""
    arrived = [replace(event, n=0, t=0) for event in tape.between(0, tape.head)]
    return [arrived.index(replace(event, n=0, t=0)) + 1 for event in tape.order.between(0, tape.head)]


def publish(t, id="c/1/1"):
    return Pub(t=t, source="clients", id=id, client="shop", subject="s", traced=True)


def trace(t, id="c/1/1"):
    common = {"source": "trace", "id": id}
    yield Hop(t=t, step="in", subject="s", **common)
    yield Hop(t=t + 0.002, step="egress", client="w", sub="s", **common)
    yield End(t=t + 0.002, of="trace", outcome="delivered", **common)


def store(t, seq, client=""):
    return Store(
        t=t, source="clients" if client else "streams", stream="S", seq=seq, client=client, subject="s"
    )


def copy(t, seq, *headers):
    return replace(store(t, seq), stream="M", headers=list(headers))


def drop(t, seq, why="max_msgs", by=0):
    return Drop(t=t, source="streams", stream="S", seq=seq, why=why, by=by)


def deliver(t, cseq, seq=0, **fields):
    return Deliver(t=t, source="clients", stream="S", consumer="c", seq=seq or cseq, cseq=cseq, **fields)


def ack(t, seq, verb="ack"):
    return Ack(t=t, source="acks", stream="S", consumer="c", seq=seq, cseq=seq, verb=verb, client="w")


def snap(t, what, **data):
    return Snap(t=t, source="streams", what=what, data=data)


def stream(t, last=0, **config):
    return snap(t, "stream", name="S", config={"num_replicas": 1} | config, state={"last_seq": last})


def consumer(t, cseq=0, **data):
    return snap(t, "consumer", stream="S", name="c", delivered={"consumer_seq": cseq}, **data)


def state_file(t, cseq):
    return snap(t, "pending", stream="S", consumer="c", delivered=[cseq, cseq])


def server(t, state):
    return Server(t=t, source="servers", name="n1", state=state)


RECEIPT = Recv(t=3, source="clients", id="", client="w", sid=1, subject="s")
RESET = snap(1.1, "reset", stream="S", consumer="c", seq=1)
CROSSING = deliver(1.2, 3, seq=1, attempt=2)
MIRROR = snap(0, "stream", name="M", config={"mirror": {"name": "S"}}, state={"last_seq": 0})
LINKED = replace(stream(0), place="n1"), MIRROR, Link(t=1, a="n1", b="n2", state="cut")
EXHAUSTED = replace(ack(1, 1, "exhausted"), source="advisories", cseq=0, attempt=2, client="")
ORDERS = {
    "late ack": ([deliver(1, 1), deliver(3, 2), ack(2, 1)], [1, 3, 2]),
    "late creation": ([store(2, 1, "shop"), consumer(1)], [2, 1]),
    "a trace stays together": ([publish(1), publish(1.002, "x"), *trace(1.001)], [1, 3, 4, 5, 2]),
    "a client's own order": ([publish(2), publish(1, "x")], [1, 2]),
    "slow receiver": ([deliver(1, 2), ack(2, 2), RECEIPT, deliver(3, 1)], [3, 4, 1, 2]),
    "report ahead of a receiver": ([consumer(1, 1), deliver(2, 1), deliver(3, 2)], [2, 1, 3]),
    "file ahead of a receiver": ([state_file(1, 1), deliver(2, 1)], [2, 1]),
    "outdated report": ([deliver(1, 1), consumer(1.1)], [2, 1]),
    "report of lost progress": ([deliver(1, 1), consumer(2)], [1, 2]),
    "file that shows a reset": ([deliver(1, 1), state_file(1.1, 0)], [1, 2]),
    "file from before a reset": ([RESET, state_file(1.2, 5), deliver(2, 1)], [1, 2, 3]),
    "reset": ([deliver(1, 2), RESET, deliver(2, 1)], [1, 2, 3]),
    "reused number": ([deliver(1, 1), deliver(2, 2), deliver(3, 1, seq=7)], [1, 2, 3]),
    "restart": ([deliver(1, 2), server(2, "starting"), deliver(3, 1)], [1, 2, 3]),
    "expiry": ([deliver(1, 2, seq=1, attempt=2), ack(2, 1, "expired")], [2, 1]),
    "max_deliver": ([EXHAUSTED, deliver(2, 2, seq=1, attempt=2)], [2, 1]),
    "max_deliver, raised since": ([EXHAUSTED, deliver(2, 3, seq=1, attempt=3)], [1, 2]),
    "max_deliver of another consumer": ([replace(EXHAUSTED, consumer="d"), deliver(2, 1)], [1, 2]),
    "max_deliver before a reset": ([EXHAUSTED, RESET, deliver(2, 1)], [1, 2, 3]),
    "only a PubAck": ([deliver(1, 1), store(2, 1, "shop")], [2, 1]),
    "PubAck and file": ([deliver(1, 1), store(2, 1, "shop"), store(0.5, 1)], [3, 1, 2]),
    "exact stamp": ([stream(0), publish(2), store(1, 1)], [1, 3, 2]),
    "replicated stamp": ([stream(0, num_replicas=3), publish(2), store(1, 1)], [1, 2, 3]),
    "mirrored stamp": ([stream(0, mirror={"name": "T"}), publish(2), store(1, 1)], [1, 2, 3]),
    "mirrored before it is read": ([MIRROR, copy(1, 1), store(2, 1), store(2, 2)], [1, 3, 2, 4]),
    "sourced before it is read": (
        [copy(1, 7, ("Nats-Stream-Source", "S 1 > >")), store(2, 1), store(2, 2)],
        [2, 1, 3],
    ),
    "mirrored before a cut": ([*LINKED, replace(copy(0.5, 1), place="n2")], [1, 2, 4, 3]),
    "mirrored across another link": ([*LINKED, replace(copy(0.5, 1), place="n3")], [1, 2, 3, 4]),
    "restored stamp": ([stream(0), snap(2, "stream", name="S", gone=True), store(1, 1)], [1, 2, 3]),
    "limit": ([store(1, 2, "shop"), store(2, 3, "shop"), drop(3, 1, by=2)], [1, 3, 2]),
    "limit on a released tape": ([stream(0), store(1, 2), drop(3, 1), store(2, 3)], [1, 2, 3, 4]),
    "received after its removal": ([drop(1, 1, "purged"), deliver(2, 1)], [2, 1]),
    "redelivery that crosses an ack": ([drop(1, 1, "acked"), ack(1.1, 2), CROSSING], [2, 3, 1]),
    "the same before a new message": ([drop(1, 1, "acked"), store(1.1, 3, "shop"), CROSSING], [3, 1, 2]),
    "the same, read much later": ([drop(0.5, 1, "acked"), ack(1.1, 2), CROSSING], [3, 1, 2]),
    "received after a deletion": ([consumer(0), consumer(1, gone=True), deliver(2, 1)], [1, 3, 2]),
    "reported after a deletion": ([consumer(2), consumer(1, gone=True)], [1, 2]),
    "created again": ([consumer(1, gone=True), consumer(2), deliver(3, 1)], [1, 2, 3]),
    "clock set back": ([publish(2 + causes.MAX_DELAY), ack(1, 1)], [1, 2]),
    "unknown source": ([publish(2), replace(ack(1, 1), source="")], [1, 2]),
    "incomplete report": ([publish(2), snap(1, "consumer", delivered=7)], [2, 1]),
    "pinned story": ([snap(0, "story", events=[2]), publish(2), ack(1, 1)], [1, 2, 3]),
}


@pytest.mark.parametrize("case", ORDERS)
def test_order(case):
    events, expected = ORDERS[case]
    assert shown(record(*events)) == expected
    live = Tape()
    for event in events:
        live.append(event)
        live.order.update()
    assert shown(live) == expected


def test_only_what_new_events_can_change_is_sorted_again():
    intake, entries = causes.Intake(), []
    for event in (store(1, 1), deliver(2, 1), drop(3, 1, "acked"), store(4, 2), deliver(6, 2), ack(5, 1)):
        intake.add(event, entries)
    assert [find_unsettled(entries[:i], [entries[i]]) for i in range(6)] == [0, 1, 2, 3, 4, 4]


def test_a_deleted_stream_is_not_sorted_again_with_its_successor():
    intake, entries = causes.Intake(), []
    for event in (store(1, 9), snap(2, "stream", name="S", gone=True), store(3, 1), store(4, 2)):
        intake.add(event, entries)
    assert [find_unsettled(entries[:i], [entries[i]]) for i in (2, 3)] == [0, 3]


@pytest.mark.parametrize("seed", range(60))
def test_sorting_in_steps_gives_the_same_order_across_deletions(seed):
    r, live, last = random.Random(seed), Tape(), 0
    for i in range(1, 30):
        t, n = i / 4 - r.choice([0, 0, 0.3, 1.1]), max(1, last - r.randint(0, 2))
        if r.random() < 0.15:
            event, last = snap(t, "stream", name="S", gone=True), 0
        elif r.random() < 0.4:
            event = store(t, last := last + 1)
        else:
            exhausted = replace(EXHAUSTED, t=t, seq=n)
            event = r.choice([stream(t, n), deliver(t, n), consumer(t, n), drop(t, n, "purged"), exhausted])
        live.append(replace(event, place=str(i)))
        live.order.update()
    assert shown(live) == shown(record(*live.between(0, live.head)))


@pytest.mark.parametrize(
    ("peer", "t", "between", "end"),
    [("n1", 1.1, "run", 3), ("n3", 1.1, "run", 1), ("n1", 2, "run", 1), ("n1", 1.1, "fault", 1)],
)
def test_no_frame_has_a_broken_link_without_the_kill_that_broke_it(peer, t, between, end):
    link = Link(t=1, a=peer, b="n2", type="route", connected=False)
    tape = record(link, Mark(t=1, what=between), replace(server(t, "down"), why="killed"))
    tape.order.update()
    assert tape.order.find_step_end(1) == end


def test_attached_system_keeps_the_order_of_arrival():
    assert shown(record(publish(2), ack(1, 1), foreign=True)) == [1, 2]


def test_moved_event_is_dated_by_its_effect_and_stays_unchanged_on_the_tape():
    tape = record(consumer(1, 1), deliver(2, 1))
    assert [(event.n, event.t) for event in tape.order.between(0, 2)] == [(1, 1), (2, 1)]
    assert tape.between(1, 2) == [replace(deliver(2, 1), n=2)]


def test_nothing_moves_into_a_picture(tmp_path):
    tape = record(publish(2))
    tape.pictures.append(1)
    tape.append(ack(1, 1))
    assert shown(tape) == shown(Tape.open(tape.save(tmp_path / "tape"))) == [1, 2]


@pytest.mark.parametrize("is_final", [False, True])
def test_no_frame_separates_a_message_from_the_one_that_it_displaces(is_final):
    stores = [store(seq, seq, "shop") for seq in (1, 2, 3)]
    tape = record(*stores, drop(4, 1, by=2), drop(4, 2, by=3), publish(5))
    tape.pictures.extend([5] * is_final)
    tape.order.update()
    kept = [Player(tape, "stream").at(Position(n)).streams["S"].kept for n in range(1, 6)]
    assert kept == [[1], [2], [2], [3], [3]]


def test_number_of_an_event_still_finds_its_state():
    tape = record(server(3, "down"), publish(1), publish(2, "x"))
    states = [Player(tape, "routing").at(n) for n in (1, 2, 3)]
    assert [(state.published, bool(state.servers)) for state in states] == [(2, True), (1, False), (2, True)]
    assert [sign["n"] for sign in Timeline(tape).update()["signs"]] == [3]


def test_late_ack_does_not_bring_back_a_deleted_consumer():
    tape = record(stream(0), consumer(1), deliver(2, 1), consumer(3, gone=True), ack(4, 1))
    assert not Player(tape, "acks").at().consumers and not Player(tape, "stream").at().streams["S"].readers


@pytest.mark.parametrize("seed", range(4))
def test_live_player_follows_the_corrections(seed, monkeypatch):
    monkeypatch.setattr(order, "BLOCK_SIZE", 7)
    monkeypatch.setattr("natslab.playback.player.KEYFRAME_INTERVAL", 0)
    r, truth, tape = random.Random(seed), [], Tape()
    for seq in range(1, 50):
        truth += store(seq, seq, "shop"), deliver(seq + 0.1, seq), ack(seq + 0.2, seq)
    live = Player(tape, "acks")
    for event in sorted(truth, key=lambda event: event.t + r.uniform(0, 4) * (event.source == "acks")):
        tape.append(event)
        live = live.fork() if r.random() < 0.1 else live
        live.at(r.choice([None, r.randint(0, tape.head)]))
    assert tape.order.final and shown(tape) == [event.n for event in truth]
    for n in range(tape.head, 1, -1):
        assert live.at(Position(n)).consumer("S", "c").pending == (n % 3 == 2)


def test_order_is_dropped_with_the_events(monkeypatch):
    monkeypatch.setattr(journal, "MAX_SIZE", 40_000)
    monkeypatch.setattr("natslab.tape.tape.RING_SIZE", 50)
    tape = record(server(0, "up"))
    for t in range(1, 3_000):
        tape.append(ack(t, t))
        tape.order.update()
    assert tape.cut and len(tape.order._blocks) < 5
    assert tape.order.between(0, tape.head) == tape.between(0, tape.head)


@pytest.mark.parametrize(("redelivered", "state"), [(3.001, "acked"), (5, "flight")])
def test_late_ack_settles_the_redelivery_that_it_crosses(redelivered, state):
    tape = record(deliver(1, 1), deliver(1, 2), ack(2, 2, "expired"), ack(3, 2))
    tape.append(deliver(redelivered, 3, seq=2, attempt=2))
    assert Player(tape, "acks").at().consumer("S", "c").cells[2].state == state


def test_live_frame_stops_before_an_awaited_ack():
    tape = record(deliver(1, 1), deliver(3, 2))
    for awaited, position in [(2, 1), (4, 2), (float("inf"), 2)]:
        tape.order.find_awaited = lambda: awaited  # noqa: B023
        assert tape.order.find_complete() == position


@pytest.mark.parametrize(("reported", "messages"), [(3.1, 1), (5, 2)])
def test_outdated_report_does_not_bring_back_a_message(reported, messages):
    report = snap(reported, "stream", name="S", state={"messages": 2, "first_seq": 1, "last_seq": 2})
    tape = record(store(1, 1), store(2, 2), drop(3, 1, "acked"), report)
    assert Player(tape, "stream").at().streams["S"].messages == messages


def test_headline_is_not_about_an_earlier_stream_with_the_same_name():
    tape = record(store(1, 1), drop(2, 1, "purged"))
    assert Player(tape, "stream").story(tape.head).find_headline().kind == "removed"
    tape.append(snap(3, "stream", name="S", config={}, state={"messages": 0, "last_seq": 0}))
    assert Player(tape, "stream").story(tape.head).find_headline() is None


@pytest.mark.parametrize("answer", ["", "Authorization Violation"])
def test_accepted_login_shows_that_its_account_was_pushed(answer):
    account = {"id": "A1", "name": "SHOP", "fault": {"label": "not pushed", "why": "", "fix": ""}}
    login = snap(2, "login", id="U1", user="web", account="SHOP", method="JWT", answer=answer)
    state = Player(record(snap(1, "trust", accounts=[account]), login), "trust").at()
    assert bool(state.row("web").fault) == bool(answer)


@pytest.mark.parametrize("seed", range(20))
def test_every_event_is_shown_once_wherever_positions_become_final(seed, monkeypatch):
    monkeypatch.setattr(order, "MAX_OPEN", 7)
    monkeypatch.setattr(order, "BLOCK_SIZE", 2)
    r, tape = random.Random(seed), Tape()
    for i in range(1, 60):
        t, n = i - r.choice([0, 0, 3]), i + r.randint(0, 4)
        others = consumer(t - 5, n), store(t, n), drop(t, n, "acked"), ack(t, n), server(t, "starting")
        for event in (replace(RECEIPT, t=t - r.choice([0, 0.5])), deliver(t, i), *r.sample(others, 2)):
            tape.append(replace(event, place=str(tape.head)))
            tape.order.update()
    assert sorted(shown(tape)) == list(range(1, tape.head + 1))


def test_an_interrupt_does_not_damage_the_order(monkeypatch):
    def interrupt_and_sort(entries):
        signal.raise_signal(signal.SIGINT)
        return causes.sort_entries(entries)

    tape = record(*trace(1.001), publish(1.0))
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    monkeypatch.setattr(order, "sort_entries", interrupt_and_sort)
    with pytest.raises(KeyboardInterrupt):
        tape.order.update()
    monkeypatch.undo()
    signal.signal(signal.SIGINT, previous)
    assert shown(tape) == [4, 1, 2, 3]
