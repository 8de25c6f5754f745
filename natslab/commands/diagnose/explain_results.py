"""The results of `explain`: entries of the catalogue, the report on a log, or a search for unknown text."""

from __future__ import annotations

import html
import re
import textwrap
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from natslab._util.escaping import escape_text
from natslab._util.text import join_names, natural_key
from natslab.commands.common.results import Result, cli_count, wrap_html
from natslab.commands.common.terminal_wording import for_terminal
from natslab.course.commands.search import SearchResults, link_to_section
from natslab.course.lessons import lessons
from natslab.course.lessons.search import Hit
from natslab.explain.catalogue import Entry, find_lesson
from natslab.explain.log_groups import MAX_NAMES, Group
from natslab.explain.log_lines import mask_secrets
from natslab.explain.log_summary import MAX_GROUPS, SHORT_LOG, LogSummary

_NEEDS_SYSTEM = re.compile("%nats server (?!passwd|check credential|check connection|mapping)")
_BACKTICKS = re.compile("`([^`]+)`")
_WIDTH = 110  # characters of a line of text
_EXPLAINED = 5  # problems and notes of a log that are explained in full, without --all
_UNRECOGNISED = 20  # kinds of unrecognised lines that are listed, without --all
_NAMES = 4  # servers or streams that are named


class Line(NamedTuple):
    """One paragraph of a result.

    It is a "heading", "text", "explanation" or "item" from the catalogue, "command", "quote" or "footer".
    """

    kind: str
    text: str
    label: str = ""  # precedes the text
    link: str = ""  # HTML that replaces the text


class Document(Result):
    """A result that consists of Lines, shown as wrapped text or as HTML."""

    def lines(self) -> list[Line]:
        """Return the content. Subclasses implement this."""
        raise NotImplementedError

    def text(self) -> str:
        """Return the lines, indented below their headings."""
        return format_text(self.lines())

    def terminal(self) -> str:
        """Return the text with natslab's own sentences and commands reworded for a terminal."""
        lines = self.lines()
        return format_text(
            [line if line.kind == "quote" else line._replace(text=for_terminal(line.text)) for line in lines]
        )

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> dict[str, str]:
        """Return Jupyter's MIME bundle: plain text, and without --json HTML."""
        bundle = super()._repr_mimebundle_(include, exclude)
        if not self.shown_as_json:
            bundle["text/html"] = format_html([*self.lines(), *(Line("text", note) for note in self.aside())])
        return bundle


class Explained(Document):
    """The `entries` that explain a message. `.code`, `.means` and `.do` are those of the first."""

    def __init__(self, entries: list[Entry], folder: Path, unrecognised: Sequence[Group] = ()) -> None:
        super().__init__()
        self.caveat = ""  # precedes the entries
        self.report: LogReport | None = None  # if the message came from a file, whose JSON has those fields
        self.entries, self._folder, self._unrecognised = entries, folder, unrecognised
        self.code, self.means, self.do = entries[0].code, entries[0].means, entries[0].do
        self.facts = {"code": self.code, "means": self.means, "do": self.do}

    def __getitem__(self, name: str) -> Any:
        return self.facts[name]

    def lines(self) -> list[Line]:
        """Return each entry's heading and explanation, then the errors that were not recognised."""
        explanations = [
            line
            for entry in self.entries
            for line in (Line("heading", entry.heading), *_explain_entry(entry, self._folder))
        ]
        caveat = [Line("text", self.caveat)] if self.caveat else []
        return [*caveat, *explanations, *_list_unrecognised(self._unrecognised, _UNRECOGNISED)]

    def json(self) -> Any:
        """Return the first entry's "code", "means" and "do", all "entries", and the "unrecognised" errors."""
        unrecognised = [_describe_group(group) for group in self._unrecognised]
        return {
            **(self.report.json() if self.report else {}),
            **self.facts,
            "entries": list(map(_describe_entry, self.entries)),
            "unrecognised": unrecognised,
        }


class Unexplained(SearchResults):
    """The lessons that the search finds for a text that the catalogue lacks. The exit status is 1."""

    def __init__(self, hits: list[Hit], folder: Path) -> None:
        super().__init__("", hits, folder)
        self.entries: list[Entry] = []
        self.exits(1)

    def _introduce(self) -> str:
        """Return the sentences that precede the hits."""
        return "natslab does not recognise this text. " + (
            "These lessons have similar words, but may be about something else:"
            if self.hits
            else "Paste the whole error message with its traceback, or the server's log from that time."
        )

    def text(self) -> str:
        """Return that the text is not known, and the hits."""
        return "\n\n".join([self._introduce(), *([super().text()] if self.hits else [])])

    def json(self) -> Any:
        """Return no "entries", and the hits as "search"."""
        return {"entries": [], "search": super().json()}

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> dict[str, str]:
        """Return the search's MIME bundle, with the introduction before its HTML."""
        bundle = super()._repr_mimebundle_(include, exclude)
        if "text/html" in bundle:
            bundle["text/html"] = format_html([Line("text", self._introduce())]) + bundle["text/html"]
        return bundle


class LogReport(Document):
    """The report on a log. `problems`, `remarks` (the notes) and `unrecognised` are lists of Groups.

    `gaps` has a sentence for each thing that the log lacks for a reliable verdict.
    """

    def __init__(self, summary: LogSummary, folder: Path, *, is_complete: bool = False) -> None:
        super().__init__()
        self._summary, self._folder, self._is_complete = summary, folder, is_complete
        #: Directs a suggested command at the system that the doctor has checked, if there is one.
        self.add_target_flags: Callable[[str], str] | None = None
        groups = summary.groups
        self.problems = [group for group in groups if group.level == "problem"]
        self.remarks = [group for group in groups if group.level == "note"]
        self.unrecognised = summary.unrecognised
        self.has_unknown_fatal = summary.has_unknown_fatal
        self.gaps = list(_list_gaps(summary, groups))
        if not (summary.server_lines or groups or self.unrecognised):
            self.exits(1)

    @property
    def headline(self) -> str:
        """A sentence with the numbers of problems, notes, unrecognised warnings and lines."""
        summary = self._summary
        total = cli_count(summary.lines, "line")
        counts = [
            cli_count(len(groups), noun)
            for groups, noun in (
                (self.problems, "problem"),
                (self.remarks, "note"),
                (self.unrecognised, "unrecognised warning"),
            )
            if groups
        ]
        if not (counts or summary.server_lines):
            return (
                f"natslab found no server's log and no error that it knows in {total}. Pass such a log, "
                "or check the running system: %natslab doctor URL"
            )
        origin = f", {summary.server_lines:,} of them from nats-server" * (
            0 < summary.server_lines < summary.lines
        )
        if not counts and summary.unread:
            return f"natslab could read only part of {total} of log, and may have missed problems."
        nothing = "no problem that natslab knows" if summary.without_level else "no warning or error of NATS"
        return f"Found {join_names(counts) or nothing} in {total} of log{origin}."

    def lines(self) -> list[Line]:
        """Return the headline, the problems in the order in which they began, the notes, and the rest."""
        ordinary = [] if self._is_complete else [group for group in self.remarks if group.is_ordinary]
        groups = [group for group in (*self.problems, *self.remarks) if group not in ordinary]
        if (
            not groups and self._summary.lines <= SHORT_LOG
        ):  # then these are the lines that the user asks about
            groups, ordinary = ordinary, []
        lines, explained = [Line("text", text) for text in (self.headline, *self.gaps)], set[Entry]()
        for number, group in enumerate(groups):
            lines += self._explain_group(
                group, explained, is_in_full=self._is_complete or number < _EXPLAINED
            )
        if ordinary:
            lines.append(Line("heading", "Notes that healthy systems log too"))
            lines += [Line("item", _describe_occurrences(g), f"{g.entries[0].heading}.") for g in ordinary]
        lines += _list_unrecognised(self.unrecognised, MAX_GROUPS if self._is_complete else _UNRECOGNISED)
        if self._summary.unlisted:
            rest = cli_count(self._summary.unlisted, "more line")
            lines.append(Line("text", f"{rest} did not fit into these {MAX_GROUPS} kinds."))
        if ordinary or (len(groups) > _EXPLAINED and not self._is_complete):
            lines.append(
                Line("footer", "For the causes and next steps of everything above, use explain --all.")
            )
        return lines

    def _explain_group(self, group: Group, explained: set[Entry], *, is_in_full: bool) -> Iterator[Line]:
        """Yield a group's facts and those of its entries that are not yet in `explained`, and add them."""
        yield Line("heading", ": ".join(entry.heading for entry in group.entries), group.level.upper())
        yield Line("text", _describe_occurrences(group))
        yield Line("quote", group.example)
        for entry in (entry for entry in group.entries if entry not in explained):
            explained.add(entry)
            if not is_in_full:
                yield Line("explanation", entry.means)
                continue
            if entry is not group.entries[0]:
                yield Line("text", entry.heading, "The reason:")
            for line in _explain_entry(entry, self._folder):
                is_for_server = line.kind == "command" and line.text.startswith(("%nats ", "%js "))
                if self.add_target_flags and is_for_server:
                    yield line._replace(text=self.add_target_flags(line.text))
                elif not (self.add_target_flags and line.text.startswith("%natslab doctor")):  # that just ran
                    yield line

    def json(self) -> Any:
        """Return the counts of lines, the "problems", "notes" and "unrecognised", and the log's "gaps"."""
        return {
            "lines": self._summary.lines,
            "server_lines": self._summary.server_lines,
            "problems": list(map(_describe_group, self.problems)),
            "notes": list(map(_describe_group, self.remarks)),
            "unrecognised": list(map(_describe_group, self.unrecognised)),
            "unlisted_lines": self._summary.unlisted,
            "gaps": self.gaps,
        }


def format_text(lines: Sequence[Line]) -> str:
    """Return lines as text, indented below their headings. Commands and quotations are not wrapped."""
    parts, indent = [], ""
    for kind, text, label, _ in lines:
        text = escape_text(f"{label}  {text}" if kind == "heading" and label else f"{label} {text}".strip())
        if kind in ("heading", "footer"):
            parts += ["", text]
            indent = "  "
        elif kind in ("command", "quote"):
            parts.append(f"{indent}{text}" if label else f"{indent}> {text}")
        else:
            first, others = (f"{indent}- ", f"{indent}  ") if kind == "item" else (indent, indent)
            parts.append(
                textwrap.fill(
                    text, _WIDTH, initial_indent=first, subsequent_indent=others, break_on_hyphens=False
                )
            )
    return "\n".join(parts).strip("\n")


def format_html(lines: Sequence[Line]) -> str:
    """Return lines as HTML, with all text escaped."""
    parts = []
    for kind, text, label, link in lines:
        content, label = link or html.escape(escape_text(text)), html.escape(escape_text(label))
        if kind in ("item", "explanation"):
            content, label = (_BACKTICKS.sub(r"<code>\1</code>", part) for part in (content, label))
        if kind == "heading":
            parts.append(
                f'<p style="margin:1em 0 .3em"><strong>{label + " · " if label else ""}{content}</strong></p>'
            )
        elif kind == "item":
            parts.append(f'<ul style="margin:0"><li><em>{label}</em> {content}</li></ul>')
        else:
            content = (
                f'<code style="overflow-wrap:anywhere">{content}</code>'
                if kind in ("command", "quote")
                else content
            )
            parts.append(f'<p style="margin:{"1em" if kind == "footer" else ".3em"} 0">{label} {content}</p>')
    return wrap_html("".join(parts))


def _explain_entry(entry: Entry, folder: Path) -> Iterator[Line]:
    """Yield an entry's meaning, causes, advice, next command and lesson."""
    yield Line("explanation", entry.means)
    if entry.causes:
        yield Line("text", "Likely causes:" if len(entry.causes) > 1 else "Likely cause:")
        yield from (Line("item", check, cause) for cause, check in entry.causes)
    if entry.general_advice:
        yield Line("explanation", entry.general_advice, "What to do:")
    if entry.next:
        yield Line(
            "command",
            entry.next,
            "Next, as a system account user:" if _NEEDS_SYSTEM.match(entry.next) else "Next:",
        )
    if entry.lesson:
        file, section = find_lesson(entry.lesson, sorted(lessons.catalogue()))
        text = f'lesson {file[:2]}, "{section}"'
        link = link_to_section(folder, file, section, html.escape(text))
        yield Line("text", text, "Provoke it yourself:", link)


def _list_gaps(summary: LogSummary, groups: Sequence[Group]) -> Iterator[str]:
    """Yield what a log lacks for a reliable verdict, and how to supply it."""
    if summary.without_level:
        yield (
            "The server's lines have no level, so warnings that natslab does not know are not listed. "
            "To see them, use journalctl -p warning, or let the server log to a file."
        )
    if any(group.entries[0].ended_by and group.span and not group.span.first.seconds for group in groups):
        yield (
            "Lines have no time, so natslab assumed that the oldest comes first. It cannot tell how long a "
            "problem lasted, or whether it ended in another file. Set logtime: true, or export the log with "
            "its times."
        )
    if any(summary.has_lost_track(group) and not group.has_ended for group in groups):
        yield (
            "The log names too many peers, streams or consumers to follow each, so a problem below may have "
            "ended. Pass a shorter part of it."
        )


def _list_unrecognised(groups: Sequence[Group], limit: int) -> Iterator[Line]:
    """Yield the first `limit` kinds of unrecognised lines under a heading."""
    if groups:
        yield Line("heading", "Not recognised")
    for group in groups[:limit]:
        yield Line("text", _describe_occurrences(group))
        yield Line("quote", group.example)
    if len(groups) > limit:
        yield Line("text", f"To list {cli_count(len(groups) - limit, 'more kind')}, use explain --all.")


def _describe_occurrences(group: Group) -> str:
    """Return how often, when and where a group's lines were logged."""
    last = group.last.removeprefix(group.first.rpartition(" ")[0]).strip()
    times = f", from {group.first} to {last}" if group.first != group.last else f", at {group.first}"
    text = ("Once" if group.count == 1 else f"{group.count:,} times") + (times if group.first else "")
    if servers := _list_names(group.servers):
        text += f", on {_join_some(servers)}"
    if streams := _list_names(group.streams):
        text += f"; {'streams' if len(streams) > 1 else 'stream'} {_join_some(streams)}"
    if group.entries and not group.is_from_nats:
        text += ". This may be from other software"
    if group.has_ended:
        text += (
            ". It ended, but kept coming back"
            if group.level == "problem"
            else ". The log shows that it ended"
        )
    elif group.is_unclear:
        text += ". The log does not show whether it ended: a recovery follows, but perhaps of another peer"
    return f"{text}."


def _list_names(names: Iterable[str]) -> list[str]:
    """Return the names in a collection, sorted and without secrets."""
    return sorted((mask_secrets(name) for name in names if name), key=natural_key)


def _join_some(names: list[str]) -> str:
    """Return the first names, and the number of the others."""
    if len(names) <= _NAMES:
        return join_names(names)
    return join_names(
        [*names[: _NAMES - 1], f"{'at least ' * (len(names) >= MAX_NAMES)}{len(names) - _NAMES + 1} more"]
    )


def _describe_entry(entry: Entry) -> dict[str, Any]:
    """Return an entry as JSON data."""
    lesson, _, section = entry.lesson.partition("#")
    return {
        "name": entry.name,
        "title": entry.heading,
        "code": entry.code,
        "means": entry.means,
        "causes": [{"cause": cause, "check": check} for cause, check in entry.causes],
        "do": entry.do,
        "next": entry.next,
        "lesson": lesson[:2],
        "section": section,
    }


def _describe_group(group: Group) -> dict[str, Any]:
    """Return a group of lines as JSON data."""
    return {
        "entries": list(map(_describe_entry, group.entries)),
        "count": group.count,
        "first": group.first,
        "last": group.last,
        "servers": _list_names(group.servers),
        "streams": _list_names(group.streams),
        "ended": group.has_ended,
        "example": group.example,
    }
