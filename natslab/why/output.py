"""Explain the errors in a program's output. A client raises some without sending anything.

A snippet puts them on the tape as a `RunReport`, so that `why` and a recording have them too.
"""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterator
from dataclasses import replace

import msgspec

from natslab._util.redaction import redact
from natslab.explain.catalogue import Entry, load_entries, load_group
from natslab.explain.matching import Match, find_entries, is_common_text, narrow_by_calls
from natslab.explain.tracebacks import attach_calls
from natslab.tape.observations.observation import clip
from natslab.tape.observations.texts.kinds import ROUTINE, SURPRISE
from natslab.why.history import Finding, History
from natslab.why.remedies import REMEDIES, build_remedy

REPORT = "run report"  # the `what` of its Snap
MAX_LINES = 500  # of the output's beginning, and of its end
MAX_ERRORS = 3

_DROPS = "client-slow-consumer"
_REFUSALS = ("rejected", "conflict", "key exists")
_TIMEOUTS = ("timeout", "slow reply", "empty fetch", "no_ack", "election")
_MISSING_KEYS = ("key missing", "key elsewhere")
_CAUSES_ON_TAPE = {"no-stream-response": ("no responders", "no stream")}
#: The errors of a lookup -> the server's code
_LOOKUPS = {"10059": "10059", "bucket-not-found": "10059", "10014": "10014"}
_REQUEST = re.compile(r"H?PUB \S+\.API\.((?:STREAM|CONSUMER)\.\S+) (\S+) ")
_DELETIONS = ("STREAM.DELETE.", "CONSUMER.DELETE.")  # they only make sure of a fresh start
_REFUSAL = re.compile(r'(?s)H?MSG (\S+) .*"err_code": ?(\d+)')
_FAILURE = re.compile(r"(?i)\berr\b|error|exception|fail|fatal|panic|nats:")
_SUBJECT = re.compile(r'(?:subject: |subscription on ")([^\s",]{1,200})')  # in nats-py and nats.go


class OutputError(msgspec.Struct):
    """An error in a program's output: the `name` of its entry in the catalogue, and any subject it names."""

    name: str
    text: str
    subject: str = ""

    @property
    def is_timeout(self) -> bool:
        """Whether it only says that a wait has ended."""
        entry = load_entries().get(self.name)
        return entry is not None and not {"timeout", "pull-no-messages"}.isdisjoint(
            (self.name, *entry.narrows)
        )


class Pitfall(msgspec.Struct):
    """A finding that needs a program's code. It has the step `n`, or 0 for none."""

    topic: str
    sentence: str
    cause: str
    n: int
    rank: int


class RunReport(msgspec.Struct, omit_defaults=True):
    """The Snap REPORT, at position `n`. The last of the `errors` has ended a run with a positive `code`."""

    client: str
    code: int | None = None
    errors: list[OutputError] = []
    pitfalls: list[Pitfall] = []
    n: int = 0

    @property
    def ending(self) -> OutputError | None:
        """The error with which the program has failed, if any."""
        return self.errors[-1] if self.errors and (self.code or 0) > 0 else None

    @property
    def has_timeout(self) -> bool:
        """Whether the program has printed a timeout error."""
        return any(error.is_timeout for error in self.errors)

    @property
    def has_timed_out(self) -> bool:
        """Whether the program has failed with a timeout."""
        return self.ending is not None and self.ending.is_timeout

    def covers(self, history: History, finding: Finding) -> bool:
        """Return whether a finding is about this run of the program."""
        start, end = history.find_run(self.client, self.n)
        programs = {history.find_names(each, finding.n).program for each in finding.clients} or {self.client}
        return self.client in programs and (not finding.n or start < finding.n < end)


def read_errors(output: str, language: str = "") -> list[OutputError]:
    """Return one error of each kind in a program's output, in the order of their last occurrences."""
    if language == "java":  # its client raises exceptions, and has this prefix only for ordinary events
        output = re.sub(r"\bnats: [a-z ]+", "", output)
    errors: dict[str, OutputError] = {}
    for entry, text, line in _find_errors(output):
        subject = _SUBJECT.search(line) if entry.name == _DROPS else None
        errors.pop(entry.name, None)
        errors[entry.name] = OutputError(entry.name, clip(redact(text), 120), subject[1] if subject else "")
    return list(errors.values())


def list_reports(history: History) -> list[RunReport]:
    """Return the latest report of each run after `since`."""
    reports = {}
    for event in history.list_snaps(REPORT):
        with contextlib.suppress(msgspec.ValidationError):
            report = msgspec.convert(event.data | {"n": event.n}, RunReport)
            if (start := history.find_run(report.client, event.n)[0]) >= history.since:
                reports[report.client, start] = report
    return list(reports.values())


def add_reports(history: History, findings: list[Finding]) -> list[Finding]:
    """Return the findings, preceded by what the runs' reports add to them."""
    added: dict[Finding, None] = {}
    for report in list_reports(history):
        start, end = history.find_run(report.client, report.n)
        own = [each for each in findings if start < each.n < end]
        if report.ending and report.ending.name == "key-not-found":
            missing = [each for each in own if each.topic in _MISSING_KEYS]
            findings = [replace(each, rank=SURPRISE) if each in missing else each for each in findings]
        errors = sorted(_explain_errors(history, report, own), key=lambda each: -each.rank)
        added |= dict.fromkeys(errors[:MAX_ERRORS])
        for each in report.pitfalls:
            if each.topic not in {finding.topic for finding in own}:
                remedy = remedy._replace(view="") if (remedy := REMEDIES.get(each.topic)) else None
                fields = each.topic, each.sentence, each.cause, each.n, each.rank
                added[Finding(*fields, clients=(report.client,), remedy=remedy)] = None
    return [*added, *findings]


def _explain_errors(history: History, report: RunReport, findings: list[Finding]) -> Iterator[Finding]:
    """Yield the errors of a run that its other `findings` do not explain, the ending first."""
    start, end = history.find_run(report.client, report.n)
    observed = [each for each in history.observations if start < each.n < end]
    texts = [f"{each.sentence} {each.cause}" for each in findings if each.rank >= SURPRISE]
    texts += [each.cause for each in observed if each.kind == "request failed" and not report.ending]
    known = {match.entry.name for text in texts for match in find_entries(text, is_about_nats=True)}
    explained = {each.topic for each in findings if each.cause}
    for error in sorted(report.errors, key=lambda each: each is not report.ending):
        entry, is_ending = load_entries().get(error.name), error is report.ending
        if entry is None or entry.name in known or (entry.code and explained.intersection(_REFUSALS)):
            continue
        if entry.name == "key-not-found" and explained.intersection(_MISSING_KEYS):
            continue
        if entry.name in _LOOKUPS and not is_ending and _has_created(history, report, _LOOKUPS[entry.name]):
            continue  # the program has looked whether it had to create it
        remedy = build_remedy(entry)
        is_survived = report.code is not None and not is_ending and entry.name != _DROPS
        causes = _TIMEOUTS if error.is_timeout else _CAUSES_ON_TAPE.get(entry.name, ())
        if is_survived or explained.intersection(causes):  # the tape knows better than a list of usual causes
            remedy = remedy._replace(advice="")
        rank = SURPRISE if is_ending or (entry.level == "problem" and not error.is_timeout) else ROUTINE
        sentence = f"The output of {clip(report.client)} has the error “{error.text}”."
        subjects = (error.subject,) * bool(error.subject)
        # Workers time out all day, and the catalogue's text on a timeout says what to do about it.
        cause = "" if error.is_timeout and not is_ending else entry.means
        yield Finding("error", sentence, cause, 0, rank, subjects, (report.client,), remedy=remedy)


def _has_created(history: History, report: RunReport, code: str) -> bool:
    """Return whether a run has created a stream or consumer, and each one that it is known to have missed."""
    start, end = history.find_run(report.client, report.n)
    created = [
        {each.stream.partition("@")[0], each.consumer} - {""}
        for each in history.observations
        if start < each.n < end and each.kind == "created" and bool(each.consumer) == (code == "10014")
    ]
    requests: dict[str, list[str]] = {}  # the tokens of their subjects, by reply subject
    for frame in history.list_snaps("frame"):
        client = str(frame.data.get("client"))
        if not start < frame.n < end or history.find_names(client, frame.n).program != report.client:
            continue
        text = str(frame.data.get("text"))
        if (request := _REQUEST.match(text)) and not request[1].startswith(_DELETIONS):
            requests[request[2]] = request[1].split(".")[2:]
        elif (refusal := _REFUSAL.match(text)) and refusal[2] == code:
            requested = requests.get(refusal[1])
            if requested and not any(names.issubset(requested) for names in created):
                return False
    return bool(created)


def _find_errors(output: str) -> Iterator[tuple[Entry, str, str]]:
    """Yield the catalogue's entry, the text and the line of each error, in the output's order."""
    lines = output.splitlines()
    del lines[MAX_LINES:-MAX_LINES]
    for line, calls in attach_calls(line[:1000] for line in lines):
        if line.startswith(("natslab:", "  ")):  # or a traceback's source line
            continue
        matches = [match for match in find_entries(line) if _is_client_error(match.entry, line)]
        if calls and line == "TimeoutError":  # nats-py lets asyncio's own error through
            matches = [Match(load_entries()["timeout"], 0, len(line))]
        for entry, start, end in narrow_by_calls(matches, calls):
            text = line[start:end]
            is_open = text.count("(") > text.count(")") and line.startswith(")", end)
            yield entry, f"{text})" if is_open else text, line


def _is_client_error(entry: Entry, line: str) -> bool:
    """Return False if the line's words may be the program's own, such as its progress or its own crash."""
    if entry.code or not is_common_text(entry, line):
        return True
    is_from_server = any(entry.name in load_group(group) for group in ("server", "storage"))
    return not is_from_server and bool(_FAILURE.search(line))
