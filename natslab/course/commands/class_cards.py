"""The cards of a live class: the teacher's, a learner's, and the votes below a prediction."""

from __future__ import annotations

import re
import shlex
import time
from html import escape
from pathlib import Path
from typing import TYPE_CHECKING, Any

from natslab import frontend
from natslab._util.escaping import one_line
from natslab._util.text import pluralize
from natslab.commands.common.card import Card, heading_html, inline_markdown
from natslab.course.classroom.learner import Learner
from natslab.course.classroom.roster import Tally
from natslab.course.classroom.teacher import Teacher
from natslab.course.commands.class_overview import Overview
from natslab.course.commands.lessons import lesson_folder
from natslab.course.lessons.predictions import Prediction
from natslab.drawing.scene import Scene
from natslab.drawing.svg import to_svg, unknown_classes
from natslab.playback.followed_view import FollowedView

if TYPE_CHECKING:
    from natslab.playback.card import CardWidget

NAME_PLACEHOLDER = "YOUR-NAME"
VOTES_ACTION = "\tvotes"  # no option begins with a tab
FOLLOW_ACTION = "\tfollow"
_PANE_WAIT = 3.0  # seconds for which a learner's card leaves a new picture to a pane that is still opening
_MAX_NAMES = 24  # of a larger class, the card lists names only on request


class ClassCard(Card):
    """The card of a live class. The join code, names and picture are not saved with the notebook."""

    def __init__(self, member: Teacher | Learner, *, is_status: bool = False) -> None:
        super().__init__()
        self.member = member
        self._is_status = is_status  # the card that joined has already said what the teacher sees
        self._drawn: tuple[Scene | None, str] = None, ""
        self._overview = Overview(lesson_folder().absolute())
        self._followed = self._session.state(FollowedView)
        self._expects_pane = False
        self._shown_since: float | None = None  # when this card began to show the teacher's view

    def say(self, what: str) -> None:
        """Follow the teacher's view, or show or hide the names behind a number on the teacher's card."""
        if what == FOLLOW_ACTION:
            self.follow()
        else:
            self._overview.toggle(what)

    def follow(self) -> None:
        """Show the teacher's view in the live pane, or else on this card, and on no other card."""
        self._followed.source = self._drawable_scene
        if self._followed.update not in self.member.ticks:
            self.member.ticks.add(self._followed.update)

    def _draw(self) -> tuple[Scene | None, str]:
        """Return the teacher's scene, if any, and its SVG, which is "" if it cannot be drawn.

        The result is cached until the scene changes.
        """
        scene = self.member.scene if isinstance(self.member, Learner) and not self.member.over else None
        drawn = self._drawn
        if scene != drawn[0]:
            drawn = self._drawn = scene, _to_safe_svg(scene) if scene else ""
        return drawn

    def _drawable_scene(self) -> Scene | None:
        """Return the teacher's scene; None if there is none, or it cannot be drawn."""
        scene, svg = self._draw()
        return scene if svg else None

    @property
    def line(self) -> str:
        """The `%natslab class join` command for learners, with the address and the code."""
        ticket = self.member.ticket
        trust = f"--tlsca {shlex.quote(Path(ticket.ca).name)} " if ticket.ca else ""
        return f"%natslab class join {ticket.address} {ticket.code} {trust}{NAME_PLACEHOLDER}"

    def text(self) -> str:
        """Return a fixed description for the teacher or the learner, without the code or any names."""
        if isinstance(self.member, Teacher):
            return "The class is open. The live card shows the command to join it, and who has joined."
        return (
            "You have joined the class. The teacher sees your name, votes and lesson, which tasks you have "
            "solved or are stuck on, and whether you opened their solutions, but never your code. The "
            "teacher can also inject faults into your lab."
        )

    def json(self) -> dict[str, object]:
        """Return {"role": "teacher"} or {"role": "learner"}."""
        return {"role": "teacher" if isinstance(self.member, Teacher) else "learner"}

    def html(self, live: bool) -> str:
        """Return the teacher's or the learner's card as HTML; only the fixed description unless `live`.

        Once the class is over, the live card is only a heading.
        """
        if not live:
            return f"<p>{self.text()}</p>"
        if self.member.over:
            return heading_html("Class", "over")
        return (
            self._teacher_html(self.member)
            if isinstance(self.member, Teacher)
            else self._learner_html(self.member)
        )

    def _teacher_html(self, teacher: Teacher) -> str:
        """Return the HTML of the teacher's card: the join command, who has joined, and their progress."""
        people = teacher.roster.people()
        state = pluralize(len(people), "learner") if teacher.client.is_connected else "connecting"
        error, line = teacher.roster_file.error, escape(self.line)
        for word in (teacher.ticket.code, NAME_PLACEHOLDER):  # a browser would wrap them at a hyphen
            line = line.replace(word, f'<span style="white-space:nowrap">{word}</span>')
        return (
            f"{heading_html('Class', state)}"
            '<p class="nl-soft">To join, run this in a lesson, or in a notebook in the same folder:</p>'
            f'<pre class="nl-join">{line}</pre>'
            + (f"<p>{_names_html(list(people))}</p>" if 0 < len(people) <= _MAX_NAMES else "")
            + (f"<p>The votes cannot be stored ({escape(error)}), so keep this kernel.</p>" if error else "")
            + self._overview.html(people)
        )

    def _learner_html(self, learner: Learner) -> str:
        """Return the HTML of a learner's card: status, the last pushed fault, and the teacher's view."""
        state = "" if self._is_status else self.text()
        if not learner.connected:
            state = (
                "Waiting for the teacher. Your votes and progress will be sent when the connection is back."
            )
        state = state and f'<p class="nl-soft">{state}</p>'
        pushed = f"<p>The teacher ran <code>%{escape(learner.pushed)}</code></p>" if learner.pushed else ""
        head = heading_html("Class", _names_html([learner.ticket.name]))
        return f"{head}{state}{pushed}{self._view_html(learner)}"

    def _view_html(self, learner: Learner) -> str:
        """Return the HTML for the teacher's view: a button to follow it, where it is, or its picture."""
        is_following = self._followed.source == self._drawable_scene
        scene, svg = self._draw() if is_following else (learner.scene, "")
        if scene is None or not is_following:
            self._shown_since = None
        if scene is None:
            return '<p class="nl-row">The teacher is not sharing a view.</p>' if is_following else ""
        if not is_following:
            button = f'<button data-say="{FOLLOW_ACTION}">Follow the teacher\'s view</button>'
            return "" if self._followed.panes else f'<p class="nl-row">{button}</p>'
        if not svg:
            return (
                "<p>This version of natslab cannot draw the teacher's picture. Install the version that "
                "the teacher uses.</p>"
            )
        since = self._shown_since = self._shown_since or time.monotonic()
        if self._followed.panes or (self._expects_pane and time.monotonic() - since < _PANE_WAIT):
            return '<p class="nl-row">The live pane shows the teacher\'s view.</p>'
        heading = heading_html("Teacher's view")
        return f'<div class="nl-proof" aria-live="off">{heading}{svg}</div>'

    def widget(self) -> CardWidget:
        """Return the card's widget; on first use, also arrange to redraw it on each tick of the class."""
        if self._widget is None:
            from natslab.playback.card import running_cell_metadata

            self._expects_pane = bool(running_cell_metadata().get(frontend.PANE_KEY))
            self.member.ticks.add(self.again)
        return super().widget()

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> Any:
        """Return the card's MIME bundle without the live HTML, so that names and the code are not saved.

        Returns a (bundle, metadata) tuple, and creates the widget if necessary.
        """
        from natslab.playback.card import MIME

        bundle = super()._repr_mimebundle_(include, exclude)
        if isinstance(bundle, tuple):
            del bundle[0][MIME]
        return bundle


def _names_html(names: list[str]) -> str:
    """Return the names, escaped for HTML and joined by " · "."""
    return " · ".join(escape(one_line(name)) for name in names)


def _to_safe_svg(scene: Scene) -> str:
    """Return the teacher's scene as an SVG for a card, or "" if it cannot be drawn.

    The scene is untrusted, so it is drawn locally with its text escaped, and only if all its classes are
    known.
    """
    try:
        svg = "" if unknown_classes(scene) else to_svg(scene)
    except (ValueError, LookupError, ArithmeticError):
        return ""
    # Without its own class and stylesheet, the SVG takes the card's theme.
    return re.sub(r'(?s)(?<=^<svg) class="natslab"|<style>.*?</style>', "", svg)


class Poll:
    """A prediction in a live class: a learner's card sends the vote, and the teacher's counts the votes."""

    def __init__(self, member: Teacher | Learner, prediction: Prediction, card: Card) -> None:
        """Redraw a teacher's card on each tick of the class, or send a learner's vote if there is one."""
        self.member, self.prediction = member, prediction
        self.opened = False  # visible bars would sway those who have not voted yet
        if isinstance(member, Teacher):
            member.ticks.add(card.again)
        elif prediction.guess:
            member.vote(prediction)

    def on_choice(self, choice: str) -> None:
        """Handle a click on the prediction's card: toggle the vote bars, or send a learner's current vote."""
        if choice == VOTES_ACTION:
            self.opened = not self.opened
        elif isinstance(self.member, Learner):
            self.member.vote(self.prediction)

    def html(self) -> str:
        """Return the HTML below a teacher's prediction: the vote count, and bars if opened; "" for a learner.

        Also "" once the class is over.
        """
        if not isinstance(self.member, Teacher) or self.member.over:
            return ""
        tally = self.member.roster.tally(self.prediction)
        return (
            f'<p class="nl-row"><button data-say="{VOTES_ACTION}">{"Hide" if self.opened else "Show"} '
            f"the votes</button><strong>{tally.voted} of {tally.total} voted</strong></p>"
        ) + (_bars_html(tally) if self.opened else "")


def _bars_html(tally: Tally) -> str:
    """Return the HTML bar chart of a tally, with one bar and count per answer."""
    rows = "".join(
        f'<span>{inline_markdown(answer)}</span><span class="nl-share">'
        f'<i style="width:{count / max(tally.voted, 1):.0%}"></i></span><strong>{count}</strong>'
        for answer, count in tally.counts.items()
    )
    return f'<div class="nl-proof nl-votes">{rows}</div>'  # the workbench does not save an nl-proof
