"""The playground's picture: the flow view, with room for a level's controls."""

from __future__ import annotations

from functools import partial
from types import SimpleNamespace

from natslab._util.plugins import BUILTIN_PREFIX
from natslab.course.playground.levels import get_level
from natslab.playback.player import Player
from natslab.tape.tape import Tape
from natslab.views import flow
from natslab.views.flow.dots import CORE_LEG_TIME, STREAM_LEG_TIME

_HEIGHT = 448  # with the page around it, this fits a window of 768 pixels


def find_travel_time(level: int) -> float:
    """Return the seconds that a level's dots take from the shop to a receiver."""
    return 2 * (STREAM_LEG_TIME if get_level(level).has_stream else CORE_LEG_TIME)


def create_player(tape: Tape, *, is_cluster: bool) -> Player:
    """Return a player of the flow view that has slots in the servers of a cluster, or else in the clients."""
    if is_cluster:
        options = flow.Options(noun="order", height=_HEIGHT, server_slot=(76, 54), merge_receivers=True)
    else:
        options = flow.Options(noun="order", height=_HEIGHT, client_slot=(280, 24), add_slot=True)
    return create_flow_player(tape, options)


def create_flow_player(tape: Tape, options: flow.Options) -> Player:
    """Return a player of the flow view that draws with these options."""
    view = SimpleNamespace(**vars(flow))
    view.draw, view.describe = partial(flow.draw, options=options), partial(flow.describe, options=options)
    player = Player(tape, f"{BUILTIN_PREFIX}flow")
    player.restart(view)
    return player
