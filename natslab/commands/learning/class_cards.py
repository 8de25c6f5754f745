"""What a class looks like in a notebook: the teacher's card, a learner's card, and the votes under a bet."""

from __future__ import annotations

import re
from html import escape
from typing import TYPE_CHECKING, Any

from natslab._util.text import count_of
from natslab.classroom.learner import Learner
from natslab.classroom.roster import Tally
from natslab.classroom.teacher import Teacher
from natslab.commands.common.results import one_line
from natslab.commands.learning.card import Card, headed, marked_up
from natslab.drawing.scene import Scene
from natslab.drawing.svg import to_svg, unknown_classes
from natslab.learning.bets import Bet

if TYPE_CHECKING:
    from natslab.playback.card import CardWidget

NAME = "YOUR-NAME"
VOTES = "\tvotes"  # no option begins with a tab


class ClassCard(Card):
    """Live only: code, names and the teacher's picture are not saved with the notebook."""

    def __init__(self, member: Teacher | Learner) -> None:
        super().__init__()
        self.member = member
        self._drawn: tuple[Scene | None, str] = None, ""

    @property
    def line(self) -> str:
        """The line with which learners join."""
        own = self.member.ticket
        return f"%natslab class join {own.host}:{own.port} {own.code} {NAME}"

    def text(self) -> str:
        """Without code and names."""
        if isinstance(self.member, Teacher):
            return "The class is open. The live card shows the line to join, and who has."
        return "You are in the class. The teacher sees your name and votes, and can push faults to your lab."

    def json(self) -> dict[str, object]:
        """Which side this is."""
        return {"role": "teacher" if isinstance(self.member, Teacher) else "learner"}

    def html(self, live: bool) -> str:
        """The card."""
        if not live:
            return f"<p>{self.text()}</p>"
        if self.member.over:
            return headed("Class", "over")
        return self._room(self.member) if isinstance(self.member, Teacher) else self._seat(self.member)

    def _room(self, teacher: Teacher) -> str:
        people = teacher.roster.people()
        here = [name for name, person in people.items() if person.here]
        away = [name for name in people if name not in here]
        state = count_of(len(here), "learner") if teacher.client.is_connected else "waiting for its hub"
        return (
            f'{headed("Class", state)}<p class="nl-soft">To join, run this in a lesson:</p>'
            f'<pre class="nl-join">{escape(self.line)}</pre>'
            + (f"<p>{_names(here)}</p>" if here else "")
            + (f'<p class="nl-soft">Away: {_names(away)}</p>' if away else "")
        )

    def _seat(self, learner: Learner) -> str:
        state = self.text() if learner.connected else "Waiting for the teacher. Your votes are sent later."
        pushed = f"<p>The teacher pushed <code>%{escape(learner.pushed)}</code></p>" if learner.pushed else ""
        if (scene := learner.scene) != self._drawn[0]:
            self._drawn = scene, _picture(scene) if scene else ""
        head = headed("Class", _names([learner.ticket.name]))
        return f'{head}<p class="nl-soft">{state}</p>{pushed}{self._drawn[1]}'

    def widget(self) -> CardWidget:
        """The card as a widget, which follows the class."""
        if self._widget is None:
            self.member.ticks.add(self.again)
        return super().widget()

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> Any:
        from natslab.playback.card import MIME

        bundle = super()._repr_mimebundle_(include, exclude)
        if isinstance(bundle, tuple):
            del bundle[0][MIME]
        return bundle


def _names(names: list[str]) -> str:
    return " · ".join(escape(one_line(name)) for name in names)


def _picture(scene: Scene) -> str:
    """A scene from elsewhere is drawn here, with its text escaped, and only if it keeps to the vocabulary."""
    try:
        svg = "" if unknown_classes(scene) else to_svg(scene)
    except (ValueError, LookupError, ArithmeticError):
        svg = ""
    if not svg:
        return "<p>This natslab cannot draw the teacher's picture. Install the teacher's version.</p>"
    # Without class and stylesheet of its own it has the theme of the card.
    svg = re.sub(r'(?s)(?<=^<svg) class="natslab"|<style>.*?</style>', "", svg)
    return f'<div class="nl-proof" aria-live="off">{headed("From the teacher")}{svg}</div>'


class Poll:
    """A bet in a class: a learner's card reports the vote, the teacher's counts them."""

    def __init__(self, member: Teacher | Learner, bet: Bet, card: Card) -> None:
        self.member, self.bet = member, bet
        self.opened = False  # bars that all can see would sway who has not voted yet
        if isinstance(member, Teacher):
            member.ticks.add(card.again)
        elif bet.said:
            member.vote(bet)

    def said(self, what: str) -> None:
        """Told after each press on the card."""
        if what == VOTES:
            self.opened = not self.opened
        elif isinstance(self.member, Learner):
            self.member.vote(self.bet)

    def html(self) -> str:
        """What stands under the teacher's bet."""
        if not isinstance(self.member, Teacher) or self.member.over:
            return ""
        tally = self.member.roster.tally(self.bet)
        return (
            f'<p class="nl-row"><button data-say="{VOTES}">{"Hide" if self.opened else "Show"} the votes'
            f"</button><strong>{tally.voted} of {tally.of} voted</strong></p>"
        ) + (_bars(tally) if self.opened else "")


def _bars(tally: Tally) -> str:
    rows = "".join(
        f'<span>{marked_up(answer)}</span><span class="nl-share">'
        f'<i style="width:{count / max(tally.voted, 1):.0%}"></i></span><strong>{count}</strong>'
        for answer, count in tally.counts.items()
    )
    return f'<div class="nl-proof nl-votes">{rows}</div>'  # the workbench does not save an nl-proof
