"""Put what only a snippet's output and code show on the tape, where the snippet and `why` both read it."""

from __future__ import annotations

import re
from collections.abc import Iterator

import msgspec

from natslab.loop import run
from natslab.tape.event import Conn, Event, Many, Pub, Snap, Sub
from natslab.tape.observations.texts.kinds import SURPRISE
from natslab.tools.snippets.pitfalls import find_pitfalls
from natslab.tools.snippets.run import Snippet
from natslab.why.history import INBOXES
from natslab.why.output import REPORT, Pitfall, RunReport, read_errors


def record_report(snippet: Snippet) -> RunReport:
    """Return the report on a snippet's run so far, and append it to the tape if it says anything new."""
    tape = snippet.lab.tape
    events = tape.order.between(max(tape.first, snippet.since), tape.head)
    found = find_pitfalls(snippet.source, snippet.output, events)
    pitfalls = [Pitfall(a.topic, a.sentence, a.cause, int(a.step), int(a.rank)) for a in found]
    if not any(each.topic == "unsent" for each in pitfalls):
        pitfalls += _find_silence(snippet, events)
    errors = read_errors(snippet.output, snippet.source.language)
    if errors or pitfalls:
        run(snippet.lab.program_manager.settle_label(snippet.name))
    report = RunReport(snippet.label, snippet.exit_code, errors, pitfalls)
    data = msgspec.to_builtins(report)
    is_known = any(isinstance(e, Snap) and (e.what, e.data) == (REPORT, data) for e in events)

    async def append() -> None:
        snippet.lab.hub.flush()  # the start of its run comes first
        tape.append(Snap(t=tape.now(), source="lab", what=REPORT, data=data))

    if (errors or pitfalls) and not is_known:
        run(append())
    return report


def _find_silence(snippet: Snippet, events: list[Event]) -> Iterator[Pitfall]:
    """Yield a finding if code that publishes has ended well, but sent no publish and no subscription."""
    name = snippet.label
    own = [e for e in events if isinstance(e, Conn | Pub | Many | Sub) and snippet.has_client(e.client)]
    is_silent = own and all(
        isinstance(e, Conn) or (isinstance(e, Sub) and e.subject.startswith(INBOXES)) for e in own
    )
    if is_silent and snippet.exit_code == 0 and re.search(r"(?i)\.publish\w*\(", snippet.source.text):
        cause = (
            "natslab cannot see whether it reached its publish call. That call only fills the client’s "
            "buffer, which is lost if the program ends without a flush or a drain."
        )
        yield Pitfall(
            "silent", f"{name} connected and ended, but no publish arrived.", cause, 0, int(SURPRISE)
        )
