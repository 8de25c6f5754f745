"""The routing view as text: the headline, the note under it, and the table."""

from __future__ import annotations

from collections import Counter

from natslab._util.text import command, format_int, join_names, natural_key, pluralize, spell_number
from natslab.drawing.text import sanitize_text, short_name, text_width
from natslab.tape.observations.misses import Miss
from natslab.tape.subject import example
from natslab.views._accounts import stream_account
from natslab.views._contract import Table
from natslab.views._counts import Count
from natslab.views._unobserved import REMEDY
from natslab.views.routing.counters import build_chart
from natslab.views.routing.misses import explain_miss
from natslab.views.routing.receivers import list_receivers, map_keys
from natslab.views.routing.rules import shown_rules
from natslab.views.routing.state import GAP, LINKS, Burst, Message, State, sub_sort_key
from natslab.views.routing.verdicts import Run, Shown, Verdict, select_shown

MAX_TABLE_ROWS = 50  # subscriptions that get their own table row


def _receiver_names(shown: Shown) -> list[str]:
    """Return a phrase for each receiver: plain subscribers first, then the chosen queue members."""
    got = [v for v in shown.verdicts if v.has_received]
    phrases = []
    for name, n in sorted(Counter(v.sub.client for v in got if not v.sub.queue).items()):
        phrases.append(name if n == 1 else f"{name} (twice)" if n == 2 else f"{name} (several times)")
    for v in sorted((v for v in got if v.sub.queue), key=lambda v: (v.sub.queue, v.sub.client)):
        queue, name = v.sub.queue, v.sub.client
        phrases.append(f"{name} (queue {queue})")
    return [short_name(phrase) for phrase in phrases]


def build_headline(state: State, shown: Shown) -> list[Run]:
    """Return the headline as text runs: what happened to the shown message or burst.

    If neither is shown, it says that there is no server, subscription or publish yet. A list of receivers,
    which a picture makes redundant, is a run with the class "names".
    """
    if not state.servers and not state.subs and not state.published:
        return [("There are no servers yet.", "")]
    if shown.message is None and shown.burst is None:
        n = len(shown.verdicts)
        about = f" to {short_name(join_names(list(state.of)))}" if state.of else ""
        if (
            state.unobserved
            and not about
            and (not n or any(state.unobserved.clients.values()))
            and not any(v.sub.received for v in shown.verdicts)
        ):
            return [(state.unobserved.describe(), "")]
        if not n and (
            state.unobserved
            or state.streams
            or any(state.wants(m.published_as) for m in state.pending.values())
        ):
            return [(_describe_silence(state, about) + ".", "")]
        hidden = [s for s in state.subs.values() if s.open and s.subject.startswith(("$JS.EVENT.", "$SYS."))]
        if hidden and not (n or about):
            return [(f"This view leaves out system subjects, such as {short_name(hidden[0].subject)}.", "")]
        if not n:
            kind = "matching subscriptions" if about else "subscriptions"
            return [
                (
                    f"There are no {kind}{' yet' * (not state.subs)}, and nothing has been published{about}.",
                    "",
                )
            ]
        received = sum(v.sub.received for v in shown.verdicts)
        if received and not state.published:
            # Of two subscriptions, both may have got the same message.
            several = sum(v.sub.received > 0 for v in shown.verdicts) > 1
            quantity = (
                (pluralize(received, "message copy", "message copies"))
                if several
                else pluralize(received, "message")
            )
            if state.now - state.last_batch_at <= GAP:
                # Receivers report at once, but a lab publisher only when it is done.
                return [(f"{quantity} arrived, but no client in this lab has reported publishing yet.", "")]
            return [(f"{quantity} arrived from external clients.", "")]
        waits = "subscription is waiting" if n == 1 else "subscriptions are waiting"
        if state.pending and received:
            return [(_describe_silence(state, about) + ".", "")]
        return [(f"{_describe_silence(state, about)}; {format_int(n)} {waits}.", "")]
    if shown.burst is not None:
        burst = shown.burst
        if outcome := describe_untraced(state, shown, burst):
            return outcome
        if burst.count == 1:
            return _describe_reach(state, shown, (short_name(shown.subject), "mono"), "reached")
        runs = [(f"{_format_amount(burst)} to ", "")]
        if burst.has_several_subjects:
            runs.append((_format_subjects(burst), ""))
        else:
            runs.append((short_name(shown.subject), "mono"))
        return [*runs, (" were counted but not drawn individually.", "")]
    message = shown.message
    assert message is not None
    routed = message.outcome not in ("refused", "lost")
    subject = (short_name(shown.subject if routed else message.published_as), "mono")
    if message.outcome == "refused":
        return [("The server rejected ", ""), subject, (".", "")]
    if message.outcome == "lost":
        return [subject, (" was dropped by a subject mapping.", "")]
    verb = "would reach" if message.dry else "reached"
    if state.is_attached and not shown.existing_count:
        return [subject, (f" {verb} no subscriptions.", "")]
    if not shown.reached and message.stored_in:
        return [subject, (f" was stored in {_list_streams(message.stored_in)}.", "")]
    if not shown.reached and message.is_trace_incomplete:
        return [subject, (" has an incomplete trace, which shows no delivery.", "")]
    return _describe_reach(state, shown, subject, verb)


def _format_amount(burst: Burst) -> str:
    """Return a burst's number of messages, for the beginning of a sentence."""
    return Count(burst.count, not burst.has_more_messages).format("message").capitalize()


def _format_subjects(burst: Burst) -> str:
    """Return a burst's number of subjects, as in "3 subjects"."""
    return Count(len(burst.subjects), not burst.has_more_subjects).format("subject")


def _describe_silence(state: State, about: str) -> str:
    """Return a clause on why no message is shown. `about` names the view's subjects, as in " to orders"."""
    if any(state.wants(message.published_as) for message in state.pending.values()):
        return "A message is on its way"
    if state.unobserved or state.streams:
        return f"No publish{about} has been observed"
    return f"Nothing has been published{about} yet"


def _list_streams(names: list[str]) -> str:
    """Return the name of one or two streams, or else "several streams"."""
    return "several streams" if names[2:] else join_names([short_name(name) for name in names])


def _find_capturing(state: State) -> list[str]:
    """Return the sorted streams whose subjects match the current burst."""
    streams = state.streams.items()
    return sorted(name for name, s in streams if state.burst_reaches(stream_account(state, name), s.subjects))


def describe_untraced(state: State, shown: Shown, burst: Burst) -> list[Run]:
    """Return the headline for a burst that went to a stream, or whose outcome is open; else []."""
    is_one = burst.count == 1
    subject = short_name(shown.subject), "mono"
    lead = [] if is_one else [(f"{_format_amount(burst)} to ", "")]
    lead.append(("several subjects", "") if burst.has_several_subjects else subject)
    was = "was" if is_one else "were"
    if is_one and shown.reached and not burst.readers:
        return []
    if burst.stored:
        verb = f"{was} stored in" if sum(burst.stored.values()) >= burst.count else "went to"
        stored = f" {verb} {_list_streams(list(burst.stored))}"
        if len(burst.stored) == 2 and min(burst.stored.values()) < burst.count:
            shares = [f"{short_name(name)} ({burst.count_stored(name).format()})" for name in burst.stored]
            stored = f" {verb} {join_names(shares)}"
        names = join_names(sorted({short_name(v.sub.client) for v in shown.verdicts if v.has_received}))
        joint = " and reached" if is_one else ", with deliveries to"
        endings = [f"{stored}{joint} {who}." for who in (names, "subscribers") if names] + [f"{stored}."]
    elif shown.reached or shown.unknown:
        return []
    elif burst.refused:
        endings = [f" {was} not stored."]
    elif capturing := _find_capturing(state):
        endings = [f" {was} published for {_list_streams(capturing)}."]
    elif state.unobserved or any(v.matched for v in shown.verdicts):
        endings = [f" {was} published; no receipt has been observed."]
    else:
        return []
    room = 846 - sum(text_width(text, "t15 mono" if mono else "t16") for text, mono in lead)
    ending = next((text for text in endings if text_width(text, "t16") <= room), endings[-1])
    return [*lead, (ending, "")]


def _describe_consumers(state: State, shown: Shown, burst: Burst) -> list[str]:
    """Return sentences on what each consumer has delivered of a burst, and then redelivered."""
    by_consumer: dict[tuple[str, int], list[Verdict]] = {}
    for v in shown.verdicts:
        if v.has_received and v.sub.key in burst.readers:
            by_consumer.setdefault((v.sub.consumer, v.sub.life), []).append(v)
    sentences: list[str] = []
    repeats: list[str] = []
    for (key, life), verdicts in by_consumer.items():
        lead = "Consumer" if state.consumers.by_key[key].life == life else "An earlier consumer"
        lead += f" {short_name(key.rpartition('/')[2])}"
        shares = [(short_name(v.sub.client), burst.readers[v.sub.key]) for v in verdicts]
        if all(share.is_counted for _, share in shares):
            first = _list_shares([(name, share.messages) for name, share in shares], burst)
            again = _list_shares([(name, share.redelivered) for name, share in shares], burst)
            sentences += [f"{lead} delivered {first}."] * bool(first)
            repeats += [f"{lead} redelivered {again}."] * bool(again)
        else:
            total = pluralize(sum(v.sub.received for v in verdicts), "delivery", "deliveries")
            names = _abridge([name for name, _ in shares], min(3, len(shares)))
            sentences.append(f"{lead} has made {total} in all to {names}.")
    return sentences + repeats


def _list_shares(shares: list[tuple[str, int]], burst: Burst) -> str:
    """Return how many messages of a burst went to which clients, as in "3 to ann and 2 to ben"."""
    texts = [f"{'it' if burst.count == n == 1 else format_int(n)} to {name}" for name, n in shares if n]
    return _abridge(texts, min(3, len(texts))) if texts else ""


def _describe_reach(state: State, shown: Shown, subject: Run, verb: str) -> list[Run]:
    """Return headline runs that say how many subscriptions the subject reached, and which."""
    if not shown.existing_count:
        may_have_some = state.of or shown.verdicts or state.unobserved or state.is_attached
        cause = "" if may_have_some else ", because there are no subscriptions"
        return [subject, (f" {verb} no subscribers{cause}.", "")]
    unknown = shown.unknown
    if not shown.reached:
        if unknown and shown.message and set(unknown) <= set(state.mqtt):
            return [subject, (" matches only MQTT clients, which traces do not include.", "")]
        if unknown and shown.message:
            return [subject, (" may have reached clients that were not observed.", "")]
        if unknown:
            return [subject, (" was not traced, so its recipients are unknown.", "")]
        if any(v.sub.consumer for v in shown.verdicts):  # these are drawn too, but not counted
            return [subject, (f" {verb} no subscriptions.", "")]
        if shown.existing_count == 1:
            return [
                subject,
                (f" {'would' if verb.startswith('would') else 'did'} not reach the only subscription.", ""),
            ]
        return [subject, (f" {verb} none of {shown.subscriptions}.", "")]
    head = f" {verb} {shown.reach.format()} of {shown.subscriptions}"
    available = 846 - text_width(*subject[:1], "t15 mono") - text_width(f"{head}: ", "t16")
    names = _receiver_names(shown)
    kept = min(len(names), 60)  # no more fit in a line
    while kept > 1 and text_width(_abridge(names, kept), "t16") > available:
        kept -= 1
    return [subject, (head, ""), (f": {_abridge(names, kept)}" * bool(names), "names"), (".", "")]


def _abridge(names: list[str], kept: int) -> str:
    """Return the first `kept` names as a list in prose, ending in e.g. "three more" if there are others."""
    omitted = len(names) - kept
    if not omitted:
        return join_names(names)
    return join_names([*names[:kept], f"{spell_number(omitted)} more" if omitted <= 12 else "others"])


def build_note(state: State, shown: Shown) -> list[Run]:
    """Return the note under the headline as text runs: as many explanatory sentences as fit one line."""
    pieces: list[list[Run]] = []
    message = shown.message
    down = [
        f"{n} is {s}" for n, s in sorted(state.servers.items()) if s not in ("up", "starting", "lame duck")
    ]
    if down:
        pieces.append([(f"Currently, {join_names(down)}.", "")])
    latest = message or shown.burst
    if state.unobserved and latest and state.unobserved.since > latest.t and not shown.unknown:
        pieces.append([("A client that connected directly since then was not observed.", "")])
    if not state.servers and not state.subs and not state.published:
        pieces.append([("To start one: ", ""), ("%natslab up", "mono")])
    elif latest is None and state.unobserved:
        pieces.append([(REMEDY, "")])
    elif latest is None:
        pieces.append([("This view follows each message from its publisher to its subscribers.", "")])
        subject = sanitize_text(example(state.of[0])) if state.of else "orders.new"
        pieces.append([("To publish a message: ", ""), (command("%nats pub", subject, "hello"), "mono")])
    elif shown.unreported:
        pieces += [[(text, "")] for text in describe_arrival(state)]
    elif shown.burst is not None:
        stored = _describe_stored(shown.burst)
        for stream, error in sorted(shown.burst.refused.items()):
            it = "it" if shown.burst.count == 1 else "every message"
            pieces.append([(f"{sanitize_text(stream)} did not store {it}: {sanitize_text(error)}.", "")])
        pieces += [[(text, "")] for text in _describe_consumers(state, shown, shown.burst)]
        if shown.burst.bulk:
            pieces.append(
                [("Tracing every message would be too slow, so these are the clients' exact counts.", "")]
            )
        elif shown.burst.readers:
            pass
        elif stored:
            pieces.append([(f"{stored}. Messages that a stream stores are counted, not traced.", "")])
        elif not shown.burst.refused:
            pieces.append([("The server did not trace this, so the counts come from the clients.", "")])
        if stored and shown.burst.bulk:
            pieces.append([(f"{stored}.", "")])
        if not (shown.burst.streams or shown.burst.refused) and (capturing := _find_capturing(state)):
            text = f"The subject matches {_list_streams(capturing)}, but storing has not been observed yet."
            pieces.insert(0, [(text, "")])
        if not stored and (name := next(filter(shown.burst.others.get, shown.burst.streams), "")):
            before, last = shown.burst.streams[name]
            text = (
                f"{short_name(name)} has stored {pluralize(last - before, 'message')} since, from any writer."
            )
            pieces.insert(0, [(text, "")])
        if shown.unknown:
            clients = [sanitize_text(name) for name in shown.unknown]
            text = join_names(clients) if len(clients) < 4 else "external clients"
            it = "it" if shown.burst.count == 1 else "any of them"
            pieces.insert(0, [(f"It is unknown whether {text} received {it}.", "")])
    elif message is not None:
        pieces += _explain_message(state, shown, message)
    runs: list[Run] = []
    available = 852.0
    for piece in pieces:
        run = ([(" ", "")] if runs else []) + piece
        need = sum(text_width(t, "t12 mono" if "mono" in c else "t13") for t, c in run)
        if need <= available or not runs:
            runs += run
            available -= need
    return runs


def describe_arrival(state: State) -> list[str]:
    """Return sentences on where the messages of `state.arrival` came from, and on what cannot be known."""
    streams = state.find_republishers(state.arrival.account, state.arrival.subject)
    if streams:
        names = " or ".join(short_name(name) for name in streams[:3])
        return [f"Stream {names} republishes on this subject.", "Republished messages are not traced."]
    kind = "an MQTT or external client" if state.mqtt else "an external client or the server"
    return [f"No client in this lab reported publishing it; it may be from {kind}.", "It was not traced."]


def _describe_stored(burst: Burst) -> str:
    """Return which streams stored the burst, with counts if not all of it was stored; "" if none did."""
    stored = burst.stored
    if sum(stored.values()) >= burst.count:
        return f"Stored in {sanitize_text(join_names(list(stored)))}"
    counts = join_names([f"{name} stored {burst.count_stored(name).format()}" for name in stored])
    return f"{sanitize_text(counts)} of {format_int(burst.count)}" if stored else ""


def find_miss(state: State, shown: Shown) -> Miss | None:
    """Return why the message reached nobody; None if anyone may have got it, or the cause is unknown."""
    message = shown.message
    if message is None or message.outcome != "nobody" or message.captured or message.is_trace_incomplete:
        return None
    return None if shown.unknown else explain_miss(state, message, shown.verdicts)


def _explain_message(state: State, shown: Shown, message: Message) -> list[list[Run]]:
    """Return the note's candidate sentences on a traced message as lists of runs, most important first."""
    pieces: list[list[Run]] = []
    stored = [sanitize_text(s) for s in message.captured]
    copy = f"a copy is stored in {join_names(stored)}" if stored else ""
    if message.dry and copy:
        copy = f"a copy would be stored in {join_names(stored)}"
    if message.outcome == "refused":
        return [[(f"The server's error: {short_name(message.error, 200)}", "")]]
    shares = [
        [(r.summary, "")] for r in shown_rules(state, message) if r.applied and r.weighted and r.total > 1
    ]
    if message.outcome == "lost":
        return [
            *shares,
            [
                (
                    "The destination weights add up to less than 100 %, and this message fell in the "
                    "remainder.",
                    "",
                )
            ],
            [("The publisher was not notified.", "")],
        ]
    if shown.differs:
        clients = sorted({sanitize_text(v.sub.client) for v in shown.differs})
        pieces.append(
            [
                (
                    "Δ The server's trace differs from the expected subject matching for "
                    f"{join_names(clients[:4])}.",
                    "",
                )
            ]
        )
    if unflushed := next((v for v in shown.verdicts if v.unflushed), None):
        client = short_name(unflushed.sub.client)
        pieces.append(
            [(f"The SUB from {client} had not reached the server. Call flush() after subscribing.", "")]
        )
    if message.dry:
        pieces.append([("This was a dry run, so nothing was delivered or stored.", "")])
    miss = find_miss(state, shown)
    # The sentences on a SUB and on a mapping are also given when the message reached others.
    causes = [[(sanitize_text(miss.brief), "")]] if miss and not unflushed and miss.topic != "mapped" else []
    pieces += [] if message.mapped_to else causes
    route = describe_route(state, shown, message)
    if route:
        pieces.append([(route, "")])
    if message.mapped_to:
        piece = [("It was published as ", ""), (short_name(message.published_as), "mono")]
        pieces.append([*piece, (f" and mapped by the server{'; ' + copy if copy else ''}.", "")])
        pieces += causes
    pieces += shares
    if not shown.reached and not shown.unknown:
        if copy:
            if not message.mapped_to:
                pieces.append([(f"No core subscriber received it, but {copy}.", "")])
        elif message.dry or message.is_trace_incomplete or unflushed:
            pass
        elif miss and miss.topic in ("other account", "denied", "withheld", "no echo"):
            pass  # a subscription did match
        elif state.is_attached:  # a trace does not say whether it was a request
            pieces.append([("Its trace lists no recipients.", "")])
        elif missed := next((v for v in shown.verdicts if v.matched), None):
            if missed.why and not miss:
                text = f"{short_name(missed.sub.client)} missed it: {sanitize_text(missed.reason)}."
                pieces.append([(text, "")])
        elif any(h.step == "egress" and (h.error or h.via not in LINKS) for h in message.hops):
            pass  # something matched that is not shown
        elif message.is_request:
            result = "the server immediately sent the requester a no responders status."
            pieces.append([(f"No subscription matched, so {result}", "")])
        else:
            notice = "" if message.reply else " The publisher was not notified."
            pieces.append([(f"No subscription matched, so the message was dropped.{notice}", "")])
    elif copy and not message.mapped_to:
        pieces.append([(f"{copy[0].upper()}{copy[1:]}.", "")])
    refused = sorted({(h.stream, h.error) for h in message.hops if h.step == "store" and h.error})
    for stream, error in refused:
        pieces.append([(f"{sanitize_text(stream)} did not store it: {sanitize_text(error)}.", "")])
    return pieces


def describe_route(state: State, shown: Shown, message: Message) -> str:
    """Return a sentence on which servers and links the message passed through.

    Return "" with fewer than two servers, or if the message has no hops.
    """
    if len(state.servers) < 2 or not message.hops:
        return ""
    first = message.hops[0].place
    start = f"It entered at {short_name(first)}"
    missed = join_names([short_name(name) for name in shown.missed[:3]]) if shown.missed else ""
    end = f"; {missed} did not receive it." if missed else "."
    onward = [h for h in message.hops if h.step == "egress" and h.via in LINKS and not h.error]
    if not onward:
        # Other servers may have interest too if a queue member took it, or a link refused it.
        if (
            missed
            or message.is_trace_incomplete
            or any(h.queue or (h.error and h.via in LINKS) for h in message.hops)
        ):
            return f"{start} and stayed there{end}"
        return f"{start} and stayed there, because that server knew of no interest elsewhere."
    parts: list[str] = []
    for place in dict.fromkeys(h.place for h in onward):
        legs = []
        for via in dict.fromkeys(h.via for h in onward if h.place == place):
            targets = sorted((h.client for h in onward if h.place == place and h.via == via), key=natural_key)
            names = [short_name(name) for name in targets]
            extra = [f"{len(names) - 4} more"] if len(names) > 4 else []
            legs.append(f"via {via} to {join_names([*names[:4], *extra])}")
        begin = " and was forwarded " if place == first else f"; from {short_name(place)} "
        parts.append(f"{begin}{join_names(legs)}")
    sentence = f"{start}{''.join(parts)}{end}"
    if text_width(sentence, "t13") > 852:
        return f"{start} and was forwarded to {pluralize(len(onward), 'server')}{end}"
    return sentence


def describe(state: State) -> tuple[str, str]:
    """Return the headline (who got the shown message) and the note (what happened on its path).

    For an attached NATS without traced messages, they summarise the counter chart.
    """
    if state.is_attached and not state.messages:
        return build_chart(state).summary
    shown = select_shown(state)
    return "".join(t for t, _ in build_headline(state, shown)), "".join(
        t for t, _ in build_note(state, shown)
    )


def table(state: State) -> Table:
    """Return the table: a row per subscription, one for the message, and one per mapping destination.

    For an attached NATS the servers' counters are appended, or are the whole table if nothing was traced.
    """
    if state.is_attached and not state.messages:
        return build_chart(state).table()
    shown = select_shown(state)
    mark_keys = map_keys(list_receivers(state, shown))
    has_message = bool(shown.message or shown.burst)
    rows, keys = [], []
    ordered = sorted(shown.verdicts, key=lambda v: sub_sort_key(v.sub))
    for v in ordered[:MAX_TABLE_ROWS]:
        rows.append(
            [
                v.sub.client,
                v.sub.subject,
                v.sub.queue,
                v.status if has_message else "",
                format_int(v.sub.received),
                v.reason,
            ]
        )
        keys.append(mark_keys[v.sub.key])
    rest = ordered[MAX_TABLE_ROWS:]
    if rest:
        count = Count(sum(v.has_received for v in rest), not any(v.unknown for v in rest))
        share = f"{count.format()} of {format_int(len(rest))}" if has_message else ""
        rows.append(
            [
                f"{format_int(len(rest))} more",
                "",
                "",
                share,
                format_int(sum(v.sub.received for v in rest)),
                "",
            ]
        )
        keys.append(mark_keys[rest[0].sub.key])
    note = "".join(t for t, _ in build_note(state, shown))
    existing = Count(shown.existing_count, not shown.is_partial).format()
    reached = f"{shown.reach.format()} of {existing}" if rows else ""
    if shown.unknown and not shown.reached:
        reached = "unknown"
    if not has_message and not state.published and any(v.sub.received for v in shown.verdicts):
        reached = ""  # there is no message to inspect
    if shown.burst is not None:
        note = f"{_format_amount(shown.burst)} to {_format_subjects(shown.burst)}. {note}"
    if rows or has_message:
        total = format_int(sum(v.sub.received for v in shown.verdicts))
        subject = shown.subject or (shown.message.published_as if shown.message else "")
        rows.append(["all", subject, "", reached, total, note if has_message else ""])
        keys.append(shown.key)
    for rule in shown_rules(state, shown.message):
        for branch in rule.branches:
            mapping = f"{rule.source} ⇒ {branch.to or 'dropped'}"
            rows.append(["(mapping)", mapping, "", "", format_int(branch.seen), rule.format_share(branch)])
            keys.append(rule.key)
    if state.is_attached:
        counted = build_chart(state).table()
        rows += [
            [detail, name, "", "", total, f"{rate} per second"] for name, detail, rate, total in counted.rows
        ]
        keys += counted.keys
    return Table(["subscription", "subject", "queue", "matched", "received", "reason"], rows, keys)
