"""Diagnose an audit archive, by replaying its replies to the collectors that poll a live system."""

from __future__ import annotations

import datetime
import os
import zipfile
from collections.abc import Collection, Mapping
from pathlib import Path
from typing import Any

from natslab._util.text import command, join_names, natural_key
from natslab.clients.reports import MALFORMED, Jsz, decode
from natslab.commands.common import capture
from natslab.commands.common.capture import AuditArchive
from natslab.errors import CommandError
from natslab.loop import run
from natslab.operations.doctor.engine import RuleEngine
from natslab.operations.doctor.reports import Json, PollResult
from natslab.operations.survey import accounts, connections, health, jetstream, links
from natslab.operations.survey.labels import ServerLabels
from natslab.operations.survey.observer import server_of
from natslab.operations.survey.protocols import ReportPager, ReportSource
from natslab.operations.survey.source import build_overview
from natslab.tape.overview import Finding, Overview

#: Rules that a healthy but busy system meets for a moment. Unconfirmed, they are only notes.
_FLEETING = ("mirror ahead", "never acks", "redelivers")
#: The commands that show the same for --archive as for a live system.
_ARCHIVE_COMMANDS = ("%nats server list", "%nats server info", "%nats server report")
_GATHER_HINT = "To create a complete archive, run: %nats audit gather"


def is_archive(target: str) -> bool:
    """Return whether an argument means a zip file, by its suffix or content, and not a server address."""
    if "://" in target:
        return False
    path = os.path.expanduser(target)
    if os.path.isfile(path):
        return target.lower().endswith(".zip") or zipfile.is_zipfile(path)
    return target.lower().endswith(".zip") and "@" not in target  # TOKEN@HOST must not be quoted in an error


def diagnose_archive(path: Path) -> tuple[Overview, datetime.datetime]:
    """Run the doctor's rules on an audit archive; return its overview and the time of its reports.

    Nothing is sent anywhere. Raises NatslabError if the file is not a usable audit archive.
    """
    archive = AuditArchive(path)
    try:
        poll = _read_poll(archive)
        overview = build_overview(poll, RuleEngine().evaluate(poll, unconfirmed=_mark_unconfirmed))
        captured = datetime.datetime.fromtimestamp(poll.at, datetime.UTC)
        for finding in overview.findings:
            finding.line = _with_archive_flag(finding.line, path)
    except MALFORMED:
        raise CommandError(
            f"{path} cannot be diagnosed, because a report in it does not have nats-server's format.",
            _GATHER_HINT,
        ) from None
    overview.checked = [phrase for phrase in overview.checked if phrase != "API errors"]  # that is a rate
    return overview, captured


def _mark_unconfirmed(finding: Finding) -> None:
    """Add to a finding that it was seen only once, where a live system would be observed for longer."""
    finding.advice = f"The archive cannot show whether this lasted. {finding.advice}".strip()
    if finding.rule in _FLEETING:
        finding.level = "note"
    elif finding.rule == "unhealthy":  # a recovery that never ends would otherwise stay a note
        finding.level = "trouble"


def _with_archive_flag(line: str, path: Path) -> str:
    """Return a follow-up command with --archive if it can read one, and otherwise unchanged."""
    if not line.startswith(_ARCHIVE_COMMANDS):
        return line
    head, dashes, names = line.partition(" -- ")
    name = os.path.join(".", path) if str(path).startswith("-") else path
    return f"{head} {command('--archive', name)}{dashes}{names}"


def _read_poll(archive: AuditArchive) -> PollResult:
    """Return the archive's reports as one poll without history, with a gap for each missing or damaged one.

    Raises CommandError if it has no server's VARZ.
    """
    reports, poll = _Reports(archive), PollResult()
    if not reports.replies["VARZ"]:
        problem = next(iter(archive.problems), "It was gathered without the server endpoints.")
        raise CommandError(f"{archive.path} has no usable report of any server. {problem}", _GATHER_HINT)
    run(_collect(_ArchiveObserver(reports), _ArchivePager(reports), poll))
    poll.connections_hidden |= any(kind == "connections" for _, kind in reports.partial)
    poll.unchecked.append("closed connections, which an archive does not contain")
    gaps = [*reports.gaps, *_drop_uncaptured_meta_groups(poll), *archive.problems[:5]]
    poll.gaps += gaps
    poll.complete &= not gaps
    return poll


async def _collect(observer: ReportSource, pager: ReportPager, poll: PollResult) -> None:
    """Fill `poll` with everything that the survey reads with the system account, and an archive has."""
    no_history = PollResult()
    await connections.collect_servers(observer, poll, no_history)
    await connections.collect_connections(observer, pager, poll, no_history)
    await links.collect(observer, pager, poll)
    await health.collect(observer, pager, poll)
    await jetstream.collect_from_jsz(pager, poll, no_history, config=True)
    await accounts.read_claims(observer, pager, poll)
    accounts.apply_claims(poll)


def _drop_uncaptured_meta_groups(poll: PollResult) -> list[str]:
    """Remove each meta group whose leader's report is not in the archive, and return a gap for it.

    After `audit gather --cluster`, such a group would look leaderless.
    """
    reporting = {entry.server for entry in poll.meta}
    absent = {
        entry.info["domain"]: leader
        for entry in poll.meta
        if (leader := entry.get("cluster.leader")) and leader not in reporting
    }
    # Not `poll.leaderless_domains`, which would keep its value from before the removal.
    led = {entry.info["domain"] for entry in poll.meta if entry.get("cluster.leader") == entry.server}
    absent = {domain: leader for domain, leader in absent.items() if domain not in led}
    poll.meta = [entry for entry in poll.meta if entry.info["domain"] not in absent]
    return [
        f"The archive has no JetStream report of {leader}, the meta leader." for leader in absent.values()
    ]


class _Reports:
    """An archive's replies, in the shape in which the survey receives them.

    Attributes
    ----------
    replies: endpoint -> each server's reply.
    gaps: a sentence for each kind of report that is missing or cut short.
    partial: (server, "streams", "consumers" or "connections") where the archive does not list them all.
    """

    def __init__(self, archive: AuditArchive) -> None:
        self._archive, self._labels = archive, ServerLabels()
        self.gaps: list[str] = []
        self.partial: set[tuple[str, str]] = set()
        endpoints = ("VARZ", "CONNZ", "ROUTEZ", "GATEWAYZ", "LEAFZ", "JSZ", "HEALTHZ")
        self.replies = {
            endpoint: [reply for reply in archive.replies(endpoint) if server_of(reply) and reply.get("data")]
            for endpoint in endpoints
        }
        self._add_missing_streams()
        for reply in (reply for replies in self.replies.values() for reply in replies):
            self._labels.apply(reply)
        self._account_info: dict[str, Json] = {}
        for tags, reply in archive.iter_artifacts(capture.ACCOUNT_ARTIFACTS["ACCOUNTZ"]):
            data = reply.get("data") or {}
            # The nats CLI stores the reply to ACCOUNT.INFO, which is the detail itself.
            detail = data.get("account_detail") or data
            self._account_info.setdefault(tags.get("account", ""), {"data": {"account_detail": detail}})
        self._complete_connections()
        self._check_coverage()

    def account_info(self, account: str) -> list[Json]:
        """Return one server's ACCOUNTZ reply about an account, as a list; [] and a gap if there is none."""
        if account not in self._account_info:
            self.gaps.append("The archive lacks the JWTs of some accounts.")
        return [self._account_info[account]] if account in self._account_info else []

    def _add_missing_streams(self) -> None:
        """Add the separately stored streams to each JSZ reply without any, as after `--no-details`."""
        brief = [reply for reply in self.replies["JSZ"] if not decode(Jsz, reply["data"]).account_details]
        stored = list(self._archive.iter_artifacts(capture.STREAM_ARTIFACT)) if brief else []
        names = [server_of(reply) for reply in self.replies["JSZ"]]
        for reply in brief:
            server, streams = reply["server"], dict[str, list[Json]]()
            place = (server.get("cluster") or capture.UNCLUSTERED, server.get("domain") or "")
            for tags, stream in stored:
                is_there = (tags.get("cluster"), tags.get("domain", place[1])) == place
                if tags.get("server") == server["name"] and (is_there or names.count(server["name"]) == 1):
                    streams.setdefault(tags["account"], []).append(stream)
            reply["data"]["account_details"] = [
                {"id": account, "name": account, "stream_detail": own} for account, own in streams.items()
            ]

    def _complete_connections(self) -> None:
        """Name the account of each connection, which the nats CLI's request for CONNZ leaves out."""
        listed = [
            (reply["server"].get("id"), connection)
            for reply in self.replies["CONNZ"]
            for connection in reply["data"].get("connections") or []
        ]
        if any("account" in connection for _, connection in listed):
            return  # then only those of $G have none
        owners = {
            ((reply.get("server") or {}).get("id"), connection.get("cid")): tags.get("account")
            for tags, reply in self._archive.iter_artifacts(capture.ACCOUNT_ARTIFACTS["CONNZ"])
            for connection in (reply.get("data") or {}).get("connections") or []
        }
        for server_id, connection in listed:
            connection["account"] = owners.get((server_id, connection.get("cid"))) or "an unknown account"

    def _check_coverage(self) -> None:
        """Fill `gaps` and `partial` from the reports that are missing, or list less than they count."""
        lacking: dict[str, list[str]] = {}
        for endpoint, replies in self.replies.items():
            reported = set(map(server_of, replies))
            for varz in (varz for varz in self.replies["VARZ"] if server_of(varz) not in reported):
                if endpoint == "JSZ" and not varz["server"].get("jetstream"):  # the nats CLI does not ask it
                    replies.append({"server": varz["server"], "data": {"disabled": True}})
                else:
                    lacking.setdefault(f"the {endpoint} report", []).append(server_of(varz))
        for reply in self.replies["CONNZ"]:
            # Without a total, the collector does not mistake a long list for one that it has cut short.
            if reply["data"].pop("total", 0) > len(reply["data"].get("connections") or []):
                self.partial.add((server_of(reply), "connections"))
                lacking.setdefault("some connections", []).append(server_of(reply))
        for reply in self.replies["JSZ"]:
            jsz = decode(Jsz, reply["data"])
            streams = list(jsz.iter_streams())
            # A JSZ that lists its accounts itself has their usage, and all the consumers that it can list.
            lacks_consumers = any(stream.state.consumer_count for stream in streams) and not (
                any(stream.consumer_detail for stream in streams)
                or any("storage" in account.raw for account in jsz.account_details)
            )
            lacks_streams = len(streams) < jsz.streams
            missing = {"streams": lacks_streams, "consumers": lacks_streams or lacks_consumers}
            for kind in (kind for kind, is_missing in missing.items() if is_missing):
                self.partial.add((server_of(reply), kind))
                lacking.setdefault(f"some {kind}", []).append(server_of(reply))
        for kind, names in lacking.items():
            servers = (
                join_names(sorted(names, key=natural_key)) if len(names) < 4 else f"{len(names)} servers"
            )
            self.gaps.append(f"The archive lacks {kind} of {servers}.")


class _ArchiveObserver:
    """Stands in for a system account's observer. It has no connection, and replies from an archive."""

    def __init__(self, reports: _Reports) -> None:
        self.account, self.system = "", True
        self.lame_ducks: dict[str, float] = {}
        self.servers = {server_of(reply): reply["server"] for reply in reports.replies["VARZ"]}
        self._reports = reports

    @property
    def info(self) -> Json:
        """An empty INFO, since there is no connection."""
        return {}

    def may(self, subject: str) -> bool:
        """Return True, since an archive has no permissions."""
        return True

    async def gather(self, subject: str, *, expect: Collection[str] = ()) -> list[Json]:
        """Return the archived replies of the endpoint that ends `subject`."""
        return self._reports.replies.get(subject.rpartition(".")[2], [])


class _ArchivePager:
    """Stands in for a pager, and returns whole reports from an archive."""

    def __init__(self, reports: _Reports) -> None:
        self._reports = reports

    def is_partial(self, server_name: str, report: str) -> bool:
        """Return whether the archive lacks some of that server's "streams" or "consumers"."""
        return (server_name, report) in self._reports.partial

    async def request(self, report: str, body: Mapping[str, Any] | None = None) -> list[Json]:
        """Return each server's archived reply; for ACCOUNTZ, one reply about the account in `body`."""
        if report == "ACCOUNTZ":
            return self._reports.account_info((body or {})["account"])
        return self._reports.replies.get(report, [])
