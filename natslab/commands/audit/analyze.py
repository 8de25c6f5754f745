"""`nats audit analyze` and `checks`: run the audit checks on an archive, and list them."""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Any

import click

from natslab._util.escaping import one_line
from natslab._util.files import explaining_read_errors, read_json
from natslab.commands.audit import AUDIT
from natslab.commands.audit.checks import CHECKS, FAIL, WARN, Check, NoData
from natslab.commands.common.capture import AuditArchive
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FILE, JSON, NUMBER, flag, multi_flag, split_commas, switch
from natslab.commands.common.results import Result, Rows
from natslab.errors import CommandError
from natslab.servers.process.disk import write

_OUTCOMES = ("PASS", "WARN", "FAIL", "SKIP")  # the index is the nats CLI's numeric outcome


class Analysis(Result):
    """The result of `audit analyze`; iterating yields a dict per check, with `outcome` and `examples`.

    `facts` is the whole analysis, and `most` the maximum number of findings shown per check.
    """

    def __init__(self, analysis: dict[str, Any], max_examples: int, markdown: bool) -> None:
        super().__init__()
        self.facts = analysis
        self.most = max_examples
        self.markdown = markdown

    def __iter__(self) -> Any:
        return iter(self.facts["checks"])

    def text(self) -> str:
        """Return each check's outcome with its first findings, then the totals; Markdown with `markdown`."""
        lines = ["# NATS Audit Report", ""] if self.markdown else []
        for result in self.facts["checks"]:
            check, examples = result["check"], result["examples"].get("examples") or []
            heading = f"[{result['outcome_string']}] [{check['code']}] {check['description']}"
            lines += [f"## {heading}" if self.markdown else heading]
            lines += [f"{'* ' if self.markdown else '    '}{one_line(e)}" for e in examples[: self.most]]
            if len(examples) > self.most:
                lines.append(f"    … {len(examples) - self.most:,} more")
        counts = ", ".join(f"{n} {name}" for name, n in self.facts["outcomes"].items())
        return "\n".join([*lines, "", counts])

    def json(self) -> Any:
        """Return the whole analysis in the nats CLI's JSON format."""
        return self.facts


@AUDIT.verb("analyze", example="%nats audit analyze servers.zip", records="")
@click.argument("archive", required=False, type=FILE)
@flag(
    "--max-examples",
    type=NUMBER,
    default="5",
    show_default=True,
    help="maximum number of findings to show per check",
)
@multi_flag("--skip", help="skip this check, such as SERVER_007")
@flag("--load", type=FILE, help="show a previously saved analysis")
@flag("--save", type=FILE, help="save the analysis to this file")
@switch("--force", "-f", help="overwrite the file given with --save")
@JSON
@switch("--markdown", help="format the report as Markdown")
@switch("--verbose", help="ignored: the result always contains all findings")
def analyze(
    context: Context, archive: Path | None, max_examples: int, skip: tuple[str, ...], load: Path | None,
    save: Path | None, force: bool, markdown: bool, verbose: bool,
) -> Analysis:  # fmt: skip
    """Check an audit archive for problems."""
    if (archive is None) == (load is None):
        raise CommandError(
            "`audit analyze` needs either an archive or a saved analysis (--load), but not both.",
            "To create an archive, run: %nats audit gather",
        )
    if save is not None and save.exists() and not force:
        raise CommandError(f"{save} already exists.", "Add -f to overwrite it.")
    skipped = {code.upper() for code in split_commas(skip)}
    if unknown := skipped - {check.code for check in CHECKS}:
        raise CommandError(
            f"There is no check named {one_line(min(unknown), 40)}.",
            "To list the checks, run: %nats audit checks",
        )
    problems = context.problems
    analysis = (
        _load_analysis(load)
        if load is not None
        else _run_checks(AuditArchive(archive or Path()), skipped, problems)
    )
    if save is not None:
        write(save, json.dumps(analysis, indent=2) + "\n")
    return Analysis(analysis, max_examples, markdown)


def _load_analysis(path: Path) -> dict[str, Any]:
    """Return the analysis saved in a JSON file. Raises CommandError if it is unreadable or invalid."""
    hint = "To save an analysis, run: %nats audit analyze ARCHIVE --save FILE"
    try:
        with explaining_read_errors(path, limit_hint=hint):
            analysis = read_json(path)
        if analysis["type"] == "io.nats.audit.v1.analysis" and isinstance(analysis["checks"], list):
            Analysis(analysis, sys.maxsize, False).text()  # fails here, not when shown, if a field is missing
            return dict(analysis)
    except (ValueError, KeyError, TypeError, AttributeError):
        pass
    raise CommandError(f"{path} does not contain an analysis saved by `audit analyze --save`.", hint)


def _run_checks(archive: AuditArchive, skipped: set[str], problems: list[str]) -> dict[str, Any]:
    """Run all checks whose code is not in `skipped` and return the analysis in the nats CLI's JSON format.

    Appends a message to `problems` for each reply or check that could not be evaluated.
    """
    results = [_run_check(check, archive, problems) for check in CHECKS if check.code not in skipped]
    metadata = archive.metadata
    problems += archive.problems
    return {
        "type": "io.nats.audit.v1.analysis",
        "time": metadata.get("capture_timestamp", ""),
        "metadata": metadata,
        "skipped_checks": sorted(skipped),
        "skipped_suites": [],
        "checks": results,
        "outcomes": {name: sum(r["outcome_string"] == name for r in results) for name in _OUTCOMES},
    }


def _run_check(check: Check, archive: AuditArchive, problems: list[str]) -> dict[str, Any]:
    """Run one check and return its entry for the analysis: the check, its outcome and its findings.

    The outcome is SKIP if the archive has no data for it, or malformed data, which is also noted in
    `problems`.
    """
    try:
        findings = list(check.run(archive, check.limits))
        severities = {severity for severity, _ in findings}
        outcome = FAIL if FAIL in severities else WARN if severities else "PASS"
    except NoData:
        findings, outcome = [], "SKIP"
    except (LookupError, TypeError, AttributeError, ValueError):
        problems.append(
            f"{check.code} was skipped because a response in {archive.path} lacks the data that it needs."
        )
        findings, outcome = [], "SKIP"
    examples = {"examples": [message for _, message in findings]} if findings else {}
    return {
        "check": check.to_json(),
        "outcome": _OUTCOMES.index(outcome),
        "outcome_string": outcome,
        "examples": examples,
    }


@AUDIT.verb("checks", "ls", example="%nats audit checks", records="")
def list_checks(context: Context) -> Rows:
    """List the checks that `audit analyze` runs."""
    rows = [
        [
            check.suite,
            check.code,
            check.description,
            ", ".join(f"{k} ({v:g}{check.units})" for k, v in sorted(check.limits.items())),
        ]
        for check in CHECKS
    ]
    return Rows(
        "Audit Checks",
        ["Suite", "Code", "Description", "Limits"],
        rows,
        [check.to_json() for check in CHECKS],
    )
