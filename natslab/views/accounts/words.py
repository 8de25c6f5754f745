"""The accounts view in words: its sentence and its table."""

from __future__ import annotations

from natslab._util.text import amount, count_of
from natslab.drawing.text import plain, short_name
from natslab.views._contract import Table, silent, unheard
from natslab.views.accounts.fold import why
from natslab.views.accounts.state import Import, State, Stop, shown


def describe(state: State) -> tuple[str, str]:
    """What became of the newest message."""
    if not state.exports and (said := unheard(state)):
        return said, ""
    if state.foreign:
        return "Only a lab shows what crosses its accounts.", "Follow one message here: %nats trace SUBJECT"
    if not state.exports:
        return "This lab has one account, and so no border.", "Add one: %natslab account add SHOP"
    if not set(state.of or state.exports) & set(state.exports):
        return "There is no such account.", "See: %natslab account ls"
    rows = shown(state).rows
    newest = next((row for row in rows if row.key == state.newest), None)
    if newest is None:
        if any(isinstance(row, Import) for row in rows):
            return "Messages cross a border only through these imports.", silent(state)
        return "No account imports anything: nothing can cross.", silent(state)
    if isinstance(newest, Stop):
        note = "The border raises no error. Subscribers in the same account get it as always."
    elif newest.kind == "stream":
        note = "A stream export flows one way, and only while the importer subscribes. It stores nothing."
    else:
        note = "Requests go to the exporter. The server brings each reply back."
    return fate(state, newest), silent(state) or note


def fate(state: State, row: Import | Stop) -> str:
    """One row as a sentence."""
    subject = short_name(row.subject, 32)
    if isinstance(row, Stop):
        stayed = "stayed" if row.count else "stays"
        return f"{subject} {stayed} in {short_name(row.account)}: {reason(state, row)}."
    source, target = map(short_name, ends(row))
    what = count_of(row.count, "message" if row.kind == "stream" else "request")
    return f"{what} on {subject} crossed from {source} to {target}."


def reason(state: State, stop: Stop) -> str:
    """Why it stayed; exports and imports may have changed since."""
    holds = not stop.count or why(state, stop.account, stop.subject) == stop.why
    return stop.why if holds else f"{stop.why} (earlier)"


def ends(one: Import) -> tuple[str, str]:
    """From which account to which its messages go."""
    return (one.exporter, one.importer) if one.kind == "stream" else (one.importer, one.exporter)


def footnotes(state: State) -> dict[str, str]:
    """What the rows leave out, by key."""
    notes = {}
    if more := shown(state).more:
        notes["more"] = f"{amount(more)} more: %natslab view accounts NAME"
    if state.untraced:
        notes["untraced"] = f"not counted: {count_of(state.untraced, 'message')} without a trace"
    return notes


def table(state: State) -> Table:
    """A row for each import, and for each subject that stayed."""
    out = Table(["from", "subject", "border", "to", "as", "crossed", "stayed"], [], [])
    for row in shown(state).rows:
        if isinstance(row, Stop):
            cells = [row.account, row.subject, reason(state, row), "", "", "0", amount(row.count)]
        else:
            source, target = ends(row)
            sent, came = (row.subject, row.local) if row.kind == "stream" else (row.local, row.subject)
            cells = [source, sent, row.kind, target, came, amount(row.count), ""]
        out.rows.append(list(map(plain, cells)))
        out.keys.append(row.key)
    for key, note in footnotes(state).items():
        out.rows.append(["", "", note, "", "", "", ""])
        out.keys.append(key)
        out.apart.append(key)
    return out
