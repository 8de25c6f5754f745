"""Find the story of the message that a verdict names: its steps, and those of the messages that it caused."""

from __future__ import annotations

from collections.abc import Callable, Hashable
from typing import NamedTuple

from natslab.views.sequence.exchanges import Exchanges
from natslab.views.sequence.ids import MAX_IDS, Name, list_candidates, replace_id, translate
from natslab.views.sequence.state import State, Step, short_subject

_SHORT_RUN = 44  # steps; such a run is shown whole rather than cut down on a weak guess


class Story(NamedTuple):
    """The `indexes` of the steps about the `names` of a verdict, and by index the `ids` that a step shows."""

    names: list[Name]
    indexes: list[int]
    ids: dict[int, tuple[str, ...]]


def find_story(state: State) -> Story | None:
    """Return the story of what the verdict names; None if it names no ID that a message has."""
    for names in list_candidates(state.verdict, plain_lists=len(state.steps) > _SHORT_RUN):
        names = [name for name in names if any(map(name.is_in, state.steps))]
        if len(names) > MAX_IDS:
            return None
        if names:
            exchanges = Exchanges(state.steps, state)
            names, indexes = _follow_names(exchanges, names)
            if state.pinned:  # they were chosen from the whole run, of which only a part is kept
                indexes = [index for index, step in enumerate(state.steps) if step.n in state.pinned]
            return Story(names, indexes, _place_ids(exchanges, indexes, names))
    return None


def _follow_names(exchanges: Exchanges, names: list[Name]) -> tuple[list[Name], list[int]]:
    """Return the names, the most specific first, and the indexes of their story.

    In "transfer-1 overdraws account-2", the story is the transfer's: the account's other messages are left
    out, because the transfer's have its ID too.
    """
    carriers = {
        name: {
            exchange for step, exchange in zip(exchanges.steps, exchanges.of, strict=True) if name.is_in(step)
        }
        for name in names
    }
    stories = {name: exchanges.follow(carriers[name]) for name in names}
    names = sorted(names, key=lambda name: len(stories[name]))
    indexes: set[int] = set()
    for name in names:
        if not carriers[name] & indexes:
            indexes.update(stories[name])
    return names, sorted(indexes)


def _place_ids(exchanges: Exchanges, indexes: list[int], names: list[Name]) -> dict[int, tuple[str, ...]]:
    """Return the IDs that each step's label must show whole, by index."""
    ids: dict[int, tuple[str, ...]] = {}
    previews: dict[tuple[int, str], tuple[str, ...]] = {}
    for index in indexes:
        step, exchange = exchanges.steps[index], exchanges.of[index]
        shows_subject = step.label.endswith(f" {short_subject(step.subject)}")
        if step.refers and not step.detail and exchange != index and not shows_subject:
            continue  # such as "ack JOBS #1": its publish shows the IDs
        words = tuple(name.word for name in names if name.is_in(step))
        if step.detail and step.direction == "received" and not step.fault:  # it has only the preview
            words = previews.get((exchange, step.detail), words)
        previews[exchange, step.detail] = words
        if words:
            ids[index] = words
    return ids


def find_ids(story: Story | None, step: Step) -> tuple[str, ...]:
    """Return those of a story's IDs that the label of a step of either run must show whole."""
    if story is None or (step.refers and not step.detail):
        return ()
    return tuple(name.word for name in story.names if name.is_in(step))


def find_counterpart(state: State, story: Story, identify: Callable[[Step], Hashable]) -> list[Step]:
    """Return the steps of the same story in the other run.

    If that run has other IDs, the story is that of the message in the same place, such as the seventh order,
    and its steps get this run's IDs. `identify` returns what such messages have in common.
    """
    others = state.other_steps
    places: list[int] = []
    for name in story.names:
        if any(map(name.is_in, others)):
            continue
        first = next(index for index, step in enumerate(state.steps) if name.is_in(step))
        identity = identify(state.steps[first])
        place = sum(identify(step) == identity for step in state.steps[:first])
        if alike := [index for index, step in enumerate(state.other_steps) if identify(step) == identity]:
            places.append(alike[min(place, len(alike) - 1)])
            if other := translate(name, state.steps[first], others[places[-1]]):
                others = [replace_id(s, other.word, name.word) if other.is_in(s) else s for s in others]
    exchanges = Exchanges(others, state)
    if names := [name for name in story.names if any(map(name.is_in, others))]:
        return [others[index] for index in _follow_names(exchanges, names)[1]]
    return [others[index] for index in exchanges.follow(exchanges.of[index] for index in places)]
