"""The layout and scale of the queue scene."""

from __future__ import annotations

import math
from typing import NamedTuple

import msgspec

from natslab._util.text import format_int
from natslab.drawing.scene import NARROW, WIDTH
from natslab.drawing.text import short_name, text_width
from natslab.views.queue.state import Group, Lane, State, plain_lanes


class Columns(NamedTuple):
    """The x coordinates of the scene's elements, from left to right."""

    source: float  # the publishers' ports
    trunk: float
    gate: float  # left edge of a group's box
    split: float
    port: float  # the members' ports
    names: float  # left edge of the names
    name_width: float  # maximum width of a name
    right: float  # right limit of bricks, bands and labels
    end: float  # right edge of the counts


WIDE = Columns(129.0, 150.0, 168.5, 190.0, 226.0, 238.0, 150.0, 816.0, 862.0)
COMPACT = Columns(94.0, 104.0, 112.0, 123.0, 138.0, 147.0, 104.0, NARROW - 40.0, NARROW - 34.0)

PITCH, SLIM, MIN_PITCH = 22.0, 8.9, 3.5  # pixels per message: numbered brick, thin brick, thinnest copy
COPY_PITCHES = (SLIM, 7.2, 5.9, 4.9, 4.1, MIN_PITCH)
NARROW_PITCH = 19.0  # pitch of numbered bricks in a narrow scene
LARGE_PITCHES = (36.0, 28.0)  # of numbered bricks at the simple level, where they fit
SIMPLE_HEIGHT, SIMPLE_FRAME = 340.0, 50.0  # for all lanes and groups, and what a group needs of that
LANE, TIGHT = 52.0, 20.0  # lane to lane
TOP = 168.0  # y of the first lane's centre
PUBLISHER_PITCH = 46.0  # publisher to publisher
TIGHT_ABOVE = 12  # with more members than this, lanes are sorted and packed
MAX_LANES_DRAWN = 30  # per group when packed; the middle ones are only counted
MAX_GROUPS_DRAWN = 12  # a service has a group for each endpoint
MAX_PLAIN, MAX_PUBLISHERS = 5, 3  # plain subscribers and publishers drawn individually


class Plan(msgspec.Struct):
    """The scale and drawing style of one queue scene."""

    x0: float  # left edge of the bricks
    right: float  # right limit of bricks, bands and labels
    unit: float  # pixels per message
    how: str  # numbered | slim | bar
    tight: bool
    at: Columns
    step: float  # lane to lane, unless they are packed
    brick: float = 22.0  # height of a numbered brick

    def x(self, messages: float) -> float:
        """Return the x at which a lane with this many messages ends."""
        return self.x0 + messages * self.unit


def is_tight(state: State) -> bool:
    """Return whether there are so many members that their lanes are sorted and packed closely."""
    return sum(len(g.lanes) for g in state.groups.values()) > TIGHT_ABOVE


def split_groups(state: State) -> tuple[list[Group], list[Group]]:
    """Return the busiest groups, to draw in order of creation, and the others, which are only counted."""
    rest = sorted(state.groups.values(), key=lambda group: -group.total)[MAX_GROUPS_DRAWN:]
    hidden = {group.name for group in rest}
    return [group for group in state.groups.values() if group.name not in hidden], rest


def split_lanes(state: State, group: Group) -> tuple[list[Lane], list[Lane]]:
    """Return the group's lanes to draw, top to bottom, and the remaining ones that are only counted.

    Packed lanes are sorted busiest first, and beyond MAX_LANES_DRAWN the middle ones are left out. Otherwise
    all are drawn, in order of joining.
    """
    lanes = list(group.lanes.values())
    if not is_tight(state):
        return lanes, []
    lanes.sort(key=lambda lane: (-lane.count, lane.label))
    if len(lanes) <= MAX_LANES_DRAWN:
        return lanes, []
    half = MAX_LANES_DRAWN // 2
    return lanes[:half] + lanes[-half:], lanes[half:-half]


def build_plan(state: State) -> Plan:
    """Return the layout with the largest scale that fits: numbered bricks, thin bricks or bars."""
    at = WIDE if state.width == WIDTH else COMPACT
    lanes = [lane for group in state.groups.values() for lane in group.lanes.values()]
    plain = list(plain_lanes(state).values())
    packed = is_tight(state)
    longest = max((text_width(short_name(lane.label), "t14 w6") for lane in lanes + plain), default=0)
    if len(state.clusters) > 1 and not packed:
        # A lane shows its server below its name.
        places = [state.places.get(lane.client, "") for lane in lanes + plain]
        longest = max([longest, *(text_width(f"on {short_name(place)}", "t11") for place in places if place)])
    x0 = at.names + min(max(longest + 9, 50), at.name_width)
    max_count = max((lane.count for lane in lanes + plain), default=0)
    right = min(at.right, at.end - text_width(format_int(max_count), "t20 w6") - 14)
    reach = max(
        [lane.mean + 2 * lane.sigma for lane in lanes if lane.var > 0 and state.detail]
        + [la.count for la in lanes]
        + [1]
    )
    numbers = max((brick.n for lane in lanes for brick in lane.bricks), default=0)
    pitch = (PITCH if at is WIDE else NARROW_PITCH) if numbers < 1000 else PITCH + 8
    as_bricks = not packed and all(lane.count == len(lane.bricks) for lane in lanes)
    step = LANE
    if not state.detail:
        free = SIMPLE_HEIGHT - SIMPLE_FRAME * len(state.groups)
        step = min(LANE, max(36 if len(state.clusters) > 1 else 26, free // max(1, len(lanes + plain))))
        for large in LARGE_PITCHES if as_bricks and numbers < 100 else ():
            if large < step and (reach + any(lane.lost for lane in lanes)) * large <= right - x0:
                return Plan(x0, right, large, "numbered", packed, at, step, large - 2)
    if as_bricks and reach * pitch <= right - x0:
        return Plan(x0, right, pitch, "numbered", packed, at, step)
    if as_bricks and reach * SLIM <= right - x0:
        return Plan(x0, right, SLIM, "slim", packed, at, step)
    # Round the scale up in steps, so that bars usually grow instead of being rescaled.
    scale = 10 ** math.floor(math.log10(reach))
    top = next(scale * f for f in (1, 1.2, 1.5, 2, 2.5, 3, 4, 5, 6, 8, 10) if scale * f >= reach)
    return Plan(x0, right, (right - x0) / top, "bar", packed, at, step)
