"""The result of `doctor`, for a notebook, a terminal and programs."""

from __future__ import annotations

import datetime
import html
from collections.abc import Callable
from dataclasses import replace
from typing import Any

import msgspec

from natslab._util.escaping import one_line
from natslab._util.text import ESCAPED_BRACE, format_elapsed, join_names
from natslab.commands import doctor as machine
from natslab.commands.common.report import Report, ReportTable
from natslab.commands.common.results import wrap_html
from natslab.commands.common.terminal_wording import for_terminal
from natslab.commands.diagnose.explain_results import Line, LogReport, format_html
from natslab.operations.doctor.coverage import SERVERS, TRENDS
from natslab.tape.overview import Finding, Overview
from natslab.views.overview.state import MAX_ROWS
from natslab.views.overview.summary import COLUMNS, coverage, finding_cells, headline

EXIT_HEALTHY, EXIT_UNKNOWN, EXIT_PROBLEM = 0, 1, 2
_SERVERS_HINT = (
    "To check the servers too, add --system http://HOST:8222 with their monitoring port, which nats-server "
    "opens with -m 8222, or --system CONTEXT with a user of the system account."
)


class Diagnosis(Report):
    """The result of `doctor`: any checks of this machine, then the findings about a NATS.

    `overview` has the complete data. The exit status is 0 if healthy, 2 for a problem, and 1 if undetermined.
    `watched` is the seconds for which a live system was observed, and `captured` the time of an archive.
    """

    def __init__(
        self,
        overview: Overview | None,
        checks: list[machine.Check],
        watched: float = 0.0,
        *,
        captured: datetime.datetime | None = None,
    ) -> None:
        self.overview = overview
        self.log: LogReport | None = None
        self.add_target_flags: Callable[[str], str] | None = None  # for the commands that a log suggests
        self._watched, self._captured = watched, captured
        self.findings = overview.findings if overview else []
        summary = headline(overview) if overview else ""
        if captured is not None:
            summary = f"In this snapshot: {summary}"
        entries = [{"name": c.name, "ok": c.ok, "essential": c.essential, "detail": c.detail} for c in checks]
        entries += [
            {
                "ok": False,
                "essential": False,
                "detail": f.sentence,
                "level": f.level,
                **msgspec.to_builtins(f),
            }
            for f in self.findings
        ]
        parts = [
            ReportTable("", ["What", "Verdict", "Detail"], [[c.name, c.verdict, c.detail] for c in checks]),
            ReportTable(summary, COLUMNS, [finding_cells(finding) for finding in self.findings]),
        ]
        super().__init__(parts, entries, summary)
        if overview:
            self.notes += [
                *([summary] if checks and not self.findings else []),
                *(one_line(gap, 1000) for gap in overview.gaps),
            ]
            self.exits(
                EXIT_PROBLEM
                if overview.problems
                else EXIT_HEALTHY
                if overview.is_conclusive
                else EXIT_UNKNOWN
            )

    def add_log(self, log: LogReport) -> None:
        """Add the report on the servers' logs, whose problems count for the headline and the exit status."""
        self.log, log.add_target_flags = log, self.add_target_flags
        self.facts += [
            {
                "name": ": ".join(entry["title"] for entry in group["entries"]) or "not recognised",
                "kind": "log",
            }
            | {"ok": False, "essential": False, "detail": group["example"], "level": level, **group}
            for part, level in (("problems", "trouble"), ("notes", "note"), ("unrecognised", "note"))
            for group in log.json()[part]
        ]
        if self.overview and not self.overview.problems and (log.problems or log.unrecognised):
            kind = "problems" if log.problems else "warnings of possible problems"
            rest = (
                ", but the monitoring data shows none." if self.overview.is_conclusive else f". {self.empty}"
            )
            summary, self.empty = self.empty, f"The log has {kind}{rest}"
            self.parts = [
                replace(part, title=self.empty) if part.title == summary else part for part in self.parts
            ]
        status = EXIT_UNKNOWN if log.has_unknown_fatal else log.exit_status
        self.exits(EXIT_PROBLEM if log.problems else self.exit_status or status)

    def text(self) -> str:
        """Return the tables, each finding's advice, what was checked if there is no problem, and any log."""
        text = "\n".join([super().text(), *self._footer()])
        return f"{text}\n\n{self.log.text()}".strip() if self.log else text

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> dict[str, str]:
        """Return the report's MIME bundle, with the footer and any log appended to its HTML."""
        bundle = super()._repr_mimebundle_(include, exclude)
        if "text/html" in bundle:
            footer = "".join(f"<p>{html.escape(line)}</p>" for line in self._footer())
            bundle["text/html"] += wrap_html(footer)
        if self.log and not self.shown_as_json:
            plain = [self.empty, *self._footer(), *self.aside()]
            start = bundle.get("text/html") or format_html([Line("text", text) for text in plain if text])
            bundle["text/html"] = start + format_html(self.log.lines())
        return bundle

    def _footer(self) -> list[str]:
        """Return the findings' advice and, if there is no problem, what was and was not checked.

        Returns a list of lines; [] if no NATS was examined.
        """
        if self.overview is None:
            return []
        advice = [*_merge_advice(self.findings[:MAX_ROWS]), *self._archive_notes(), *self._access_notes()]
        if self.overview.problems and self._captured is None:
            return [one_line(text, 600) for text in advice]
        if self._captured is not None:
            lines = coverage(self.overview.checked, self.overview.unchecked)
            return [one_line(text, 1000) for text in (*advice, *lines)]
        # Outputs are compared, so this must not depend on whether a second report has arrived yet.
        unchecked = [phrase for phrase in self.overview.unchecked if phrase != TRENDS]
        trends = (
            "Growth and rates are assessed only over the time observed. Use --wait 1m to observe for longer."
        )
        return [
            one_line(text, 1000) for text in (*advice, *coverage(self.overview.checked, unchecked), trends)
        ]

    def _archive_notes(self) -> list[str]:
        """Return a sentence if an archive's findings suggest commands that cannot read it; else []."""
        if self._captured is None or all("--archive" in f.line for f in self.findings if f.line):
            return []
        return ["Commands without --archive are for the live system, and need its address or context."]

    def _access_notes(self) -> list[str]:
        """Return a sentence on how to let the doctor check the servers, if it could not; else []."""
        overview = self.overview
        return (
            [_SERVERS_HINT] if overview and SERVERS in overview.unchecked and not overview.unreached else []
        )

    def terminal(self) -> str:
        """Return the headline, a paragraph with the evidence for each finding, and what was checked.

        The report on any log follows. If neither was examined, return the repr.
        """
        if self.overview is None:
            return self.log.terminal() if self.log else repr(self)
        period = f"Observed for {format_elapsed(self._watched)}."
        if self._captured is not None:
            period = f"The archive shows one moment: {self._captured:%Y-%m-%d %H:%M:%S} UTC."
        lines = [
            *self._archive_notes(),
            period,
            *coverage(self.overview.checked, self.overview.unchecked),
            *self._access_notes(),
        ]
        log = [self.log.terminal()] if self.log else []
        summary = "\n".join(one_line(line, 1000) for line in lines)
        return "\n\n".join([self.empty, *map(_format_finding, self.findings), summary, *log])


def _merge_advice(findings: list[Finding]) -> list[str]:
    """Return each distinct piece of advice once, after the names that it applies to."""
    names: dict[str, dict[str, None]] = {}
    for finding in findings:
        if finding.advice:
            names.setdefault(finding.advice, {})[finding.name] = None
    return [f"{one_line(join_names(group), 200)}: {advice}" for advice, group in names.items()]


def _format_finding(finding: Finding) -> str:
    """Return a finding as a terminal paragraph: level, name, description, evidence, advice and command."""
    line = finding.line.replace("%natslab", "natslab", 1).replace(ESCAPED_BRACE, "{=")
    line = f"natslab nats {line.partition(' ')[2]}" if line.startswith("%") else line
    lines = (
        f"{'NOTE' if finding.level == 'note' else 'PROBLEM'}  {finding.name}, {finding.kind}",
        finding.sentence,
        finding.evidence.text(),
        for_terminal(finding.advice),
        line,
    )
    return "\n  ".join(one_line(text, 600) for text in lines if text)
