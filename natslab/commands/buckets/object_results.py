"""Results of the `nats object` commands. Timestamps are in the attributes but not in the text."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from natslab._util.escaping import one_line
from natslab._util.text import format_size
from natslab.clients.objectstore import ObjectInfo
from natslab.commands.common.results import Rows, Text
from natslab.commands.jetstream.info import Info, Pairs


def format_object_size(info: ObjectInfo) -> str:
    """Return an object's size and chunk count as text, in the form "<size> in 3 chunks"."""
    return f"{format_size(info.size)} in {info.chunks:,} chunk{'s' * (info.chunks != 1)}"


class ObjectFacts(Info):
    """The details of one object: `.name`, `.size`, `.chunks`, `.digest`, …; `.object` is its ObjectInfo."""

    def __init__(self, info: ObjectInfo) -> None:
        super().__init__({**info.fields, "modified": info.modified.isoformat()})
        self.object = info

    @property
    def title(self) -> str:
        """The heading, which names the store and the object."""
        info = self.object
        return f"Object information for {info.bucket} > {one_line(info.name)}"

    def sections(self) -> dict[str, Pairs]:
        """Return one untitled section with the object's description, size, chunks, digest and headers."""
        info = self.object
        exact = f" ({info.size:,} bytes)" if info.size >= 1024 else ""
        rows = [
            ("Description", info.description),
            ("Size", format_size(info.size) + exact),
            ("Chunks", f"{info.chunks:,}"),
            ("Digest", f"SHA-256 {info.sha256}" if info.sha256 else ""),
        ]
        rows += [(f"Header {k}", v) for k, v in sorted(info.headers.items())]
        return {"": [(name, value) for name, value in rows if value]}


class Saved(Text):
    """The result of `object get`: the file's `.path`, its `.size` in bytes, and the `.object` info."""

    def __init__(self, info: ObjectInfo, path: Path) -> None:
        super().__init__(
            f"Wrote {format_object_size(info)} to {one_line(path.name)}",
            bucket=info.bucket,
            name=info.name,
            path=str(path),
            size=info.size,
            digest=info.digest,
        )
        self.object = info
        self.path = path
        self.size = info.size


class Objects(Rows):
    """A table of a store's objects.

    Iterating and indexing give ObjectInfo objects with `.name`, `.size`, `.chunks`, `.digest` and
    `.modified`.
    """

    def __init__(self, bucket: str, objects: list[ObjectInfo], only_names: bool) -> None:
        columns = ["Name"] if only_names else ["Name", "Size"]
        rows = [[o.name] if only_names else [o.name, format_size(o.size)] for o in objects]
        super().__init__(
            "" if only_names else f"Contents of {bucket}", columns, rows, [o.fields for o in objects]
        )
        self.objects = objects
        self.empty = "No entries found"
        self._only_names = only_names

    @property
    def names(self) -> list[str]:
        """The name of each object, in table order."""
        return [o.name for o in self.objects]

    def text(self) -> str:
        """Return the table, or with --names one name per line; "No entries found" if the store is empty."""
        if not self.objects:
            return self.empty
        return "\n".join(map(one_line, self.names)) if self._only_names else super().text()

    def __iter__(self) -> Iterator[ObjectInfo]:
        return iter(self.objects)

    def __getitem__(self, i: int) -> ObjectInfo:
        return self.objects[i]
