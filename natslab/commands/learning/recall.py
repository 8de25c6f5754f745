"""`%natslab recall`: what was missed in other lessons comes back, one question at a time."""

from __future__ import annotations

import html
from concurrent.futures import Future
from dataclasses import replace

from natslab.commands.common.context import Context
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Text
from natslab.commands.learning import own_run
from natslab.commands.learning.bet import BetCard
from natslab.commands.learning.card import Card, headed, marked_up
from natslab.commands.learning.lessons import folder_here
from natslab.errors import CommandError
from natslab.learning import again, bets, lessons, progress
from natslab.learning.progress import Note

MOST = 3  # questions at a time
_PATIENCE = 3.0  # seconds that a click waits for a run
_ANSWER, _NEXT, _SKIP = "\tanswer", "\tnext", "\tskip"  # no option begins with a tab


class Again(BetCard):
    """One question with other numbers, answered by a run of its own; where there is none, or it gives no
    answer, by what the server did when the lesson asked.
    """

    def __init__(self, note: Note) -> None:
        """Raises CommandError when the lesson does not ask that any more."""
        self.note = note
        self.first, *others = again.questions(lessons.asking(note.lesson, note.id, folder_here()), note.id)
        # Those that come next after the one that was asked last.
        last = next((i for i, one in enumerate(others, 1) if one.bet.text == note.about), 0)
        self.question = others[last % len(others)] if others else self.first
        self.late = False  # its run has given no answer
        self.run: Future[list[str]] | None = None
        super().__init__(self.question.bet)

    def begin(self) -> None:
        """Let the server answer, while the learner reads."""
        if self.question.cell:
            self.run = own_run.begin(self.question.cell)

    def leave(self) -> None:
        """Nobody wants the answer any more."""
        if self.run is not None:
            self.run.cancel()

    def _title(self) -> str:
        if not self.late:
            return ""  # the card has one
        asked = f"Lesson {self.note.lesson} asked: {self.first.bet.setting}"
        return f'<p class="nl-soft">The run gave no answer in time. {marked_up(asked)}</p>'

    def _how(self) -> str:
        if self.run is None:
            return "The server has answered it before."
        return "The answer comes from the server, in a lab of its own."

    def settle(self) -> str:
        """Hold it against what was seen; returns a sentence when that cannot be noted."""
        seen = self.note.values
        if self.run is not None:
            try:
                seen = self.run.result(_PATIENCE)
            except Exception:  # whatever went wrong there, here a lesson begins
                self.leave()
                self.late, self.question, self.bet = True, self.first, self.first.bet
        self.answer = bets.answer(self.bet, seen, self.question.answer, self.question.band)
        said, here = ", ".join(self.bet.said), progress.current_lesson()
        if not said or here is None:
            return ""
        right, seen_now = self.answer.right, self.answer.facts()
        # Its values stay what the lesson saw.
        note = replace(self.note, right=right, about=self.bet.text, said=said, seen=seen_now, t=0.0)
        return progress.add(here.parent, note)


class RecallCard(Card):
    """Up to three questions, one after the other."""

    def __init__(self, questions: list[Again]) -> None:
        super().__init__()
        self.questions = questions
        self.at = 0
        self.questions[0].begin()

    def text(self) -> str:
        """How many there are: which, is different for everybody."""
        return f"Still know it? Questions from other lessons: {len(self.questions)}"

    def json(self) -> list[dict[str, object]]:
        """The questions."""
        return [question.json() for question in self.questions]

    def say(self, what: str) -> None:
        """Choose, answer, go on or leave it."""
        question = self.questions[self.at] if self.at < len(self.questions) else None
        if what == _SKIP:
            for left in self.questions[self.at :]:
                left.leave()
            self.at = len(self.questions)
        elif what == _NEXT:
            self.at += 1
        elif question is not None and question.answer is None:
            if what != _ANSWER:
                question.say(what)
            if what == _ANSWER or (question.bet.kind in ("one", "number") and question.bet.said):
                question.settle()
                for following in self.questions[self.at + 1 : self.at + 2]:
                    following.begin()

    def html(self, live: bool) -> str:
        """The question that is open."""
        if not live:
            return f"<p>{html.escape(self.text())}</p>"
        if self.at >= len(self.questions):
            return '<p class="nl-soft">That was all. On with the lesson.</p>'
        question = self.questions[self.at]
        last = self.at + 1 == len(self.questions)
        row = _button(_NEXT, "Go on" if last else "Next question")
        if question.answer is None:
            several = question.bet.kind in ("several", "order")
            row = _button(_ANSWER, "Answer") if several else _button(_ANSWER, "Just show me", "S")
            row += _button(_SKIP, "Skip" if last else "Skip all", "Esc")
        whence = "like one in" if question.question.cell else "from"
        place = f"{self.at + 1} of {len(self.questions)}, {whence} lesson {question.note.lesson}"
        return f'{headed("Still know it?", place)}{question.html(True)}<p class="nl-row">{row}</p>'


def _button(say: str, label: str, key: str = "") -> str:
    keyed = f' data-key="{key.lower()}"' if key else ""
    return f'<button data-say="{say}"{keyed}>{label}{f"<kbd>{key}</kbd>" if key else ""}</button>'


@NATSLAB.verb("recall", example="%natslab recall", records="")
def recall(context: Context) -> RecallCard | Text | None:
    """Ask up to three questions again that you missed in other lessons; without any it shows nothing.

    Most come back with other numbers, and a server of their own answers them.
    """
    here = progress.current_lesson()
    if here is None:
        return None
    found: list[Again] = []
    try:
        known = progress.standings(progress.read(here.parent))
    except CommandError as e:
        return Text(f"{e.what} {e.hint}")  # the lesson goes on without it
    for (lesson, kind, _), (standing, note) in known.items():
        if (
            kind == "bet"
            and standing == "shaky"
            and lesson != here.name[:2]
            and note.values
            and len(found) < MOST
        ):
            try:
                found.append(Again(note))
            except CommandError:
                continue  # the lesson has changed
    return RecallCard(found) if found else None
