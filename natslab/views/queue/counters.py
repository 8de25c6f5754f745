"""The queue view of an attached NATS: each member's share, from the servers' counters."""

from __future__ import annotations

from natslab._util.text import command, join_names, pluralize
from natslab.drawing.text import sanitize_text, short_name
from natslab.tape.subject import overlaps
from natslab.views._traffic.chart import Chart, Members, Row, Section, group_rows
from natslab.views.queue.groups import competes
from natslab.views.queue.state import State

MAX_GROUPS, MAX_ROWS = 3, 18  # groups that are drawn member by member; approximate total of rows
MAX_WILDCARDS = 50  # patterns per queue name that are compared with all its other subjects


def queue_members(state: State) -> Members:
    """Return a (client, meter) pair for each queue subscription that matches the view's filters."""
    return [
        (client, meter)
        for client, meter in state.traffic.subscriptions
        if meter.queue
        and (not state.of or any(name == meter.queue or overlaps(name, meter.subject) for name in state.of))
    ]


def group_subjects(members: Members) -> dict[tuple[str, str, str], str]:
    """Return, for each (account, queue name, subject) of the members, the subject that names its group."""
    by_queue: dict[tuple[str, str], set[str]] = {}
    for client, meter in members:
        by_queue.setdefault((client.account, meter.queue), set()).add(meter.subject)
    names: dict[tuple[str, str, str], str] = {}
    for key, subjects in by_queue.items():
        groups = {subject: [subject] for subject in subjects}
        # Only a wildcard joins different subjects. The widest goes last, so it names the group.
        wildcards = (subject for subject in subjects if "*" in subject or ">" in subject)
        for pattern in sorted(wildcards, key=lambda p: (">" in p, -p.count("."), p))[-MAX_WILDCARDS:]:
            joined = [name for name, group in groups.items() if competes(pattern, group)]
            groups[pattern] = [subject for name in joined for subject in groups.pop(name)]
        names |= {(*key, subject): name for name, group in groups.items() for subject in group}
    return names


def build_chart(state: State) -> Chart:
    """Return the chart of queue groups: a row per member, or a row per group if there are many.

    Without groups it has only a headline. Groups are also distinguished by subject, because every NATS
    service names its queue group "q".
    """
    members = queue_members(state)
    subjects = group_subjects(members)
    groups = group_rows(
        members, lambda c, meter: subjects[c.account, meter.queue, meter.subject], _describe_group
    )
    groups.sort(key=lambda g: (g.name, g.detail))
    if not groups:
        about = f" matching {short_name(join_names(state.of))}" if state.of else ""
        return Chart(state.traffic, f"The servers report no queue groups{about}.", "")
    if len(groups) > MAX_GROUPS:
        title = f"{pluralize(len(groups), 'queue group')} with {pluralize(len(members), 'member')}"
        line = command(
            "%natslab view queue", sanitize_text(max(groups, key=lambda g: (g.rate, g.total)).name)
        )
        note = f"To see each member's share: {line}"
        return Chart(state.traffic, f"{title}.", note, [Section(title, groups, MAX_ROWS, subjects=True)])
    sections = [
        Section(
            f"{group.name}, {group.detail}",
            [Row(client.label, f"on {client.place}", [(client, meter)]) for client, meter in group.members],
            MAX_ROWS // len(groups),
        )
        for group in groups
    ]
    shares = [
        f"{short_name(g.members[0][1].queue)} has {pluralize(len(g.members), 'member')}" for g in groups
    ]
    note = "The servers count the messages delivered to each member, not the messages it has processed."
    return Chart(state.traffic, f"{join_names(shares)}.", note, sections)


def _describe_group(members: Members) -> str:
    """Return a group's subtitle, e.g. "3 members in queue workers"."""
    return f"{pluralize(len(members), 'member')} in queue group {members[0][1].queue}"
