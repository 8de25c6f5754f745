"""Complete the last word of a command: subcommands, flags, and the names that exist in the lab now."""

from __future__ import annotations

import asyncio
import contextlib
import re
import time
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Any, Protocol

from natslab._util import plugins
from natslab.clients.reports import StreamInfo
from natslab.errors import NatslabError

if TYPE_CHECKING:
    import click

    from natslab.commands.common.registry import Group, Verb
    from natslab.operations.doctor.reports import Key, PollResult

_BUDGET = 0.1  # seconds
_RECENT_EVENTS = 2000  # the newest events, which are searched for subjects
_MAX_CANDIDATES = 200

Candidate = tuple[str, str]  # the word, and its description


class JetStreamNames(Protocol):
    """A source of the stream and consumer names in the account that a command addresses."""

    def streams(self) -> list[str]:
        """Return the names of all streams, including those behind buckets."""

    def consumers(self, stream: str) -> list[str]:
        """Return the names of a stream's consumers."""


def split_last_word(text: str) -> tuple[str, str]:
    """Return the text before the last word, and that word as typed so far, without quotes."""
    start, quote, i = 0, "", 0
    word: list[str] = []
    while i < len(text):
        c = text[i]
        if quote:
            if c == quote:
                quote = ""
            else:
                word.append(c)
        elif c in "'\"":
            quote = c
        elif c == "\\" and i + 1 < len(text):
            i += 1
            word.append(text[i])
        elif c.isspace():
            start, word = i + 1, []
        else:
            word.append(c)
        i += 1
    return text[:start], "".join(word)


def complete(magic: str, text: str, source: JetStreamNames | None = None) -> tuple[list[Candidate], bool]:
    """Return the candidates for the last word of `text`, and whether other completers should be suppressed.

    `magic` is "nats", "js" or "natslab". `source` supplies JetStream names if there is no lab, as in a
    terminal. A candidate is (word, description). The lab's servers may be queried for names. An unknown
    command gives ([], False).
    """
    import click

    from natslab.commands.common import registry, shell_words
    from natslab.commands.common.flags import File
    from natslab.errors import CommandError

    before, typed = split_last_word(text)
    try:
        words = shell_words.split(before)
    except CommandError:
        return [], False
    command: Group | Verb = registry.ROOTS[magic]
    groups: list[Group] = []
    open_option: click.Option | None = None
    given: list[str] = []
    for word in words:
        if open_option is not None:
            open_option = None
        elif word.startswith("-") and word != "-":
            option = find_option(command, groups, word.partition("=")[0])
            if option is not None and not option.is_flag and "=" not in word:
                open_option = option
        elif isinstance(command, registry.Group):
            subcommand = command.find(word)
            if subcommand is None:
                return [], False
            groups.append(command)
            command = subcommand
        else:
            given.append(word)
    if open_option is None and typed.startswith("--") and "=" in typed:
        flag, _, value = typed.partition("=")
        open_option = find_option(command, groups, flag)
        if open_option is None or open_option.is_flag:
            return [], False
        return [
            (f"{flag}={w}", k) for w, k in _option_values(open_option, value, groups, given, source)
        ], False
    if open_option is not None:
        return list(_option_values(open_option, typed, groups, given, source)), not isinstance(
            open_option.type, File
        )
    if typed.startswith("-"):
        return _flags(command, groups, typed), True
    if isinstance(command, registry.Group):
        return list(_subcommands(command, typed)), True
    arguments = [p for p in command.params if isinstance(p, click.Argument)]
    position = len(given)
    if not arguments or (position >= len(arguments) and arguments[-1].nargs != -1):
        return [], True
    argument = arguments[min(position, len(arguments) - 1)]
    if isinstance(argument.type, click.Choice):
        return _with_prefix([(str(c), argument.name or "") for c in argument.type.choices], typed), True
    if isinstance(argument.type, File):
        return [], False
    names = _names(command.name or "", argument.name or "", _group_name(groups), given, source)
    return list(_with_prefix(names, typed)), True


def _group_name(groups: list[Group]) -> str:
    """Return the name of the innermost command group; "" if there is none."""
    return (groups[-1].name or "") if groups else ""


def find_option(command: Group | Verb, groups: list[Group], flag: str) -> click.Option | None:
    """Return the option `flag` of a command or of its enclosing groups; None if it is unknown."""
    import click

    for owner in (command, *reversed(groups)):
        for param in owner.params:
            if isinstance(param, click.Option) and flag in (*param.opts, *param.secondary_opts):
                return param
    return None


def _subcommands(group: Group, typed: str) -> Iterator[Candidate]:
    """Yield (name or alias, short help) for the group's commands, and "help", that start with `typed`."""
    for name, command in group.list_all().items():
        if name.startswith(typed):
            yield name, command.short_help or "group"
        elif typed:
            alias = next((a for a in command.aliases if a.startswith(typed)), None)
            if alias is not None:
                yield alias, command.short_help or "group"
    if "help".startswith(typed):
        yield "help", "show help for a command"


def _flags(command: Group | Verb, groups: list[Group], typed: str) -> list[Candidate]:
    """Return (flag, help) for the visible long flags of a command and its groups that start with `typed`.

    Negated forms are included only once `typed` starts with "--no".
    """
    import click

    flags: dict[str, str] = {}
    for owner in (command, *reversed(groups)):
        for param in owner.params:
            if not isinstance(param, click.Option) or param.hidden:
                continue
            names = param.secondary_opts if typed.startswith("--no") else []
            for name in (*(o for o in param.opts if o.startswith("--")), *names):
                if name.startswith(typed) and name not in flags:
                    flags[name] = param.help or "flag"
    return list(flags.items())


def _option_values(
    option: click.Option, typed: str, groups: list[Group], given: list[str], source: JetStreamNames | None
) -> Iterable[Candidate]:
    """Return the candidates for an option's value that start with `typed`: its choices, or existing names."""
    import click

    if isinstance(option.type, click.Choice):
        return _with_prefix([(str(c), option.name or "") for c in option.type.choices], typed)
    return _with_prefix(_names("", option.name or "", _group_name(groups), given, source), typed)


def _with_prefix(candidates: Iterable[Candidate], typed: str) -> list[Candidate]:
    """Return the first _MAX_CANDIDATES candidates that start with `typed`."""
    return [(word, kind) for word, kind in candidates if word.startswith(typed)][:_MAX_CANDIDATES]


def _names(
    command: str, param: str, group: str, given: list[str], source: JetStreamNames | None
) -> Iterable[Candidate]:
    """Return (name, description) for the servers, streams, subjects, ... that fit the parameter `param`.

    `command` and `group` locate the argument or option, and `given` are the arguments before it. It may query
    the servers of the current session's lab. `source` supplies JetStream names if there is no lab, and a
    selected attached NATS those of its last poll. Returns [] if nothing fits.
    """
    from natslab.commands.common import stored_context
    from natslab.errors import LabError
    from natslab.runtime.session import current_session
    from natslab.views import _contract as views

    session = current_session()
    if (command, param, group) in _VIEW_PARAMS_IN:
        return [(name, "view") for name in views.list_all_views()]
    if (param, group) == ("source", "backup"):  # a folder
        return []
    if param == "context" or (command, param, group) in _CONTEXT_PARAMS_IN:
        return [(name, "context") for name in stored_context.list_names()]
    if (command, group) == ("use", "natslab"):
        attached = [(session.attached.name, "attached, external")] if session.attached else []
        return [("lab", "the lab"), *attached] if session.lab else attached
    if param == "of" and given:
        return _view_filters(given[0].removeprefix(plugins.BUILTIN_PREFIX), given[1:], source)
    if (remote := session.remote) is not None:
        source = _AttachedNames(remote.survey.latest)
    is_jetstream = group in ("stream", "consumer", "kv", "object", "counter") or param in (
        "stream",
        "consumer",
    )
    try:
        lab = session.require_lab()
    except LabError:
        return (
            (_jetstream_names(source, param, group, given) or [])
            if is_jetstream and source is not None
            else []
        )
    if param in ("preferred", "peer") and given:
        return [(name, "replica") for name in _peers(lab, given[0])]
    if param in ("servers", "isolate"):
        return [*_link_ends(lab, given), *_roles(lab)]
    if param in _SERVER_PARAMS or (command, param, group) in _SERVER_PARAMS_IN:
        servers = [(name, f"server, {s.state}") for name, s in lab.fleet.servers.items()]
        programs = [(each.label, "program") for each in lab.programs.values() if command in _PROGRAM_COMMANDS]
        return [*servers, *programs, *_roles(lab)] if group == "natslab" else servers
    if (group, command) == ("program", "rm"):
        return [(each.label, "program") for each in lab.programs.values()]
    if param == "cluster":
        return [(name, "cluster") for name in lab.fleet.topology.clusters]
    if param in ("account", "filter_account"):
        return [(name, "account") for name in _ACCOUNTS]
    if param == "group" and group == "request":
        return [(name, "RAFT group") for name in _raft_groups(lab)]
    if param in ("as_name", "connection_name"):
        return [(name, "client") for name in sorted(lab.hub.clients)]
    if param == "ids":
        return [
            (str(number), job_command) for number, job_command in ((n, h.line) for n, h in lab.jobs.items())
        ]
    if param == "seq":
        return [(str(n), "held") for s, c, n in sorted(lab.held) if [s, c] == given[:2]]
    if param == "queue":
        return [(name, "queue group") for name in _recent_values(lab, "queue")]
    if is_jetstream:
        names = _jetstream_names(_LabNames(lab), param, group, given)
        if names is not None:
            return names
    if param in ("subject", "subjects", "ignore_subject", "reply", "source", "dest"):
        wildcards = command in ("subscribe", "reply", "mappings", "")
        return [
            (s, "subject") for s in _recent_values(lab, "subject") if wildcards or not _WILDCARD.search(s)
        ]
    return []


def _view_filters(view: str, filters: list[str], source: JetStreamNames | None) -> list[Candidate]:
    """Return the candidates for a view's next filter, after `filters`."""
    if view in _CONSUMER_VIEWS:
        kinds: tuple[str, ...] = ("consumer",) if filters else ("stream",)
    else:
        kinds = _VIEW_FILTERS.get(view, ("subject",))
    return [
        candidate
        for kind in kinds
        for candidate in _names("", *_FILTER_PARAMS.get(kind, (kind, "")), filters, source)
        if candidate[0] not in filters
    ]


#: The views that take a stream, and then its consumers.
_CONSUMER_VIEWS = {"acks", "deadletters", "raft"}
#: The kinds of names by which each other view is filtered, unless those are only subjects.
_VIEW_FILTERS: dict[str, tuple[str, ...]] = {
    **dict.fromkeys(("stream", "mirrors"), ("stream",)),
    **dict.fromkeys(("accounts", "trust"), ("account",)),
    **dict.fromkeys(("alerts", "latency", "permissions"), ()),
    "flow": ("stream", "subject", "client"),
    "kv": ("bucket",),
    "objects": ("object store",),
    "overview": ("stream", "server"),
    "queue": ("queue", "subject"),
    "sequence": ("client", "subject"),
    "servers": ("server",),
    "topology": ("server", "cluster"),
    "wire": ("client", "server"),
}
#: The parameter and group that take such a name, if the kind is not the parameter's own name.
_FILTER_PARAMS = {"bucket": ("bucket", "kv"), "object store": ("bucket", "object"), "client": ("as_name", "")}

#: Parameters that name a server: in any command, and as (command, parameter, group) in only one.
_PROGRAM_COMMANDS = {"kill", "term", "freeze", "thaw", "restart", "log"}
_SERVER_PARAMS = {"server", "on", "preferred", "peer", "host", "server_name", "leader"}
_SERVER_PARAMS_IN = {("peer-remove", "name", "cluster"), ("reload", "id", "config"), ("", "name", "request")}
_CONTEXT_PARAMS_IN = {
    ("attach", "target", "natslab"),
    ("doctor", "target", "natslab"),
    ("", "system", "natslab"),
}
_VIEW_PARAMS_IN = {
    ("view", "name", "natslab"),
    ("picture", "name", "natslab"),
    ("export", "chosen", "natslab"),
    ("show", "view", "class"),
}
_ACCOUNTS = ("A", "LAB", "SYS")

_STREAM_PARAMS = {"stream", "mirror", "origins", "source"}
_BUCKET_PREFIXES = {"kv": "KV_", "object": "OBJ_"}


class _LabNames:
    """A lab's JetStream names, from server monitoring, so that completion leaves no trace in the account."""

    def __init__(self, lab: Any) -> None:
        self._lab = lab

    def streams(self) -> list[str]:
        """Query the servers, and return the sorted names of the learner's streams."""
        return list(_consumers_by_stream(self._lab))

    def consumers(self, stream: str) -> list[str]:
        """Query the servers, and return the sorted names of a stream's consumers."""
        return _consumers_by_stream(self._lab).get(stream, [])


class _AttachedNames:
    """An attached NATS's JetStream names, from its last poll; completion sends it no request."""

    def __init__(self, snapshot: PollResult) -> None:
        self._snapshot = snapshot

    def streams(self) -> list[str]:
        """Return the names of the streams in the last poll that commands can reach."""
        return [key.stream for key in self._reachable(self._snapshot.streams)]

    def consumers(self, stream: str) -> list[str]:
        """Return the names of a stream's consumers in the last poll."""
        return [key.consumer for key in self._reachable(self._snapshot.consumers) if key.stream == stream]

    def _reachable(self, keys: Iterable[Key]) -> list[Key]:
        """Return the sorted keys in the commands' account and domain, except names that contain `{=`."""
        home = self._snapshot.account, self._snapshot.domain
        return sorted(k for k in keys if (k.account, k.domain) == home and "{=" not in k.stream + k.consumer)


def _jetstream_names(
    source: JetStreamNames, param: str, group: str, given: list[str]
) -> Iterable[Candidate] | None:
    """Return (name, kind) for the streams, consumers or buckets that fit the parameter `param`.

    Returns [] if it takes a new name or other free text, and None if it is some other parameter.
    """
    if param == "bucket" and group in _BUCKET_PREFIXES:
        prefix = _BUCKET_PREFIXES[group]
        return [(n.removeprefix(prefix), "bucket") for n in source.streams() if n.startswith(prefix)]
    if param in _STREAM_PARAMS:
        return [(n, "stream") for n in source.streams() if not n.startswith(("KV_", "OBJ_"))]
    if param in ("consumer", "consumers") and given:
        return [(n, "consumer") for n in source.consumers(given[0])]
    if (
        param in ("destination", "name", "bucket", "key", "file", "id", "size", "filter")
        and group != "stream"
    ):
        return []
    return None


def _consumers_by_stream(lab: Any) -> dict[str, list[str]]:
    """Query the servers, and return the learner's streams in name order, each with its consumers' names."""
    consumers: dict[str, list[str]] = {}
    for _, stream in _query_streams(lab):
        names = {consumer.name for consumer in stream.consumer_detail}
        consumers[stream.name] = sorted(names | set(consumers.get(stream.name, ())))
    return dict(sorted(consumers.items()))


def _link_ends(lab: Any, given: list[str]) -> list[Candidate]:
    """Return (name, description) of the clusters and servers with a link; to `given[0]`, if there is one."""
    clusters = lab.fleet.topology.clusters
    first = set(clusters.get(given[0], (given[0],))) if given else set()
    pairs = [pair for pair in lab.fleet.links if not given or len(first & set(pair)) == 1]
    ends = {name for pair in pairs for name in pair} - first
    servers = [(name, f"server, {s.state}") for name, s in lab.fleet.servers.items() if name in ends]
    leaving = [
        name
        for name, members in clusters.items()
        if name not in given
        and not (first and first <= set(members))
        and any(len(set(pair) & set(members)) == 1 for pair in pairs)
    ]
    return [*((name, "cluster") for name in leaving if name not in lab.fleet.servers), *servers]


def _roles(lab: Any) -> list[Candidate]:
    """Return server selectors such as meta and leader(STREAM) as candidates; [] for a single server.

    It queries the servers for their streams and consumers.
    """
    if len(lab.fleet.servers) < 2:
        return []
    roles = [("meta", "the meta leader")] if lab.fleet.topology.clusters else []
    for stream, consumers in _consumers_by_stream(lab).items():
        roles += [(f"{role}({stream})", f"{role} of the stream") for role in ("leader", "follower")]
        roles += [(f"leader({stream},{name})", "leader of the consumer") for name in consumers]
    return roles


def _peers(lab: Any, stream: str) -> list[str]:
    """Query the servers, and return the names of those that have a replica of `stream`."""
    return sorted({server for server, info in _query_streams(lab) if info.name == stream})


def _raft_groups(lab: Any) -> list[str]:
    """Query the servers, and return the sorted names of the meta, stream and consumer RAFT groups."""
    groups = {"_meta_"}
    for _, stream in _query_streams(lab):
        groups |= {stream.stream_raft_group, *(group.raft_group for group in stream.consumer_raft_groups)}
    return sorted(groups - {""})


def _query_streams(lab: Any) -> list[tuple[str, StreamInfo]]:
    """Return (server, jsz stream entry) for the learner's streams, from the servers that reply in time.

    It blocks for at most _BUDGET seconds, and ignores errors. A stream appears once for each replica.
    """
    from natslab.loop import run

    replicas: list[tuple[str, StreamInfo]] = []

    async def query(name: str) -> None:
        """Append the streams that the server `name` reports to `replicas`."""
        streams = await lab.fleet.query_streams(
            name, account=lab.fleet.topology.default_account, consumer=True, raft=True
        )
        replicas.extend((name, stream) for stream in streams)

    async def query_all() -> None:
        """Query all servers that are up concurrently, ignoring their errors."""
        up = [name for name, server in lab.fleet.servers.items() if server.state == "up"]
        await asyncio.gather(*map(query, up), return_exceptions=True)

    with contextlib.suppress(NatslabError, TimeoutError):
        run(asyncio.wait_for(query_all(), _BUDGET))
    return replicas


_WILDCARD = re.compile(r"(^|\.)[*>](\.|$)")


def _recent_values(lab: Any, field: str) -> list[str]:
    """Return the distinct values of `field` ("subject" or "queue") in recent events, newest first.

    Inboxes and natslab's own subjects are left out. Only Pub, Sub and Many events count, and the search stops
    after _BUDGET seconds.
    """
    deadline = time.monotonic() + _BUDGET
    head = lab.tape.head
    seen: dict[str, None] = {}
    for event in reversed(lab.tape.between(max(0, head - _RECENT_EVENTS), head)):
        if time.monotonic() > deadline:
            break
        kind = type(event).__name__
        if kind not in ("Pub", "Sub", "Many"):
            continue
        value = getattr(event, field, "")
        if value and not value.startswith(("_INBOX.", "_NATSLAB.")):
            seen.setdefault(value)
    return list(seen)
