"""The card of an edited run: what it has shown, and the original's values beside that."""

from __future__ import annotations

import html
from typing import Any

from natslab._util.escaping import escape_controls
from natslab._util.text import pluralize
from natslab.commands.common.card import Card, heading_html, inline_markdown
from natslab.course.commands.comparison.difference import Difference
from natslab.course.commands.comparison.outcome_diff import find_surprise, list_counts
from natslab.course.commands.comparison.runs import RunRecord, list_differences
from natslab.tape.observations.texts.kinds import SURPRISE

MAX_ROWS = 5
MAX_FIGURE = 12  # characters; a table with longer values is aligned as text
_UNOBSERVED = "A client that natslab does not observe was connected. Its own messages are not counted."
_FATES = ("received", "not delivered", "dropped", "lost")  # kinds of incidents
_FAILED = "The cell now ends with the error above."
_VARIES = "* This may also differ between two runs of the same code."


class YourRunCard(Card):
    """The card of an edited run. Its headline is about this run alone, and its body has the original, if any.

    The headline is the first of these that exists: the `result` of a what-if question, the `verdict` on the
    tape, the answer to the prediction, the pane's sentence, and the run's most significant event.
    """

    def __init__(
        self,
        yours: RunRecord,
        original: RunRecord | None,
        result: str = "",
        *,
        output_varies: bool = False,
        verdict: str = "",
    ) -> None:
        super().__init__()
        self.yours, self.original, self.result = yours, original, result
        self._counts = list_counts(original.outcome if original else None, yours.outcome)
        self._rows = self._compare(output_varies, has_verdict=bool(verdict))
        self._is_markdown = bool(result or verdict)  # otherwise it may quote the learner's text
        stated = verdict or (yours.answer.sentence if yours.answer else "")
        sentences = [stated] if stated else self._describe_picture() or self._describe_event()
        self.headline, *reasons = sentences or [""]
        reasons.append(self._describe_surprise(" ".join([self.headline, *reasons])))
        before = "" if verdict else self._describe_original()
        self._paragraphs = [] if result else [text for text in (*reasons, before) if text]

    def _compare(self, output_varies: bool, *, has_verdict: bool) -> list[Difference]:
        """Return the rows of the table. A verdict stands for the counts."""
        original, yours = self.original, self.yours
        if original is None:
            return [Difference(label, "", now) for label, (_, now) in self._counts.items() if not has_verdict]
        if has_verdict:
            original, yours = RunRecord(output=original.output), RunRecord(output=yours.output)
        rows = list_differences(original, yours, output_varies=output_varies)
        before, now = original.answer, yours.answer
        if self.result and before and now and before.value != now.value and not now.is_usual:
            rows.insert(0, Difference("result", before.sentence, now.sentence))
        return rows

    def _describe_original(self) -> str:
        """Return a sentence on the original's ending, answer or picture, unless only chance differs."""
        original, yours = self.original or RunRecord(), self.yours
        if yours.has_failed and not original.has_failed:
            return _FAILED if original.output else ""
        if yours.answer and yours.answer.is_usual:
            return "That is within the original's usual range."
        if yours.answer and original.answer:
            is_same = yours.answer == original.answer
            return (
                "That is as in the original." if is_same else f"In the original: {original.answer.sentence}"
            )
        before, now = original.picture, yours.picture
        # Beside a headline about something else, the summary would suggest a change that there is not.
        if before and now and before.gist != now.gist and now.headline and not now.is_about_event:
            return f"In the original: {before.summary}"
        return ""

    def _describe_picture(self) -> list[str]:
        """Return the pane's headline and note, if it has any about this run.

        A picture of the servers only repeats the cell's fault, so what became of its messages goes first.
        """
        picture = self.yours.picture
        if not (picture and picture.headline):
            return []
        fates = () if picture.shows_messages else self.yours.outcome.incidents
        fate = [each.sentence for each in fates if each.kind in _FATES][:1]
        return [*dict.fromkeys([*fate, picture.headline, picture.note])]

    def _describe_event(self) -> list[str]:
        """Return the lab's faults after a timeout; otherwise the most significant event, and its cause."""
        if self.yours.faults:
            return [self.yours.faults]
        events = self.yours.outcome.incidents
        if not events or (self.yours.has_failed and events[0].significance < SURPRISE):
            return []  # routine before an error says nothing about it
        known = self.original.outcome.incidents if self.original else ()
        event = min((e for e in events if e.significance == events[0].significance), key=known.__contains__)
        return [event.sentence, event.cause]

    def _describe_surprise(self, stated: str) -> str:
        """Return a refusal or a loss that is new in this run, and its cause, unless already `stated`."""
        surprise = self.original and find_surprise(self.original.outcome, self.yours.outcome)
        texts = (surprise.sentence, surprise.cause) if surprise else ()
        return " ".join(text for text in texts if text not in stated)

    @property
    def is_empty(self) -> bool:
        """Whether it has nothing to say."""
        return not (self.result or self.headline or self._paragraphs or self._rows)

    def _list_rows(self) -> list[tuple[str, str, str]]:
        """Return each row's label, the original's value or "", and the learner's."""
        rows = self._rows[:MAX_ROWS]
        return [(r.label + " *" * r.varies, r.format(r.original), r.format(r.yours)) for r in rows]

    def _list_caveats(self) -> list[str]:
        hidden = len(self._rows[MAX_ROWS:])
        caveats = {
            f"{pluralize(hidden, 'more row is', 'more rows are')} left out.": hidden,
            _VARIES: any(row.varies for row in self._rows[:MAX_ROWS]),
            _UNOBSERVED: self.yours.outcome.has_unobserved
            and any(r.label in self._counts for r in self._rows),
        }
        return [text for text, applies in caveats.items() if applies]

    def text(self) -> str:
        """Return the result or the headline, its reason, and a line for each row."""
        rows = (
            f"  {label}: {yours}{before and f' (original: {before})'}".replace("\n", " / ")
            for label, before, yours in self._list_rows()
        )
        title = f"Your run: {self.result or self.headline}".strip()
        return "\n".join([title, *self._paragraphs, *rows, *self._list_caveats()])

    def json(self) -> dict[str, Any]:
        """Return the "result", the "headline", and by label the "counts" of the original and of this run."""
        return {"result": self.result, "headline": self.headline, "counts": self._counts}

    def html(self, live: bool) -> str:
        """Return the card's HTML."""
        lead, stop, rest = ((self.result or self.headline) * self._is_markdown).partition(". ")
        main = inline_markdown(lead + stop.strip()) if lead else _escape(self.headline)
        return "".join(
            [
                heading_html("Your run"),
                f'<p class="nl-main">{main}</p>' if main else "",
                f"<p>{inline_markdown(rest)}</p>" if rest else "",
                *(f"<p>{_escape(text)}</p>" for text in self._paragraphs),
                self._table_html() if self._rows else "",
                *(f"<small>{text}</small>" for text in self._list_caveats()),
            ]
        )

    def _table_html(self) -> str:
        body, rows = "", self._list_rows()
        for label, before, yours in (map(_escape, row) for row in rows):
            cells = (
                f"<td>{before}</td><td><strong>{yours}</strong></td>"
                if self.original
                else f"<td>{yours}</td>"
            )
            body += f'<tr><th scope="row">{label}</th>{cells}</tr>'
        head = "<td></td><th>original</th><th>yours</th>"
        if not self.original:
            head = '<th scope="row">in the lab while the cell ran</th><td></td>'
        has_text = any(len(value) > MAX_FIGURE for _, *values in rows for value in values)
        classes = "nl-outcomes" + " nl-texts" * has_text
        return f'<table class="{classes}"><thead><tr>{head}</tr></thead><tbody>{body}</tbody></table>'


def _escape(text: str) -> str:
    return html.escape(escape_controls(text))
