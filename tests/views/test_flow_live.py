"""The flow view of a running system: room for buttons, the present wiring, and statements that stay true."""

from itertools import islice

import pytest
from msgspec.structs import replace

from natslab.drawing.scene import NARROW, WIDTH
from natslab.playback.player import Player
from natslab.tape.event import Conn
from natslab.tape.tape import Tape
from natslab.views import flow
from tests.kit.replicas import TAPE
from tests.kit.wording import mentions
from tests.views.flows import System, assert_apart, grow_system
from tests.views.pictures import keyed, text_boxes
from tests.views.replay import Replay

BUTTONS = flow.Options(noun="order", button_slot=(92, 20), shows_ack_wait=True)
LIVE = flow.Options(noun="order", shows_ack_wait=True, is_live_system=True)
PACKERS = [f"packer-{i}" for i in range(1, 5)]


def list_keys(scene, prefix):
    return {key.removeprefix(prefix) for key in keyed(scene) if key.startswith(prefix)}


def list_ends(scene, client):
    """Return the keys of the rows to which a receiver has a line."""
    return {key.removesuffix("/way") for key in list_keys(scene, f"line/client/{client}/") if "/way" in key}


def measure(scene):
    boxes = {key: (m.x, m.y, m.w, m.h) for key, m in keyed(scene).items() if key.endswith("/box")}
    return scene.height, boxes


def start_shop(system=None):
    """Return a system in which a queue group of packers, and billing, have each received an order."""
    system = (system or System()).connect("billing", "S.new", works=True)
    for name in PACKERS:
        system.connect(name, "S.new", "packers", works=True)
    for name in PACKERS:
        id = system.publish("S.new", name, "billing")
        for worker in (name, "billing"):
            system.work(worker, "started", id=id, seconds=1).work(worker, "finished", id=id)
    return system


def move(system, name, consumer):
    """Connect a client again, and let it pull from a consumer of the stream S."""
    system.add(Conn(client=name, state="closed")).connect(name, works=True)
    system.snap("first pull", {"client": name, "stream": "S", "consumer": consumer})


def replay_replicas():
    """Yield the states along the recording of a replicated stream."""
    player = Player(Tape.open(TAPE), "flow")
    for n in range(30, player.tape.head, player.tape.head // 60):
        yield player.at(n)


def test_only_connected_clients_with_their_own_box_get_buttons():
    system = System().connect("w", "a").connect("killed", "a").connect("gone", "a").connect("you", "a")
    system.publish("a", "w", "killed", "gone", "you")
    system.publish("a", "w", by="you")
    system.kill("killed").add(Conn(client="gone", state="closed"))
    scene = system.draw(BUTTONS)
    assert list_keys(scene, "slot/") == {"client/w", "sender/shop"}
    assert keyed(scene)["servers/box"].x == keyed(system.draw())["servers/box"].x, "it is still in lanes"


@pytest.mark.parametrize("options", [BUTTONS, LIVE], ids=["buttons", "live"])
@pytest.mark.parametrize("seed", range(6))
def test_nothing_overlaps_the_buttons(options, seed):
    for system in islice(grow_system(seed, 120), 0, None, 17):
        for width in (WIDTH, NARROW):
            assert_apart(system.draw(options, width=width, detail=False))


def test_buttons_fit_beside_replicas():
    slots = set()
    for state in replay_replicas():
        for width in (WIDTH, NARROW):
            assert_apart(scene := flow.draw(replace(state, width=width), BUTTONS))
            slots |= list_keys(scene, "slot/") if "srv/n1" in keyed(scene) else set()
    assert slots


def test_consumer_shows_its_ack_wait_unless_it_needs_no_acks():
    system = System().create().add_consumer("tail", ack_policy="none").store()
    for width in (NARROW, WIDTH):
        texts = [box.text for box in text_boxes(system.draw(BUTTONS, width=width))]
        assert [text for text in texts if "ack wait" in text] == ["ack wait 5 s"]
    assert system.draw(flow.Options(shows_ack_wait=True)).height == system.draw().height


def test_worker_is_drawn_only_at_what_it_reads_now():
    system = start_shop().create().add_consumer("bills").store()
    for name in PACKERS:
        move(system, name, "c")
    scene = system.draw(LIVE, detail=False)
    assert list_ends(scene, "packer-1") == {"consumer/S/c"}
    assert list_ends(scene, "billing") == {"subject/S.new"}
    move(system, "billing", "c")
    move(system, "billing", "bills")
    scene = system.draw(LIVE, detail=False)
    assert list_ends(scene, "billing") == {"consumer/S/bills"}
    assert "subject/S.new" not in keyed(scene) and scene.height <= 420


@pytest.mark.parametrize("has_stream", [False, True])
def test_crash_and_restart_move_nothing(has_stream):
    system = start_shop()
    if has_stream:
        system.create().add_consumer("bills").store()
        for name in (*PACKERS, "billing"):
            move(system, name, "bills" if name == "billing" else "c")
    before = measure(system.draw(LIVE, detail=False))
    if has_stream:
        system.store().deliver("packer-1", 1)
    else:
        system.publish("S.new")
    for step in (system.kill, system.connect):
        assert measure(step("packer-1").draw(LIVE, detail=False)) == before


def test_failed_server_of_a_live_system_is_named_and_moves_nothing():
    system = start_shop().server("n2", "up").server("n3", "up")
    before = measure(system.draw(LIVE))
    assert measure(scene := system.server("n2", "down").draw(LIVE)) == before
    assert "n2 (down)" in keyed(scene)["servers/name"].runs[0][0]


def pile_up(system, name, count):
    """Send orders to a packer that starts the first, and return their ids."""
    ids = [system.publish("jobs", name, after=0.01)]
    system.work(name, "started", id=ids[0], seconds=9)
    return ids + [system.publish("jobs", name, after=0.01) for _ in range(count - 1)]


def finish(system, name, ids):
    for id in ids:
        system.work(name, "started", id=id, seconds=1).work(name, "finished", id=id)


def test_headline_names_the_longest_queue_for_as_long_as_there_is_one():
    system = System()
    for name in PACKERS:
        system.connect(name, "jobs", "packers", works=True)
    first, second = pile_up(system, "packer-3", 4), pile_up(system, "packer-1", 9)
    assert mentions(flow.describe(system.state)[0], "queued", "packer-1")
    finish(system, "packer-1", second)
    assert mentions(flow.describe(system.state)[0], "queued", "packer-3")
    finish(system, "packer-3", first)
    assert "queued" not in flow.describe(system.state)[0]


@pytest.mark.parametrize("delay", [0.1, 1.6])
def test_dot_on_its_way_to_a_client_vanishes_when_that_crashes(delay):
    system = System().connect("w", "jobs", works=True).connect("other", "jobs")
    id = system.publish("jobs", "w", "other")
    flights = {each.key: each for each in system.server("n1", "up", after=delay).kill("w").draw().flights}
    # The renderer finishes the travel of a dot that is merely removed from the scene.
    assert (flights[f"deliver/{id}/w"].r, flights[f"deliver/{id}/w"].sign) == (0, "")
    assert flights[f"deliver/{id}/other"].r


def test_election_takes_as_long_as_the_kill_command_says():
    notes = {flow.describe(state)[1] for state in replay_replicas()}
    assert any("3 to 11 s" in note for note in notes) and not any("4 to 9" in note for note in notes)


@pytest.mark.parametrize("count", [1, 3, 7])
@pytest.mark.parametrize("width", [WIDTH, NARROW])
def test_empty_lab_names_its_servers(count, width):
    names = [f"n{i + 1}" for i in range(count)]
    state = Replay(flow, servers=names).server(names[-1], "down").state
    assert_apart(scene := flow.draw(replace(state, width=width)))
    marks = keyed(scene)
    assert [marks[f"servers/{name}/name"].runs[0][0] for name in names] == names
    assert [marks[f"servers/{name}/status"].runs[0][0] for name in names] == ["up"] * (count - 1) + ["down"]
