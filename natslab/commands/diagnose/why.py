"""`%natslab why`: explain what has happened to messages."""

from __future__ import annotations

import html
import textwrap
from collections.abc import Iterator
from typing import Any

import click

from natslab import frontend
from natslab._util.text import command, pluralize
from natslab._util.varying import is_storing_or_testing, mark_varying
from natslab.commands.common.card import Card, heading_html
from natslab.commands.common.context import Context
from natslab.commands.common.flags import COUNT, JSON, switch
from natslab.commands.common.registry import NATSLAB
from natslab.commands.diagnose.run_reports import record_report
from natslab.course.commands.lessons import lesson_folder
from natslab.course.commands.search import link_to_section
from natslab.errors import CommandError
from natslab.loop import loop
from natslab.playback.recording import Recording
from natslab.playback.view import ReplayView, View
from natslab.runtime.lab import Lab
from natslab.tape.order import Position
from natslab.tools.snippets.run import Snippets
from natslab.why.answers import Answer, Answers, ask
from natslab.why.choice import choose_view
from natslab.why.remedies import Remedy

MAX_SHOWN = 5
_WIDTH = 100  # characters of a line of text


class WhyCard(Card):
    """The result of `why`. Iterating gives its answers; a cell also shows `view`, in which they can be found.

    Each answer has a `topic`, a `sentence`, a `cause`, a `remedy` and the `step` on the tape.
    """

    def __init__(self, source: Lab | Recording, answers: Answers, limit: int | None = MAX_SHOWN) -> None:
        super().__init__()
        self.answers, self._source, self._limit = answers, source, limit
        self.view: View | None = None
        self._folder = lesson_folder()
        self._in_cell: ReplayView | None = None

    def __iter__(self) -> Iterator[Answer]:
        return iter(self.answers.items)

    def _list_shown(self) -> list[tuple[Answer, Remedy | None]]:
        """Return the answers within the limit, each with its remedy unless an earlier one has that too."""
        items = self.answers.items[: self._limit]
        remedies = [answer.remedy for answer in items]
        return [(a, a.remedy if remedies.index(a.remedy) == i else None) for i, a in enumerate(items)]

    def _list_closing_lines(self) -> list[str]:
        """Return what follows the answers: how many are left out, and what the tape cannot tell."""
        more = len(self.answers.items[self._limit :]) if self._limit else 0
        return [f"{pluralize(more, 'more remark')}: %natslab why --all"] * bool(more) + self.answers.caveats

    def format_answers(self, *, with_steps: bool = True) -> list[str]:
        """Return the answers and the closing lines as paragraphs of plain text."""
        paragraphs = []
        for answer, remedy in self._list_shown():
            lines = [answer.text]  # the step's number varies, so a notebook test leaves it out
            if remedy:
                lines += filter(None, (f"Remedy: {remedy.advice}" * bool(remedy.advice), remedy.reference))
            if with_steps and not is_storing_or_testing() and (view := choose_view([], [answer])):
                lines.append(command("%natslab view", *view, flags=f"--at {answer.step}"))
            wrapped = (
                textwrap.fill(line, _WIDTH, subsequent_indent="  ", break_on_hyphens=False) for line in lines
            )
            paragraphs.append("- " + "\n  ".join(wrapped))
        return paragraphs + self._list_closing_lines()

    def _describe_nothing(self) -> str:
        """Return what to say without answers, which does not mean that all is well."""
        if self.answers.failure:
            return f"{self.answers.failure} The tape does not show why. Look it up with %natslab explain."
        return (
            "natslab found no loss, repeat, refusal or stall in what reached a server. It cannot see inside "
            "a client, such as messages that never left its buffer, or when its handlers run."
        )

    def text(self) -> str:
        """Return each answer with its remedy, its lesson and the command that shows its step."""
        paragraphs = [] if self.answers.items else [textwrap.fill(self._describe_nothing(), _WIDTH)]
        return mark_varying("view", "\n".join(paragraphs + self.format_answers()))

    def json(self) -> Any:
        """Return the "answers" and the "caveats"."""
        answers = [
            {"topic": a.topic, "sentence": a.sentence, "cause": a.cause, "step": a.step,
             "remedy": a.remedy.advice if a.remedy else "", "lesson": a.remedy.file if a.remedy else ""}
            for a in self.answers.items
        ]  # fmt: skip
        return {"answers": answers, "caveats": self.answers.caveats}

    def format_answers_as_html(self, live: bool) -> str:
        """Return the answers and the closing lines as HTML; if `live`, each has a button to its step."""
        parts = []
        for index, (answer, remedy) in enumerate(self._list_shown()):
            more = []
            if remedy:
                link = link_to_section(
                    self._folder, remedy.file, remedy.section, html.escape(remedy.reference)
                )
                more = [html.escape(remedy.advice), link * bool(remedy.file)]
            button = f'<button data-say="{index}">Show this step</button>' * bool(
                live and self.view and answer.step
            )
            text = f'<p>{html.escape(answer.text)}</p><p class="nl-soft">{" ".join(more)}</p>'
            parts.append(f'<div class="nl-answer"><div>{text}</div>{button}</div>')
        return "".join(parts + [f"<small>{html.escape(line)}</small>" for line in self._list_closing_lines()])

    def html(self, live: bool) -> str:
        """Return the card's HTML."""
        nothing = "" if self.answers.items else f"<p>{html.escape(self._describe_nothing())}</p>"
        return heading_html("Why") + nothing + self.format_answers_as_html(live)

    def say(self, what: str) -> None:
        """Pause the view at the step of the answer with this index."""
        if self.view is None or not what.isdecimal() or int(what) >= len(self.answers.items):
            return
        answer, tape = self.answers.items[int(what)], self._source.tape
        if self._in_cell is not None:
            self._in_cell.widget.frames.reveal(Position(answer.step))
        elif self._show_in_pane(choose_view([], [answer])):
            loop().post(tape.cursor.seek, answer.step)

    def _show_in_pane(self, view: tuple[str, ...] = ()) -> bool:
        """Show a view, by default the card's, in the live pane; return False if no pane shows this tape."""
        assert self.view is not None
        is_target = self._source is (self._session.remote or self._session.lab)
        return is_target and frontend.show_in_pane(view or (self.view.name, *self.view.player.filters))

    def _build_display(self, view: View) -> object:
        """Return the view's output for the cell, or None if the live pane shows it instead."""
        if self._show_in_pane():
            return None
        self._in_cell = ReplayView(view)
        return self._in_cell

    def _ipython_display_(self) -> None:
        from IPython.display import display

        data, metadata = ({"text/plain": repr(self)}, {}) if self.shown_as_json else self._repr_mimebundle_()
        display(data, metadata=metadata, raw=True)  # type: ignore[no-untyped-call]
        if self.view is not None and not self.shown_as_json and (output := self._build_display(self.view)):
            display(output)  # type: ignore[no-untyped-call]


@NATSLAB.verb("why", example="%natslab why ORDERS 3", records="")
@click.argument("name", metavar="[SUBJECT|STREAM|CONSUMER|CLIENT|ID]", required=False)
@click.argument("sequence", type=COUNT, required=False)
@switch("--all", help=f"show every answer, not only the first {MAX_SHOWN}")
@JSON
def why(context: Context, name: str | None, sequence: int | None, all: bool) -> WhyCard:
    """Explain why messages were dropped, repeated, rejected, removed or left waiting.

    It reads the tape of the lab or the opened recording. With a stream and a sequence, or with an id, it
    follows that one message. Only a loss, a repeat, a refusal or a stall gets a remedy.
    """
    source = context.session.view_source()
    if isinstance(source, Lab) and not source.tape.foreign:
        if not source.watched:
            raise CommandError("This lab records nothing.", "Start it again without --no-watch.")
        source.settle()
        for snippet in list(context.session.state(Snippets).values()):
            if snippet.lab is source and not snippet.is_removed:
                record_report(snippet)  # one in the background has printed more since its cell ended
    answers = ask(source.tape, name or "", sequence or 0)
    card = WhyCard(source, answers, None if all or answers.are_steps else MAX_SHOWN)
    if answers.items:
        card.view = source.view(*choose_view([], answers.items) or ["sequence"])
    return card
