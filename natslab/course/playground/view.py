"""The playground's picture: the flow view, with room for a level's controls."""

from __future__ import annotations

from functools import partial
from types import SimpleNamespace

from natslab._util.plugins import BUILTIN_PREFIX
from natslab.playback.player import Player
from natslab.tape.tape import Tape
from natslab.views import flow


def create_flow_player(tape: Tape, options: flow.Options) -> Player:
    """Return a player of the flow view that draws with these options."""
    view = SimpleNamespace(**vars(flow))
    view.draw, view.describe = partial(flow.draw, options=options), partial(flow.describe, options=options)
    player = Player(tape, f"{BUILTIN_PREFIX}flow")
    player.restart(view)
    return player
