"""`%natslab doctor` and `sample`: report a NATS's problems, and find subjects without subscribers."""

from __future__ import annotations

import asyncio
import copy
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

import click
import msgspec

from natslab import frontend
from natslab._util.escaping import one_line
from natslab._util.plugins import list_broken_plugins
from natslab._util.text import join_names
from natslab.clients.subject import check_subject
from natslab.commands import doctor as machine
from natslab.commands.audit.snapshot import diagnose_archive, is_archive
from natslab.commands.common import stored_context
from natslab.commands.common.context import Context
from natslab.commands.common.flags import COUNT, DURATION, flag, multi_flag, switch
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Rows
from natslab.commands.diagnose.doctor_result import EXIT_UNKNOWN, Diagnosis
from natslab.commands.diagnose.explain import read_logs
from natslab.commands.diagnose.explain_results import LogReport
from natslab.commands.diagnose.next_commands import SAMPLE_LINE, add_target_flags
from natslab.commands.lab.attach import READ_ONLY_HELP, TARGET_FLAGS, connect_external
from natslab.course.commands.lessons import lesson_folder
from natslab.errors import ClientError, CommandError, NatslabError
from natslab.loop import run
from natslab.operations.doctor.findings import connections_line
from natslab.operations.doctor.reports import Sample
from natslab.operations.survey import sample as sampling
from natslab.operations.survey.observer import Observer
from natslab.operations.survey.source import POLL_INTERVAL, SECOND_POLL_DELAY, Survey
from natslab.tape.overview import Overview
from natslab.views.overview.summary import COLUMNS, finding_cells

_MAX_WAIT = 600.0  # seconds


@NATSLAB.verb("doctor", example="%natslab doctor", records="", help=READ_ONLY_HELP)
@TARGET_FLAGS
@flag(
    "--wait",
    type=DURATION,
    help="observe for this long before reporting (default: 10s if a system is specified)",
)
@switch("--sample", help=f"also sample the traffic, as %natslab sample -f does; {sampling.SIDE_EFFECT}")
@multi_flag("--subject", help="sample the traffic on this subject, such as 'orders.>'; implies --sample")
@multi_flag("--log", metavar="FILE", help="also report the problems in this log file, as explain does")
@switch("--json", help="show the result as JSON")
def doctor(
    context: Context,
    /,
    target: str | None,
    wait: float | None,
    sample: bool,
    subject: tuple[str, ...],
    log: tuple[str, ...],
    **flags: Any,
) -> Diagnosis:
    """Diagnose problems in the NATS system that you specify, or in the one you have attached to.

    The URL can be that of an HTTP monitoring port, such as http://HOST:8222, which needs no login. Instead
    of a URL or context, you can give the zip file from `audit gather`, which needs no connection.
    With no system and no file, this machine and the lab are checked. In a terminal, the exit status is 0 if
    no problem was found, 2 if there is one, and 1 if the health cannot be determined.

    With --wait or --sample but no address, NATS_URL or the selected context is used. If no sample can be
    taken, the exit status is at least 1.
    """
    if not log:
        return _diagnose(context, target, wait, sample, subject, flags)
    report = LogReport(read_logs(log, context.problems), lesson_folder())
    has_system = target or wait is not None or sample or subject or any(flags.values())
    diagnosis = Diagnosis(None, [])
    try:
        if has_system or context.session.lab or context.session.attached:
            diagnosis = _diagnose(context, target, wait, sample, subject, flags)
    except ClientError as e:  # the log may say why no server is left
        diagnosis.warn(f"Only the log was checked. {e.what} {e.hint}".strip())
        diagnosis.exits(EXIT_UNKNOWN)
    diagnosis.add_log(report)
    return diagnosis


def _diagnose(
    context: Context,
    target: str | None,
    wait: float | None,
    sample: bool,
    subject: tuple[str, ...],
    flags: dict[str, Any],
) -> Diagnosis:
    """Return the diagnosis of an archive, a live system or this machine, for the arguments of `doctor`."""
    if target and target not in stored_context.list_names() and is_archive(target):
        _reject_live_flags({"wait": wait is not None, "sample": sample, "subject": subject, **flags})
        overview, captured = diagnose_archive(Path(os.path.expanduser(target)))
        return Diagnosis(overview, [], captured=captured)
    for pattern in subject:
        check_subject(pattern, wildcards=True)
    sample = sample or bool(subject)
    if not 0 <= (wait or 0) <= _MAX_WAIT:
        raise CommandError(
            "--wait must be between 0s and 10m.", "To monitor a system continuously, use %natslab attach"
        )
    # Without a lab to watch, use the environment's NATS: a cron job must not mistake a healthy machine for a
    # healthy NATS.
    by_environment = (wait is not None or sample) and not (context.session.lab or context.session.attached)
    if target or any(flags.values()) or by_environment:
        with connect_external(target, None, POLL_INTERVAL, flags) as attached:
            failure = _try_sample(lambda: attached.sample(*subject, force=True)) if sample else ""
            overview = _watch_with_progress(attached.survey, SECOND_POLL_DELAY if wait is None else wait)
            overview = _with_sample_advice(overview, attached.survey, failure)
            for finding in overview.findings:
                finding.line = add_target_flags(finding.line, attached)
            diagnosis = Diagnosis(overview, [], attached.survey.latest.observed_for)
            diagnosis.add_target_flags = lambda line: add_target_flags(line, attached)
            return diagnosis
    limits = sampling.DEFAULT_COUNT, sampling.DEFAULT_SECONDS
    failure = _try_sample(lambda: _take_sample(context, subject, *limits, force=True)) if sample else ""
    checks = [] if context.session.remote else machine.check_requirements()
    survey = context.session.target().survey if context.session.remote or context.session.lab else None
    if survey is None:
        diagnosis = Diagnosis(None, checks)
        diagnosis.warn(*(failure.message for failure in list_broken_plugins()))
        return diagnosis
    overview = _with_sample_advice(_watch_with_progress(survey, wait or 0), survey, failure)
    return Diagnosis(overview, checks, survey.latest.observed_for)


def _reject_live_flags(values: dict[str, Any]) -> None:
    """Raise CommandError if any of these parameters of `doctor`, which need a live system, has a value."""
    names = [param.opts[0] for param in NATSLAB.commands["doctor"].params if values.get(param.name or "")]
    if names:
        raise CommandError(
            f"{join_names(names)} cannot be used with an archive, because natslab connects to no server.",
            "Give only the file, or replace it with the URL or context of the live system.",
        )


def _try_sample(take: Callable[[], Sample]) -> str:
    """Take a sample; return "" or, so that the diagnosis can continue, why it failed and what to do."""
    try:
        take()
    except NatslabError as e:
        hint = e.hint.replace(f"{SAMPLE_LINE} ", "--subject ")
        return f"No sample was taken. {e.what} {hint if '%natslab doctor' not in hint else ''}".strip()
    return ""


def _with_sample_advice(overview: Overview, survey: Survey, failure: str) -> Overview:
    """Return a copy of `overview` that reports a failed sample, and suggests none that would fail."""
    poll, findings = survey.latest, []
    for finding in map(copy.copy, overview.findings):
        if finding.line == SAMPLE_LINE:
            obstacle = sampling.explain_obstacle(survey.account, poll) if survey.account else ""
            if failure or obstacle:
                finding.line = connections_line(poll)
                finding.advice += f" A sample with --subject would show its subjects. {obstacle}".rstrip()
        elif finding.rule == "never answered" and finding.level == "note" and poll.sample:
            finding.advice += " The sample saw no request from it. To sample other subjects, add --subject."
        findings.append(finding)
    gaps = [*overview.gaps, failure] if failure else overview.gaps
    return msgspec.structs.replace(
        overview, findings=findings, gaps=gaps, complete=overview.complete and not failure
    )


def _watch_with_progress(survey: Survey, wait: float) -> Overview:
    """Poll the NATS for `wait` seconds while showing progress, and return its overview. Blocks."""
    progress = frontend.Progress()
    return progress.run(_watch(survey, wait, progress.update))


async def _watch(survey: Survey, wait: float, on_progress: Callable[[str], None]) -> Overview:
    """Poll for `wait` seconds, and once more when pending findings are due; return the overview.

    With `wait` 0 it polls once, and is incomplete if it suspects a problem.
    `on_progress` is called with what it is waiting for.
    """
    on_progress("for more monitoring data to detect changes")
    remaining = wait
    await survey.poll(max_age=1.0 if wait else 0.0)
    while remaining > 0:
        await asyncio.sleep(min(remaining, SECOND_POLL_DELAY))
        await survey.poll()
        remaining -= SECOND_POLL_DELAY
    if wait and survey.engine.pending:
        on_progress("to see whether a possible problem persists")
        await asyncio.sleep(survey.engine.pending)
        await survey.poll()
    if not wait and (suspected := survey.engine.suspected):
        rules = join_names(list(dict.fromkeys(finding.rule for finding in suspected)))
        gap = f"One poll cannot confirm a possible problem ({rules}). To check it, use --wait 10s."
        return msgspec.structs.replace(survey.overview, gaps=[*survey.overview.gaps, gap], complete=False)
    return survey.overview


@NATSLAB.verb("sample", example="%natslab sample 'orders.>' --wait 2s", records="")
@click.argument("subjects", nargs=-1)
@flag(
    "--count",
    type=COUNT,
    default=sampling.DEFAULT_COUNT,
    show_default=True,
    help="maximum number of messages to sample",
)
@flag("--wait", type=DURATION, default="10s", show_default=True, help="maximum time to sample")
@switch("--force", "-f", help="sample an attached system")
def sample(context: Context, subjects: tuple[str, ...], count: int, wait: float, force: bool) -> Rows:
    """Sample traffic to find subjects without subscribers, likely subject typos and unanswered requests.

    If no subjects are given, the command takes the first token of each subscription and stream subject, and
    subscribes to every subject that starts with one of those tokens. If there are none, it subscribes to all
    subjects, unless that could disturb a consumer. Payloads are discarded without being read. While sampling
    is in progress, a request that has no other subscriber times out instead of failing with "no responders".
    On an attached system, the command therefore needs -f.

    A sample misses rare subjects, and reports a subject as unsubscribed if all its subscribers are in other
    accounts. A typo is a difference of at most two characters. Subscribing to everything needs the system
    account or $G, no leafnode connection, no consumer in this account and, outside $G, no pull consumer in
    another.
    """
    for subject in subjects:
        check_subject(subject, wildcards=True)
    taken = _take_sample(context, subjects, count, wait, force=force)
    findings = [
        f
        for f in context.session.target().survey.overview.findings
        if f.kind == "subject" or f.rule == "never answered"
    ]
    patterns = one_line(join_names(taken.patterns))
    empty = (
        f"Every subject published on {patterns} has a subscriber."
        if taken.counts
        else f"Nothing was published on {patterns}."
    )
    entries = [
        {"subject": s, "messages": n, "heard": s not in taken.unsubscribed}
        for s, n in sorted(taken.counts.items())
    ]
    return Rows(
        f"Sampled {patterns}." if findings else "",
        COLUMNS,
        [finding_cells(finding) for finding in findings],
        entries,
        empty,
    )


def _take_sample(
    context: Context, subjects: tuple[str, ...], count: int, seconds: float, *, force: bool
) -> Sample:
    """Sample the target's traffic on `subjects` for up to `count` messages or `seconds`, and return it.

    Blocks, and subscribes meanwhile: in a lab on a temporary connection. The survey keeps the sample for its
    findings.
    """
    if (attached := context.session.remote) is not None:
        return attached.sample(*subjects, count=count, seconds=seconds, force=force)
    survey = context.lab.survey

    async def take() -> Sample:
        """Sample the lab's traffic on a temporary connection, and return the Sample."""
        observer = Observer(await context.connect("natslab sample"))
        try:
            await observer.start(system=False)
            return await survey.sample(observer, subjects, count, seconds)
        finally:
            await observer.client.close()

    return run(context.session.bind(None, take()))
