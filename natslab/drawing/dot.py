"""Build graphs in Graphviz's DOT language, with an API like that of the graphviz package."""

from __future__ import annotations

from natslab.drawing.text import sanitize_text

HEAD = "rankdir=LR; node [shape=box, style=rounded]"


def quoted(*lines: str) -> str:
    """Return untrusted text as a quoted, escaped DOT string, with one line for each argument."""
    return (
        '"'
        + "\\n".join(sanitize_text(line).replace("\\", "\\\\").replace('"', '\\"') for line in lines)
        + '"'
    )


class Graph:
    """A DOT graph builder; names and labels are escaped, other attributes are written verbatim."""

    def __init__(self, name: str, head: str = HEAD, *, directed: bool = True) -> None:
        self.arrow = "->" if directed else "--"
        self.lines = [f"{'digraph' if directed else 'graph'} {name} {{", f"  {head};"]

    def node(self, name: str, *label: str, **attributes: object) -> None:
        """Add a node with the given label lines; without any, it shows its name."""
        self._add(quoted(name), {"label": quoted(*label), **attributes} if label else attributes)

    def edge(self, tail: str, head: str, **attributes: object) -> None:
        """Add an edge from `tail` to `head`; a `label` attribute is escaped."""
        if isinstance(text := attributes.get("label"), str):
            attributes["label"] = quoted(text)
        self._add(f"{quoted(tail)} {self.arrow} {quoted(head)}", attributes)

    def _add(self, statement: str, attributes: dict[str, object]) -> None:
        """Append a DOT statement line, with its attributes in brackets if there are any."""
        options = ", ".join(f"{name}={value}" for name, value in attributes.items())
        self.lines.append(f"  {statement} [{options}];" if options else f"  {statement};")

    def __str__(self) -> str:
        return "\n".join([*self.lines, "}"])
