"""`extend.rule`, its input and its findings, and their translation from and to the doctor's own."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable
from dataclasses import KW_ONLY, dataclass, field
from functools import cached_property
from typing import Any, Literal, TypeVar

import msgspec

from natslab._util.escaping import one_line
from natslab._util.plugins import RULES, Guard
from natslab._util.redaction import redact
from natslab._util.text import format_int, join_names, natural_key
from natslab.extend._registration import Registration
from natslab.operations.doctor import findings
from natslab.operations.doctor.reports import Entry, Key, PollResult
from natslab.tape import overview

_MAX_TEXT = 500  # characters of a message or of advice


@dataclass(frozen=True, eq=False)
class Resource:
    """A server, stream, consumer or client connection in the `Reports`.

    Attributes
    ----------
    name: its name; "" for a connection without one.
    account: the name of its account; "" for a server.
    info: a copy of the server's JSON report. For a server that is its VARZ. For a stream or consumer it is
        its leader's report, with `config` and the other fields of `stream info` or `consumer info`. For a
        connection it is its entry in CONNZ, without the user and other credentials. Servers omit most empty
        fields, such as the `tls_version` of a connection without TLS.
    """

    name: str
    account: str
    info: dict[str, Any] = field(repr=False)
    _key: Key | tuple[str, int] | None = field(default=None, repr=False)


class Reports:
    """The monitoring reports of one poll or audit archive, which a rule receives.

    A list is empty if the credentials cannot see it. A rule that reads it is then listed as not checked.
    """

    def __init__(self, poll: PollResult) -> None:
        self._poll = poll
        self._missing: list[str] = []  # the lists that were read, but are unknown or incomplete

    @cached_property
    def servers(self) -> list[Resource]:
        """The servers that replied. This needs the system account."""
        if not self._poll.varz:
            self._missing.append("servers")
        return [Resource(name, "", _copy(varz)) for name, varz in self._poll.varz.items()]

    @cached_property
    def streams(self) -> list[Resource]:
        """The streams of all visible accounts, including those behind key-value and object buckets."""
        return self._list("streams", self._poll.streams, is_partial=bool(self._poll.partial))

    @cached_property
    def consumers(self) -> list[Resource]:
        """The consumers of all visible accounts. `info["stream_name"]` is the name of each one's stream."""
        return self._list("consumers", self._poll.consumers, is_partial=self._poll.consumers_hidden)

    @cached_property
    def connections(self) -> list[Resource]:
        """The open client connections of all visible accounts, without leafnodes and natslab's observers."""
        poll = self._poll
        if "connections" not in poll.seen or poll.connections_hidden:
            self._missing.append("connections")
        return [
            Resource(entry.client_name, poll.account_name(entry.get("account")), _copy(entry.info), key)
            for key, entry in poll.connections.items()
            if entry.client_name != "natslab"  # such as `audit gather`, which is in its own archive
        ]

    def _list(self, kind: str, entries: dict[Key, Entry], is_partial: bool) -> list[Resource]:
        """Return the entries whose configuration is known; a large system's is not read at every poll."""
        resources = [
            Resource(key.consumer or key.stream, self._poll.account_name(key.account), _copy(entry.info), key)
            for key, entry in entries.items()
            if entry.config
        ]
        if kind not in self._poll.seen or is_partial or len(resources) < len(entries):
            self._missing.append(kind)
        return resources


def _copy(report: dict[str, Any]) -> dict[str, Any]:
    """Return a deep copy of a report, so that a rule cannot change what other rules read."""
    copied: dict[str, Any] = msgspec.to_builtins(report)
    return copied


@dataclass(frozen=True)
class Finding:
    """Something that a rule has found. natslab adds a command that shows the resource.

    Equal findings about connections with the same name and account are shown as one, with their number.
    Without a name, the IP address counts. Raises TypeError or ValueError for an invalid argument.

    Parameters
    ----------
    resource: the server, stream, consumer or connection, from the rule's `Reports`.
    message: a sentence that states what is wrong. The resource's name is shown before it.
    advice: a sentence that says what to do.
    level: "problem", which makes `natslab doctor` exit with 2, or "note" for what may be intentional.
    """

    resource: Resource
    message: str
    _: KW_ONLY
    advice: str = ""
    level: Literal["problem", "note"] = "problem"

    def __post_init__(self) -> None:
        if not isinstance(self.resource, Resource):
            raise TypeError(
                f"a finding needs a Resource from the reports, not {type(self.resource).__name__}"
            )
        if not (isinstance(self.message, str) and self.message and isinstance(self.advice, str)):
            raise TypeError("a finding needs a message, and its message and advice must be strings")
        if self.level not in ("problem", "note"):
            raise ValueError(f"level must be 'problem' or 'note', not {self.level!r}")


Rule = TypeVar("Rule", bound=Callable[[Reports], Iterable[Finding]])


def rule(name: str) -> Callable[[Rule], Rule]:
    """Return a decorator that adds a function as a doctor rule, and returns it unchanged.

    The function receives `Reports`, and yields or returns a `Finding` for each thing that is wrong. It runs
    at every poll, on natslab's event loop, so it must be quick and cannot run commands. If it fails, the
    doctor reports that instead of its findings.

    The rule replaces an added one of the same name. In JSON and in Python it is called "custom:NAME". Raises
    NatslabError if the name is invalid, or if the function does not take one argument.
    """
    registration = Registration("rule", name)

    def register(function: Rule) -> Rule:
        registration.check_signature(function, getattr(function, "__name__", "it"), "reports")
        origin = registration.origin
        RULES.add(name, origin, registration.module, lambda poll: _run(name, origin, function, poll))
        return function

    return register


def _run(
    name: str, origin: str, function: Callable[[Reports], Any], poll: PollResult
) -> list[overview.Finding]:
    """Return a rule's findings, or a note that it failed. Records in `poll` what it could check."""
    reports = Reports(poll)
    with Guard("rule", name, origin) as guard:
        results = function(reports)
        if isinstance(results, str | Finding) or not isinstance(results, Iterable):
            raise TypeError(f"a rule must yield findings or return a list, not {type(results).__name__}")
        translated = _merge_connections([_translate(name, origin, finding, poll) for finding in results])
        poll.added_rules[name] = join_names(reports._missing) if reports._missing else ""
        return sorted(translated, key=lambda finding: (natural_key(finding.name), finding.kind))
    assert guard.failure is not None
    return [findings.plugin_finding(guard.failure)]


def _merge_connections(translated: list[overview.Finding]) -> list[overview.Finding]:
    """Return the findings with one for each set of equal ones about a client, whose `kind` has the count."""
    merged, groups = [], defaultdict(list)
    for finding in translated:
        if finding.path or finding.kind == "server":
            merged.append(finding)
        else:
            key = (finding.name, finding.kind, finding.sentence, finding.advice, finding.level)
            groups[key].append(finding)
    for first, *others in groups.values():
        first.kind += f", {format_int(len(others) + 1)} connections" if others else ""
        merged.append(first)
    return merged


def _translate(name: str, origin: str, finding: object, poll: PollResult) -> overview.Finding:
    """Return the doctor's form of what the rule `name` yielded. Raises TypeError unless it is a Finding."""
    if not isinstance(finding, Finding):
        raise TypeError(f"a rule must yield extend.Finding objects, not {type(finding).__name__}")
    rule_name, key = overview.ADDED_RULE + name, finding.resource._key
    message, advice = (one_line(redact(text), _MAX_TEXT) for text in (finding.message, finding.advice))
    evidence = overview.Evidence(f"Rule {name}", f"from {origin}")
    if key is None:
        translated = findings.server_finding(poll, finding.resource.name, rule_name, message, evidence)
    elif isinstance(key, Key):
        entry = (poll.consumers if key.consumer else poll.streams)[key]
        translated = findings.asset_finding(poll, key, entry, rule_name, message, evidence)
    else:
        translated = findings.client_finding(poll, poll.connections[key], rule_name, message, evidence)
    translated.advice, translated.level = advice, "note" if finding.level == "note" else "trouble"
    return translated
