"""Say why a subscriber's wait has timed out, if the lab's tape shows that."""

from __future__ import annotations

from collections.abc import Sequence

from natslab._util.subjects import matches
from natslab._util.text import join_names, pluralize
from natslab.tape.event import Conn, Event, Link, Many, Pub, Recv, Sub

_MAX_NAMED = 3  # subjects in a sentence


def explain_missing(events: Sequence[Event], client: str) -> str:
    """Return a sentence on why a client's core subscriptions got no more messages; "" if that is unknown."""
    own_events = [e for e in events if isinstance(e, Conn | Sub | Recv) and e.client == client]
    if closed := [i for i, e in enumerate(own_events[:-1]) if isinstance(e, Conn) and e.state == "closed"]:
        del own_events[: closed[-1] + 1]  # an earlier client had the same name
    subs = [e for e in own_events if isinstance(e, Sub) and e.state == "open"]
    connections = {e.client: e for e in events if isinstance(e, Conn)}
    if not subs or client not in connections or any(_is_internal(sub.subject) for sub in subs):
        return ""
    own = connections[client]
    if own.state != "open":
        return f"{client} is not connected to a server."

    def is_wanted(subject: str) -> bool:
        return any(matches(sub.subject, subject) for sub in subs)

    published = [e for e in events if _is_publish(e) and isinstance(e, Pub | Many)]
    since = [each for each in published if each.t > subs[0].t]
    wanted = [each for each in since if is_wanted(each.subject)]
    received = [e for e in own_events if isinstance(e, Recv)]
    if any(isinstance(each, Many) for each in since) or len(received) > len(wanted):
        return ""  # totals are reported late, and a mapping or an unobserved client is not among the events
    if not since:
        latest = published[-1] if published else None
        sender = latest and connections.get(latest.client)
        if latest and sender and sender.account == own.account and is_wanted(latest.subject):
            return f"{client} subscribed after the last message to {latest.subject} was published."
        return ""
    intro = f"Since {client} subscribed, the lab's clients have published"
    if not wanted:
        subjects = [*dict.fromkeys(each.subject for each in since)]
        named = join_names(subjects) if len(subjects) <= _MAX_NAMED else "other subjects"
        return f"{intro} only to {named}."
    if len(received) == len(wanted):
        return f"{intro} only {pluralize(len(wanted), 'matching message')}."
    sender = connections.get(wanted[-1].client)
    ends = {own.place, sender.place if sender else ""}
    links = [e for e in events if isinstance(e, Link) and {e.a, e.b} == ends]
    if links and links[-1].state in ("cut", "held"):
        fault = f"The link between {links[-1].a} and {links[-1].b} is {links[-1].state}."
        return f"{fault} To see it, run: %natslab picture topology"
    return ""


def _is_internal(subject: str) -> bool:
    """Return whether servers and libraries use a subject, rather than an application."""
    return subject.startswith(("$", "_"))


def _is_publish(event: Event) -> bool:
    """Return whether an event is a publish of an application's message."""
    match event:
        case Pub(dry=False) | Many(way="pub"):
            return not _is_internal(event.subject)
    return False
