"""The playground's picture: the flow view, with room for a level's controls and with the shop's headline."""

from __future__ import annotations

from natslab._util.plugins import BUILTIN_PREFIX
from natslab.course.playground import headline
from natslab.drawing.scene import Scene
from natslab.playback.player import Player
from natslab.tape.tape import Tape
from natslab.views import flow


class ShopView:
    """The flow view's picture with these options. If they name a noun, it is a shop and has its headline."""

    TITLE, SOURCES, DESCRIBES_STATE = flow.TITLE, flow.SOURCES, flow.DESCRIBES_STATE
    SIMPLE = FLUID = True
    State = headline.ShopState
    fold, table = staticmethod(headline.fold), staticmethod(flow.table)
    step, describe_step = staticmethod(flow.step), staticmethod(flow.describe_step)

    def __init__(self, options: flow.Options) -> None:
        self.options = options

    def start(self, of: tuple[str, ...] = ()) -> headline.ShopState:
        """Return an empty state."""
        empty = flow.start(of)
        return headline.ShopState(of=empty.of, since=empty.since, ledger=empty.ledger)

    def describe(self, state: headline.ShopState) -> tuple[str, str]:
        """Return the headline and the note."""
        has_shop = self.options.noun != flow.Options().noun
        return headline.describe(state, self.options) if has_shop else flow.describe(state)

    def draw(self, state: headline.ShopState) -> Scene:
        """Return the picture."""
        return flow.draw(state, self.options, self.describe(state))


def create_flow_player(tape: Tape, options: flow.Options) -> Player:
    """Return a player of the flow view that draws with these options."""
    player = Player(tape, f"{BUILTIN_PREFIX}flow")
    player.restart(ShopView(options))
    return player
