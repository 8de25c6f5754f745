"""The card that compares an edited run of an experiment with the original."""

from __future__ import annotations

import html
from typing import Any

from natslab._util.escaping import escape_controls
from natslab._util.text import join_names, pluralize
from natslab.commands.learning.card import Card, heading_html, inline_markdown
from natslab.commands.learning.comparison.difference import ABSENT, Difference
from natslab.commands.learning.comparison.outcome_diff import find_surprise, list_counts
from natslab.commands.learning.comparison.output import CellOutput
from natslab.commands.learning.comparison.runs import RunRecord, list_differences

MAX_ROWS = 5
MAX_FIGURE = 12  # characters; a table with longer values is aligned as text
_UNOBSERVED = "A client that natslab does not observe was connected. Its own messages are not counted."
_UNCOMPARED = "Output is compared only if it is short, and you have run the original yourself."
_GAPS = "Random ids, ports and times of day are not compared."
_CHANCE = "The runs differ only in values that can vary by chance."
_VARIES = "* This may also differ between two runs of the same code."


class YourRunCard(Card):
    """A card that compares an edited run with the original, if any.

    `result` is a question's answer. Without one, a `verdict` on the tape replaces the comparison of counts.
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
        self.headline = self.reason = ""
        self._quoted: Difference | None = None  # the headline's, if that replaces its row
        self._has_failed = bool(yours.output and yours.output.error)
        self._has_outputs = all(run and run.output and run.output.is_complete for run in (original, yours))
        self._rows: list[Difference] = []
        self._counts = list_counts(original.outcome if original else None, yours.outcome)
        self._verdict = "" if result else verdict
        if self._verdict:
            self._describe_verdict(output_varies)
        elif original is None:
            self._rows = [Difference(label, "", now) for label, (_, now) in self._counts.items()]
            self._describe_alone()
        else:
            self._rows = list_differences(original, yours, output_varies=output_varies)
            self._describe_change(original)

    def _describe_verdict(self, output_varies: bool) -> None:
        """Lead with the verdict, and add only the cause of a surprise and the changes in the output."""
        self.headline = self._verdict
        if original := self.original:
            outputs = (RunRecord(output=run.output) for run in (original, self.yours))
            self._rows = list_differences(*outputs, output_varies=output_varies)
            surprise = find_surprise(original.outcome, self.yours.outcome)
            self.reason = surprise.text if surprise else ""

    def _describe_alone(self) -> None:
        yours = self.yours
        if self._has_failed:
            return  # it says more than what happened before it
        if yours.answer:
            self.headline = yours.answer.sentence
        elif yours.outcome.incidents:
            self.headline, self.reason = yours.outcome.incidents[0].sentence, yours.outcome.incidents[0].cause

    def _describe_change(self, original: RunRecord) -> None:
        lead = next((row for row in self._rows if row.sentence), None)
        surprise = find_surprise(original.outcome, self.yours.outcome)
        if self._has_failed and not original.output:
            self._rows = []  # they would only show that the cell stopped early
        elif lead:
            self.headline = lead.sentence
            if lead.is_quoted and not self.result:
                self._quoted = self._rows.pop(self._rows.index(lead))
        elif self._rows:
            summary = _CHANCE if self._is_chance else "Your run differs from the original."
            self.headline = self._describe_unchanged() or summary
        elif compared := self._list_compared(original):
            self.headline = f"No change in {join_names(compared).replace(' and ', ' or ')}."
        if self.headline and self._is_chance:
            self.reason = self._describe_proofs()
        if surprise and not (self.result or self._has_failed):
            self.reason = surprise.text.removeprefix(self.headline).strip()
            self._rows = [row for row in self._rows if row.yours != surprise.sentence]

    def _describe_proofs(self) -> str:
        """Return a sentence on the first proof that fails, or else on the first; "" without any."""
        if not (proofs := self.yours.proofs):
            return ""
        claim = min(proofs, key=proofs.__getitem__)
        verdict = "also passes" if proofs[claim] else "does not pass"
        return f"Your run {verdict} the lesson's test of “{claim.removesuffix('.')}”."

    def _list_compared(self, original: RunRecord) -> list[str]:
        parts = {
            "the answer": original.answer and self.yours.answer,
            "the output": self._has_outputs and original.output != CellOutput(),
            "the picture's headline": original.picture and self.yours.picture and original.picture.headline,
            "the counts of messages": self._counts,
        }
        return [name for name, is_compared in parts.items() if is_compared]

    @property
    def _is_chance(self) -> bool:
        """Whether no difference is certain to come from the edit."""
        return not self._quoted and all(row.varies for row in self._rows)

    @property
    def is_empty(self) -> bool:
        """Whether it has nothing to say."""
        return not (self.result or self.headline or self._rows)

    def _list_rows(self) -> list[tuple[str, str, str]]:
        """Return each row's label, the original's value or "", and the learner's."""
        return [(row.label + " *" * row.varies, row.original, row.yours) for row in self._rows[:MAX_ROWS]]

    def _list_paragraphs(self) -> list[str]:
        row = self._quoted
        before = (
            f"In the original: {row.original}{' *' * row.varies}" if row and row.original != ABSENT else ""
        )
        is_cause = row and row.label == "event"  # then the reason continues the headline
        pair = (self.reason, before) if is_cause else (before, self.reason)
        texts = () if self.result else (*pair, self._describe_unchanged())
        return [text for text in texts if text not in ("", self.headline)]

    def _describe_unchanged(self) -> str:
        """Return a sentence if the experiment's result is the same, although something else differs."""
        original, yours = self.original, self.yours
        if self._verdict or not (original and (self._rows or self._quoted)):
            return ""
        if yours.answer and yours.answer == original.answer:
            return f"{yours.answer.question} As in the original: {yours.answer.value}."
        if yours.answer or (yours.picture != original.picture and not self._is_chance):
            return ""
        is_same = (
            self._has_outputs and CellOutput() != yours.output == original.output and not self._has_failed
        )
        return "The cell's output is the same as in the original." if is_same else ""

    def _list_caveats(self) -> list[str]:
        hidden = len(self._rows[MAX_ROWS:])
        uses_counts = not (self._rows or self._quoted) or any(row.label in self._counts for row in self._rows)
        caveats = {
            f"{pluralize(hidden, 'more row is', 'more rows are')} left out.": hidden,
            _VARIES: any(row and row.varies for row in (self._quoted, *self._rows[:MAX_ROWS])),
            _UNCOMPARED: self.original and not self._has_outputs and self.yours.output != CellOutput(),
            _GAPS: self._has_outputs and self._is_chance and self.yours.output and self.yours.output.has_gaps,
            _UNOBSERVED: self.yours.outcome.has_unobserved and self._counts and uses_counts,
        }
        return [text for text, applies in caveats.items() if applies]

    def text(self) -> str:
        """Return the result or the headline, its reason, and a line for each row."""
        rows = (
            f"  {label}: {yours}{before and f' (original: {before})'}".replace("\n", " / ")
            for label, before, yours in self._list_rows()
        )
        title = f"Your run: {self.result or self.headline}".strip()
        return "\n".join([title, *self._list_paragraphs(), *rows, *self._list_caveats()])

    def json(self) -> dict[str, Any]:
        """Return the "result", the "headline", and by label the "counts" of the original and of this run."""
        return {"result": self.result, "headline": self.headline, "counts": self._counts}

    def html(self, live: bool) -> str:
        """Return the card's HTML."""
        lead, stop, rest = (self.result or self._verdict).partition(". ")
        main = inline_markdown(lead + stop.strip()) if lead else _escape(self.headline)
        return "".join(
            [
                heading_html("Your run"),
                f'<p class="nl-main">{main}</p>' if main else "",
                f"<p>{inline_markdown(rest)}</p>" if rest else "",
                *(f"<p>{_escape(text)}</p>" for text in self._list_paragraphs()),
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
