"""The panel's data for a lab, from cached monitoring reports; it sends no requests.

Counts are the servers' own, and rates are differences between two reports. Lists are truncated and carry
their total. Names and subjects are untrusted input.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any

from natslab._util.escaping import one_line
from natslab.clients.reports import Connection
from natslab.runtime.lab import Lab
from natslab.servers.cluster import reachability
from natslab.sources.leader_reports import AssetReport, Key, MergedReport
from natslab.sources.monitor import ServerReport
from natslab.tape.event import Leader, Quorum, Snap
from natslab.tape.tape import RING_SIZE, Tape
from natslab.views import _contract as views

if TYPE_CHECKING:
    from natslab.runtime.attached import Attached

MAX_SERVERS, MAX_STREAMS, MAX_CONSUMERS, MAX_BUCKETS, MAX_CLIENTS, MAX_VIEWS, MAX_JOBS = (
    30,
    60,
    12,
    60,
    60,
    30,
    20,
)
MAX_LINKS = 60
SLOW_ALARM_TIME = 30.0  # seconds for which a slow consumer raises an alarm

_BUCKET_KINDS = {"KV_": "kv", "OBJ_": "object"}

Rows = dict[str, Any]  # {"total": how many there are, "rows": the first of them}


def limit_rows(rows: Iterable[dict[str, Any]], limit: int, total: int) -> Rows:
    """Return {"total": total, "rows": the first `limit` rows}."""
    kept: list[dict[str, Any]] = []
    for row in rows:
        if len(kept) == limit:
            break
        kept.append(row)
    return {"total": total, "rows": kept}


def safe_name(text: object, limit: int = 120) -> str:
    """Return untrusted text as one escaped line of at most `limit` characters."""
    return one_line(str(text), limit)


def start_time(lab: Lab | Attached) -> float:
    """Return the Unix time at which a lab or attached NATS began, which the panel uses as its id."""
    return round(lab.tape.started, 3)


def target_row(lab: Lab | Attached) -> dict[str, Any]:
    """Return the name, start time and `foreign` flag that identify a lab or attached NATS."""
    return {"name": lab.name, "started": start_time(lab), "foreign": lab.tape.foreign}


def is_bucket(stream: str) -> bool:
    """Return whether a stream name is that of a key-value or object store bucket."""
    return stream.startswith(tuple(_BUCKET_KINDS))


class LabPanel:
    """Builds the panel's data for a lab. Runs on natslab's loop."""

    def __init__(self, lab: Lab) -> None:
        """Listen to the lab's monitor until `close`, and wake it so that it reports again."""
        self.lab = lab
        self._rates: dict[str, _Rates] = {}
        # Server -> its slow consumer count, and the tape time at which that last grew.
        self._slow: dict[str, tuple[int, float]] = {}
        self._groups = _Groups(lab.tape)
        self._entries: dict[Key, AssetReport] = {}
        self._unsubscribe = lab.monitor.add_listener(self._on_report)
        lab.monitor.wake()  # existing streams and consumers are not reported again otherwise

    def close(self) -> None:
        """Stop listening to the lab's monitor."""
        self._unsubscribe()

    def _on_report(self, report: MergedReport) -> None:
        """Store the streams and consumers in a monitoring report, and drop the deleted ones."""
        for entry in report.present:
            self._entries[entry.key] = entry
        for key in report.gone:
            self._entries.pop(key, None)

    def snapshot(self) -> dict[str, Any]:
        """Return all of the panel's data as JSON values; it is equal to the last if nothing has changed.

        It also updates the message rates, the RAFT leaders and the slow consumer counts.
        """
        lab = self.lab
        self._groups.update()
        reports = {
            name: lab.monitor.reports[name] for name in lab.fleet.servers if name in lab.monitor.reports
        }
        servers = [self._server_row(name, reports.get(name)) for name in lab.fleet.servers]
        streams, buckets = self._jetstream_rows()
        return {
            "lab": {**target_row(lab), "watched": lab.watched, "mode": lab.tape.cursor.mode},
            "servers": limit_rows(servers, MAX_SERVERS, len(servers)),
            "links": self._link_rows(),
            "streams": streams,
            "buckets": buckets,
            "clients": self._client_rows(reports),
            "views": view_rows(lab),
            "jobs": job_rows(lab),
            "silent": self._silent(reports),
            "rate": {direction: sum(server[direction] for server in servers) for direction in ("in", "out")},
            "alarms": self._alarms(servers),
        }

    def _silent(self, reports: Mapping[str, ServerReport]) -> dict[str, Any]:
        """Return "all", whether no server has a report, and "since", frozen servers with a stale report."""
        servers = self.lab.fleet.servers
        frozen = [name for name, server in servers.items() if server.state == "frozen" and name in reports]
        return {"all": not reports, "since": frozen[:MAX_SERVERS]}

    # --- servers ----------------------------------------------------------------------------

    def _server_row(self, name: str, report: ServerReport | None) -> dict[str, Any]:
        """Return a server's row, and update its message rates from `report`.

        Without a report, or if the server is not running, the rates are reset and the row has no "mem",
        "connections" or "slow".
        """
        server = self.lab.fleet.servers[name]
        running = server.state in ("up", "lame duck")
        rates = self._rates.setdefault(name, _Rates())
        row: dict[str, Any] = {
            "name": name,
            "state": server.state,
            "version": server.version,
            "meta": running and self._groups.leader("_meta_") == name,
            "in": 0,
            "out": 0,
        }
        if report is None or not running:
            rates.reset()
            return row
        varz = report.varz
        received, sent = rates.update(report)
        return row | {
            "in": received,
            "out": sent,
            "mem": round(int(varz.get("mem", 0)) / 1e5) / 10,  # MB
            "connections": len(report.connections),
            "slow": int(varz.get("slow_consumers", 0)),
        }

    def _link_rows(self) -> Rows:
        """Return the links between servers as `Rows`: their total, and the first MAX_LINKS rows."""
        links = list(self.lab.fleet.links.values())
        rows = (
            {
                "a": link.a,
                "b": link.b,
                "type": link.type,
                "state": link.state,
                "delay": link.delay,
                "connected": link.connected,
            }
            for link in links
        )
        return limit_rows(rows, MAX_LINKS, len(links))

    # --- streams and buckets ----------------------------------------------------------------

    def _jetstream_rows(self) -> tuple[Rows, Rows]:
        """Return the rows of the streams, with their consumers, and the rows of the buckets."""
        leadership = _Leadership(self.lab)
        names = sorted(key[0] for key in self._entries if len(key) == 1)
        buckets = [key for key in names if is_bucket(key)]
        streams = [key for key in names if not is_bucket(key)]
        consumers: dict[str, list[AssetReport]] = {}
        for key in sorted(self._entries):
            if len(key) == 2:
                consumers.setdefault(key[0], []).append(self._entries[key])

        def build_stream(key: str) -> dict[str, Any]:
            """Return the row of the stream `key`, with its consumers."""
            entry, children = self._entries[(key,)], consumers.get(key, [])
            rows = (consumer_row(child.key[1], child.info, leadership.fields(child)) for child in children)
            return stream_row(
                key, entry.info, leadership.fields(entry), limit_rows(rows, MAX_CONSUMERS, len(children))
            )

        def build_bucket(key: str) -> dict[str, Any]:
            return bucket_row(key, self._entries[(key,)].info, leadership.fields(self._entries[(key,)]))

        return limit_rows(map(build_stream, streams), MAX_STREAMS, len(streams)), limit_rows(
            map(build_bucket, buckets), MAX_BUCKETS, len(buckets)
        )

    def info(self, *key: str) -> Mapping[str, Any] | None:
        """Return the leader's last info for (stream,) or (stream, consumer); None if it is unknown."""
        return entry.info if (entry := self._entries.get(key)) else None

    # --- clients ------------------------------------------------------------------------------

    def _client_rows(self, reports: Mapping[str, ServerReport]) -> Rows:
        """Return the connections in these reports as `Rows`: their total, and the first rows by name."""
        registry = self.lab.hub
        rows = []
        for server, report in reports.items():
            for connection in report.connections:
                managed = registry.is_managed(server, connection.cid)
                label = registry.get_label(server, connection.cid, connection.client_name)
                row = client_row(label, server, connection, managed=managed)
                # The server counts messages per connection, but the views count them per client.
                if managed and getattr(registry.clients.get(label), "stats", {}).get("reconnects"):
                    row["reconnected"] = True
                if managed and self.lab.program_manager.find(label):
                    row["program"] = True
                rows.append(row)
        rows.sort(key=lambda row: (row["name"], row["server"], row["cid"]))
        return limit_rows(rows, MAX_CLIENTS, len(rows))

    # --- alarms -------------------------------------------------------------------------------

    def _alarms(self, servers: list[dict[str, Any]]) -> list[dict[str, str]]:
        """Return up to 20 alarms, worst first: lost quorums, down or frozen servers, recent slow consumers.

        Each has "kind" and "of", a name. This also updates the slow consumer counts.
        """
        alarms = [{"kind": "quorum", "of": group} for group in self._groups.without_quorum()]
        alarms += [
            {"kind": server["state"], "of": server["name"]}
            for server in servers
            if server["state"] in ("down", "frozen")
        ]
        now = self.lab.tape.now()
        for server in servers:
            count = int(server.get("slow", 0))
            before, since = self._slow.get(server["name"], (0, -SLOW_ALARM_TIME))
            if count > before:
                since = now
            self._slow[server["name"]] = count, since
            if count and now - since < SLOW_ALARM_TIME:
                alarms.append({"kind": "slow", "of": server["name"]})
        return alarms[:20]


class _Rates:
    """The messages per second that one server receives from and sends to its clients."""

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        """Forget the previous report, so that the rates start again from zero."""
        self._at = 0.0
        self._counts: dict[int, tuple[int, int]] = {}
        self._rate = (0, 0)

    def update(self, report: ServerReport) -> tuple[int, int]:
        """Store a report, and return (received, sent) per second since the last; (0, 0) at first.

        The same report again changes nothing, and gives the same rates.
        """
        if report.at == self._at:
            return self._rate
        counts = {conn.cid: (conn.in_msgs, conn.out_msgs) for conn in report.connections}
        elapsed = report.at - self._at
        first, self._at, before, self._counts = not self._at, report.at, self._counts, counts
        if not first and elapsed > 0:
            # New connections count from zero; those that have closed since are not counted.
            gained = [
                sum(max(0, now[i] - before.get(cid, (0, 0))[i]) for cid, now in counts.items())
                for i in (0, 1)
            ]
            self._rate = (round(gained[0] / elapsed), round(gained[1] / elapsed))
        return self._rate


class _Groups:
    """Tracks the leaders and lost quorums of RAFT groups from a tape."""

    def __init__(self, tape: Tape) -> None:
        self._tape = tape
        self._position = max(0, tape.head - RING_SIZE)  # older ones are no longer in memory
        self._labels: dict[str, str] = {}
        self._leaders: dict[str, str] = {}
        self._lost: dict[str, None] = {}

    def update(self) -> None:
        """Update the leaders, lost quorums and group labels from the events since the last call."""
        head = self._tape.head
        for event in self._tape.between(self._position, head):
            if isinstance(event, Leader):
                self._leaders[event.group] = event.leader
            elif isinstance(event, Quorum):
                if event.lost:
                    self._lost[event.group] = None
                else:
                    self._lost.pop(event.group, None)
            elif isinstance(event, Snap) and event.what == "group":
                stream, consumer = event.data.get("stream", ""), event.data.get("consumer", "")
                self._labels[str(event.data.get("group", ""))] = safe_name(
                    f"{consumer} on {stream}" if consumer else stream
                )
        self._position = head

    def leader(self, group: str) -> str:
        """Return the name of the group's leader; "" if it is unknown or there is none."""
        return self._leaders.get(group, "")

    def without_quorum(self) -> list[str]:
        """Return the groups that have lost their quorum, named by their stream or consumer if known."""
        return [self._labels.get(group) or safe_name(group) for group in self._lost]


class _Leadership:
    """Computes the leader and replica status of streams and consumers at one moment."""

    def __init__(self, lab: Lab) -> None:
        self._mute = set(lab.monitor.unreported())
        self._domain_of = lab.fleet.topology.domain_of
        self._states, self._links = reachability.server_states(lab.fleet), reachability.link_states(lab.fleet)
        self._reached: dict[str, set[str]] = {}  # leader -> the servers that it reaches

    def fields(self, entry: AssetReport) -> dict[str, Any]:
        """Return a row's fields "leader", "domain", "current", "reach" and "mute" for a stream or consumer.

        "current" counts the up-to-date replicas, and "reach" those that the leader can reach (inferred); both
        include the leader. "mute" is whether its server is silent now. What each leader reaches is cached.
        """
        peers = (entry.info.get("cluster") or {}).get("replicas") or []
        if entry.leader not in self._reached:
            self._reached[entry.leader] = reachability.reachable_from(entry.leader, self._states, self._links)
        reached = self._reached[entry.leader]
        return {
            "leader": entry.leader,
            "domain": self._domain_of(entry.leader),
            "current": 1 + sum(bool(peer.get("current")) for peer in peers),
            "reach": sum(
                name in reached for name in (entry.leader, *(peer.get("name", "") for peer in peers))
            ),
            "mute": entry.key in self._mute,
        }


def stream_row(
    label: str, info: Mapping[str, Any], leadership: dict[str, Any], consumers: Rows
) -> dict[str, Any]:
    """Return the panel's row for a stream, from its info, its leadership fields and its consumer rows."""
    config, state = info.get("config") or {}, info.get("state") or {}
    subjects = [safe_name(s) for s in config.get("subjects") or []]
    return {
        "name": safe_name(label),
        "plain": safe_name(info.get("name", label)),
        "subjects": subjects[:4],
        "more": max(0, len(subjects) - 4),
        "storage": config.get("storage", ""),
        "retention": config.get("retention", ""),
        "replicas": config.get("num_replicas", 1),
        **leadership,
        "messages": state.get("messages", 0),
        "bytes": state.get("bytes", 0),
        "origin": "mirror" if config.get("mirror") else "sources" if config.get("sources") else "",
        "consumers": consumers,
    }


def consumer_row(label: str, info: Mapping[str, Any], leadership: dict[str, Any]) -> dict[str, Any]:
    """Return the panel's row for a consumer, from its info and its leadership fields."""
    return {
        "name": safe_name(label),
        "push": bool((info.get("config") or {}).get("deliver_subject")),
        **leadership,
        "pending": info.get("num_pending", 0),
        "ack_pending": info.get("num_ack_pending", 0),
        "redelivered": info.get("num_redelivered", 0),
        "waiting": info.get("num_waiting", 0),
        "paused": bool(info.get("paused")),
    }


def bucket_row(label: str, info: Mapping[str, Any], leadership: dict[str, Any]) -> dict[str, Any]:
    """Return the panel's row for a bucket, from its stream's label, info and leadership fields."""
    config, state = info.get("config") or {}, info.get("state") or {}
    prefix = next(p for p in _BUCKET_KINDS if label.startswith(p))
    return {
        "name": safe_name(label.removeprefix(prefix)),
        "plain": safe_name(str(info.get("name", label)).removeprefix(prefix)),
        "kind": _BUCKET_KINDS[prefix],
        "revisions": state.get("messages", 0),
        "bytes": state.get("bytes", 0),
        "history": config.get("max_msgs_per_subject", 1),
        "storage": config.get("storage", ""),
        "replicas": config.get("num_replicas", 1),
        **leadership,
    }


def client_row(label: str, server: str, connection: Connection, *, managed: bool) -> dict[str, Any]:
    """Return the panel's row for a connz entry; `managed` is whether it is one of the lab's clients."""
    return {
        "name": safe_name(label),
        "cid": connection.cid,
        "server": server,
        "own": managed,
        "lang": safe_name(connection.lang, 20),
        "subscriptions": connection.subscriptions,
        "in": connection.in_msgs,
        "out": connection.out_msgs,
        "waiting": connection.pending_bytes,
    }


def view_rows(lab: Lab | Attached) -> Rows:
    """Return the views that are open live as `Rows`: their total, and the first MAX_VIEWS rows."""
    rows = [
        {
            "name": view.name,
            "of": [safe_name(value) for value in view.player.filters],
            "title": view_title(view.name),
        }
        for view in lab.views
        if view.stages
    ]
    return limit_rows(rows, MAX_VIEWS, len(rows))


def job_rows(lab: Lab | Attached) -> Rows:
    """Return the background jobs as `Rows`: their total, and the first MAX_JOBS rows."""
    jobs = dict(lab.jobs)
    rows = (
        {
            "id": number,
            "verb": job.kind,
            "name": job.name,
            "what": safe_name(job.what, 80),
            "count": job.count,
        }
        for number, job in jobs.items()
    )
    return limit_rows(rows, MAX_JOBS, len(jobs))


def view_title(view: str) -> str:
    """Return the title of the view with this name."""
    return str(getattr(views.load_view(view), "TITLE", view))


def catalogue() -> list[dict[str, str]]:
    """Return the name and title of every available view; this imports them all."""
    return [{"name": view, "title": view_title(view)} for view in views.list_all_views()]
