"""The queue view as text: the headline and the note under it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from natslab._util.text import format_int, inflect, is_typo, join_names, pluralize, spell_number
from natslab.drawing.text import NOTE, first_short, join_note, short_name
from natslab.views._contract import describe_outage
from natslab.views._fates import find_fate
from natslab.views._unobserved import REMEDY
from natslab.views.queue.consumers import (
    count_unattributed,
    describe_consumer,
    explain_consumers,
)
from natslab.views.queue.counters import build_chart
from natslab.views.queue.groups import competes
from natslab.views.queue.plan import Row
from natslab.views.queue.state import (
    MIN_EXPECTED,
    P_UNEVEN,
    Group,
    Lane,
    State,
    group_patterns,
    member_clusters,
    plain_lanes,
)

MAX_GROUPS_LISTED = 12  # in the table; a service has a group for each endpoint


def split_groups(state: State) -> tuple[list[Group], list[Group]]:
    """Return the busiest groups, in order of creation, and the others, which the table only counts."""
    rest = sorted(state.groups.values(), key=lambda group: -group.total)[MAX_GROUPS_LISTED:]
    hidden = {group.name for group in rest}
    return [group for group in state.groups.values() if group.name not in hidden], rest


def departure_verb(lane: Lane, fate: str = "") -> str:
    """Return how a departed member went: "failed", "lost its connection" or "left".

    It failed if it lost messages without being slow. The `fate` of its client can make the verb
    "was killed" or "exited" instead.
    """
    if fate in ("killed", "exited"):
        return "was killed" if fate == "killed" else fate
    if lane.lost and not lane.slow:
        return "failed"
    return "lost its connection" if lane.gone == "lost" else "left"


def format_share(lane: Lane) -> str:
    """Return a lane's fair share as mean ± two sigma, e.g. "14 ± 6"."""
    if lane.mean < MIN_EXPECTED:
        return f"{lane.mean:.1f} ± {2 * lane.sigma:.1f}"
    return f"{format_int(round(lane.mean))} ± {format_int(round(2 * lane.sigma))}"


def notable_lanes(group: Group) -> list[Lane]:
    """Return the members that are still subscribed or have received a message."""
    return [lane for lane in group.lanes.values() if lane.count or lane.alive]


def format_spread(lanes: Sequence[Lane | Row]) -> str:
    """Return the range of the lanes' message counts, e.g. "3 to 9 each" or "5 each"."""
    low, high = min(lane.count for lane in lanes), max(lane.count for lane in lanes)
    return f"{format_int(low)} to {format_int(high)} each" if low < high else f"{format_int(low)} each"


def describe(state: State) -> tuple[str, str]:
    """Return the headline (the shares, and whether they are fair) and a note on losses and membership.

    Without groups they say so; for an attached NATS they summarise the counter chart.
    """
    if state.is_attached:
        return build_chart(state).summary
    groups = list(state.groups.values())
    if not groups:
        if describe_outage(state):
            return describe_outage(state), "Queue groups appear here once a server is running."
        if state.unobserved:
            return f"No queue group was seen. {state.unobserved.describe()}", REMEDY
        if state.of:
            return f"No queue group matches {join_names([short_name(name) for name in state.of])} yet.", ""
        if state.consumers.by_key:
            note = "A pull consumer appears here once it delivers to a client."
            return "No queue group or delivery has been observed yet.", note
        note = "A subscription without a queue name gets its own copy of every message."
        return "No queue group has been observed yet.", note
    sentence = _describe_group(state, groups[0]) if len(groups) == 1 else describe_groups(state, groups)
    return sentence, join_note(list_notes(state, groups))


def _describe_group(state: State, group: Group) -> str:
    """Return the headline for a single group: how it shared its messages, and whether that was fair."""
    name, lanes, messages = short_name(group.name), notable_lanes(group), pluralize(group.total, "message")
    if group.consumer:
        return describe_consumer(state, group)
    if group.evicted:
        return f"{format_int(len(lanes) + group.evicted)} members of {name} shared {messages}."
    if not group.total:
        k = len(group.alive)
        if group.issued or group.had_external_member:
            return f"{name} has {pluralize(k, 'member')}; no delivery has been observed."
        return f"{name} has {pluralize(k, 'member')} and no messages yet."
    if len(lanes) == 1 and lanes[0].is_external and lanes[0].gone:  # the last poll missed its last messages
        return f"{short_name(lanes[0].label)} received at least {messages} as a member of {name}."
    if len(lanes) == 1 and not (group.total == 1 and len(group.lanes) > 1):
        return (
            f"{short_name(lanes[0].label)} is the only member of {name} and "
            f"{'was sent' if group.losses else 'received'} "
            f"{'all ' * (group.total > 1 and group.total >= group.issued + group.missed)}{messages}."
        )
    receivers = [lane.label for lane in lanes if lane.count]
    if group.total == 1:
        return f"{name} received 1 message, which went to {short_name(receivers[0])}."
    counts = join_names([format_int(lane.count) for lane in lanes])
    if group.had_external_member or group.spans_leafnodes:
        return first_short(
            f"{name} split {messages} into {counts}.",
            f"{len(lanes)} members of {name} shared {messages}, {format_spread(lanes)}.",
            f"{len(lanes)} members shared {messages}.",
        )
    if not any(lane.var > 0 for lane in lanes):
        if len(receivers) == 1:
            return f"{name} handled {messages}, which all went to {short_name(receivers[0])}."
        lead = f"{name} handled {messages}, one member at a time"
        return first_short(f"{lead}: {counts}.", f"{lead}.")
    verdict = describe_verdict(group)
    return first_short(
        f"{name} split {messages} into {counts}. {verdict}",
        f"{len(lanes)} members of {name} shared {messages}, {format_spread(lanes)}. {verdict}",
        f"{len(lanes)} members shared {messages}. {verdict}",
    )


def describe_verdict(group: Group) -> str:
    """Return a sentence on whether randomness explains a group's shares."""
    if group.p is None:
        return "Too few to assess."
    if not group.fair:
        return "That is unlikely to be random."
    return "That is normal variation." if group.p >= P_UNEVEN else "That is uneven, but can happen at random."


def describe_groups(state: State, groups: list[Group], *, with_names: bool = True) -> str:
    """Return the headline for several groups, which says whether messages were handled more than once."""
    kinds = dict.fromkeys("consumer" if group.consumer else "group" for group in groups)
    lead = f"{spell_number(len(groups)).capitalize()} {' and '.join(f'{kind}s' for kind in kinds)}"
    if state.evicted_groups:
        return f"At least {lead.lower()} have existed; the busiest of the recent ones are shown."
    if len(groups) == len(kinds):
        lead = " and ".join(f"a {kind}" for kind in kinds).capitalize()
    names = join_names([short_name(g.name) for g in groups[:3]])
    named = f"{lead}, {names}" if with_names and len(groups) < 4 else lead
    handled = [g for g in groups if g.issued]
    if not any(g.total for g in groups):
        end = f"{'neither' if len(groups) == 2 else 'none'} has received a message yet."
        if any(g.issued or g.had_external_member or count_unattributed(state, g) for g in groups):
            end = "no delivery has been observed."
    elif any(count_unattributed(state, g) for g in groups) and not state.twice:
        end = "not every delivery was observed."
    elif len(handled) > 1 and all(g.issued == state.twice == g.total - g.losses for g in handled):
        times = "twice" if len(handled) == 2 else f"{spell_number(len(handled))} times"
        end = f"every message was handled {times}."
    elif state.twice and sum(g.total > g.losses for g in groups) > 1:
        end = "some messages were handled more than once."
    elif split_groups(state)[1]:
        total = pluralize(sum(g.total for g in groups), "message")
        end = "the busiest are shown." if with_names else f"they received {total} in all."
    else:
        end = f"they received {join_names([format_int(g.total) for g in groups])} messages."
    return first_short(f"{named}: {end}", f"{lead}: {end}", f"{lead} received messages.")


def list_notes(state: State, groups: list[Group], *, for_picture: bool = False) -> Iterator[str]:
    """Yield sentences for the note, most important first: typos, losses, fairness, membership changes.

    With `for_picture`, they leave out the statistics, and describe departures as the picture's rows do.
    """
    consumed = {p for group in groups if group.consumer for p in group_patterns(group)}
    if any(competes(p, consumed) for group in groups if not group.consumer for p in group_patterns(group)):
        yield "A queue group and a consumer share nothing: each gets its own copy of a message."
    yield from explain_consumers(state, [group for group in groups if group.consumer])
    groups = [group for group in groups if not group.consumer]
    lanes = [(g, lane) for g in groups for lane in g.lanes.values()]
    departed = [(g, lane) for g, lane in lanes if lane.gone and not lane.lost]
    fates = {lane.client: find_fate(state, lane.client) for _, lane in lanes if lane.gone and for_picture}
    yield from _notes_on_several_groups(state, groups)
    yield from _notes_on_losses(groups, lanes, fates)
    yield from _notes_on_external_members([lane for _, lane in lanes if lane.is_external])
    if not for_picture and len(groups) == 1:
        yield from _notes_on_fairness(groups[0])
    for group in groups:
        yield from _notes_on_undelivered(state, group)
    yield from _notes_on_departures(groups, departed, fates)
    if for_picture and (plain := [lane.label for lane in plain_lanes(state).values() if lane.count]):
        yield f"{short_name(plain[-1])} is in no group, so it gets its own copies."
    late = [lane for _, lane in lanes if lane.joined_after and lane.alive]
    if len(late) == 1:
        yield f"{short_name(late[0].label)} joined after message {format_int(late[0].joined_after)}."
    if not for_picture and any(g.bulk for g in groups):
        yield "Messages were counted in bulk, so it is unknown which member received which."
    elif len(groups) == 1 and len(groups[0].alive) > 1 and not departed:
        yield _describe_choice(state, groups[0])


def _notes_on_several_groups(state: State, groups: list[Group]) -> Iterator[str]:
    """Yield a sentence on how the groups relate, if they have similar names or share messages or a name."""
    distinct = list({(g.queue, g.account): g for g in groups}.values())
    typos = [
        (a.name, b.name)
        for i, a in enumerate(distinct)
        for b in distinct[i + 1 :]
        if a.account == b.account and is_typo(a.queue, b.queue)
    ]
    if typos:
        a, b = (short_name(n) for n in typos[0])
        yield f"{a} and {b} have similar names, but they are separate queue groups."
    elif len(groups) > 1 and state.twice:
        yield "Each group receives every message once and delivers it to one of its members."
    elif len(distinct) < len(groups):
        yield "Members with the same queue name share messages only if their subjects overlap."


def _notes_on_losses(
    groups: list[Group], lanes: list[tuple[Group, Lane]], fates: dict[str, str]
) -> Iterator[str]:
    """Yield a sentence on the messages that members lost, if there are any."""
    lossy = [(g, lane) for g, lane in lanes if lane.lost]
    if len(lossy) == 1 and not any(g.evicted_lost for g in groups):
        yield _describe_loss(lossy[0][1], fates.get(lossy[0][1].client, ""))
    elif lossy:
        total = join_names([format_int(g.losses) for g in groups if g.losses])
        receivers = join_names([short_name(lane.label) for _, lane in lossy[:4]])
        names = f" on the way to {receivers}" if len(lossy) < 5 else ""
        yield f"{total} messages were lost{names}; core NATS does not redeliver."


def _notes_on_external_members(lanes: list[Lane]) -> Iterator[str]:
    """Yield a sentence on where the counts of these external members come from, if there are any."""
    external = sorted({lane.client for lane in lanes})
    if any(lane.gone for lane in lanes):
        yield "An external client has left, and its messages after the server's last count are missing."
    elif len(external) == 1:
        yield f"{short_name(external[0])} is an external client, so its count comes from the server."
    elif external:
        yield "Some members are external clients, so their counts come from the server."


def _notes_on_fairness(group: Group) -> Iterator[str]:
    """Yield a sentence on how unlikely the group's shares are, if they are uneven."""
    if group.fair is False:
        yield f"χ² is {group.chi2:.0f}: fewer than 1 in 1000 random distributions are this uneven."
    elif group.p is not None and group.p < P_UNEVEN:
        yield f"About 1 in {1 / group.p:.0f} random distributions is this uneven."


def _notes_on_undelivered(state: State, group: Group) -> Iterator[str]:
    """Yield sentences on the messages that arrived while the group was empty, or that reached no member."""
    if group.missed:
        it = "it" if group.missed == 1 else "them"
        came = f"{pluralize(group.missed, 'message')} arrived"
        members = "matching members" if len(group_patterns(group)) > 1 else "members"
        yield f"{came} while {short_name(group.name)} had no {members}, so the group missed {it}."
    if group.unserved:
        amount = pluralize(group.unserved, "message")
        yield f"The server knew no member for {amount}; a SUB may not have reached it."
    if missing := count_missing(state, group):
        yield f"No member has reported {format_int(missing)} of {pluralize(group.issued, 'message')}."


def _notes_on_departures(
    groups: list[Group], departed: list[tuple[Group, Lane]], fates: dict[str, str]
) -> Iterator[str]:
    """Yield a sentence on the members that have left without losses, if they are few or were the last."""
    names: dict[str, list[str]] = {"killed": [], "exited": [], "left": []}
    for _, lane in departed:
        names.get(fates.get(lane.client, ""), names["left"]).append(short_name(lane.label))
    ways = [way for way, members in names.items() if members]
    auxiliaries = ("was", "were") if ways == ["killed"] else ("has", "have")
    if len(ways) == 1 and not any(g.alive for g in groups):
        members = f"All members {auxiliaries[1]}" if departed[1:] else f"Its only member {auxiliaries[0]}"
        yield f"{members} {ways[0]}."
    elif len(departed) == 1:
        group, lane = departed[0]
        others = [other for other in group.lanes.values() if other.alive]
        heirs = short_name(others[0].label) if len(others) == 1 else "the others"
        is_replaced = group.seen > lane.left_after and any(other.opened <= lane.closed for other in others)
        after = f"; {heirs} took over" if is_replaced else ""
        number = format_int(lane.left_after)
        verb = departure_verb(lane, fates.get(lane.client, ""))
        yield f"{short_name(lane.label)} {verb} after message {number}{after}."
    elif 1 < len(departed) < 5:
        verbs = {"killed": inflect(len(names["killed"]), "was killed", "were killed")}
        yield "; ".join(f"{join_names(names[way])} {verbs.get(way, way)}" for way in ways) + "."


def _describe_choice(state: State, group: Group) -> str:
    """Return a sentence on how the server chooses the member that gets a message."""
    if len(member_clusters(state, group)) < 2:
        places = {state.places.get(lane.client) for lane in group.lanes.values() if lane.alive}
        if len(places - {None, ""}) > 1:
            return "Each message goes to one member, chosen at random from all servers of the cluster."
        return "Each message goes to one member, chosen at random."
    near = "on the publisher's server" if group.spans_leafnodes else "in the publisher's cluster"
    return f"Members {near} are preferred; others receive messages only if there are none."


def _describe_loss(lane: Lane, fate: str) -> str:
    """Return a sentence on the messages that a member lost, and why."""
    name = short_name(lane.label)
    subject = f"{pluralize(lane.lost, 'message')} were" if lane.lost > 1 else "One message was"
    if lane.lost == 1 and lane.numbers:
        subject = f"Message {lane.numbers[0]} was"
    if lane.slow:
        return f"{name} was too slow: {subject[0].lower()}{subject[1:]} dropped unread."
    departure = f"{name} {departure_verb(lane, fate)} after message {format_int(lane.left_after)}. "
    start, end = departure if lane.gone else "", "lost; core NATS does not redeliver."
    verb = "was" if lane.lost == 1 else "were"
    long = f"{start}{subject} in flight to {'it' if start else name} and {verb} {end}"
    return long if len(long) <= NOTE else f"{start}{subject} {end}"


def count_missing(state: State, group: Group) -> int:
    """Return how many messages were published to a batch-counted group, but no member has reported.

    Return 0 until a second after the last publish or arrival, and for groups with an external member.
    """
    if group.had_external_member or group.consumer:
        return 0  # the server's count for an external member may be outdated
    newest = state.messages.get(state.newest)
    latest = max(group.last, newest.t if newest else 0.0)
    return max(0, group.issued - group.total) if group.bulk and state.now > latest + 1 else 0
