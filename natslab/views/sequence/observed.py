"""The observations that concern the sequence view, and the rows that they add to its diagram."""

from __future__ import annotations

from itertools import groupby

from msgspec.structs import replace

from natslab._util.subjects import matches
from natslab.drawing.text import SENTENCE, sanitize_text, short_name
from natslab.tape.observations import Observation, Significance, merge_similar
from natslab.views._notes import fill_note
from natslab.views._stories import OUTAGES
from natslab.views.sequence.labels import BUFFERED
from natslab.views.sequence.state import State, Step, Tone, is_wanted

NARRATED = True
DESCRIBES_STATE = False

_UNDRAWN = frozenset(
    (
        "server started",
        "linked",
        "meta leader",
        "connected",
        "left",
        "at limit",
        "visited",
        "configured",
        "command failed",
    )
)
_NOTES = {
    "subscribed": "subscribe {subject}",
    "created": "create consumer {consumer}",
    "deleted": "consumer {consumer} deleted",
    "settings changed": "update consumer {consumer}",
    "empty fetch": "fetch from {consumer}: nothing",
    "timeout": "timeout for {subject}",
    "not delivered": "no subscriber for {subject}",
    "denied": "not permitted: {subject}",
    "token revoked": "token revoked",
    "killed": "killed",
    "sigterm": "SIGTERM",
    "back": "{detail}",
    "closed": "disconnected",
    "disconnected": "connection lost",
    "reconnected": "reconnected",
}


def concerns(state: State, observation: Observation) -> bool:
    """Return whether an observation is about the clients or subjects that the view shows."""
    kind, stream = observation.kind, observation.stream
    is_housekeeping = observation.significance == Significance.ROUTINE or observation.reason == "purged"
    if kind in _UNDRAWN or (kind == "removed" and is_housekeeping):
        return False
    if kind in ("shared", "logged in", "token revoked", "verdict"):  # a message's origin, and what came of it
        return True
    if not state.of or observation.significance == Significance.FAULT or kind in OUTAGES or kind == "back":
        return True
    names = [f"{stream} #{first}" for first, _ in observation.seqs[:1]]
    subjects = [*observation.subjects, *(state.stored_subjects.get(name, "") for name in names)]
    clients, recent = [*observation.actors, *observation.others], state.steps[-20:]
    if kind == "created" and not observation.consumer and _is_awaited(state, stream):
        return True
    if stream and not clients:  # a PubAck or an audit names the client only later
        if any(observation.subjects):
            earlier = state.observed.observations[-1:] if state.observed and not recent else []
            is_waiting = kind == "stored" and any(each.kind == "subscribed" for each in earlier)
            return is_waiting or any(step.subject in subjects for step in recent)
        return any(f" {stream} #" in step.label for step in recent)
    return any(
        is_wanted(state, Step(c, "note", "", subject=s)) for c in clients if c for s in subjects or [""]
    )


def _is_awaited(state: State, name: str) -> bool:
    """Return whether a stream stores a subject on which a message of the story has found no receiver."""
    if state.observed is None or (stream := state.observed.context.streams.get(name)) is None:
        return False
    failures = (
        each for each in state.observed.observations if each.kind in ("no responders", "not delivered")
    )
    subjects = [subject for each in failures for subject in each.subjects]
    return any(matches(pattern, s) for pattern in stream.config.get("subjects", ()) for s in subjects)


def keeps_headline(state: State) -> bool:
    """Return whether this is a run of `explore`, whose fault or comparison is the headline."""
    return bool(state.faults or state.other_name or state.verdict)


def summarize_story(state: State) -> tuple[str, str] | None:
    """Return how the experiment ended, and a note on what led there; None if nothing has been observed."""
    if state.observed is None:
        return None
    story = [each for each in state.observed.observations if each.significance]
    faults = [each for each in story if each.significance == Significance.FAULT or each.kind == "sigterm"]
    absent = state.observed.context.absent
    for name in (name for each in story if each.kind == "disconnected" for name in each.actors):
        if absent.get(name) == "disconnected":
            return f"{short_name(name)} lost its connection, and has not reconnected.", ""
    if not story:
        return None
    since = faults[-1].n if faults else 0
    latest = [each for each in story if each.n > since and each.kind not in ("back", "server back")]
    *earlier, outcome = merge_similar(
        latest or story[-1:], key=lambda each: (each.key, each.subjects, each.others)
    )
    cause = next((each for each in reversed([*earlier, *faults]) if each.n < outcome.n), None)
    notes = [sanitize_text(outcome.cause), f"Earlier: {_to_sentence(cause)}" if cause else ""]
    return _to_sentence(outcome), fill_note(state, notes)


def _to_sentence(observation: Observation) -> str:
    """Return an observation's sentence, without payloads that make it too long."""
    is_short = len(observation.sentence) <= SENTENCE
    return sanitize_text((observation if is_short else replace(observation, payloads=())).sentence)


def add_notes(state: State) -> tuple[list[Step], list[int]]:
    """Return the steps with notes on the observations, and the index of the headline's step if it has one."""
    if state.observed is None or keeps_headline(state):
        return state.steps, []
    notes = {step.n: step for step in state.steps if step.direction == "note"}
    added: dict[int, Step] = {}
    for each in state.observed.observations:
        template = _NOTES.get(each.kind, "") if each.significance and each.n not in notes else ""
        if template and (each.consumer or "consumer" not in template) and each.first == each.n:
            subject, consumer = short_name("".join(each.subjects)), short_name(each.consumer)
            tone: Tone = "dead" if each.significance >= Significance.FAULT else "ink3"
            label, client = (
                template.format(subject=subject, consumer=consumer, detail=each.detail),
                next(iter(each.actors), ""),
            )
            added[each.n] = Step(client, "note", label, tone=tone, n=each.n, t=each.t)
    steps = sorted([*state.steps, *added.values()], key=lambda step: step.t)
    steps = _add_fates(steps, state.observed.observations)
    steps = steps if state.detail else _skip_repeated_progress(steps)
    headline = state.observed.find_headline()
    return steps, [i for i, step in enumerate(steps) if headline and step.n == headline.n][:1]


def _add_fates(steps: list[Step], observations: list[Observation]) -> list[Step]:
    """Return the steps, with a remark on each publish that was buffered, or lost with a frozen server."""
    buffered = _find_publishes(steps, [each for each in observations if each.reason == "buffered"])
    changed = {step.key: replace(step, label=step.label + BUFFERED, tone="ink3") for step in buffered}
    for loss in (each for each in observations if each.kind == "never read"):
        waiting = [
            each
            for each in observations
            if (each.reason, each.evidence) == ("to frozen", loss.evidence) and each.n < loss.n
        ]
        publishes = _find_publishes(steps, waiting)
        unread = [step for step in publishes if step.client in loss.actors and step.subject in loss.subjects]
        for step in unread[-loss.count :]:  # any earlier ones were read when the server thawed
            changed[step.key] = replace(step, label=f"{step.label} (lost)", lost=True)
    return [changed.get(step.key, step) for step in steps] if changed else steps


def _find_publishes(steps: list[Step], observations: list[Observation]) -> list[Step]:
    """Return the steps of the publishes that are the first or the last event of one of the observations."""
    positions = {n for each in observations for n in (each.first, each.n)}
    return [step for step in steps if step.n in positions and step.direction == "sent" and not step.lost]


def _skip_repeated_progress(steps: list[Step]) -> list[Step]:
    """Return the steps, with only the first and the last of a run of four or more equal in-progress acks."""
    kept: list[Step] = []
    for (_, label), group in groupby(steps, key=lambda step: (step.client, step.label)):
        run = [*group]
        if len(run) > 3 and label.startswith("in progress"):
            skipped = len(run) - 2 + sum(step.forgotten for step in run[1:])
            run = [run[0], replace(run[-1], forgotten=skipped)]
        kept += run
    return kept
