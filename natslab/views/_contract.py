"""The view contract, and helpers that all views share. A view is a module with these members:

    TITLE: str                                 shown in the header
    SOURCES: str                               "seen by the server's message trace"
    class State(ViewState): ...                msgspec structs, lists, dicts, tuples only
    def start(of: tuple[str, ...]) -> State    `of` filters the view, e.g. by subject or group
    def fold(state, event) -> None             may change the state; depends on nothing else
    def draw(state) -> Scene
    def describe(state) -> tuple[str, str]     the headline, and the note under it ("" if none)
    def table(state) -> Table
    def dot(state) -> str                      optional: the state as a DOT graph
    def moments(state), frame(state)           optional: a filmstrip, see _filmstrip.py
    def stops(state) -> list[tuple[int, bool]] optional: the events at which the arrow keys stop
    def step(state) -> str                     optional: a few words for the latest visible change
    def describe_step(state) -> tuple[str, ...] optional: its sentences, if the headline is about more
    def concerns(state, observation) -> bool   optional: whether it belongs to this view's story
    NARRATED = True                            optional: a replay has only those observations as steps
    DESCRIBES_STATE = False                    optional: its headline would only repeat such a step
    def keeps_headline(state) -> bool          optional: whether no observation may replace the headline now
    SIMPLE = True                              optional: `draw` leaves details out unless `state.detail`
    FLUID = True                               optional: `draw` lays the view out for any `state.width`

None of them may use a clock, randomness or I/O: `state.now` is the only time. Every number in the
headline appears in the table. Every table row has a mark with the same key in the scene, or is counted
in one. `fold` must call `fold_common`. While a view has nothing to show, its headline is
`describe_outage(state)` unless that is empty, so that it does not wait for events from a server that is down.

A view that is added with `natslab.extend` has a simpler contract; `natslab/extend/_view.py` adapts it.

If a state has the field `is_partial`, the player sets it when it skips events that the tape has discarded.

By default the arrow keys step one event at a time. A view in which most events change little defines
`stops`, which returns the most recent events with a visible effect, in order, as (event number, is a
turning point). A long step ends only at a turning point. In a run of similar events only the last is a stop.

A replay shows the events of an experiment in a few steps. Consecutive events after which `step` returns the
same words, such as "n2 votes", are one step, and "" is none. Without `step`, the headline decides.
The observations (natslab/tape/observations) that a view's `concerns` accepts are steps too. The player
derives them, and puts the most significant since the previous picture above the view's own headline.

A live view is redrawn when an event changes its state, and otherwise with a later `now`: about twice a
second, and more often while that moves something.

A fluid view gets the available width, from MIN_WIDTH to WIDTH, as `state.width`; see drawing/boxes.py. Any
other view gets WIDTH if that is available and it is drawn in detail, and otherwise NARROW.
"""

from __future__ import annotations

import functools
import html
import importlib
import pkgutil
import re
from collections.abc import Iterable
from pathlib import Path
from typing import Any, ClassVar

import msgspec

from natslab._util import plugins
from natslab._util.text import command, did_you_mean, quoted
from natslab.drawing.scene import MIN_WIDTH, NARROW, WIDTH, Scene
from natslab.drawing.text import sanitize_text, short_name
from natslab.errors import CommandError
from natslab.tape.client_names import read_names
from natslab.tape.event import Conn, Event, Leader, Server, Snap
from natslab.tape.ledger.fold import apply_event
from natslab.tape.ledger.records import Ledger
from natslab.tape.observations import Story

REPORT_SOURCES = "from the servers' monitoring data"  # SOURCES of a view of an attached NATS
_MAX_CLIENT_ACCOUNTS = 2_000  # clients whose account is remembered
_COMMON_EVENTS = frozenset((Server, Conn, Snap, Leader))  # the types that `fold_common` reads


class ViewState(msgspec.Struct, kw_only=True):
    """The state that all views share; `fold_common` updates it. `of` holds the view's filters."""

    now: float = 0.0  # tape seconds; set by the player
    mode: str = "live"
    of: tuple[str, ...] = ()
    selection: str = ""
    width: int = WIDTH  # available width in pixels
    detail: bool = True  # False: the simple level, which shows one idea
    lab: str = "lab"
    is_attached: bool = False  # an attached NATS: only its monitoring reports are known
    servers: dict[str, str] = {}  # name -> state
    default_account: str = "A"
    client_accounts: dict[str, str] = {}  # lab client -> its account, unless that is the default one
    accountless: dict[str, bool] = {}  # clients that connected without knowing their account
    account_aliases: dict[str, str] = {}  # a leafnode's account -> its other name on the hub
    #: account -> (pattern, other account, its pattern there) for each import that takes messages out of it
    crossings: dict[str, list[tuple[str, str, str]]] = {}
    #: account -> (local pattern, exporter, its pattern there) for each of its stream imports
    stream_imports: dict[str, list[tuple[str, str, str]]] = {}
    raft_of: dict[str, str] = {}  # "ORDERS" or "ORDERS/billing" -> its RAFT group
    led_by: dict[str, str] = {}  # RAFT group -> its leader, "" if it has none
    observed: Story | None = None  # kept by the player, if the view has `concerns`
    ledger: Ledger = msgspec.field(default_factory=Ledger)  # with a `history` if the view draws from it
    HAS_LEDGER: ClassVar[bool] = True


def fold_common(state: ViewState, event: Event) -> None:
    """Apply an event to the shared state in place.

    Advance `now`, and update the ledger, server states, client accounts, RAFT leaders and the RAFT group of
    each stream or consumer. If a filter is a client's alias, add that client's label to the filters.
    """
    if event.t > state.now:
        state.now = event.t
    if state.HAS_LEDGER:
        apply_event(state.ledger, event)
    if type(event) not in _COMMON_EVENTS:
        return  # most events; one lookup is much faster than the isinstance calls below
    if state.of and (names := read_names(event)) and names.alias and names.alias in state.of:
        state.of += () if names.label in state.of else (names.label,)
    if isinstance(event, Server) and event.state == "removed":
        state.servers.pop(event.name, None)
    elif isinstance(event, Server):
        state.servers[event.name] = event.state
    elif isinstance(event, Conn) and event.state == "open" and not state.is_attached:
        _set_account(state, event.client, event.account)
    elif (
        isinstance(event, Snap) and event.what in ("accountz", "accounts", "connz") and not state.is_attached
    ):
        _apply_account_report(state, event.what, event.data)
    elif isinstance(event, Leader):
        state.led_by[event.group] = event.leader
    elif isinstance(event, Snap) and event.what == "group":
        name = "/".join(filter(None, (event.data.get("stream"), event.data.get("consumer"))))
        before, state.raft_of[name] = state.raft_of.get(name), str(event.data["group"])
        if before is not None and before != state.raft_of[name]:
            state.led_by.pop(before, None)  # the stream or consumer was recreated


def _set_account(state: ViewState, client: str, account: str) -> None:
    """Record a client's account, or that it is unknown (""). Forget the oldest client at the limit."""
    account = state.account_aliases.get(account, account)
    for clients in (state.client_accounts, state.accountless):
        clients.pop(client, None)
    if not account:
        state.accountless[client] = True
    elif account != state.default_account:
        state.client_accounts[client] = account
    for clients in (state.client_accounts, state.accountless):
        if len(clients) > _MAX_CLIENT_ACCOUNTS:
            del clients[next(iter(clients))]


def _apply_account_report(state: ViewState, kind: str, data: dict[str, Any]) -> None:
    """Update the default account ("accountz"), the clients' accounts ("connz") or the imports."""
    if kind == "accountz":
        state.default_account = str(data.get("account_name") or state.default_account)
        state.account_aliases = dict(data.get("aliases") or {})
    elif kind == "connz":  # it lags, so it may describe an earlier client with the same label
        for connection in data.get("connections") or []:
            if isinstance(connection, dict) and str(connection.get("client")) in state.accountless:
                _set_account(state, str(connection["client"]), str(connection.get("account", "")))
    else:
        state.crossings, state.stream_imports = {name: [] for name in data}, {}
        for importer, account in data.items():
            for import_type, exporter, exported, local in account["imports"]:
                if import_type == "stream":
                    state.crossings.setdefault(exporter, []).append((exported, importer, local))
                    state.stream_imports.setdefault(importer, []).append((local, exporter, exported))
                else:
                    state.crossings[importer].append((local, exporter, exported))


def qualify_name(state: ViewState, name: str, client: str) -> str:
    """Return a queue group or service name as "name@account" if the client is in a non-default account.

    Otherwise return `name` unchanged. The same name in another account is a different group or service.
    """
    return f"{name}@{state.client_accounts[client]}" if name and client in state.client_accounts else name


def choose_width(view: Any, available: int, detail: bool) -> int:
    """Return the `state.width` at which a view is drawn in this many pixels, at this level."""
    if hasattr(view, "FLUID"):
        return max(MIN_WIDTH, min(WIDTH, available))
    return WIDTH if detail and available >= WIDTH else NARROW


def describe_outage(state: ViewState) -> str:
    """Return a sentence saying that no server is up, or that all are frozen.

    Return "" if any server is up or in lame duck mode, or if no server is known.
    """
    if not state.servers or any(s in ("up", "lame duck") for s in state.servers.values()):
        return ""
    frozen = [name for name, s in state.servers.items() if s == "frozen"]
    if len(frozen) == len(state.servers):
        return f"{frozen[0]} is frozen." if len(frozen) == 1 else "All servers are frozen."
    return "No server is running."


def find_leaderless(state: ViewState, names: Iterable[str]) -> list[str]:
    """Return those streams ("ORDERS") and consumers ("ORDERS/billing") known to have no RAFT leader."""
    return [name for name in names if state.led_by.get(state.raft_of.get(name, ""), "?") == ""]


def describe_staleness(state: ViewState, places: Iterable[str] = (), names: Iterable[str] = ()) -> str:
    """Return a note that the data shown is stale because a server is unavailable; "" if it is current.

    `places` are the servers that reported the data; other servers matter only if none at all is up.
    `names` are streams ("ORDERS") and consumers ("ORDERS/billing"), which are stale while they have no
    leader.
    """
    outage = describe_outage(state)
    if not outage and (leaderless := find_leaderless(state, names)):
        name = short_name(leaderless[0].rpartition("/")[2])
        return f"{name} has no leader, so no messages go in or out. This is its last reported state."
    if outage and len(state.servers) > 1:
        return f"{outage[:-1]}, so this is the last reported state."
    reporters = state.servers if outage or not state.servers else sorted(set(filter(None, places)))
    offline = {name: state.servers.get(name, "no longer in this lab") for name in reporters}
    offline = {name: status for name, status in offline.items() if status not in ("up", "lame duck")}
    if not offline:
        return ""
    causes = " and ".join(f"{name} is {status}" for name, status in offline.items())
    return f"{causes}, so this is the last reported state."


def stream_add_command(name: str, replicas: int = 1) -> str:
    """Return the `%js stream add … --defaults` command for a stream called `name`.

    Its subjects derive from the name ("orders.>" for ORDERS), and `--replicas` appears only above 1.
    """
    subject = "".join(c for c in name.lower() if c.isalnum() or c in "-_") or "orders"
    flags = [
        f"--subjects {quoted(subject[:40] + '.>')}",
        *([f"--replicas {replicas}"] if replicas > 1 else []),
    ]
    return command("%js stream add", sanitize_text(name)[:40], flags=" ".join([*flags, "--defaults"]))


def advise_missing_stream(name: str, replicas: int = 1) -> str:
    """Return a sentence on what to do about a filter that names no stream."""
    if re.search(r"[.*>/\\\s]", name):  # no stream can have such a name; it is mostly a subject
        return "This view takes a stream's name, not a subject. To list the streams: %js stream ls"
    return f"To create it: {stream_add_command(name, replicas)}"


def matches_selection(selection: str, key: str) -> bool:
    """Return whether `selection` highlights the mark `key`: they are equal, or one is a part of the other.

    Parts follow a `/` or `@`: `msg/ORDERS/5` highlights `msg/ORDERS/5@billing`, and vice versa. An empty
    string matches nothing.
    """
    a, b = sorted((selection, key), key=len)
    return bool(a) and b.startswith(a) and (len(a) == len(b) or b[len(a)] in "/@")


def blank_scene(
    state: ViewState, view: str, title: str, sources: str, sentence: str = "", note: str = ""
) -> Scene:
    """Return a scene without marks: only the header, the headline and the note, at the state's width."""
    return Scene(
        view=view,
        title=title,
        height=130,
        width=state.width,
        now=state.now,
        mode=state.mode,
        lab=state.lab,
        is_attached=state.is_attached,
        servers=list(state.servers.items()),
        sources=sources,
        sentence=[(sentence, "")] if sentence else [],
        note=[(note, "")] if note else [],
    )


class Table(msgspec.Struct):
    """A view's content as text: one row per entity.

    `keys` holds the key of each row's mark. `apart` holds the keys of leading or trailing rows that keep
    their position when the user sorts the table.
    """

    columns: list[str]
    rows: list[list[str]]
    keys: list[str]
    apart: list[str] = []

    def text(self) -> str:
        """Return the table as aligned plain text with numeric columns right-aligned; "" without rows."""
        if not self.rows:
            return ""
        cells = [[_printable(c) for c in row] for row in [self.columns, *self.rows]]
        widths = [max(len(row[i]) for row in cells) for i in range(len(self.columns))]
        numeric = [all(_is_numeric(row[i]) for row in cells[1:]) for i in range(len(widths))]
        lines = [
            "  ".join(c.rjust(w) if r else c.ljust(w) for c, w, r in zip(row, widths, numeric, strict=True))
            for row in cells
        ]
        return "\n".join(line.rstrip() for line in lines)

    def html(self, view: str) -> str:
        """Return the table as HTML with every cell escaped; `view` goes into the data-view attribute."""
        head = "".join(f"<th>{html.escape(c)}</th>" for c in self.columns)
        body = "".join(
            "<tr>" + "".join(f"<td>{html.escape(_printable(c))}</td>" for c in row) + "</tr>"
            for row in self.rows
        )
        return (
            f'<table class="natslab" data-view="{html.escape(view)}">'
            f"<thead><tr>{head}</tr></thead><tbody>{body}</tbody></table>"
        )


def _is_numeric(text: str) -> bool:
    """Return whether a table cell holds a number or is blank ("" or "-")."""
    digits = "".join(text.split()).lstrip("-").replace(".", "", 1)  # spaces may separate thousands
    return text in ("", "-") or digits.isdigit()


def _printable(text: str) -> str:
    """Return untrusted text on one line, with each unprintable character replaced by U+FFFD."""
    return "".join(c if c.isprintable() else "�" for c in text)


@functools.cache
def _scan_views() -> tuple[str, ...]:
    folder = str(Path(__file__).parent)
    return tuple(m.name for m in pkgutil.iter_modules([folder]) if not m.name.startswith("_"))


def list_views() -> list[str]:
    """Return the sorted names of the built-in views: the public modules of this package."""
    return sorted(_scan_views())


def list_all_views() -> list[str]:
    """Return the sorted names of the built-in and the added views. This loads the installed plugins."""
    return sorted({*list_views(), *plugins.VIEWS.load_all()})


def has_view(name: str) -> bool:
    """Return whether there is a built-in or added view called `name`."""
    return name.removeprefix(plugins.BUILTIN_PREFIX) in list_views() or plugins.VIEWS.find(name) is not None


def load_view(name: str) -> Any:
    """Return the built-in or added view `name`; raise CommandError with a suggestion if it is unknown."""
    builtin = name.removeprefix(plugins.BUILTIN_PREFIX)
    if builtin in list_views() and not (name in plugins.LATER_VIEWS and plugins.VIEWS.find(name)):
        return importlib.import_module(f"natslab.views.{builtin}")
    if (added := plugins.VIEWS.find(name)) is not None:
        return added
    names = list_all_views()
    hint = did_you_mean(name, names) or f"The available views are {', '.join(names)}."
    raise CommandError(
        f"There is no view called {name!r}.", f"{hint} {plugins.describe_broken_plugins()}".strip()
    )
