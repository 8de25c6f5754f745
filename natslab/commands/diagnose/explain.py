"""`%natslab explain`: explain an error message, an error code or a log."""

from __future__ import annotations

import contextlib
import os
import re
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import IO

import click

from natslab._util.escaping import one_line
from natslab.commands.common.context import Context
from natslab.commands.common.flags import JSON, switch
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Result
from natslab.commands.diagnose.error_codes import look_up_code
from natslab.commands.diagnose.explain_results import Explained, LogReport, Unexplained
from natslab.course.commands.lessons import lesson_folder
from natslab.course.lessons.search import search
from natslab.errors import CommandError
from natslab.explain.catalogue import load_entries
from natslab.explain.log_lines import mask_secrets, parse_server_line
from natslab.explain.log_summary import SHORT_LOG, LogSummary
from natslab.explain.matching import find_entries, mentions_nats
from natslab.explain.reading import MAX_LINE, UnreadableError, read_lines, split_lines

STDIN = "-"
_SEARCH_HITS = 3
_LOG_NAME = re.compile(r"[^\s:]*\.(?:log|txt|out|gz|bz2|xz|json)(?:[.-]\d+)?|(?:\.{0,2}|~)/[^\s:]+")
#: Where a server's line begins in a paste that has lost its line ends.
_JOINED_LINE = re.compile(r"(?<=\S) (?=\[\d+\] \d{4}/\d\d/\d\d )")
#: Signs of a program's error, which shares only incidental words with the lessons.
_PROGRAM_OUTPUT = re.compile(
    r'\w(?:Error|Exception)\b|\b(?:nats|nats-server|[Ee]rror|ERROR|panic): |\{"|-ERR '
)
_UNREAD = (
    f"it has several log lines on one line, or one that begins after {MAX_LINE:,} characters. "
    "Export it as plain text, with each on a line of its own."
)


@NATSLAB.verb(
    "explain",
    example='%natslab explain "nats: no responders available for request"',
    records="",
    takes_body=True,
)
@click.argument("code", nargs=-1, metavar="[CODE|TEXT|FILE]...")
@switch("--all", "is_complete", help="explain everything in a log, not only the first problems")
@JSON
def explain(context: Context, code: tuple[str, ...], is_complete: bool) -> Result:
    """Explain an error message, a JetStream error code, or the problems in log files.

    Put a message in double quotes, or paste it into the body of a %%natslab explain cell. Files may be
    compressed, and - stands for standard input. It needs no lab and no network.
    """
    if code and context.body:
        raise CommandError(
            "There is both an argument and a cell body to explain.", "Explain them in separate cells."
        )
    return explain_words(code, lesson_folder(), context.problems, context.body or "", is_complete=is_complete)


def explain_words(
    words: Sequence[str], folder: Path, problems: list[str], body: str = "", *, is_complete: bool = False
) -> Result:
    """Explain the files that `words` name, or else their text or `body`. Raises CommandError.

    `folder` has the lessons to link to. Files that cannot be read to their end are described in `problems`.
    """
    text = body or " ".join(words)
    if not text.strip():
        raise CommandError(
            "There is nothing to explain.",
            "Enter an error message in double quotes, or the name of a log file.",
        )
    if not _are_files(words) or (text.isdigit() and not os.path.isfile(text)):
        return _explain_text(text, folder, problems, is_complete=is_complete)
    summary = read_logs(words, problems)
    report = LogReport(summary, folder, is_complete=is_complete)
    if summary.lines <= SHORT_LOG and not (summary.server_lines or report.problems or report.remarks):
        # These lines are a message that the user asks about, which a log's rules would hide.
        result = _explain_text("\n".join(summary.opening), folder, [], is_complete=is_complete)
        if isinstance(result, Explained):
            result.report = report
            return result
    return report


def _explain_text(text: str, folder: Path, problems: list[str], *, is_complete: bool) -> Result:
    """Explain a code, an entry's name, a message or a pasted log. Raises CommandError for an unknown code."""
    if re.fullmatch(r"\d+", text.strip()) and text.strip() != "503":
        return Explained([look_up_code(text.strip())], folder)
    if entry := load_entries().get(text.strip()):
        return Explained([entry], folder)
    lines = split_lines(text if "\n" in text.strip() else _JOINED_LINE.sub("\n", text))
    # A single line was chosen by the user, so a general phrase in it is worth explaining, with a caveat.
    is_single = "\n" not in text.strip()
    is_log = any(map(parse_server_line, lines))  # which may be mixed with any other software's
    summary = LogSummary(is_about_nats=not is_log and (is_single or mentions_nats(text)))
    summary.add(lines)
    if summary.unread:
        problems.append(f"The text was read only in part: {_UNREAD}")
    if summary.server_lines > 1:
        return LogReport(summary, folder, is_complete=is_complete)
    entries = dict.fromkeys(entry for group in summary.groups for entry in group.entries)
    if not entries:
        is_question = is_single and not is_log and not _PROGRAM_OUTPUT.search(text)
        hits = search(mask_secrets(text[-2000:]), folder, _SEARCH_HITS, problems) if is_question else []
        return Unexplained(hits, folder)
    result = Explained(list(entries), folder, summary.unrecognised)
    if is_single and not summary.server_lines and not find_entries(text[:MAX_LINE]):
        result.caveat = "Other software prints this too. If it came from NATS:"
    return result


def read_logs(names: Sequence[str], problems: list[str]) -> LogSummary:
    """Return the summary of log files, and describe in `problems` those that cannot be read to their end.

    Raises CommandError if nothing could be read.
    """
    summary, failures, hint = LogSummary(), [], "Specify a log that is plain text."
    names = list(dict.fromkeys(names))
    for name in names:
        label = "standard input" if name == STDIN else one_line(name)
        before, unread = summary.lines, summary.unread
        errors: list[Exception] = []
        summary.add(_read(name, errors), name if len(names) > 1 else "")
        if errors:
            extent = "cannot be read" if summary.lines == before else "was read only in part"
            failures.append(f"{label} {extent}: {getattr(errors[0], 'strerror', None) or errors[0]}.")
        elif summary.lines == before:
            failures.append(f"{label} is empty.")
            hint = "nats-server logs to standard error, so save its output with 2>&1."
        elif summary.unread > unread:
            failures.append(f"{label} was read only in part: {_UNREAD}")
    if not summary.lines:
        raise CommandError(" ".join(failures), hint)
    problems += failures
    return summary


def _read(name: str, errors: list[Exception]) -> Iterator[str]:
    """Yield a log's lines as far as it can be read, and add to `errors` the one that ended it."""
    try:
        with _open(name) as source:
            for lines in read_lines(source):
                yield from lines
    except (OSError, UnreadableError) as e:
        errors.append(e)


def _are_files(words: Sequence[str]) -> bool:
    """Return whether the arguments are meant as files, and not as the words of a message."""
    exist = [word == STDIN or os.path.exists(os.path.expanduser(word)) for word in words]
    return bool(words) and all(
        exists or _LOG_NAME.fullmatch(word) for exists, word in zip(exist, words, strict=True)
    )


def _open(name: str) -> contextlib.AbstractContextManager[IO[bytes]]:
    """Open a log, or standard input. Raises OSError, and CommandError in a notebook."""
    if name != STDIN:
        return open(os.path.expanduser(name), "rb")
    is_kernel = "IPython" in sys.modules and hasattr(sys.modules["IPython"].get_ipython(), "kernel")
    if is_kernel or not hasattr(sys.stdin, "buffer"):
        raise CommandError(
            "There is no standard input here.", "In a notebook, paste the log into a %%natslab explain cell."
        )
    return contextlib.nullcontext(sys.stdin.buffer)
