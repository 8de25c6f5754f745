"""%natslab with several servers: starting them, faults, links, and selectors such as `leader(ORDERS)`."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator

import pytest

import natslab
from natslab import frontend
from natslab.commands.completion import complete
from natslab.course.authoring.masks import open_masks
from natslab.errors import NatslabError, Timeout
from natslab.runtime.lab import Lab
from natslab.runtime.session import current_session
from natslab.tape import event
from tests.kit.refusals import all_refused, by_role, refused
from tests.kit.streams import go
from tests.kit.wording import mentions

WaitFor = Callable[..., float]


def output_of(line: str) -> str:
    return repr(go(line))


def refusal(line: str, *facts: object) -> str:
    """The stable text of a refusal, which has a hint."""
    text = refused(line, NatslabError, *facts)
    problem, _hint = text.splitlines()
    assert problem.endswith((".", "?"))
    return text


@pytest.fixture(scope="module")
def shared() -> Iterator[Lab]:
    try:
        go("natslab up --servers 3")
        go("nats stream add ORDERS --subjects 'orders.>' --replicas 3 --defaults")
        go("nats stream add ALONE --subjects alone --replicas 1 --defaults")
        go("nats consumer add ORDERS W --pull --defaults")
        yield natslab.current()
    finally:
        go("natslab down")


@pytest.fixture(autouse=True)
def led(request: pytest.FixtureRequest, wait_for: WaitFor) -> None:
    """Every stream has a leader."""
    if "lab" not in request.fixturenames:
        return
    lab = request.getfixturevalue("lab")

    def leaders() -> bool:
        try:
            return bool(lab.leader("ORDERS") and lab.leader("ORDERS", "W") and lab.leader("ALONE"))
        except NatslabError:
            return False

    wait_for(leaders)


@pytest.mark.slow
def test_repeated_up_keeps_the_running_lab(lab: Lab, snapshot) -> None:
    assert output_of("natslab up --servers 3") == snapshot
    assert refusal("natslab up --servers 5") == refusal("natslab super EAST=1 WEST=1") == snapshot
    assert natslab.current() is lab


@pytest.mark.slow
def test_leader_follower_and_meta_selectors(lab: Lab) -> None:
    leader = lab.leader("ORDERS")
    assert lab.followers("ORDERS") == [name for name in lab.servers if name != leader]
    for word, name in (("leader(ORDERS)", leader), ("'leader( ORDERS )'", leader), ("meta", lab.leader())):
        # `conf` changes nothing and reports which server was selected.
        assert go(f"natslab conf {word}").json()["server"] == name
    assert go("natslab conf 'follower(ORDERS)'").json()["server"] == lab.followers("ORDERS")[0]
    assert go("natslab conf leader(ORDERS,W)").json()["server"] == lab.leader("ORDERS", "W")
    go("nats pub orders.new x --on leader(ORDERS)")


@pytest.mark.slow
def test_invalid_fault_commands_are_refused(lab: Lab, snapshot) -> None:
    table = {
        "kill n9": "n9 n1 n2 n3",
        "kill leader(NONE)": "NONE",
        "kill leader(ORDERS,X)": "X",
        "kill leader(": "leader(",
        "kill follower(ALONE)": "ALONE",
        "freeze": "",
        "freeze n2 n3": "n3",
        "isolate n1": "--isolate",
        "cut n1": "cut",
        "cut n1 n2 n3": "cut",
        "cut n1 n1": "n1",
        "cut n1 n9": "n9",
        "cut --isolate n9": "n9",
        "cut n2 --isolate n1": "n1 n2",
        "cut --isolate C1": "C1",
        "delay n1 n2": "n2",
        "delay n1 n2 0s": "heal",
        "delay n1 n2 2m": "120 30s",
        "delay": "delay",
        "heal n1 n2": "n1 n2",
        "heal n1 n2 n3": "",
        "remove": "remove",
        "remove n9": "n9",
        "add n1": "n1",
        "add --cluster X": "X",
        "term n1 --reason tired": "--reason",
        "term ORDERS W": "SEQ",
    }
    texts = all_refused(NatslabError, table, "natslab {}")
    assert all(len(text.splitlines()) == 2 for text in texts.values()), "each has a hint"
    texts["kill follower(ALONE)"] = by_role(texts["kill follower(ALONE)"])
    assert {command: text.splitlines()[0] for command, text in texts.items()} == snapshot
    assert {server.state for server in lab.fleet.servers.values()} == {"up"}
    assert len(lab.servers) == 3
    assert [link.state for link in lab.fleet.links.values()] == ["open"] * 3


@pytest.mark.slow
def test_removing_the_only_host_of_a_stream_is_refused(lab: Lab, snapshot) -> None:
    holder = lab.leader("ALONE")
    assert by_role(refusal(f"natslab remove {holder}", holder, "ALONE")) == snapshot


@pytest.mark.slow
def test_cut_hold_delay_and_heal_links(lab: Lab, wait_for: WaitFor, snapshot) -> None:
    head = lab.tape.head
    texts = [output_of("natslab cut n2 n1"), refusal("natslab cut n1 n2", "n1", "n2", "cut")]
    assert refusal("natslab hold n1 n2") == texts[1]
    assert ["n1-n2", "link, cut"] in go("natslab status").rows
    for command, changed in {
        "heal n1 n2": {"n1 n2": "open"},
        "hold n1 n3": {"n1 n3": "held"},
        "delay n1 n3 80ms": {"n1 n3": "delayed"},
        "heal": {"n1 n3": "open"},
        "delay --isolate n2 20ms": {"n1 n2": "delayed", "n2 n3": "delayed"},
        "heal n2": {"n1 n2": "open", "n2 n3": "open"},
    }.items():
        result = go(f"natslab {command}")
        assert {f"{link['a']} {link['b']}": link["state"] for link in result.facts["wires"]} == changed
        texts.append(repr(result))
    assert texts == snapshot
    wait_for(lambda: all(link.connected for link in lab.fleet.links.values()))
    told = [
        (one.a, one.b, one.state, one.delay)
        for one in lab.tape.between(head, lab.tape.head)
        if isinstance(one, event.Link)
    ]
    states = list(dict.fromkeys(one for one in told if set(one[:2]) == {"n1", "n3"}))
    assert states == [
        ("n1", "n3", "held", 0.0),
        ("n1", "n3", "delayed", 0.08),
        ("n1", "n3", "open", 0.0),
    ]
    marks = [one for one in lab.tape.between(head, lab.tape.head) if isinstance(one, event.Mark)]
    faults = [one.text for one in marks if one.what == "fault"]
    assert "natslab cut n2 n1" in " ".join(faults)


@pytest.mark.slow
def test_wait_timeout_names_the_cut_link(lab: Lab) -> None:
    heard = go("nats sub vain --on n3")
    try:
        with pytest.raises(Timeout) as late:
            heard.wait(count=1, timeout=0.05)
        assert not late.value.hint
        go("natslab cut n1 n3")
        go("nats pub vain x --on n1 --as sender")
        with pytest.raises(Timeout) as late:
            heard.wait(count=1, timeout=0.05)
        assert mentions(late.value.hint, "n1", "n3", "cut", "%natslab picture topology")
    finally:
        heard.stop()
        go("natslab heal")
    assert go("natslab heal").json()["wires"] == []  # as when a click in the view has done it first


@pytest.mark.slow
def test_isolate_and_heal_a_server(lab: Lab, snapshot) -> None:
    old = lab.leader("ORDERS")
    with open_masks() as masks, pytest.MonkeyPatch.context() as patch:
        patch.setenv(*masks.environment.popitem())
        first = output_of("natslab cut --isolate 'leader(ORDERS)'")
        masked, _ = masks.mask_text(first, first)
    assert {pair for pair, link in lab.fleet.links.items() if link.state == "cut"} == {
        pair for pair in lab.fleet.links if old in pair
    }
    assert old not in masked
    texts = [
        by_role(first, leader=old),
        masked,
        output_of("natslab heal"),
        output_of("natslab cut --isolate n1"),
    ]
    assert [*texts, refusal("natslab cut --isolate n1", "%natslab heal n1")] == snapshot
    go("natslab heal n1")


@pytest.mark.slow
def test_fault_output_states_the_consequences(lab: Lab, snapshot) -> None:
    followers = lab.followers("ORDERS")
    texts = [
        by_role(output_of(line), frozen=followers[0])
        for line in (f"natslab freeze {followers[0]}", "natslab thaw")
    ]
    ended = output_of("natslab term 'follower(ORDERS)'")
    (one,) = [name for name in lab.servers if lab.fleet.servers[name].state == "down"]
    assert one in followers
    second, last = [name for name in lab.servers if lab.fleet.servers[name].state == "up"]
    later = [ended, output_of(f"natslab kill {second}"), refusal(f"natslab kill {last}", last, "--force")]
    assert lab.fleet.servers[last].state == "up"
    refusal("natslab restart", one, second)
    go(f"natslab restart {second}")
    later.append(output_of("natslab restart"))
    assert {server.state for server in lab.fleet.servers.values()} == {"up"}
    assert texts + [by_role(text, first=one, second=second, last=last) for text in later] == snapshot


@pytest.mark.slow
def test_fault_commands_complete_servers_and_selectors(lab: Lab) -> None:
    def words(text: str) -> list[str]:
        return [word for word, _ in complete("natslab", text)[0]]

    assert words("kill n") == ["n1", "n2", "n3"]
    assert words("kill leader(") == ["leader(ALONE)", "leader(ORDERS)", "leader(ORDERS,W)"]
    assert words("freeze fol") == ["follower(ALONE)", "follower(ORDERS)"]
    assert words("restart m") == ["meta"]
    assert words("cut n1 n") == ["n2", "n3"]
    assert words("cut --isolate n") == ["n1", "n2", "n3"]
    assert words("add --cluster ") == ["C1"]


@pytest.mark.slow
def test_add_and_remove_a_server(lab: Lab, snapshot) -> None:
    head = lab.tape.head
    texts = [output_of("natslab add")]
    assert list(lab.servers) == ["n1", "n2", "n3", "n4"]
    assert [*texts, output_of("natslab remove n4")] == snapshot
    assert list(lab.servers) == ["n1", "n2", "n3"]
    told = [
        (one.name, one.state)
        for one in lab.tape.between(head, lab.tape.head)
        if isinstance(one, event.Server)
    ]
    assert told[0] == ("n4", "starting") and told[-1] == ("n4", "removed")
    links = [one for one in lab.tape.between(head, lab.tape.head) if isinstance(one, event.Link)]
    gone = [one for one in links if one.state == "removed"]
    assert {(one.a, one.b) for one in gone} == {("n1", "n4"), ("n2", "n4"), ("n3", "n4")}


@pytest.mark.slow
def test_other_topologies_start(snapshot) -> None:
    """Runs after the tests that use the module's lab, because only one lab is up at a time."""
    if current_session().lab is not None:
        go("natslab down")
    texts = {}
    for line, names in {
        "natslab up --cluster": ["n1"],
        "natslab up --servers 2 --no-wires": ["n1", "n2"],
        "natslab leaf hub edge1": ["hub", "edge1"],
    }.items():
        try:
            texts[line] = [output_of(line)]
            lab = natslab.current()
            assert list(lab.servers) == names
            assert not go(line).notes and natslab.current() is lab
            if "no-wires" in line:
                texts[line].append(refusal("natslab cut n1 n2", "no server links"))
            if "leaf" in line:
                texts[line] += [output_of("natslab cut edge1 hub"), output_of("natslab heal")]
        finally:
            go("natslab down")
    assert texts == snapshot


def test_invalid_topologies_are_refused(snapshot) -> None:
    if current_session().lab is not None:
        go("natslab down")
    table = {
        "super": "",
        "super EAST": "EAST",
        "super EAST=x WEST=1": "EAST=x",
        "super EAST=3 EAST=3": "EAST",
        "super EAST=3": "",
        "super EAST=9 WEST=9": "18",
        "super 1=1 2=1": "1",
        "leaf": "hub",
        "leaf hub": "hub",
        "leaf hub hub": "",
        "leaf a/b c": "a/b",
    }
    assert all_refused(NatslabError, table, "natslab {}") == snapshot
    assert current_session().lab is None


@pytest.mark.slow
def test_a_slow_start_reports_what_it_waits_for(monkeypatch: pytest.MonkeyPatch) -> None:
    """The report comes on the caller's thread and is cleared afterwards."""
    if current_session().lab is not None:
        go("natslab down")
    told: list[tuple[str, int]] = []
    frontend.use(frontend.Frontend(show_progress=lambda said: told.append((said, threading.get_ident()))))
    monkeypatch.setattr(frontend, "PROGRESS_DELAY", 0.0)
    try:
        result = go("natslab super EAST=1 WEST=1")  # elects no leader within a second
        assert [server["name"] for server in result.facts["servers"]] == ["EAST-n1", "WEST-n1"]
        assert told[0][0] and told[-1][0] == ""
        assert {thread for _, thread in told} == {threading.get_ident()}
    finally:
        frontend.use(None)
        go("natslab down")
