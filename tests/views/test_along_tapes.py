"""Every view, checked at regular positions along whole tapes."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable
from pathlib import Path

import pytest
from msgspec.structs import replace

from natslab.drawing.scene import Scene
from natslab.playback.player import Player
from natslab.tape.event import Event
from natslab.tape.tape import Tape
from natslab.views._contract import list_views, load_view
from tests.kit import lives
from tests.kit.replicas import TAPE
from tests.views.pictures import check, check_simple


def recorded(path: Path) -> Iterable[Event]:
    tape = Tape.open(path)
    return tape.between(0, tape.head)


#: Tapes generated from a seed, a recorded election, and a tape saved by the first release.
LIVES: dict[str, Callable[[], Iterable[Event]]] = {
    "core": lambda: lives.core(3, 60),
    "jetstream": lambda: lives.jetstream(3, 60),
    "raft": lambda: recorded(TAPE),
    "released": lambda: recorded(TAPE.parent / "released" / "tape-0.1.0"),
}


#: The views that have something to show on each tape.
SECOND_RELEASE = {
    "tape-lab": "accounts acks alerts deadletters events journey kv latency objects permissions queue "
    "requests routing servers services slow stream topology trust wire",
    "tape-jwt": "trust",
    "tape-attached": "acks events journey overview routing servers stream topology",
}
OF_ORDERS = {("released", "acks"), ("released", "stream"), ("raft", "raft")}


@pytest.mark.parametrize("life", LIVES)
@pytest.mark.parametrize("view", list_views())
def test_view_is_valid_throughout_a_tape(view: str, life: str) -> None:
    tape = Tape()
    for event in itertools.islice(LIVES[life](), 1500):
        tape.append(event)
    player = Player(tape, view, ("ORDERS",) if (life, view) in OF_ORDERS else ())
    check_along(player, 25)
    tape.close()


@pytest.mark.parametrize(
    ("name", "view"),
    [(name, view) for name, views in SECOND_RELEASE.items() for view in views.split()],
)
def test_view_is_valid_on_second_release_tapes(name: str, view: str) -> None:
    tape = Tape.open(TAPE.parent / "released" / "5f1054a" / name)
    assert check_along(Player(tape, view), 8).marks


@pytest.mark.parametrize("view", [name for name in list_views() if getattr(load_view(name), "SIMPLE", False)])
def test_simple_level_halfway_and_at_the_end_of_each_tape(view: str) -> None:
    tapes = [
        Tape.open(TAPE.parent / "released" / "5f1054a" / name)
        for name, views in SECOND_RELEASE.items()
        if view in views.split()
    ]
    for life in LIVES.values():
        tapes.append(Tape())
        for event in itertools.islice(life(), 300):
            tapes[-1].append(event)
    for tape in tapes:
        player = Player(tape, view)
        for n in (tape.head // 2, tape.head):
            check_simple(player.view, player.at(n))
        tape.close()


def check_along(player: Player, steps: int) -> Scene:
    """Check the view at evenly spaced events and at the last one, skipping repeats. Return the last scene."""
    head, previous = player.tape.head, None
    for n in [*range(1, head, max(1, head // steps)), head]:
        state = player.at(n)
        shown = replace(player.view.draw(state), now=0), player.view.describe(state), player.view.table(state)
        if shown != previous:
            check(player.view, state, timed=player.name == "requests")
        previous = shown
    return shown[0]
