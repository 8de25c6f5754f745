"""The state of the sequence view, and how events update it."""

from __future__ import annotations

import bisect
from collections.abc import Mapping
from typing import Literal, TypeAlias

import msgspec

from natslab._util.text import format_int
from natslab.drawing.text import preview_payload, short_name
from natslab.tape import event as events
from natslab.tape.subject import matches
from natslab.views._accounts import find_arrivals
from natslab.views._contract import ViewState, fold_common
from natslab.views.sequence.faults import SERVER_ACTIONS, Note, describe_fault, format_seconds

MAX_STEPS = 1000
MAX_REMEMBERED = 1000  # entries in each lookup table
_MAX_HEADERS = 512  # characters of a message's header values that are searched for IDs

#: "sent" is an arrow to the server, "received" one from it, and "note" a remark on a lane.
Direction: TypeAlias = Literal["sent", "received", "note"]
Tone: TypeAlias = Literal["flight", "done", "retry", "dead", "ink3"]

_ACKS: dict[str, tuple[str, Tone]] = {
    "ack": ("ack", "done"),
    "nak": ("nak", "retry"),
    "term": ("term", "dead"),
    "wpi": ("in progress", "ink3"),
    "progress": ("in progress", "ink3"),
}
#: The kinds of Snap that the view reads as a Note, and the fields without which each is damaged.
_REQUIRED = {
    "ack sent": {"verb", "reply"},
    "reply ignored": {"reply", "payload", "size"},
    "wait skipped": {"stream", "seq"},
    "pin skipped": {"consumer"},
    "kv get": {"subject"},
    "kv value": {"revision"},
    "program": {"state"},
    "fault": {"action", "kind", "subject", "count", "seconds"},
    "story": {"events"},
    "comparison": {"name", "verdict", "steps"},
}


class Step(msgspec.Struct, omit_defaults=True):
    """One row of the diagram: a message between `client` and the server, or a note on a lane."""

    client: str
    direction: Direction
    label: str
    detail: str = ""  # the beginning of the payload
    tone: Tone = "flight"
    subject: str = ""
    n: int = 0  # its event
    t: float = 0.0
    fault: bool = False  # a fault struck here
    lost: bool = False  # it did not arrive, or not yet
    delay: float = 0.0  # seconds for which a fault holds it back
    condition: str = ""  # the lane's condition from here on: "up", "down" or "frozen"
    payload: str = ""  # as much of it as is known, unless `detail` has it all
    headers: str = ""  # their values
    size: int = 0  # bytes of a core message
    # Keys tie a message's steps together: its ID, its reply subject and "STREAM #SEQ".
    refers: str = ""  # the key of the message that this step continues
    defines: tuple[str, ...] = ()  # the keys by which later steps refer to it
    awaits: bool = False  # a delivery that awaits an acknowledgement or a reply
    forgotten: int = 0  # steps between this one and the one before that are no longer kept

    @property
    def key(self) -> str:
        """The key of its mark and table row."""
        return f"step/{self.n}/{self.direction}"


class State(ViewState, kw_only=True):
    """The steps of the clients or subjects in `of` (by default all), and the run to compare them with."""

    steps: list[Step] = []
    forgotten: int = 0  # older steps that are no longer kept
    pinned: set[int] = set()  # the events whose steps are kept however old they are
    unreadable: int = 0  # reports that were ignored because their data is damaged
    faults: list[str] = []
    programs: dict[str, str] = {}  # label -> its last state
    muted: dict[str, tuple[float, float | None]] = {}  # client -> from when until when its messages were lost
    direct: bool = False  # a client has connected directly, so its messages are not seen
    other_name: str = ""  # "the fault-free run"; "" if there is nothing to compare with
    other_steps: list[Step] = []
    verdict: str = ""
    payloads: dict[str, str] = {}  # a message's ID, inbox or "STREAM #SEQ" -> the beginning of its payload
    requests: dict[str, str] = {}  # a request's inbox -> its subject
    deliveries: dict[str, str] = {}  # ack subject -> "STREAM #SEQ"
    stored_subjects: dict[str, str] = {}  # "STREAM #SEQ" -> its subject
    stored_payloads: dict[str, str] = {}  # "STREAM #SEQ" -> as much of its payload as is known

    @property
    def messages(self) -> list[Step]:
        """The steps that are arrows."""
        return [step for step in self.steps if step.direction != "note"]


def start(of: tuple[str, ...] = ()) -> State:
    """Return an empty state. `of` names the clients, programs or subjects to show; empty means all."""
    return State(of=of)


def program_name(label: str) -> str:
    """Return a client's label without the number of its copy or connection."""
    return label.partition("#")[0].partition("+")[0]


def find_program(state: State, label: str) -> str:
    """Return the label of the program or copy that a connection belongs to."""
    return state.ledger.names.find_program(label)


def fold(state: State, event: events.Event, max_steps: float = MAX_STEPS) -> None:
    """Apply one event to `state`, adding its steps in order of time and keeping at most `max_steps`."""
    was = state.servers.get(event.name) if isinstance(event, events.Server) else None
    fold_common(state, event)
    if state.is_attached:
        return
    stops = {"down", "frozen"} - {was} if was in ("up", "lame duck", "frozen") else set()
    if isinstance(event, events.Server) and event.state in stops and event.why:
        steps = [Step("", "note", f"{event.name} is {event.state}", tone="ink3")]
    elif isinstance(event, events.Server) and event.state == "up" and state.steps and was != "up":
        steps = [Step("", "note", f"{event.name} is up", tone="ink3")]
    else:
        steps = _make_steps(state, event)
    _mark_muted(state, event, steps)
    for step in steps:
        if is_wanted(state, step):
            step.n, step.t = event.n, event.t
            bisect.insort(state.steps, step, key=lambda step: step.t)
    while len(state.steps) > max_steps:
        _forget_step(state)


def _mark_muted(state: State, event: events.Event, steps: list[Step]) -> None:
    """Mark as lost what a client sends between its server's restart fault and the end of its connection."""
    if isinstance(event, events.Snap) and event.what == "fault" and event.data.get("action") == "restart":
        state.muted[str(event.data.get("client"))] = event.t, None
    elif isinstance(event, events.Conn) and event.state == "closed" and event.client in state.muted:
        since, until = state.muted[event.client]
        state.muted[event.client] = since, until or event.t
    for step in steps:
        if step.direction == "sent" and not step.lost and step.client in state.muted:
            since, until = state.muted[step.client]
            if since <= event.t <= (until or event.t):
                step.lost, step.label = True, f"{step.label} (lost)"


def _forget_step(state: State) -> None:
    """Remove the oldest step that is not pinned, and count it."""
    index = (
        next((i for i, step in enumerate(state.steps[:-1]) if step.n not in state.pinned), 0)
        if state.pinned
        else 0
    )
    forgotten = state.steps.pop(index).forgotten
    state.steps[index].forgotten += forgotten + 1
    state.forgotten += 1


def is_wanted(state: State, step: Step) -> bool:
    """Return whether a step passes the filters. Notes on the server's lane always do."""
    names = state.ledger.names.find(step.client)
    subjects = [step.subject] if state.of and step.subject else []
    if subjects and (key := _find_key_subject(state, step.client, step.subject)):
        subjects.append(key)
    return not (state.of and step.client) or any(
        names.is_called(name)
        or name == program_name(step.client)
        or any(matches(name, subject) for subject in subjects)
        for name in state.of
    )


def _remember(table: dict[str, str], key: str, value: str) -> None:
    """Store an entry in a lookup table, and forget the oldest beyond MAX_REMEMBERED."""
    table[key] = value
    if len(table) > MAX_REMEMBERED:
        del table[next(iter(table))]


def short_subject(subject: str) -> str:
    """Return a subject for a label."""
    return short_name(subject)


def _make_steps(state: State, event: events.Event) -> list[Step]:
    """Return the steps that an event stands for, and update the lookup tables."""
    match event:
        case events.Pub(dry=False):
            return [_on_publish(state, event)]
        case events.Recv() if not event.reply.startswith("$JS.ACK.") and event.status in ("", "503"):
            return [_on_receive(state, event)]
        case events.Deliver(how="observed") if event.client:
            return [_on_deliver(state, event)]
        case events.Store():
            return _on_store(state, event)
        case events.Ack():
            return _on_ack(state, event)
        case events.Many():
            verb, sent = ("publish", True) if event.way == "pub" else ("deliver", False)
            label = f"{verb} {short_subject(event.subject)} ×{format_int(event.count)}"
            return [Step(event.client, "sent" if sent else "received", label, subject=event.subject)]
        case events.Conn(state="open"):
            state.direct |= not event.no
            if state.programs.get(event.client) == "dropped":
                state.programs[event.client] = "started"
                return [Step(event.client, "note", "reconnected", tone="ink3")]
        case events.Snap(what="disconnect"):
            state.direct = True
        case events.Snap() if event.what in _REQUIRED:
            if decoded := _decode_snap(event):
                return _on_snap(state, event.what, *decoded)
            state.unreadable += 1
    return []


def _decode_snap(event: events.Snap) -> tuple[Note, list[Step]] | None:
    """Return a Snap's data and a comparison's steps; None if damaged, which the tape does not check."""
    try:
        decoded = msgspec.convert(event.data, Note), msgspec.convert(event.data.get("steps", []), list[Step])
    except (msgspec.ValidationError, UnicodeError):
        return None
    return decoded if event.data.keys() >= _REQUIRED[event.what] else None


def _find_key_subject(state: State, client: str, subject: str) -> str:
    """Return the `$KV.` subject that a client's publish reaches, also through a domain or import; else ""."""
    return next((name for _, name in find_arrivals(state, client, subject) if name.startswith("$KV.")), "")


def _publish_label(
    state: State, client: str, subject: str, *, is_request: bool, headers: Mapping[str, str]
) -> str:
    """Return the label of a publish: a reply, a key-value write, a request or a plain publish."""
    if subject in state.requests or subject.startswith(("_INBOX.", "_R_.")):  # _R_: to another account
        return "reply"
    if key := _find_key_subject(state, client, subject):
        write = "update" if "Nats-Expected-Last-Subject-Sequence" in headers else "put"
        operation = {"DEL": "delete", "PURGE": "purge"}.get(headers.get("KV-Operation", ""), write)
        return f"{operation} {short_subject(key[4:])}"
    return f"{'request' if is_request else 'publish'} {short_subject(subject)}"


def _on_publish(state: State, event: events.Pub) -> Step:
    """Return the step of a publish, and remember its payload for the deliveries."""
    detail, headers = preview_payload(event.payload, event.size), dict(event.headers)
    if code := headers.get("Nats-Service-Error-Code"):  # ADR-32
        detail = f"error {code[:10]} {detail}".rstrip()
    label = _publish_label(
        state, event.client, event.subject, is_request=bool(event.timeout), headers=headers
    )
    for key in (event.id, f"reply {event.subject}" if label == "reply" else event.reply):
        _remember(state.payloads, key, detail)
    # A program's publish to a stream is a request too, to which a subscriber may reply.
    if event.reply and (event.timeout or find_program(state, event.client) in state.programs):
        _remember(state.requests, event.reply, event.subject)
    step = Step(event.client, "sent", label, detail, subject=state.requests.get(event.subject, event.subject))
    step.payload, step.size = _decode(event.payload, detail), event.size
    own = [value for name, value in event.headers if name == "Nats-Msg-Id" or not name.startswith("Nats-")]
    step.headers = " ".join(own)[:_MAX_HEADERS]
    step.refers, step.defines = event.subject if label == "reply" else "", (event.id, event.reply)
    return step


def _decode(payload: bytes, detail: str = "") -> str:
    """Return a payload as text in which to search for IDs; "" if its preview `detail` has it all."""
    text = payload.decode(errors="replace")
    return "" if text == detail else text


def _on_receive(state: State, event: events.Recv) -> Step:
    """Return the step of a core message that a client received: a reply, a 503 or a delivery."""
    request = state.requests.get(event.subject, "")
    if event.status:
        return Step(
            event.client, "received", "no responders", tone="dead", subject=request, refers=event.subject
        )
    is_reply = bool(request) or event.subject.startswith("_INBOX.")
    key = event.id or (f"reply {event.subject}" if is_reply else event.reply)
    label = (
        f"reply from {short_subject(request)}"
        if request
        else "reply"
        if is_reply
        else f"deliver {short_subject(event.subject)}"
    )
    detail = state.payloads.get(key, "") if key else ""
    step = Step(event.client, "received", label, detail, subject=request or event.subject, size=event.size)
    step.refers, step.awaits = event.subject if is_reply else event.id or event.reply, bool(event.reply)
    return step


def _message_name(stream: str, seq: int) -> str:
    """Return the name of a stored message, such as "JOBS #1"."""
    return f"{short_subject(stream)} #{seq}"


def _on_deliver(state: State, event: events.Deliver) -> Step:
    """Return the step of a consumer's delivery, and remember its message for the acknowledgement."""
    message = _message_name(event.stream, event.seq)
    _remember(state.deliveries, event.reply, message)
    _remember(state.stored_subjects, message, event.subject)
    label, again = f"deliver {message}, attempt {event.attempt}", event.attempt > 1
    step = Step(event.client, "received", label, tone="retry" if again else "flight", subject=event.subject)
    step.payload, step.refers, step.awaits = state.stored_payloads.get(message, ""), message, True
    return step


def _pub_ack(stream: str, seq: int, *, duplicate: bool, error: str) -> tuple[str, Tone]:
    """Return the label and the tone of a stream's response to a publish."""
    if error:
        return f"rejected: {short_name(error, 60)}", "dead"
    return f"PubAck {_message_name(stream, seq)}{', duplicate' if duplicate else ''}", "done"


def _on_store(state: State, event: events.Store) -> list[Step]:
    """Return the step of a PubAck; none if the message was read from the stream."""
    message = _message_name(event.stream, event.seq)
    is_stored = event.count == 1 and not (event.duplicate or event.error)
    if is_stored and message not in state.stored_payloads:
        _remember(state.stored_payloads, message, _decode(event.payload))
    if not event.client:
        return []
    label, tone = _pub_ack(event.stream, event.seq, duplicate=event.duplicate, error=event.error)
    if event.count > 1:
        label = f"{'rejected' if event.error else 'PubAck'} ×{format_int(event.count)}"
    step = Step(event.client, "received", label, tone=tone, subject=event.subject, refers=event.id)
    step.defines = (message,) if is_stored else ()
    return [step]


def _on_ack(state: State, event: events.Ack) -> list[Step]:
    """Return the step of a lab client's acknowledgement, or the server's note on a message's fate."""
    message = _message_name(event.stream, event.seq)
    if event.client == events.SKIPPED_WAIT:  # it has a Snap of its own, with the exact time
        return []
    if event.verb == "expired":
        return [Step("", "note", f"ack wait expired for {message}", tone="retry", refers=message)]
    if event.verb == "exhausted":
        return [Step("", "note", f"{message} reached max_deliver", tone="dead", refers=message)]
    if not event.client or find_program(state, event.client) in state.programs:  # the proxy's time is exact
        return []
    return [_ack_step(state, event.client, event.verb, message)]


def _ack_step(state: State, client: str, verb: str, message: str) -> Step:
    """Return the step of an acknowledgement of the stored message with this name."""
    word, tone = _ACKS.get(verb, ("ack", "done"))
    subject = state.stored_subjects.get(message, "")
    return Step(client, "sent", f"{word} {message}".strip(), tone=tone, subject=subject, refers=message)


def _on_snap(state: State, kind: str, data: Note, other_steps: list[Step]) -> list[Step]:
    """Return the steps of a report from the client proxy or the explorer; store a comparison."""
    client, subject = data.client, data.subject
    if kind == "ack sent":
        return [_ack_step(state, client, data.verb, state.deliveries.get(data.reply, ""))]
    if kind == "reply ignored":
        message = state.deliveries.get(data.reply, "a delivery")
        detail = preview_payload(data.payload.encode(), data.size)
        subject = state.stored_subjects.get(message, "")
        return [
            Step(client, "sent", f"ignored reply to {message}", detail, "flight", subject, refers=message)
        ]
    if kind == "wait skipped":
        message = _message_name(data.stream, data.seq)
        return [Step("", "note", f"ack wait skipped for {message}", tone="retry", refers=message)]
    if kind == "pin skipped":
        return [Step("", "note", f"pin timeout skipped for {short_subject(data.consumer)}", tone="retry")]
    if kind == "kv get":
        return [Step(client, "sent", f"get {short_subject(subject[4:])}", subject=subject)]
    if kind == "kv value":
        label = f"revision {short_name(str(data.revision))}" if data.revision else "not found"
        return [Step(client, "received", label, subject=subject)]
    if kind == "program":
        return _on_program(state, client, data)
    if kind == "fault":
        return _on_fault(state, client, data)
    if kind == "story":
        state.pinned = set(data.events)
    if kind == "comparison":
        state.other_name, state.verdict = data.name, data.verdict
        state.other_steps = [s for s in other_steps if is_wanted(state, s)]
    return []


def _on_program(state: State, client: str, data: Note) -> list[Step]:
    """Record a program's new state, and return a note on it, except at its first start."""
    before, now = state.programs.get(client), data.state
    _remember(state.programs, client, now)
    if now == "exited" and before != "killed":
        code = data.code
        label = (
            "killed" if code == -9 else f"ended by signal {-code}" if code < 0 else f"exited with code {code}"
        )
        return [
            Step(client, "note", label, tone="dead" if code else "ink3", fault=code == -9, condition="down")
        ]
    if now == "frozen":
        return [Step(client, "note", "frozen", tone="dead", fault=True, condition="frozen")]
    if now == "thawed" or (now == "started" and before):
        return [
            Step(client, "note", "thawed" if now == "thawed" else "restarted", tone="ink3", condition="up")
        ]
    return []


def _on_fault(state: State, client: str, data: Note) -> list[Step]:
    """Record a fault, and return the arrow that it stopped and the note on its lane, as far as they exist."""
    action, (sentence, note) = data.action, describe_fault(data)
    state.faults = [*state.faults[-9:], sentence]
    steps = []
    is_late = action in ("late", "delay")
    if is_late or (action in ("kill before", "drop", "lose") and data.kind != "delivery"):
        step = _stopped_step(state, client, data)
        step.lost = step.fault = True
        step.payload = data.payload if step.detail not in ("", data.payload) else ""
        step.delay = data.seconds if is_late else 0.0
        step.label += f" (delayed {format_seconds(data.seconds)})" if is_late else " (lost)"
        steps.append(step)
    on_server = action in SERVER_ACTIONS
    condition = "" if on_server else "down" if action.startswith("kill") else "frozen" * (action == "freeze")
    if condition == "down" or action == "drop":
        state.programs[client.partition("+")[0]] = "killed" if condition else "dropped"
    if note:
        steps.append(
            Step("" if on_server else client, "note", note, tone="dead", fault=True, condition=condition)
        )
    return steps


def _stopped_step(state: State, client: str, data: Note) -> Step:
    """Return the step of the message that a fault kept from arriving."""
    kind, payload = data.kind, data.payload.encode()
    subject = data.subject if data.exact is None else data.exact
    detail = preview_payload(payload, len(payload))
    if kind in _ACKS:
        return _ack_step(state, client, kind, state.deliveries.get(data.reply, ""))
    if kind in ("publish", "reply"):
        headers = dict.fromkeys(data.headers, "")
        if "KV-Operation" in headers:
            headers["KV-Operation"] = "PURGE" if "Nats-Rollup" in headers else "DEL"
        label = _publish_label(state, client, subject, is_request=data.request, headers=headers)
        return Step(client, "sent", "reply" if kind == "reply" else label, detail, subject=subject)
    if ack := data.ack:
        label, tone = _pub_ack(ack.stream, ack.seq, duplicate=ack.duplicate, error=ack.error)
        defines = () if ack.duplicate or ack.error else (_message_name(ack.stream, ack.seq),)
        return Step(client, "received", label, tone=tone, subject=subject, defines=defines)
    if kind == "read":
        return Step(client, "received", "value", subject=subject)
    if kind == "confirmation":
        message = state.deliveries.get(data.reply, "")
        label = f"ack confirmed for {message}" if message else "ack confirmed"
        subject = state.stored_subjects.get(message, "")
        return Step(client, "received", label, tone="done", subject=subject, refers=message)
    if kind == "response":
        label = f"response to {short_subject(subject.partition('.API.')[2] or subject)}"
        return Step(client, "received", label, subject=subject)
    if kind == "delivery":
        return Step(client, "received", f"deliver {short_subject(subject)}", detail, subject=subject)
    return Step(client, "received", f"reply from {short_subject(subject)}", detail, subject=subject)
