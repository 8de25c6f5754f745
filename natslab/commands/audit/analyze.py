"""`nats audit analyze` and `checks`: trouble in an archive, and what is looked for."""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Any

import click

from natslab._util.files import LimitError, read_json
from natslab.commands.audit import AUDIT
from natslab.commands.audit.checks import CHECKS, FAIL, WARN, Check, NoData
from natslab.commands.common.capture import Capture
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FILE, JSON, NUMBER, flag, many, several, switch
from natslab.commands.common.results import Result, Rows, one_line
from natslab.errors import CommandError
from natslab.servers.process.disk import write

_OUTCOMES = ("PASS", "WARN", "FAIL", "SKIP")  # in the order of the command line's numbers


class Analysis(Result):
    """What was found: iterating gives each check, with `outcome` and `examples`."""

    def __init__(self, facts: dict[str, Any], most: int, markdown: bool) -> None:
        super().__init__()
        self.facts = facts
        self.most = most
        self.markdown = markdown

    def __iter__(self) -> Any:
        return iter(self.facts["checks"])

    def text(self) -> str:
        """A line for each check, and what it found."""
        lines = ["# NATS Audit Report", ""] if self.markdown else []
        for one in self.facts["checks"]:
            check, examples = one["check"], one["examples"].get("examples") or []
            head = f"[{one['outcome_string']}] [{check['code']}] {check['description']}"
            lines += [f"## {head}" if self.markdown else head]
            lines += [f"{'* ' if self.markdown else '    '}{one_line(e)}" for e in examples[: self.most]]
            if len(examples) > self.most:
                lines.append(f"    … {len(examples) - self.most:,} more")
        counts = ", ".join(f"{n} {name}" for name, n in self.facts["outcomes"].items())
        return "\n".join([*lines, "", counts])

    def json(self) -> Any:
        """All of it, as the command line has it."""
        return self.facts


@AUDIT.verb("analyze", example="%nats audit analyze servers.zip", records="")
@click.argument("archive", required=False, type=FILE)
@flag("--max-examples", type=NUMBER, default="5", show_default=True, help="of each check show only so many")
@many("--skip", help="leave out this check: SERVER_007")
@flag("--load", type=FILE, help="show an analysis that was saved")
@flag("--save", type=FILE, help="save the analysis to this file")
@switch("--force", "-f", help="write over the file of --save")
@JSON
@switch("--markdown", help="as Markdown")
@switch("--verbose", help="accepted: everything that was found is there")
def analyze(
    context: Context, archive: Path | None, max_examples: int, skip: tuple[str, ...], load: Path | None,
    save: Path | None, force: bool, markdown: bool, verbose: bool,
) -> Analysis:  # fmt: skip
    """Look through an audit archive for trouble."""
    if (archive is None) == (load is None):
        raise CommandError(
            "analyze needs an archive, or an analysis with --load.", "Make one: %nats audit gather"
        )
    if save is not None and save.exists() and not force:
        raise CommandError(f"{save} is there already.", "Write over it: -f")
    left_out = {code.upper() for code in several(skip)}
    if unknown := left_out - {check.code for check in CHECKS}:
        raise CommandError(
            f"There is no check {one_line(min(unknown), 40)}.", "See them all: %nats audit checks"
        )
    problems = context.problems
    facts = _loaded(load) if load is not None else _analysed(Capture(archive or Path()), left_out, problems)
    if save is not None:
        write(save, json.dumps(facts, indent=2) + "\n")
    return Analysis(facts, max_examples, markdown)


def _loaded(path: Path) -> dict[str, Any]:
    hint = "Make one: %nats audit analyze ARCHIVE --save FILE"
    try:
        facts = read_json(path)
        if facts["type"] == "io.nats.audit.v1.analysis" and isinstance(facts["checks"], list):
            Analysis(facts, sys.maxsize, False).text()  # fails here, not when shown, if a field is missing
            return dict(facts)
    except OSError as e:
        raise CommandError(f"{path} cannot be read: {e.strerror}.", "Check the name of the file.") from None
    except LimitError as e:
        raise CommandError(f"{path} cannot be read: {e}.", hint) from None
    except (ValueError, KeyError, TypeError, AttributeError):
        pass
    raise CommandError(f"{path} is no saved analysis.", hint)


def _analysed(archive: Capture, left_out: set[str], problems: list[str]) -> dict[str, Any]:
    """Run the checks, and add a sentence to `problems` for each answer or check that had to be skipped."""
    results = [_result(check, archive, problems) for check in CHECKS if check.code not in left_out]
    about = archive.about
    problems += archive.problems
    return {
        "type": "io.nats.audit.v1.analysis",
        "time": about.get("capture_timestamp", ""),
        "metadata": about,
        "skipped_checks": sorted(left_out),
        "skipped_suites": [],
        "checks": results,
        "outcomes": {name: sum(r["outcome_string"] == name for r in results) for name in _OUTCOMES},
    }


def _result(check: Check, archive: Capture, problems: list[str]) -> dict[str, Any]:
    try:
        found = list(check.look(archive, check.limits))
        worst = {how for how, _ in found}
        outcome = FAIL if FAIL in worst else WARN if worst else "PASS"
    except NoData:
        found, outcome = [], "SKIP"
    except (LookupError, TypeError, AttributeError, ValueError):
        problems.append(f"{check.code} was skipped: an answer in {archive.path} lacks what it needs.")
        found, outcome = [], "SKIP"
    examples = {"examples": [what for _, what in found]} if found else {}
    return {
        "check": check.facts(),
        "outcome": _OUTCOMES.index(outcome),
        "outcome_string": outcome,
        "examples": examples,
    }


@AUDIT.verb("checks", "ls", example="%nats audit checks", records="")
def checks(context: Context) -> Rows:
    """List what `audit analyze` looks for."""
    rows = [
        [
            c.suite,
            c.code,
            c.description,
            ", ".join(f"{k} ({v:g}{c.units})" for k, v in sorted(c.limits.items())),
        ]
        for c in CHECKS
    ]
    return Rows("Audit Checks", ["Suite", "Code", "Description", "Limits"], rows, [c.facts() for c in CHECKS])
