"""Choose the clients that get a card of their own, group the others, and list what each card counts."""

from __future__ import annotations

from collections import Counter

from natslab._util.text import pluralize
from natslab.views._accounts import has_interest
from natslab.views._families import group_by_family, widen_pattern
from natslab.views.flow.labels import (
    TextLine,
    count_messages,
    count_subjects,
    format_total,
    is_undercounted,
    list_backlog,
    list_counts,
    list_discarded,
    list_notes,
    list_only_subject,
    list_shares,
    list_subscriptions,
    name_clients,
)
from natslab.views.flow.model import HUB, LONG_NAME, MIN_FAMILY, Part, Plan, Row
from natslab.views.flow.state import DEAD, Channel, Client, Edge, State

MAX_CARDS = 12  # on one side, of single clients
_MAX_NEIGHBOURS = 6  # cards at one end of a row, unless a page needs more for its controls
_MAX_SEATS = 5  # receivers that have room for their latest message
_MAX_FAILED, _MAX_FAMILIES = 2, 4
_MAX_SUBJECTS = 4  # lines for one row


def build_parts(state: State, plan: Plan, is_sender: bool) -> list[Part]:
    """Return the cards of the senders, or of the receivers."""
    return _Side(state, plan, is_sender).build()


def is_subscribed(state: State, client: Client, channel: Channel) -> bool:
    """Return whether one of a client's open subscriptions matches a channel's subject."""
    patterns = (each.text for each in client.interests.values() if each.is_open and channel.kind == "subject")
    return any(has_interest(state, client.name, each, channel.account, channel.name) for each in patterns)


class _Side:
    """Builds the cards of the senders, or of the receivers."""

    def __init__(self, state: State, plan: Plan, is_sender: bool) -> None:
        self.state, self.plan, self.options, self.is_sender = state, plan, plan.options, is_sender
        self.prefix, self.rows = "sender" if is_sender else "client", plan.map_ends()
        #: For each client, the keys of the rows that it has a line to, with its messages there.
        self.ends: dict[str, dict[str, int]] = {}

    def build(self) -> list[Part]:
        """Return a card for each client, except at a crowded row, where families and the rest share one."""
        self._find_ends()
        clients = [self.state.clients[name] for name in self.ends]
        clients.sort(key=lambda c: c.sender_rank if self.is_sender else c.receiver_rank)
        if self.options.merge_receivers and not self.is_sender and clients[1:]:
            noun = name_clients([c.name for c in clients]).partition(" ")[2]
            part = self._make_part("clients", noun, clients)
            part.is_group = part.has_seat = True
            part.lines = [
                ("", TextLine("received", "", format_total(self.state, part.count, part.is_partial)))
            ]
            return [part]
        if self.options.is_live_system:  # the largest family comes first, whoever has connected first
            ranked = sorted(group_by_family(c.name for c in clients).values(), key=len, reverse=True)
            clients = [self.state.clients[name] for family in ranked for name in family]
        named, families, rest = self._divide(clients)
        parts = [self._build_client(client, len(named) <= _MAX_SEATS) for client in named]
        parts += [self._build_group(f"{self.prefix}s/{name}", name, each) for name, each in families.items()]
        for end, group in rest.items():
            has_others = len(group) < sum(end in (ends or [HUB]) for ends in self.ends.values())
            is_forgotten = end in self.rows and "" in self._get_edges(self.rows[end])
            name = f"{len(group)}{'+' * is_forgotten} {'more' if has_others else 'clients'}"
            parts.append(self._build_group(f"{self.prefix}s/{end}", name, group, end))
        return parts

    def _divide(
        self, clients: list[Client]
    ) -> tuple[list[Client], dict[str, list[Client]], dict[str, list[Client]]]:
        """Return the clients with a card of their own, the families by name, and the others by their ends."""
        state, members = self.state, dict[str, list[Client]]()
        for client in clients:
            for end in self.ends[client.name] or [HUB]:
                members.setdefault(end, []).append(client)
        room = MAX_CARDS if self.options.has_controls else _MAX_NEIGHBOURS
        failed = sorted((c for c in clients if c.status in DEAD), key=lambda c: -c.left)[:_MAX_FAILED]
        singled = {state.notice.client, *state.of, *(client.name for client in failed)}
        crowded = {
            client.name
            for end, group in members.items()
            if len(group) > (1 if end.startswith("consumers/") else room) or len(clients) > MAX_CARDS
            for client in group
        }
        alike = group_by_family(c.name for c in clients if c.name in crowded and c.name not in singled)
        largest = sorted(alike, key=lambda name: -len(alike[name]))[:_MAX_FAMILIES]
        families = {
            name: [state.clients[each] for each in names]
            for name, names in alike.items()
            if name in largest and len(names) >= MIN_FAMILY
        }
        grouped = {client.name for family in families.values() for client in family}
        members = {end: [c for c in group if c.name not in grouped] for end, group in members.items()}
        while True:
            named = singled & self.ends.keys()
            for end, group in members.items():
                limit = 1 if end.startswith("consumers/") else room  # grouped consumers have grouped workers
                chosen = sorted(group, key=lambda c: -c.era)[: limit - 1] if len(group) > limit else group
                named |= {client.name for client in chosen}
            if len(named) <= MAX_CARDS or (room := room - 1) < 1:
                break
        rest = {end: [c for c in group if c.name not in named] for end, group in members.items()}
        return [c for c in clients if c.name in named], families, {end: g for end, g in rest.items() if g}

    def _get_edges(self, row: Row) -> dict[str, Edge]:
        return row.channel.senders if self.is_sender else row.channel.receivers

    def _find_ends(self) -> None:
        state, rows = self.state, self.plan.rows
        for row in rows:
            for name in self._get_edges(row):
                if name in state.clients and (counts := row.count_by_end(name, self.is_sender)):
                    self.ends.setdefault(name, {}).update(counts)
        if self.is_sender:
            return
        served = {name for channel in state.channels.values() for name in channel.receivers}
        shows_all = self.options.height or (self.plan.has_replicas and not (state.of or state.since))
        for client in (each for each in state.clients.values() if each.receiver_rank):
            is_waiting = client.list_unused() or (client.reports_work and client.era >= state.first_era)
            if shows_all or (is_waiting and client.name not in served):
                ends = {row.key: 0 for row in rows if is_subscribed(state, client, row.channel)}
                if ends or not state.of or client.name in state.of:
                    self.ends[client.name] = ends | self.ends.get(client.name, {})

    def _make_part(self, key: str, name: str, clients: list[Client], only_end: str = "") -> Part:
        ends: Counter[str] = Counter()
        for client in clients:
            ends.update({end: n for end, n in self.ends[client.name].items() if only_end in ("", end)})
        channels = list({self.rows[end].key: self.rows[end].channel for end in ends}.values())
        part = Part(key, name, clients, self.is_sender, dict(ends))
        part.count = ends.total() if only_end else count_messages(clients, channels, self.is_sender)
        part.is_partial = is_undercounted(clients, channels, self.is_sender)
        for client in () if self.is_sender else clients:
            if only_end in ("", next(iter(self.ends[client.name]), HUB)):  # it may be in several groups
                part.discarded += client.discarded
        return part

    def _build_group(self, key: str, name: str, clients: list[Client], only_end: str = "") -> Part:
        """Return the card of several clients, with their total at each of their ends, or at `only_end`."""
        part = self._make_part(key, name, clients, only_end)
        part.is_group = True
        part.is_partial |= not only_end and any("" in self._get_edges(self.rows[end]) for end in part.ends)
        for end, count in part.ends.items():
            row = self.rows[end]
            edges = [edge for c in clients if (edge := self._get_edges(row).get(c.name))]
            if shared := sum(row.count_shared(client.name, part) for client in clients):
                count, part.count = count - shared, part.count - shared
                if not count:
                    continue
            subjects = [subject for edge in edges if self.is_sender for subject in edge.subjects]
            via = next((f"via {entry.label}" for entry in row.consumers if entry.key == end), "")
            text = widen_pattern(*subjects) if subjects else via or row.channel.label
            if row.channel.is_bucket and text in ("*", ">"):  # its keys have nothing in common
                text = row.channel.label
            total = format_total(self.state, count, part.is_partial)
            size = "" if via else count_subjects(self.state, text, edges)
            part.lines.append((end, TextLine(text, "mono" * (" " not in text), total, size)))
        problems = Counter[str]()
        for row in self.plan.rows if not only_end else ():
            for edge in filter(None, (self._get_edges(row).get(c.name) for c in clients)):
                problems.update(edge.problems)
        lines = list_counts(problems) + list_discarded(clients, part.discarded)
        deaths = Counter(client.status for client in clients if client.status in DEAD)
        lines += [TextLine(f"{pluralize(n, 'client')} {status}", "w6") for status, n in deaths.items()]
        part.lines += [("", line) for line in lines]
        return part

    def _build_client(self, client: Client, has_seats: bool) -> Part:
        """Return a client's card, which lists what it has sent to, or received from, each of its rows."""
        state, options = self.state, self.options
        part = self._make_part(f"{self.prefix}/{client.name}", client.name, [client])
        is_plain = options.is_live_system or bool(options.height)  # nothing in it grows
        if self.is_sender and is_plain:
            lines = list_only_subject(client, [self.rows[end].channel for end in part.ends])
            part.lines = [("", line) for line in lines]
        elif self.is_sender:
            self._list_sent(part, client)
        elif not is_plain:
            self._list_received(part, client)
            part.lines += [("", line) for line in list_discarded([client], part.discarded)]
        if self.is_sender:
            part.lines += [("", line) for line in list_counts({"retrying": len(client.retrying)})]
        else:
            is_alone = len(state.channels) <= 1 and not state.since and client.status != "exited"
            is_worker = client.reports_work or any(client.sources.values())
            # A stream's message has its dot at the consumer, and the latest of a burst is unknown.
            is_shown = all(c.kind == "subject" and not c.is_sampled for c in state.channels.values())
            part.has_seat = (
                is_plain or is_worker or (is_alone and has_seats and (is_shown or options.has_controls))
            )
        if self.plan.has_replicas and client.earlier_server and not is_plain:  # its line is to the latest
            part.lines.append(("", TextLine(f"earlier on {client.earlier_server}")))
        return part

    def _list_sent(self, part: Part, client: Client) -> None:
        """Add a sender's lines to its card."""
        edges = {end: self.rows[end].channel.senders[client.name] for end in part.ends}
        stored = {subject for edge in edges.values() for subject in edge.subjects}
        for end, count in part.ends.items():
            channel, edge = self.rows[end].channel, edges[end]
            if shared := self.rows[end].count_shared(client.name, part):
                count, part.count = count - shared, part.count - shared
                if not count:
                    continue
            name = "not stored" if channel.name in stored else channel.name  # its stream came later, or went
            counts = edge.subjects if channel.kind == "stream" else {name: count}
            if len(counts) > 1 and max(map(len, counts)) > 2 * LONG_NAME:  # each would take several lines
                counts = {widen_pattern(*counts): sum(counts.values())}
            lines = list_shares(self.state, counts, count, edge, _MAX_SUBJECTS) + list_notes([edge])
            part.lines += [(end, line) for line in lines]

    def _list_received(self, part: Part, client: Client) -> None:
        """Add a receiver's lines to its card."""
        state, rows = self.state, list({self.rows[end].key: self.rows[end] for end in part.ends}.values())
        edges = [(row, edge) for row in rows if (edge := row.channel.receivers.get(client.name))]
        if not edges:
            lines = list_subscriptions(client, [row.channel for row in rows], _MAX_SUBJECTS)
            lines += [TextLine("got nothing", "w6")] * bool(client.status and not client.received)
            part.lines += [("", line) for line in lines]
            return
        uses = Counter(label for row, edge in edges if row.channel.kind == "subject" for label in edge.labels)
        shared = {label for label, count in uses.items() if count > 1}  # one subscription for several rows
        for row, edge in edges:
            ends = [end for end in row.list_ends() if end in part.ends]
            for end in ends:
                counts = _choose_counts(row, end, edge, bool(ends[1:]), shared)
                lines = list_shares(state, counts, part.ends[end], edge, _MAX_SUBJECTS)
                part.lines += [(end, line) for line in lines]
            uses.subtract(edge.labels.keys())
            for label in (each for each in edge.labels if each in shared and not uses[each]):
                part.lines.append(("", TextLine(label if " " in label else f"via {label}", "ink3")))
            part.lines += [("", line) for line in list_notes([edge])]
        lines = list_backlog(client, [row.channel for row in rows])
        if client.status or any(channel.dropped for channel in state.channels.values()):
            # Its unused subscriptions matter only if they may be a mistake.
            patterns = dict.fromkeys(each.text for each in client.list_unused())
            lines += [TextLine(text, "mono", "0") for text in patterns][:_MAX_SUBJECTS]
        part.lines += [("", line) for line in lines]


def _choose_counts(row: Row, end: str, edge: Edge, has_several: bool, shared: set[str]) -> dict[str, int]:
    """Return how a receiver's card divides the messages from one end, such as by subscription."""
    channel = row.channel
    if has_several:  # the subjects are known only for all of its consumers together
        names = next((each.names for each in row.consumers if each.key == end), [])
        return {f"via {name}": n for name, n in edge.consumers.items() if name in names}
    if channel.kind == "subject":
        is_only_responder = bool(edge.reply) and len(channel.receivers) == 1 and not edge.account
        if is_only_responder or shared & edge.labels.keys():
            return {channel.name: edge.count}
    elif not channel.is_bucket:
        is_complete = sum(edge.subjects.values()) == edge.count  # fast deliveries have no subjects
        return edge.subjects if is_complete and len(edge.subjects) == 1 else {}
    return edge.labels
