"""`%%natslab predict` and `%%natslab answer`: the learner says what will happen, then the broker does."""

from __future__ import annotations

import html
import re
from typing import TYPE_CHECKING

import click

from natslab._util.files import load_json
from natslab.commands.common.context import Context
from natslab.commands.common.flags import flag
from natslab.commands.common.registry import NATSLAB
from natslab.commands.learning import attendance, evidence
from natslab.commands.learning.card import Card, headed, marked_up
from natslab.commands.learning.evidence import Evidence
from natslab.commands.learning.lessons import lesson_here
from natslab.errors import CommandError
from natslab.learning import bets, editions, progress
from natslab.learning.bets import Answer, Bet
from natslab.session import current_session

if TYPE_CHECKING:
    from natslab.commands.learning.class_cards import Poll

_PICTURE = "\tpicture"  # no option begins with a tab

_HOW = {
    "one": "Choose one, then run the next cell.",
    "several": "Tick what you expect, then run the next cell.",
    "order": "Press them in the order that you expect, then run the next cell.",
    "number": "Type a number, then run the next cell.",
}


class BetCard(Card):
    """The card of a bet: a question, and after the run what was said beside what was seen."""

    def __init__(self, bet: Bet, place: str = "") -> None:
        """`place`: which of how many it is."""
        super().__init__()
        self.bet, self.place = bet, place
        self.answer: Answer | None = None
        self._poll: Poll | None = None

    def poll(self) -> Poll | None:
        """Its part in the class, if there is one by now."""
        with self._session.activate() as session:
            is_open = session.state(BetCards).get(self.bet.id) is self  # a recall is private
            member = attendance.resume() if is_open else None
        if member is not None and (self._poll is None or self._poll.member is not member):
            from natslab.commands.learning.class_cards import Poll

            self._poll = Poll(member, self.bet, self)
        return self._poll

    def say(self, what: str) -> None:
        """Choose it, or take it back; what was seen is not to be changed."""
        if self.answer is None and not what.startswith("\t"):
            self.bet.say(what)
        if poll := self.poll():
            poll.said(what)

    def text(self) -> str:
        """The question with its options, the same in each run."""
        bet = self.bet
        return "\n".join([bet.text, *(f"  - {option}" for option in bet.options)])

    def json(self) -> dict[str, object]:
        """What was asked, said and seen."""
        seen = self.answer.seen if self.answer else None
        return {
            "question": self.bet.question,
            "options": self.bet.options,
            "said": self.bet.said,
            "seen": seen,
        }

    def html(self, live: bool) -> str:
        """The bet; for a teacher also the votes of the class."""
        return self.without_votes(live) + (self._poll.html() if self._poll and live else "")

    def without_votes(self, live: bool) -> str:
        """The question; with its answer, when there is one."""
        bet, answer = self.bet, self.answer
        if answer is not None and live:
            soft, main = bet.question, answer.verdict()
            foot = "".join(f"<p>{marked_up(why)}</p>" for why in answer.why())
        else:
            soft, main = bet.setting, bet.question
            foot = f'<p class="nl-soft nl-how">{self._how()}</p>' if live else ""
        lead = f'<p class="nl-soft">{marked_up(soft)}</p>' if soft else ""
        question = f'<p class="nl-main">{marked_up(main)}</p>'
        return f"{self._title()}{lead}{question}{self._options(live)}{foot}"

    def _title(self) -> str:
        return headed("Bet", self.place)

    def _how(self) -> str:
        if not self.bet.said:
            return f"{_HOW[self.bet.kind]} The answer will come from the server."
        return "<strong>Now run the next cell.</strong> Until then you can change your mind."

    def _options(self, live: bool) -> str:
        bet = self.bet
        if not live:
            items = "".join(f"<li>{marked_up(option)}</li>" for option in bet.options)
            return f"<ul>{items}</ul>" if items else ""
        items = "".join(map(self._option, range(len(bet.options)))) or self._field()
        return f'<ul class="nl-options">{items}</ul>'

    def _field(self) -> str:
        if self.answer and not self.bet.said:
            return ""
        value, name = html.escape("".join(self.bet.said)), html.escape(self.bet.question)
        ended = " disabled" if self.answer else ""
        return f'<li><input data-say="" inputmode="decimal" value="{value}" aria-label="{name}"{ended}></li>'

    def _option(self, i: int) -> str:
        bet, answer, option = self.bet, self.answer, self.bet.options[i]
        figures = all(one.isdecimal() for one in bet.options)  # a number is its own key
        said, seen = option in bet.said, answer is not None and option in answer.seen
        looks = {"nl-figure": figures, "nl-said": said, "nl-seen": seen}
        place = f"{bet.said.index(option) + 1}." if bet.kind == "order" and said else str(i + 1)
        key = "" if figures or (answer is not None and bet.kind != "order") else f"<kbd>{place}</kbd>"
        under = ""
        if answer is not None and bet.said and (said or seen):
            words = "said and seen" if said and seen else "you said" if said else "seen"
            under = f"<small>{words}</small>"
        return (
            f'<li><button class="{" ".join(name for name, holds in looks.items() if holds)}" '
            f'data-say="{html.escape(option)}" data-key="{option if figures else i + 1}" '
            f'aria-pressed="{str(said).lower()}"{" disabled" if answer else ""}>'
            f"{marked_up(option)}{key}</button>{under}</li>"
        )


class AnswerCard(Card):
    """The same card once the run has answered."""

    def __init__(self, of: BetCard, answer: Answer, seen_in: Evidence | None = None) -> None:
        super().__init__()
        self.of, self.answer, self.seen_in = of, answer, seen_in
        self.opened = False  # the picture

    def say(self, what: str) -> None:
        """Show it in the live view that is open; without one open the picture here, or close it."""
        if what == _PICTURE and self.seen_in is not None:
            self.opened = not self.opened and not self.seen_in.show()

    def text(self) -> str:
        """What was seen, and what was said if anything was."""
        return "\n".join([self.answer.verdict(), *self.answer.why()])

    def json(self) -> dict[str, object]:
        """What was asked, said and seen."""
        return {**self.of.json(), "right": self.answer.right}

    def html(self, live: bool) -> str:
        """The card; where there is no kernel the answer is folded, so that one can still think."""
        if live:
            return self.of.without_votes(True) + self._picture()
        words = "".join(f"<p>{marked_up(line)}</p>" for line in (self.answer.facts(), *self.answer.why()))
        return f"<details><summary>Answer</summary>{words}</details>"

    def _picture(self) -> str:
        if self.seen_in is None:
            return ""
        label = "Close the picture" if self.opened else "Show it in the picture"
        row = f'<p class="nl-row"><button data-say="{_PICTURE}">{label}</button></p>'
        return row + (f'<div class="nl-proof">{self.seen_in.svg()}</div>' if self.opened else "")


class BetCards(dict[str, BetCard]):
    """The bets that were placed in a session, by name."""


@NATSLAB.verb("predict", example="%%natslab predict copies", records="", takes_body=True)
@click.argument("name")
def predict(context: Context, name: str) -> BetCard:
    """Ask for a bet before a run: the cell body is the question and, a line each, what can be said.

    `- 5` is to be chosen, `- [ ] billing` to be ticked, `1. sent` to be put in order; without any, a number
    is typed. Nobody has to answer, and nothing waits for it.
    """
    if context.body is None:
        raise CommandError("A bet needs a question.", f"Write it as the cell body: %%natslab predict {name}")
    cards = context.session.state(BetCards)
    bet, before = bets.read(name, context.body), cards.get(name)
    if before is not None and before.answer is None:
        bet.goes_on(before.bet)
    card = cards[name] = BetCard(bet, _place(name))
    card.poll()
    return card


def _place(name: str) -> str:
    """Which bet of its lesson it is; "" where no lesson runs, so also in a test."""
    names = [one.id for one in editions.asked(lesson_here()) if one.kind == "bet"]
    return f"{names.index(name) + 1} of {len(names)} in this lesson" if name in names else ""


@NATSLAB.verb("answer", example="%%natslab answer copies {=count}", records="", takes_body=True)
@click.argument("name")
@click.argument("seen", nargs=-1)
@flag("--band", metavar="FROM-TO", help="of what chance decides: what is as good as right")
def answer(context: Context, name: str, seen: tuple[str, ...], band: str | None) -> AnswerCard:
    """Hold a bet against what was seen, which is a value or several, e.g. `{=view.state.last.receivers}`.

    The cell body may have a sentence in which {} stands for that, and for what people say a line with the
    reason: `1: One copy leaves the publisher.`
    """
    cards = context.session.state(BetCards)
    if name not in cards:
        raise CommandError(
            f"There is no bet {name} in this kernel yet.",
            f"Run the cell with %%natslab predict {name} first, and the ones below it.",
        )
    card = cards[name]
    if _nothing_between(name):
        raise CommandError("Nothing has run since the bet.", "Run the cells between it and this one first.")
    if not seen and card.bet.kind != "several":
        raise CommandError(
            f"The answer of {name} has no value.", f"Write what was seen: %%natslab answer {name} {{=count}}"
        )
    card.answer = bets.answer(card.bet, _values(seen), context.body or "", band or "")
    card.again()
    shown = AnswerCard(card, card.answer, evidence.of(context.typed))
    if card.bet.said and (lesson := progress.current_lesson()) is not None:
        note = progress.Note(
            lesson.name[:2], "bet", name, card.answer.right, card.bet.text,
            said=", ".join(card.bet.said), seen=card.answer.facts(), values=card.answer.seen,
        )  # fmt: skip
        if trouble := progress.add(lesson.parent, note):
            shown.warn(trouble)
    return shown


def _nothing_between(name: str) -> bool:
    """Whether the cell that ran before this one is the one with the bet."""
    ran = current_session().cells()
    return len(ran) > 1 and re.match(rf"%%natslab predict\s+{re.escape(name)}\s*\n", ran[-2]) is not None


def _values(words: tuple[str, ...]) -> list[str]:
    """Each value; a list of Python arrives as JSON."""
    found: list[str] = []
    for word in words:
        try:
            inside = load_json(word) if word.startswith("[") else word
        except ValueError:
            inside = word
        found += map(str, inside) if isinstance(inside, list) else [word]
    return found
