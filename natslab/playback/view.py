"""`View`: the public interface to a view, as a live widget, static image, summary, table or state."""

from __future__ import annotations

import time
import weakref
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from natslab._util.escaping import escape_controls
from natslab._util.text import join_names
from natslab._util.varying import mark_varying
from natslab.drawing.scene import PICTURE_WIDTH, Scene
from natslab.drawing.svg import to_svg
from natslab.playback import html_page
from natslab.playback.filmstrip import build_filmstrip
from natslab.playback.moment import describe_moment
from natslab.playback.player import Player
from natslab.playback.presence import PRESENCE
from natslab.playback.stage_protocol import FrameSender
from natslab.tape.tape import Tape
from natslab.views import _contract as views
from natslab.views._contract import Table

if TYPE_CHECKING:
    from natslab.playback.widget import ViewWidget


#: The MIME type that identifies the view an output shows; see labextension/src/still.ts.
MIME = "application/vnd.natslab.view+json"
DISPLAY_BUDGET = 0.05  # seconds that a live view's text may wait for the tape, and again spend on folding
MAX_REPLAY_VIEWS = 20  # earlier ones are closed once no page shows them

_replay_widgets: list[ViewWidget] = []


class View:
    """A visualisation of a tape, from `lab.view(name)`. As the last expression of a cell it is a live widget.

    Reading its state, text or picture first waits until the tape has everything that was done so far.

    Attributes
    ----------
    name: the view's name, such as "routing".

    Internal
    --------
    The constructor raises CommandError for an unknown `name`. Its other parameters are:
    tape: the event log.
    of: the filters that limit it, such as a subject.
    settle: waits until the tape is up to date.
    settle_within: the same, for at most so many seconds.
    act: runs the command behind a button.
    watched: called with +1 when a live view opens and -1 when it closes.

    Examples
    --------
    >>> lab.run("pub orders.new hello")
    >>> routing = lab.view("routing")
    >>> routing.state.last.outcome
    'nobody'
    >>> print(routing.text())
    """

    def __init__(
        self,
        tape: Tape,
        name: str,
        of: tuple[str, ...] = (),
        *,
        settle: Callable[[], None] | None = None,
        settle_within: Callable[[float], None] | None = None,
        act: Callable[[str], object] | None = None,
        watched: Callable[[int], None] | None = None,
    ) -> None:
        self.name = name
        self.player = Player(tape, name, of)
        self._settle = settle or (lambda: None)
        self._settle_within = settle_within or (lambda seconds: None)
        self._act = act
        self._watched = watched
        self._widget: ViewWidget | None = None
        self._senders: weakref.WeakSet[FrameSender] = weakref.WeakSet()

    @property
    def state(self) -> Any:
        """A copy of the view's current state, for assertions; the view's `State` class documents its fields.

        >>> assert lab.view("routing").state.published == 1
        """
        self._settle()
        return self.player.at()

    def at(self, n: int) -> Any:
        """Return a copy of the view's state right after event `n` of the tape.

        Events count in causal order, so earlier ones that were recorded late may be included. It does not
        wait for the tape.
        """
        return self.player.at(n)

    def describe(self) -> str:
        """Return the view's summary of what happened: a sentence or two, without times."""
        self._update()
        return " ".join(s for s in self.player.describe() if s)

    def table(self) -> Table:
        """Return the view's current content as a table, with `columns`, `rows` and `text()`."""
        self._update()
        return self.player.table()

    def scene(self) -> Scene:
        """Return the view's current picture as data: a `Scene` of marks."""
        self._update()
        return self.player.scene()

    def svg(
        self, *, patterns: bool = True, theme: str = "", detail: bool = False, width: int = PICTURE_WIDTH
    ) -> str:
        """Return the view's current picture as a self-contained SVG document.

        `patterns` adds fill patterns to the colours. `theme` "light" or "dark" fixes the colours, which
        otherwise follow the viewer's. `detail` adds what **More detail** does. `width` is the number of
        pixels that the picture may take, up to 900.

        >>> Path("routing.svg").write_text(lab.view("routing").svg(theme="light"), encoding="utf-8")
        """
        self._update()
        scene = self.player.scene(mode="paused", width=width, detail=detail)
        return to_svg(scene, patterns=patterns, theme=theme)

    def text(self) -> str:
        """Return the view as plain text: "[name]" and the summary, then the table if it has rows."""
        summary, table = self.describe(), self.player.table().text()
        return mark_varying("view", f"[{self.name}] {summary}" + (f"\n\n{table}" if table else ""))

    def picture(self, *, patterns: bool = False, detail: bool = False, width: int = PICTURE_WIDTH) -> Picture:
        """Return a static `Picture` of the view as it is now, which stays visible without a kernel.

        The arguments are those of `svg`. The view is added to the tape's recently shown views,
        and during `natslab export` registered for the page.

        >>> lab.view("routing").picture()
        """
        svg = self.svg(patterns=patterns, detail=detail, width=width)
        self._mark_shown()
        player, text = self.player, self.text()
        n = player.tape.head
        player.tape.pictures.append(n)
        origin = None if PRESENCE.workbench is None else {
            "view": self.name, "of": list(player.filters), "title": player.view.TITLE,
            "headline": player.headline(n), "tape": player.tape.started, "n": n,
        }  # fmt: skip
        return Picture(self.name, text, svg, html_page.register_output(player, n), origin)

    def film(self, *, patterns: bool = True) -> Picture:
        """Return a filmstrip as a static `Picture`: a few moments of the latest episode, two to a row.

        Raises CommandError if this view has no filmstrip, or if there is no episode to show. Otherwise the
        view is added to the tape's recently shown views.

        >>> lab.view("raft", "ORDERS").film()  # after an election
        """
        self._settle()
        filmstrip = build_filmstrip(self.player)
        self._mark_shown()
        text = f"[{self.name}] {filmstrip.sentence}\n\n{filmstrip.table.text()}"
        return Picture(self.name, text, to_svg(filmstrip.scene, patterns=patterns))

    def dot(self) -> Graph:
        """Return the view as a graph in Graphviz's DOT language. Raises CommandError if it has no graph.

        >>> print(lab.view("topology").dot())
        """
        from natslab.errors import CommandError

        self._settle()
        source = self.player.dot()
        if source is None:
            graphs = [name for name in views.list_views() if hasattr(views.load_view(name), "dot")]
            if self.name in graphs:
                raise CommandError(
                    f"The {self.name} view has no graph for an attached NATS system.",
                    "Use view.table() instead.",
                )
            hint = f"view.dot() works for {join_names(graphs)}."
            raise CommandError(f"The {self.name} view has no graph.", hint)
        return Graph(source)

    def widget(self) -> ViewWidget:
        """Return the widget that shows the view live, creating it on first use.

        The view is added to the tape's recently shown views.
        """
        self._mark_shown()
        if self._widget is None:
            from natslab.playback.widget import ViewWidget

            self._widget = ViewWidget(self.player, self._act, self._watched)
        return self._widget

    def frames(self, send: Callable[[dict[str, Any]], None]) -> FrameSender:
        """Return a new sender of live frames, for a renderer outside a cell; `send` receives its messages.

        The view keeps a weak reference to it, and is added to the tape's recently shown views.
        """
        sender = FrameSender(self.player, send, self._act, self._watched)
        self._senders.add(sender)
        self._mark_shown()
        return sender

    def show(self, n: int, key: str = "") -> bool:
        """Pause the open live views at event `n`, highlight the mark `key`, and scroll this one into sight.

        Returns whether this view is open anywhere; if it is not, nothing happens.
        """
        senders = self._open_senders()
        for sender in senders:
            sender.reveal(n, key)
        return bool(senders)

    @property
    def stages(self) -> int:
        """The number of open live displays of this view: its widget, and docked views."""
        return len(self._open_senders())

    def _update(self) -> None:
        """Wait until the tape is up to date. Raises PluginError if this is an added view that fails there."""
        self._settle()
        self.player.verify()

    def _mark_shown(self) -> None:
        """Add this view to the tape's recently shown views."""
        self.player.tape.show((self.name, *self.player.filters))

    def _on_lab_down(self) -> None:
        """End this tape's live views in an export now, so that the page does not show the shutdown."""
        html_page.end_live_views(self.player.tape)

    def _open_senders(self) -> list[FrameSender]:
        """Return the frame senders of this view that have a renderer connected."""
        in_cell = [] if self._widget is None else [self._widget.frames]
        return [sender for sender in (*in_cell, *self._senders) if sender.is_open]

    def _describe_for_output(self) -> str:
        """Return the text of the live view's output, with its summary unless that would delay the cell."""
        self._settle_within(DISPLAY_BUDGET)
        head, deadline = self.player.tape.head, time.thread_time() + DISPLAY_BUDGET
        if any(time.thread_time() > deadline for _ in self.player.approach(head)):
            return repr(self)
        return describe_moment(self.player, "as recorded when the cell ran")

    def __repr__(self) -> str:
        return mark_varying("view", f"[{self.name}] the live view")

    def _repr_mimebundle_(self, **kwargs: Any) -> Any:
        """Return (MIME bundle, metadata) of the widget, with the view's identity and a text fallback added.

        It creates the widget if needed, and during `natslab export` registers the live view for the page.
        """
        return self._build_bundle(self.widget(), **kwargs)

    def _build_bundle(self, widget: ViewWidget, **kwargs: Any) -> Any:
        bundle = widget._repr_mimebundle_(**kwargs)
        data, meta = bundle if isinstance(bundle, tuple) else (bundle or {}, {})
        # Saving in JupyterLab renews the text and adds an image; see labextension/src/still.ts.
        fallback = {
            MIME: {"view": self.name, "of": list(self.player.filters)},
            "text/plain": self._describe_for_output(),
        }
        return {**data, **fallback, **html_page.register_output(self.player, settle=self._settle)}, meta


class ReplayView:
    """A live view in a cell that looks like a lesson's pane: at the simple level, and with Replay.

    The replay ends at the position `until`; with 0, at the newest event.
    """

    def __init__(self, view: View, until: int = 0) -> None:
        from natslab.playback.widget import ViewWidget

        view._mark_shown()
        self._view = view
        self.widget = ViewWidget(view.player, view._act, view._watched, replay=until)
        view._senders.add(self.widget.frames)
        _replay_widgets.append(self.widget)
        for old in [each for each in _replay_widgets[:-MAX_REPLAY_VIEWS] if not each.frames.is_open]:
            _replay_widgets.remove(old)
            old.close()

    def __repr__(self) -> str:
        return repr(self._view)

    def _repr_mimebundle_(self, **kwargs: Any) -> Any:
        return self._view._build_bundle(self.widget, **kwargs)


class Picture:
    """A static image of a view, from `View.picture` or `View.film`; a cell displays it as SVG.

    Attributes
    ----------
    name: the view's name.
    text: the summary and table as plain text, which is also its repr.
    svg: the SVG document.

    Examples
    --------
    >>> lab.view("routing").picture().text.startswith("[routing]")
    True
    """

    def __init__(
        self,
        name: str,
        text: str,
        svg: str,
        more: dict[str, Any] | None = None,
        origin: dict[str, Any] | None = None,
    ) -> None:
        self.name = name
        self.text = mark_varying("view", text)
        self.svg = svg
        self._extra_mime = more or {}
        self._origin = origin

    def __repr__(self) -> str:
        return mark_varying("view", escape_controls(self.text))

    def _repr_mimebundle_(self, **_: Any) -> Any:
        """Return the MIME bundle: the text, the SVG, and any entry for an exported page.

        A connected workbench also gets metadata for the replay; see labextension/src/pane/strip.ts.
        """
        bundle = {"text/plain": repr(self), "image/svg+xml": self.svg, **self._extra_mime}
        return (bundle, {"natslab": self._origin}) if self._origin else bundle


def omit_headline(picture: Picture) -> Picture:
    """Return the picture, whose strip beside the pane no longer has the headline. The image keeps it."""
    if picture._origin:
        picture._origin["omitsHeadline"] = True
    return picture


class Graph(str):
    """A string of DOT source; a cell draws it if Graphviz's `dot` is installed."""

    def _repr_svg_(self) -> str | None:
        """Return the graph as SVG, or None if Graphviz's `dot` is missing or fails."""
        import graphviz

        try:
            return str(graphviz.Source(str(self)).pipe(format="svg", encoding="utf-8"))
        except (graphviz.ExecutableNotFound, graphviz.CalledProcessError):
            return None
