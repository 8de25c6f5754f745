"""Update a group's members, elections and logs from the RAFT messages seen between its servers."""

from __future__ import annotations

import msgspec

from natslab.tape.event import Event, Raft
from natslab.views.raft import story
from natslab.views.raft.publishes import match_publishes
from natslab.views.raft.state import (
    MAX_ELECTIONS,
    MAX_ENTRIES,
    MAX_FLIGHTS,
    Answer,
    Election,
    Entry,
    Group,
    Lost,
    Member,
    Message,
    State,
    find_wire,
    is_up,
)

MIN_TIMEOUT = 1.5  # seconds; an election sooner than this after a heartbeat is not due to a timeout
MESSAGE_OPS = ("message", "batch message", "batch commit")  # log operations that store a publish


def ensure_member(group: Group, name: str) -> Member:
    """Return the group's member called `name`, adding it to `members` and `peers` if it is new."""
    if name not in group.members:
        group.members[name] = Member(name=name)
        if name not in group.peers:
            group.peers.append(name)
    return group.members[name]


def apply_message(state: State, group: Group, event: Raft) -> None:
    """Record one RAFT message for drawing, and update the group's members, elections, logs and story from it.

    Unknown senders and receivers become members. A blocked message is also counted in `group.gone`.
    """
    if event.what == "catchup" and group.leader not in ("", event.b):
        # A catch-up carries the term and leader of the original entries, not of the sender.
        event = msgspec.structs.replace(event, a=group.leader)
    sender, receiver = ensure_member(group, event.a), ensure_member(group, event.b)
    sender.seen = event.t
    arrival = _arrival_time(state, event)
    _record_flight(group, event, arrival)
    if _is_blocked(state, event):
        _count_lost(group, event)
    if event.what == "vote":
        _handle_vote_request(group, event, sender, arrival)
    elif event.what == "voted":
        _handle_vote_reply(group, event, sender, receiver, arrival)
    elif event.what in ("append", "catchup"):
        _handle_append(state, group, event, sender, receiver, arrival)
    elif event.what == "appended":
        _handle_append_reply(group, event, sender, receiver, arrival)


def _arrival_time(state: State, event: Raft) -> float:
    """Return when a message arrives, in tape seconds; -1 if it is blocked or the receiver is not up."""
    if _is_blocked(state, event) or not is_up(state, event.b):
        return -1.0
    link = find_wire(state, event.a, event.b)
    return event.t + (link.delay if link is not None and link.state == "delayed" else 0.0)


def _is_blocked(state: State, event: Raft) -> bool:
    """Return whether a message is marked as lost or its link is cut or held."""
    link = find_wire(state, event.a, event.b)
    return bool(event.lost) or (link is not None and link.state in ("cut", "held"))


def _record_flight(group: Group, event: Raft, arrival: float) -> None:
    """Append a message to `group.recent_messages` for drawing, keeping the newest MAX_FLIGHTS.

    A reply also marks its request as answered.
    """
    request_kinds = {"voted": ("vote",), "appended": ("append", "catchup")}.get(event.what, ())
    request_n = 0
    for sent in reversed(group.recent_messages):
        if sent.a == event.b and sent.b == event.a and sent.what in request_kinds:
            sent.answered, request_n = True, sent.n
            break
    group.recent_messages.append(
        Message(
            n=event.n,
            t=event.t,
            what=event.what,
            a=event.a,
            b=event.b,
            term=event.term,
            index=event.index,
            entries=event.entries,
            ok=event.ok,
            count=event.count,
            arrives_at=arrival,
            lost=event.lost,
            to=request_n,
            is_inferred=event.how == "inferred",
        )
    )
    del group.recent_messages[:-MAX_FLIGHTS]


def _count_lost(group: Group, event: Raft) -> None:
    """Add a blocked message to the counts in `group.gone` for its direction."""
    lost = group.gone.setdefault(f"{event.a}>{event.b}", Lost())
    if event.what == "append" and not event.entries:
        lost.heartbeats += event.count
    elif event.what in ("append", "catchup"):
        lost.appends += event.count
    elif event.what == "vote":
        lost.votes += event.count
    elif event.what in ("voted", "appended"):
        lost.answers += event.count
    else:
        lost.others += event.count


# --- elections ----------------------------------------------------------------------------------


def find_election(group: Group, term: int, name: str) -> Election | None:
    """Return the election in which server `name` is the candidate for `term`, or None."""
    return next((e for e in reversed(group.elections) if (e.term, e.candidate) == (term, name)), None)


def ensure_election(group: Group, event: Event, name: str, term: int) -> Election:
    """Return the election of candidate `name` for `term`.

    If it is new, append it to the group (which keeps MAX_ELECTIONS), add `name` as a member if needed, close
    elections of earlier terms and add a story line.
    """
    existing = find_election(group, term, name)
    if existing is not None:
        return existing
    nominee = ensure_member(group, name)
    for earlier in group.elections:
        if earlier.term < term:
            close_election(earlier, event)
    silence = max(0.0, event.t - nominee.last_append_at) if nominee.last_append_at >= 0 else -1.0
    started = Election(term=term, candidate=name, n=event.n, t=event.t, silence=silence, before=group.leader)
    group.elections.append(started)
    del group.elections[:-MAX_ELECTIONS]
    text = f"{name} requests votes in term {term}"
    if group.transferred_at >= 0 and event.t - group.transferred_at < MIN_TIMEOUT:
        text += f" (transfer from {group.leader})"
    elif nominee.thawed >= 0 and event.t - nominee.thawed < MIN_TIMEOUT:
        text += " after being frozen"
    elif silence >= MIN_TIMEOUT:
        text += f" after {silence:.1f} s of silence"
    story.add_line(group, event, text, "ask", [name])
    return started


def close_election(election: Election, event: Event) -> None:
    """Mark an election as ended by `event`, unless it is already over."""
    if not election.is_over:
        election.is_over, election.end = True, event.n


def _handle_vote_request(group: Group, event: Raft, sender: Member, arrival: float) -> None:
    """Make the sender a candidate, set its last log entry and record its vote request in its election.

    A new election is created, with a story line. A request from before the sender's term is ignored.
    """
    if event.term < sender.term:
        return
    sender.role, sender.term, sender.voted = "candidate", event.term, sender.name
    _set_last_entry(sender, event.index, event.last_term, event.t)
    election = ensure_election(group, event, sender.name, event.term)
    answer = election.answers.setdefault(event.b, Answer())
    answer.requested_at, answer.lost, answer.rpc = arrival, arrival < 0, event.rpc


def _handle_vote_reply(group: Group, event: Raft, voter: Member, nominee: Member, arrival: float) -> None:
    """Update the voter's term, role and vote, and record its answer in the election and the story.

    A leader that steps down gets a story line. The answer is not recorded without a matching election, and
    gets no line if it is repeated or the election is over.
    """
    if event.term > voter.term:
        voter.voted = ""
    if event.ok and event.term >= voter.term:
        voter.voted = nominee.name
    if event.term > voter.term or (event.ok and voter.role in ("leader", "candidate")):
        if voter.role == "leader" and (
            group.transferred_at < 0 or event.t - group.transferred_at > MIN_TIMEOUT
        ):
            story.add_line(group, event, f"{voter.name} steps down", "down", [voter.name])
        voter.role = "follower"
    voter.term = max(voter.term, event.term)
    election = _election_for_reply(group, event)
    if election is None or (event.ok and election.term != event.term):
        return
    answer = election.answers.setdefault(voter.name, Answer())
    repeated = answer.ok is not None
    answer.ok, answer.arrives_at = event.ok, arrival
    if not event.ok:
        answer.why = _refusal_reason(voter, nominee, election)
    if not repeated and not election.is_over:
        story.note_vote(group, event, voter.name, event.ok, answer.why)


def _election_for_reply(group: Group, event: Raft) -> Election | None:
    """Return the election whose request a vote reply answers, else the receiver's newest, else None."""
    elections = [e for e in reversed(group.elections) if e.candidate == event.b]
    for election in elections:
        if event.rpc and event.a in election.answers and election.answers[event.a].rpc == event.rpc:
            return election
    return elections[0] if elections else None


def _refusal_reason(voter: Member, nominee: Member, election: Election) -> str:
    """Return the likely reason why `voter` refused its vote, or "" if it is unknown."""
    voter_last = (voter.log.term(voter.log.last), voter.log.last)
    nominee_last = (nominee.log.term(nominee.log.last), nominee.log.last)
    if voter.term > election.term:
        return f"it is in term {voter.term}"
    if voter.voted and voter.voted != nominee.name and voter.term == election.term:
        return f"it already voted for {voter.voted}"
    return "its own log is more up to date" if voter_last > nominee_last and nominee_last[1] else ""


def set_leader(group: Group, event: Event, name: str, term: int) -> None:
    """Record that server `name` leads in `term` (0 if unknown), adding it as a member if needed.

    A new leader or term clears the followers' acks, closes the elections up to that term, marks its own as
    won and gets a story line. A stale term updates at most that member.
    """
    leader = ensure_member(group, name)
    if term and (term < group.term or term < leader.term):
        if leader.term <= term:
            leader.role, leader.term = "leader", term
        return
    term = term or max(group.term, leader.term)
    leader.role, leader.term, leader.last_append_at = "leader", max(term, leader.term), -1.0
    if (name, term) == (group.leader, group.term):
        return
    group.leader, group.term, group.since = name, term, event.t
    group.acked_indexes, group.acks_in_flight = {}, []
    won = find_election(group, term, name)
    for attempt in group.elections:
        if attempt.term <= term:
            close_election(attempt, event)
    votes = ""
    if won is not None:
        won.won = True
        votes = f" with {len(won.granted())} of {len(group.peers)} votes" if won.answers else ""
    story.add_line(group, event, f"{name} becomes leader in term {term}{votes}", "lead", [name])


# --- the log ------------------------------------------------------------------------------------


def _set_last_entry(member: Member, index: int, term: int, t: float) -> None:
    """Make (index, term) the last entry of a member's log, dropping later ones, and set `moved` to `t`.

    Do nothing if `term` is 0 or that already is the last entry.
    """
    if term and (member.log.last, member.log.term(member.log.last)) != (index, term):
        member.log.put(index, term)
        member.moved, member.shorter = t, False


def _handle_append(
    state: State, group: Group, event: Raft, sender: Member, receiver: Member, arrival: float
) -> None:
    """Apply an append or catch-up to its sender and, if it arrives, to its receiver.

    An append makes the sender the leader and extends its log; the receiver becomes a follower and its
    elections close. Both kinds update the commit indexes and `receiver.last_append_at`, but not the
    receiver's log. A new leader, a deposed leader and the start of a catch-up get story lines.
    """
    handed = 0 <= event.t - group.transferred_at < MIN_TIMEOUT and event.term == group.term
    if event.what == "append" and event.term >= sender.term and not handed:
        if sender.role != "leader" or event.term > sender.term or not group.leader:
            set_leader(group, event, sender.name, event.term)
        sender.role, sender.term, sender.last_append_at = "leader", event.term, -1.0
    sender.commit = max(sender.commit, event.commit)
    if event.what == "append":
        _update_leader_log(state, group, event, sender)
    elif not _is_catching_up(group, receiver.name, sender.name):
        story.add_line(
            group,
            event,
            f"{sender.name} sends {receiver.name} the entries it missed",
            "catchup",
            [receiver.name, sender.name],
        )
    if arrival < 0:
        return
    receiver.last_append_at = max(receiver.last_append_at, arrival)
    if event.what == "append" and event.term >= receiver.term:
        if receiver.role == "leader" and event.term > receiver.term:
            story.add_line(
                group,
                event,
                f"{receiver.name} learns of term {event.term} and follows {sender.name}",
                "follow",
                [receiver.name],
            )
        for election in group.elections:
            if election.candidate == receiver.name and election.term <= event.term:
                close_election(election, event)
        if event.term > receiver.term:
            receiver.voted = ""
        receiver.role, receiver.term = "follower", event.term
    receiver.commit = max(receiver.commit, min(event.commit, receiver.log.agrees(sender.log)))


def note_caught_up(group: Group, event: Event, follower: Member, leader: Member) -> None:
    """Add a "has caught up" story line if `follower` was catching up and has reached the leader's log."""
    if follower.log.last >= leader.log.last and _is_catching_up(group, follower.name, leader.name):
        story.add_line(group, event, f"{follower.name} has caught up", "caught", [follower.name, leader.name])


def _update_leader_log(state: State, group: Group, event: Raft, leader: Member) -> None:
    """Update the leader's log from an append it sent, and record the new entries in the group."""
    log, index = leader.log, event.index
    new = log.last + 1
    stale_tail = log.term(log.last) != event.term  # the tail is from another term and has been dropped
    if event.last_term and (index > log.last or (index < log.last and stale_tail)):
        _set_last_entry(leader, index, event.last_term, event.t)
    existing = group.entries.get(f"{index + 1}/{event.term}")
    if event.entries and (index + 1 > log.last or log.term(index + 1) != event.term):
        _set_last_entry(leader, index + 1, event.term, event.t)
        # An aggregated event describes only its last append; each had its own index.
        first = max(new, index + 2 - min(event.count, MAX_ENTRIES))
        for i in range(min(first, index + 1), index + 2):
            _add_entry(state, group, event, i)
    elif event.entries and existing is not None and existing.is_inferred:
        _add_entry(state, group, event, index + 1, existing)


def _is_catching_up(group: Group, name: str, leader: str) -> bool:
    """Return whether the story shows an unfinished catch-up of server `name` from `leader`."""
    for line in reversed(group.story):
        if line.what in ("catchup", "caught") and line.of == [name, leader]:
            return line.what == "catchup"
    return False


def _add_entry(state: State, group: Group, event: Raft, index: int, guess: Entry | None = None) -> None:
    """Store the entry that an append wrote at `index`, replacing the inferred entry `guess` if given.

    Keep at most MAX_ENTRIES, note reused indexes in the story and match waiting publishes. A leader transfer
    sets `group.transferred_at`, makes the sender a follower and adds a story line.
    """
    messages = sum(op in MESSAGE_OPS for op in event.ops)
    if messages == len(event.ops) and event.entries > messages:
        messages = event.entries  # `ops` lists only the first few
    entry = Entry(
        index=index,
        term=event.term,
        by=event.a,
        t=event.t,
        count=event.entries,
        ops=list(dict.fromkeys(event.ops)),
        messages=messages,
    )
    if guess is not None:
        entry.matched_publishes, entry.seqs, entry.done = (
            min(guess.matched_publishes, messages),
            guess.seqs,
            guess.done,
        )
    group.entries[f"{entry.index}/{entry.term}"] = entry
    while len(group.entries) > MAX_ENTRIES:
        del group.entries[next(iter(group.entries))]
    story.mark_reused_indexes(group, entry.index, entry.index + max(0, entry.count - 1))
    if "leader transfer" in event.ops:
        group.transferred_at = event.t
        ensure_member(group, event.a).role = "follower"
        story.add_line(group, event, f"{event.a} steps down", "down", [event.a])
    if messages:
        match_publishes(state, group)


def _handle_append_reply(group: Group, event: Raft, follower: Member, leader: Member, arrival: float) -> None:
    """Apply an append reply: raise the follower's term and, on success, align its log with the leader's.

    Dropped entries and a finished catch-up get story lines. If the reply reaches the current leader, queue
    the ack in `group.acks_in_flight` and mark the leader's election as settled.
    """
    follower.term = max(follower.term, event.term)
    if not event.ok:
        return
    if (
        (leader.role == "leader" or leader.name == group.leader)
        and leader.term >= follower.term
        and event.index <= leader.log.last
    ):
        common, last = follower.log.agrees(leader.log), follower.log.last
        if common < min(last, event.index):
            story.note_drop(group, event, follower.name, common + 1, last, follower.log.term(last))
        if (common, last) != (event.index, event.index):
            follower.moved, follower.shorter = event.t, False
        follower.log.copy_from(leader.log, event.index)
        note_caught_up(group, event, follower, leader)
    if arrival >= 0 and leader.name == group.leader:
        group.acks_in_flight.append((arrival, follower.name, event.index))
        _mark_settled(group, event, leader)


def _mark_settled(group: Group, event: Raft, leader: Member) -> None:
    """Set `settled` of the election that `leader` won to this event's number, unless it is already set."""
    won = find_election(group, leader.term, leader.name)
    if won is not None and won.won and not won.settled:
        won.settled = event.n


def deliver_acks(group: Group, now: float) -> None:
    """Move the append acks that have reached the leader by `now` from `acks_in_flight` to `acked_indexes`.

    Do nothing while the first queued ack is still in flight.
    """
    if not group.acks_in_flight or group.acks_in_flight[0][0] > now:
        return
    pending = []
    for t, name, index in group.acks_in_flight:
        if t <= now:
            group.acked_indexes[name] = max(group.acked_indexes.get(name, 0), index)
        else:
            pending.append((t, name, index))
    group.acks_in_flight = pending
