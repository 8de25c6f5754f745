"""The API reference: which objects each page documents, and the conversion of their docstrings for Sphinx."""

from __future__ import annotations

import inspect
import pkgutil
import re
from collections.abc import Iterator
from typing import Any, NamedTuple

import natslab

#: The objects on each page, by its file name and title. The rest of `natslab.__all__` is on the last page.
#: Whatever is listed is public, so a colon limits an object to some members.
_PAGES = {
    ("lab", "Labs"): [
        "natslab.Lab", "natslab.current", "natslab.LabServer", "natslab.Program",
        "natslab.Session: target activate close",
        "natslab.clients.client.Client: publish_many gather store sync push sever",
        "natslab.servers.cluster.configuring.Configured:", "natslab.servers.cluster.upgrading.Upgraded:",
        "natslab.servers.process.server.LogLine:",
        "natslab.operations.deployment.importing.definition.Change:",
        "natslab.servers.cluster.endpoints.WebSocket: url port tls connect",
        "natslab.servers.cluster.endpoints.Mqtt: url port tls connect",
        "natslab.operations.metrics.Metrics: url token speed rules firing text samples tune wait "
        "rule_file dashboard close",
    ],
    ("commands", "Commands and their results"): [
        "natslab.commands.parse", "natslab.commands.Command",
        "natslab.commands.common.results.Result: text table json exit_status show",
        "natslab.commands.jobs.job.Handle: messages subjects wait until stop",
    ],
    ("security", "Users, permissions and certificates"): [
        "natslab.servers.config.server.User:",
        "natslab.sources.permissions.source.Authorization: violations users record matrix allow assign needs "
        "forget",
        "natslab.servers.tls.certificates.Certificates: issue context login",
        "natslab.servers.cluster.token_server.TokenServer: url",
        "natslab.servers.cluster.operator.LabOperator: account", "natslab.auth.store.Account: users user",
        "natslab.servers.cluster.callout.Callout: issue introspect revoke use stop start",
        "natslab.AuthRequest", "natslab.Grant",
    ],
    ("views", "Views and recordings"): [
        "natslab.View: state at describe table scene svg text picture film dot widget show",
        "natslab.playback.view.Picture:", "natslab.views.journey.case_of",
        "natslab.tape.tape.Tape: first between", "natslab.open", "natslab.Recording",
        "natslab.playback.recording.Block: start stop", "natslab.attach", "natslab.Attached",
    ],
    ("testing", "Tests and faults"): [
        "_natslab_pytest.nats_lab", "_natslab_pytest.nats_url",
        "_natslab_pytest.nats_lab_session", "natslab.explore", "natslab.Exploration",
        "natslab.tools.explorer.result.Finding", "natslab.testing.drill",
    ],
    ("checks", "Lessons and challenges"): [
        "natslab.course.crash_tests", "natslab.course.challenges.attempt.Attempt",
        "natslab.course.challenges.attempt.Undecided", "natslab.course.challenges.workloads",
        "natslab.course.practice_systems.shop.Shop", "natslab.tools.peers.catalogue.find",
        "natslab.tools.peers.redis.start_redis", "natslab.tools.peers.rabbitmq.start_rabbitmq",
        "natslab.tools.peers.broker.Broker: url wait stop",
    ],
    ("playground", "The playground and work reports"): [
        "natslab.course.playground.playground.Playground: lab goals level stop",
        "natslab.course.playground.panel.Goal:", "natslab.working", "natslab.sending", "natslab.report_ready",
    ],
    ("extend", "Extensions"): ["natslab.extend"],
    ("events", "Events"): ["natslab.events"],
    ("errors", "Exceptions"): [
        "natslab.NatslabError", "natslab.CommandError", "natslab.LabError", "natslab.ServerError",
        "natslab.ClientError", "natslab.JetStreamError", "natslab.NoResponders", "natslab.Timeout",
        "natslab.HandlerError", "natslab.Cancelled",
    ],
    ("other", "Other functions"): [],
}  # fmt: skip

#: Users call the constructors of these classes. natslab creates the others, so their arguments are not shown.
_CONSTRUCTED = {
    "natslab.Grant", "natslab.course.practice_systems.shop.Shop", "natslab.extend.Finding",
    "natslab.extend.Table", "natslab.testing.drill.Drill",
}  # fmt: skip

#: Users only receive these fixtures and objects of these classes, so their modules are not public.
_RECEIVED_FROM = (
    "_natslab_pytest",
    "natslab.auth", "natslab.clients", "natslab.commands.common", "natslab.commands.jobs",
    "natslab.course.playground", "natslab.operations", "natslab.playback", "natslab.servers",
    "natslab.sources", "natslab.tape.tape", "natslab.tools.explorer", "natslab.tools.peers.broker",
)  # fmt: skip

_INTERNAL_SECTION = re.compile(r"^Internal\n-+\n(?:.+\n?)*", re.MULTILINE)
_COMMON_EVENT_FIELDS = re.compile(r"n: int = 0, .*?= ?'observed', ")
_FIELD_SECTIONS = ("Parameters", "Attributes")
_FIELD = re.compile(r"([\w*]+(?:,? [\w*]+)*): (.*)")
_CODE_SPAN = re.compile(r"`+([^`]+)`+(\w)?")


class Entry(NamedTuple):
    """A module, class or function in the reference, with the names of its documented members."""

    name: str
    target: Any
    members: list[str]


def list_entries() -> dict[tuple[str, str], list[Entry]]:
    """Return the entries of each page, by its file name and title."""
    pages = {page: list(map(_parse_entry, entries)) for page, entries in _PAGES.items()}
    listed = {entry.name for entries in pages.values() for entry in entries}
    exported = [f"natslab.{name}" for name in natslab.__all__ if not name.startswith("_")]
    pages[[*pages][-1]] += [_parse_entry(name) for name in exported if name not in listed]
    return pages


def _parse_entry(text: str) -> Entry:
    """Return the entry for an item of `_PAGES`."""
    name, colon, members = text.partition(":")
    target = pkgutil.resolve_name(name)
    return Entry(name, target, members.split() if colon else _list_members(target))


def _list_members(target: Any) -> list[str]:
    """Return the public names that a module or class defines itself, in the order of its source."""
    if inspect.ismodule(target):
        own = [n for n, v in vars(target).items() if callable(v) and v.__module__ == target.__name__]
        names = getattr(target, "__all__", own)
    elif inspect.isclass(target):
        # Fields are described in the docstring of their class.
        omitted = {*inspect.get_annotations(target), *getattr(target, "_INTERNAL", ())}
        names = [name for name in vars(target) if name not in omitted]
    else:
        names = []
    return [name for name in names if not name.startswith("_")]


def build_pages() -> dict[str, str]:
    """Return the reStructuredText of the reference's pages by their paths, in reading order."""
    return {
        f"api/{stem}.rst": "\n\n".join([f"{title}\n{'=' * len(title)}", *map(_directive, entries)]) + "\n"
        for (stem, title), entries in list_entries().items()
    }


def _directive(entry: Entry) -> str:
    """Return the autodoc directive for an entry."""
    name, target, members = entry
    options = f"\n   :members: {', '.join(members)}" if members else ""
    if inspect.ismodule(target):
        return f"**Module** ``{name}``\n\n.. automodule:: {target.__name__}{options}"
    if not inspect.isclass(target):
        is_fixture = name.startswith("_natslab_pytest.")  # pytest passes its arguments
        return f".. autofunction:: {name}{'()' if is_fixture else ''}"
    if issubclass(target, BaseException):
        return f".. autoexception:: {name}{options}\n   :show-inheritance:"
    return f".. autoclass:: {name}{options}"


def public_prefix(module: str) -> str:
    """Return the text to show before the name of a class or function that is documented under `module`."""
    return "" if module.startswith(_RECEIVED_FROM) else f"{module}."


def shorten_signature(name: str, signature: str) -> str:
    """Return the signature to show for a class: an event's own fields, or else "" unless users call it."""
    if name.startswith("natslab.events."):
        return _COMMON_EVENT_FIELDS.sub("", signature).replace("<factory>", "...")
    return signature if name in _CONSTRUCTED else ""


def remove_internal_section(docstring: str) -> str:
    """Return a docstring without its section "Internal", which is for natslab's maintainers."""
    return _INTERNAL_SECTION.sub("", docstring)


def convert_docstring(lines: list[str]) -> Iterator[str]:
    """Yield the lines of one of natslab's docstrings as reStructuredText.

    They have Markdown's code spans, and underlined sections with one `name: description` for each field. A
    paragraph of that form with a hanging indent is a list of fields too.
    """
    in_fields = in_example = False
    for line, following in zip(lines, [*lines[1:], ""], strict=False):
        in_example = line.startswith(">>>") or (in_example and bool(line))
        if in_example:
            yield line
        elif re.fullmatch("-{3,}", following):
            in_fields = line in _FIELD_SECTIONS
            yield f".. rubric:: {line}"
        elif re.fullmatch("-{3,}", line):
            yield ""
        elif (field := _FIELD.fullmatch(line)) and (in_fields or following.startswith(" ")):
            in_fields = True
            yield ", ".join(f"``{name}``" for name in field[1].split(", "))
            yield f"    {_convert_text(field[2])}"
        else:
            in_fields = in_fields and bool(line)
            yield _convert_text(line)


def _convert_text(line: str) -> str:
    """Return a line of prose with its code spans as literals, and other markup characters escaped."""
    parts = _CODE_SPAN.split(line)
    text = ""
    for prose, code, suffix in zip(parts[::3], [*parts[1::3], None], [*parts[2::3], None], strict=True):
        text += re.sub(r"[*|\\]|_\b", r"\\\g<0>", prose)
        text += (f"``{code.strip()}``" if code else "") + (f"\\ {suffix}" if suffix else "")
    return text
