"""Put observations into the four lines above a picture: as the captions of a replay, or as a headline."""

from __future__ import annotations

import functools
import itertools
import re
from collections.abc import Callable, Iterator
from operator import attrgetter
from typing import NamedTuple

from msgspec.structs import replace

from natslab.drawing.scene import MARGIN, NARROW
from natslab.drawing.text import sanitize_text, wrap_runs
from natslab.tape.observations import Observation, Significance, merge_similar
from natslab.tape.observations.story import is_turning_point
from natslab.tape.order import Position

LONG_PAYLOAD = 20  # characters above which a message gets its own step, if there is room

_ENDS = ("deleted", "gone")
#: The summaries of the stages in a message's life, in order.
_STAGES = (
    "published", "requested", "received", "stored", "copied", "delivered", "nak", "delivered again",
    "replied", "handled", "acked", "removed",
)  # fmt: skip
#: The kinds of observation through which a message in a stream passes, in order.
_LIFE = ("stored", "delivered", "handled", "acked", "removed")
_HEADLINE, _NOTE = "t15 w5", "t12"
_COMMON_WORD = re.compile(r"^(?:A|The|You|Account|Consumer|Stream|Bucket|Servers?|Messages?)(?= )")
#: The kind of an observation -> the kinds whose text repeats it
_IMPLIED = {
    "ack wait expired": ("redelivered", "late ack"),
    "closed": ("killed", "exited"),
    "published": ("not delivered",),
}


class Captioned(Position):
    """The position of a replay's step. There a player shows its `sentences`, or else the view's own text."""

    sentences: tuple[str, ...] = ()
    is_opening = False  # it shows the state before the first step
    remark = ""  # replaces the note

    def add(self, sentences: tuple[str, ...]) -> None:
        """Append sentences if they fit. Below a view's own headline, they replace its note."""
        if self.sentences and _split(self.sentences + sentences):
            self.sentences += sentences
        elif not self.sentences and _fits(note := " ".join(sentences), _NOTE):
            self.remark = note


class Beat(NamedTuple):
    """A candidate for a replay's step, which covers the positions from `first` to `n`."""

    first: int
    n: int
    summary: str
    significance: int
    sentences: tuple[str, ...] = ()  # none if the view's own headline describes it
    deletes: bool = False  # a stream or consumer leaves the picture
    meaning: str = ""  # of its last observation
    is_late: bool = False  # an earlier beat tells what happened to its messages afterwards


@functools.lru_cache(1024)
def _fits(text: str, font: str, lines: int = 2) -> bool:
    """Return whether a text takes at most this many lines of a narrow scene."""
    return len(wrap_runs([(text, font)], NARROW - 2 * MARGIN, lines + 1)) <= lines


def _split(sentences: tuple[str, ...]) -> tuple[str, str] | None:
    """Return sentences as a scene's headline and note; None if either would be too long."""
    for count in range(1, len(sentences) + 1):
        headline, note = " ".join(sentences[:count]), " ".join(sentences[count:]).strip()
        if _fits(headline, _HEADLINE) and _fits(note, _NOTE):
            return headline, note
    return None


def lay_out(sentences: tuple[str, ...], state: str) -> tuple[str, str]:
    """Return a headline and a note with the sentences, and with the view's own `state` if there is room."""
    return _split((*sentences, state)) or _split(sentences) or (sentences[0], " ".join(sentences[1:]))


def is_brief(sentences: tuple[str, ...]) -> bool:
    """Return whether a caption takes no more than the usual lines above a picture."""
    return _fits(" ".join(sentences), _HEADLINE, 4) or _split(sentences) is not None


def to_sentences(observation: Observation) -> tuple[str, ...]:
    """Return an observation's sentence and its cause, if any. Payloads and subjects give way to the cause."""
    variants = [observation, replace(observation, payloads=())]
    if len(observation.subjects) > 1:
        variants.append(replace(observation, payloads=(), subjects=observation.subjects * 2))
    for variant in variants:
        sentences = tuple(sanitize_text(text) for text in (variant.sentence, variant.cause) if text)
        if _split(sentences):
            break
    return sentences


def narrate(
    observations: list[Observation], own: list[Beat], limit: int, find_end: Callable[[int], int]
) -> tuple[list[Beat], int]:
    """Return at most `limit` steps for the observations and a view's `own`, and how many were left out.

    Similar observations are merged no further than necessary, and neighbours share a step before the least
    significant is dropped. `find_end` extends a position over the events that happened together with it.
    """
    beats: list[Beat] = []
    versions = list(_summarize(observations, limit))
    # A short version reads better than crowded steps, unless it blurs the order. The last has no chapters.
    *chaptered, merged = versions
    brief = [each for each in chaptered if len(each) <= limit + 1 and _count_overlaps(each) < 2]
    crowded = [each for each in chaptered if len(each) <= 2.5 * limit]
    disordered: list[Beat] = []

    def to_beats(version: list[Observation]) -> list[Beat]:
        observed = _to_beats(version, find_end)
        moments = {beat.n for beat in observed}
        return sorted([*observed, *(beat for beat in own if beat.n not in moments)], key=attrgetter("n"))

    for version in [*brief, *crowded, chaptered[-1] if len(chaptered[-1]) <= 4 * limit else merged]:
        beats = to_beats(version)
        if len(steps := _pack(beats, limit)) <= limit:
            if not any(beat.is_late for beat in beats):
                return _add_meanings(steps), 0
            disordered = disordered or steps
    if disordered:
        beats = to_beats(merged)
        is_better = not any(beat.is_late for beat in beats) and len(steps := _pack(beats, limit)) <= limit
        return _add_meanings(steps if is_better else disordered), 0
    total = len(beats)
    while len(beats) > 3 * limit or len(steps := _pack(beats, limit)) > limit:
        kinds = [beat.summary for beat in beats]
        # The first and the last of a kind say more than those between them.
        ranks = [
            beats[i].significance + 1.5 * (kind not in kinds[:i] or kind not in kinds[i + 1 :])
            for i, kind in enumerate(kinds[:-1])
        ]
        del beats[ranks.index(min(ranks))]
    return _add_meanings(steps), total - len(beats)


def _add_meanings(steps: list[Beat]) -> list[Beat]:
    """Return the steps with each meaning added to the first that has room for it, also in a wide scene."""
    result: list[Beat] = []
    for step in steps:
        longer = (*step.sentences, step.meaning)
        is_new = step.meaning and not any(step.meaning in each.sentences for each in result)
        fits = is_new and _split(longer)
        result.append(step._replace(sentences=longer) if fits else step)
    return result


def _count_overlaps(story: list[Observation]) -> int:
    return sum(b.first < a.n for a, b in itertools.combinations(story, 2))


def _to_beats(story: list[Observation], find_end: Callable[[int], int]) -> list[Beat]:
    """Return a story's beats. Overlapping observations share one if they fit, or else say "Meanwhile"."""
    beats: list[Beat] = []
    previous = start = 0  # the position of the last beat, and the index of its first observation
    narrated: set[object] = set()
    for i, each in enumerate(story):
        summary = "delivered again" if each.kind == "redelivered" else each.kind
        if each.kind in ("created", "deleted"):
            summary = f"{'consumer' if each.consumer else 'stream'} {summary}"
        seqs = () if each.kind == "written" else each.seqs  # every write to a key has a new one
        activity = each.key, *map(frozenset, (each.actors, each.others, each.subjects, seqs))
        sentences = to_sentences(replace(each, is_continued=activity in narrated))
        narrated.add(activity)
        beat = Beat(
            each.first,
            find_end(each.n),
            summary,
            each.significance,
            sentences,
            each.kind in _ENDS,
            each.meaning,
        )
        joined = None
        if each.first < previous:
            concurrent = beat._replace(sentences=_say_meanwhile(each, sentences))
            # Deliveries that precede all their acks would seem to exceed max_ack_pending.
            joined = _join_stages(beats[-1], concurrent) if each.kind == "acked" else None
            joined = joined or _join_stages(beats[-1], beat)
            beat = joined or concurrent
        if joined:
            is_late = beats.pop().is_late
        else:
            is_late, start = False, i
        is_late |= any(_is_effect(other, each) for other in story[:start])
        previous = each.n
        beats.append(beat._replace(is_late=is_late))
    return beats


def _is_effect(effect: Observation, cause: Observation) -> bool:
    """Return whether `effect` is a later stage of some of the stored messages that `cause` is about."""
    if not {effect.kind, cause.kind}.issubset(_LIFE) or _LIFE.index(effect.kind) <= _LIFE.index(cause.kind):
        return False
    is_same = effect.stream == cause.stream and len({effect.consumer, cause.consumer} - {""}) < 2
    has_common = any(a <= d and c <= b for a, b in effect.seqs for c, d in cause.seqs)
    return is_same and cause.first < effect.n and has_common


def _join_stages(a: Beat, b: Beat) -> Beat | None:
    """Return one beat for two stages of the same run, with the earlier stage first; None if that fails."""
    if a.sentences[0].startswith("Meanwhile") or not {a.summary, b.summary}.issubset(_STAGES):
        return None
    joined = _join(*sorted((a, b), key=lambda each: _STAGES.index(each.summary)))
    return joined._replace(n=b.n) if _split(joined.sentences) else None


def _say_meanwhile(observation: Observation, sentences: tuple[str, ...]) -> tuple[str, ...]:
    lead = sentences[0]
    if lead.partition(" ")[0] not in (*observation.actors, observation.stream):
        lead = _COMMON_WORD.sub(lambda match: match[0].lower(), lead)
    return longer if _split(longer := (f"Meanwhile, {lead}", *sentences[1:])) else sentences


def _summarize(observations: list[Observation], limit: int) -> Iterator[list[Observation]]:
    """Yield ever shorter versions of a story."""
    consumers = {(each.stream, each.consumer) for each in observations if each.consumer}
    qualified = 2 if len({stream for stream, _ in consumers}) > 1 else int(len(consumers) > 1)
    story = [
        replace(each, qualified=qualified)
        for i, each in enumerate(observations)
        if each.significance and not _is_implied(each, observations[i + 1 :])
    ]

    story = _blame_servers(story)

    def by_actor(each: Observation) -> object:
        if each.reason == "committed":
            return each.key
        is_watcher = each.consumer and each.stream.startswith("KV_")
        is_message = (each.consumer or each.subjects) and not is_watcher and each.kind != "received"
        return each.key, is_message and tuple(each.actors), not each.consumer and each.subjects

    def by_message(each: Observation) -> object:
        return by_actor(each), each.attempt, each.kind == "written" and each.n

    def is_notable(each: Observation) -> bool:
        return each.significance >= Significance.NOTABLE

    def by_payload(each: Observation) -> object:
        return by_message(each), len("".join(each.payloads)) > LONG_PAYLOAD and each.payloads

    if len(detailed := merge_similar(story, lambda _: True, by_payload)) <= limit:
        yield detailed
    yield merge_similar(story, lambda _: True, by_message)
    story = [each for each in story if each.kind not in ("left", "linked")] or story
    yield _join_acks(merge_similar(story, lambda _: True, by_actor))
    yield _join_acks(merge_similar(story, is_notable, by_actor))
    story = [each for each in story if each.kind != "connected"] or story
    yield _join_acks(merge_similar(story, is_notable))
    if any(each.significance >= Significance.SURPRISE for each in story):
        # The first round of a repeating problem is told in order, so that its causes precede it.
        first = merge_similar(story, lambda _: True)
        opening = {each.key: each.n for each in reversed(first)}
        rounds = merge_similar(
            first,
            is_turning_point,
            lambda each: (
                each.key,
                each.n == opening[each.key],
                each.kind == "stored" and tuple(each.actors),
            ),
        )
        yield _join_acks(rounds)
    yield _join_acks(merge_similar(story, is_turning_point, by_actor))
    yield _join_acks(merge_similar(story, is_turning_point))
    yield _join_acks(merge_similar(story))


def _blame_servers(story: list[Observation]) -> list[Observation]:
    """Return a story in which a server's end shares a step with the disconnects that were noticed first."""
    result: list[Observation] = []
    for each in story:
        effects = [
            other
            for other in (result if each.kind == "server down" else ())
            if other.kind == "disconnected" and other.detail in each.actors and each.t - other.t < 0.2
        ]
        if effects:
            result = [other for other in result if other not in effects]
            each = each if result else replace(each, first=effects[0].first)
        result += [each, *(replace(other, first=each.n, n=each.n) for other in effects)]
    return result


def _is_implied(observation: Observation, later: list[Observation]) -> bool:
    """Return whether a later observation of the same messages says the same."""
    kinds, about = _IMPLIED.get(observation.kind, ()), attrgetter("consumer", "seqs", "subjects", "payloads")
    near = later if observation.seqs else [each for each in later[:3] if each.t - observation.t < 0.2]
    if observation.kind == "published":
        near = near[:1]
    return bool(kinds) and any(each.kind in kinds and about(each) == about(observation) for each in near)


def _join_acks(story: list[Observation]) -> list[Observation]:
    """Return a story in which deliveries and the acks of just those are one, unless much lies between."""
    result: list[Observation] = []
    for each in story:
        for i in reversed(range(len(result))) if each.kind == "acked" and not each.reason else ():
            other = result[i]
            is_same = (other.stream, other.consumer, other.seqs) == (each.stream, each.consumer, each.seqs)
            if other.kind == "delivered" and is_same and each.seqs and other.actors == each.actors:
                each = replace(each, kind="handled", first=result.pop(i).first)
                break
            if other.significance >= Significance.CHANGE:
                break
        result.append(each)
    return result


def _pack(beats: list[Beat], limit: int) -> list[Beat]:
    """Join the beats at one position, then the least significant neighbours that fit, down to `limit`."""
    steps: list[Beat] = []
    for beat in beats:
        if steps and steps[-1].n == beat.n:
            joined = _join(beat, steps[-1]) if _hides_fault(steps[-1], beat) else _join(steps[-1], beat)
            rivals = (steps[-1], beat) if beat.summary == "fault" else (beat, steps[-1])  # a kill says more
            major = max(rivals, key=lambda each: each.significance)
            steps[-1] = joined if _split(joined.sentences) else major._replace(first=joined.first)
        else:
            steps.append(beat)
    while len(steps) > limit:
        pairs = {
            i: joined
            for i in range(len(steps) - 1)
            if steps[i].sentences and steps[i + 1].sentences
            if steps[i].deletes or not steps[i + 1].deletes  # the picture would lack what the text is about
            if not _hides_fault(steps[i], steps[i + 1])
            if _split((joined := _join(steps[i], steps[i + 1])).sentences)
        }
        if not pairs:
            break
        i = min(pairs, key=lambda i: (pairs[i].significance, len("".join(pairs[i].sentences))))
        steps[i : i + 2] = [pairs[i]]
    return steps


def _hides_fault(a: Beat, b: Beat) -> bool:
    """Return whether joining two beats would put a fault into the note, under another headline."""
    return a.significance != b.significance == Significance.FAULT


def _join(a: Beat, b: Beat) -> Beat:
    major = max(b, a, key=lambda each: each.significance)
    first, sentences = min(a.first, b.first), a.sentences + b.sentences
    return major._replace(
        first=first, n=b.n, sentences=sentences, deletes=a.deletes or b.deletes, meaning=b.meaning
    )
