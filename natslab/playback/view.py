"""A view as a person uses it in a cell: live, as a still, as words, as a table, as a state."""

from __future__ import annotations

import weakref
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from natslab._util.escaping import escape_controls
from natslab._util.text import listed
from natslab.drawing.scene import Scene
from natslab.drawing.svg import to_svg
from natslab.playback import html_page
from natslab.playback.filmstrip import strip
from natslab.playback.player import Player
from natslab.playback.stage_protocol import Frames
from natslab.tape.tape import Tape
from natslab.views import _contract as views
from natslab.views._contract import Table

if TYPE_CHECKING:
    from natslab.playback.widget import Stage


#: Says which view an output shows; see labextension/src/still.ts.
MIME = "application/vnd.natslab.view+json"


class View:
    """One view of one tape. As the last expression of a cell it is the live view.

    Parameters
    ----------
    tape: what happened.
    name, of: the view, and what narrows it.
    settle: called before anything is read, so that all that was done so far is on the tape.
    act: runs the line behind a button.
    watched: told +1 when a live view opens and -1 when it closes.
    """

    def __init__(
        self,
        tape: Tape,
        name: str,
        of: tuple[str, ...] = (),
        *,
        settle: Callable[[], None] | None = None,
        act: Callable[[str], object] | None = None,
        watched: Callable[[int], None] | None = None,
    ) -> None:
        self.name = name
        self.player = Player(tape, name, of)
        self._settle = settle or (lambda: None)
        self._act = act
        self._watched = watched
        self._stage: Stage | None = None
        self._others: weakref.WeakSet[Frames] = weakref.WeakSet()

    @property
    def state(self) -> Any:
        """What the view knows now, for assertions: a copy that does not change any more."""
        self._settle()
        return self.player.at()

    def at(self, n: int) -> Any:
        """What the view knew right after event `n` of the tape."""
        return self.player.at(n)

    def describe(self) -> str:
        """What happened, in a sentence or two without times."""
        self._settle()
        return " ".join(s for s in self.player.describe() if s)

    def table(self) -> Table:
        """The same facts in rows."""
        self._settle()
        return self.player.table()

    def scene(self) -> Scene:
        """The picture as data."""
        self._settle()
        return self.player.scene()

    def svg(self, *, patterns: bool = True, theme: str = "") -> str:
        """The picture as one self-contained SVG; `theme` "light" or "dark" fixes its colours."""
        self._settle()
        return to_svg(self.player.scene(mode="paused"), patterns=patterns, theme=theme)

    def text(self) -> str:
        """`[name]`, the sentence and the table."""
        words, table = self.describe(), self.player.table().text()
        return f"[{self.name}] {words}" + (f"\n\n{table}" if table else "")

    def picture(self, *, patterns: bool = False) -> Picture:
        """A still of this moment for a cell's output: picture, sentence and table, no widget."""
        svg = self.svg(patterns=patterns)
        self._shown()
        return Picture(self.name, self.text(), svg, html_page.note(self.player, self.player.tape.head))

    def film(self, *, patterns: bool = True) -> Picture:
        """A still of what happened last: a few moments side by side. Raises CommandError if there is none."""
        self._settle()
        made = strip(self.player)
        self._shown()
        text = f"[{self.name}] {made.sentence}\n\n{made.table.text()}"
        return Picture(self.name, text, to_svg(made.scene, patterns=patterns))

    def dot(self) -> Graph:
        """The view as a graph in Graphviz's DOT language. Raises CommandError if it is none."""
        from natslab.errors import CommandError

        self._settle()
        source = self.player.dot()
        if source is None:
            graphs = [name for name in views.names() if hasattr(views.load(name), "dot")]
            if self.name in graphs:
                raise CommandError(
                    f"Of an attached NATS the {self.name} view is no graph.", "Use view.table()."
                )
            hint = f"view.dot() works for {listed(graphs)}."
            raise CommandError(f"The {self.name} view is not a graph.", hint)
        return Graph(source)

    def widget(self) -> Stage:
        """The live view."""
        self._shown()
        if self._stage is None:
            from natslab.playback.widget import Stage

            self._stage = Stage(self.player, self._act, self._watched)
        return self._stage

    def frames(self, send: Callable[[dict[str, Any]], None]) -> Frames:
        """The live view for a stage that is no widget of a cell: what `send` takes goes to that stage."""
        made = Frames(self.player, send, self._act, self._watched)
        self._others.add(made)
        self._shown()
        return made

    def show(self, n: int, key: str = "") -> bool:
        """Bring the moment right after event `n` before who has the view open; False when nobody has.

        The other views of the tape go there, too. `key` is the mark that is lit up.
        """
        there = self._open()
        for frames in there:
            frames.look(n, key)
        return bool(there)

    @property
    def stages(self) -> int:
        """How many stages show it live now."""
        return len(self._open())

    def _shown(self) -> None:
        self.player.tape.show((self.name, *self.player.of))

    def _lab_ends(self) -> None:
        """An exported page shows the lab at work, not how its servers were stopped."""
        html_page.turn(self.player.tape)

    def _open(self) -> list[Frames]:
        own = [] if self._stage is None else [self._stage.frames]
        return [frames for frames in (*own, *self._others) if frames.open]

    def __repr__(self) -> str:
        return f"[{self.name}] the live view"

    def _repr_mimebundle_(self, **kwargs: Any) -> Any:
        bundle = self.widget()._repr_mimebundle_(**kwargs)
        data, meta = bundle if isinstance(bundle, tuple) else (bundle or {}, {})
        # Without a kernel JupyterLab with natslab shows a picture in place of the widget, others these words.
        known = {MIME: {"view": self.name, "of": list(self.player.of)}, "text/plain": repr(self)}
        return {**data, **known, **html_page.note(self.player, settle=self._settle)}, meta


class Picture:
    """A still of a view."""

    def __init__(self, name: str, text: str, svg: str, more: dict[str, Any] | None = None) -> None:
        self.name = name
        self.text = text
        self.svg = svg
        self._more = more or {}

    def __repr__(self) -> str:
        return escape_controls(self.text)

    def _repr_mimebundle_(self, **_: Any) -> dict[str, Any]:
        return {"text/plain": repr(self), "image/svg+xml": self.svg, **self._more}


class Graph(str):
    """DOT source; a cell draws it where Graphviz's `dot` is installed."""

    def _repr_svg_(self) -> str | None:
        import graphviz

        try:
            return str(graphviz.Source(str(self)).pipe(format="svg", encoding="utf-8"))
        except (graphviz.ExecutableNotFound, graphviz.CalledProcessError):
            return None
