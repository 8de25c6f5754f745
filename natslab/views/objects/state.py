"""What is known of object stores, and what follows from it for each object."""

from __future__ import annotations

from typing import Literal, NamedTuple, TypeAlias

import msgspec

from natslab._util.text import natural
from natslab.views._contract import ViewState

ROWS, BUCKETS = 10, 3  # that are shown

Status: TypeAlias = Literal["whole", "damaged", "orphaned", "replaced", "deleted", "link", "not known"]


class Chunk(msgspec.Struct, array_like=True):
    """One message with a piece of an object."""

    seq: int
    size: int
    gone: str = ""  # why it left the stream


class Upload(msgspec.Struct):
    """The chunks of one put: they share a subject, which ends with their nuid."""

    chunks: dict[int, Chunk] = {}
    name: str = ""  # of the object, once a meta record has said it


class Meta(msgspec.Struct, omit_defaults=True):
    """An object's meta record."""

    seq: int
    nuid: str = ""
    size: int = 0
    chunks: int | None = None  # None: the record could not be read that far
    deleted: bool = False
    link: str = ""
    before: Meta | None = None  # the version that it replaced


class Row(NamedTuple):
    """A version of an object, or chunks that belong to none."""

    key: str
    name: str
    status: Status
    nuid: str
    meta: Meta | None
    chunks: list[Chunk]
    kept: int  # chunks that are stored
    bytes: int  # of these
    missing: int  # of a damaged object


class Bucket(msgspec.Struct):
    """One object store."""

    name: str
    objects: dict[str, Meta] = {}
    uploads: dict[str, Upload] = {}  # by nuid
    stored: dict[int, str] = {}  # sequence -> the nuid of a chunk, the name of a meta record
    place: str = ""
    # By the server's last report:
    messages: int = 0
    last: int = 0
    bytes: int = 0
    max_bytes: int = 0
    sealed: bool = False

    @property
    def unseen(self) -> int:
        """How many more messages the server counts than are known one by one; below 0: fewer."""
        return self.messages - sum(seq <= self.last for seq in self.stored)

    def rows(self) -> list[Row]:
        """Objects by name, each followed by the version that it replaced; then chunks without an object."""
        unseen = self.unseen
        # A meta record that nobody could read may own any of the chunks.
        doubt = unseen != 0 or any(not (meta.nuid or meta.link) for meta in self.objects.values())
        taken = {meta.nuid for meta in self.objects.values() if not meta.deleted}
        rows = []
        for name in sorted(self.objects, key=natural):
            meta = self.objects[name]
            row = self._row(f"object/{self.name}/{meta.seq}", name, meta.nuid, meta)
            rows.append(_judged(row, meta, unseen, reported=meta.seq <= self.last))
            if old := meta.before:
                row = self._row(f"object/{self.name}/{old.seq}", name, old.nuid, old)
                if not row.kept:
                    rows.append(row._replace(status="replaced"))
        for nuid, upload in self.uploads.items():
            if nuid not in taken:
                row = self._row(f"chunks/{self.name}/{nuid}", upload.name, nuid, None)
                if row.kept:
                    rows.append(row if doubt else row._replace(status="orphaned"))
        return rows

    def _row(self, key: str, name: str, nuid: str, meta: Meta | None) -> Row:
        chunks = [chunk for _, chunk in sorted(self.uploads.get(nuid, Upload()).chunks.items())]
        if meta and meta.deleted:
            chunks = [chunk for chunk in chunks if chunk.gone]  # what is left has a row of its own
        sizes = [chunk.size for chunk in chunks if not chunk.gone]
        return Row(key, name, "not known", nuid, meta, chunks, len(sizes), sum(sizes), 0)


def _judged(row: Row, meta: Meta, unseen: int, *, reported: bool) -> Row:
    """A chunk is missing when it was seen to go, or when the server's count leaves no room for it."""
    if meta.deleted or meta.link:
        return row._replace(status="deleted" if meta.deleted else "link")
    if meta.chunks is None:
        return row
    missing = (meta.chunks if reported and not unseen else len(row.chunks)) - row.kept
    if missing > 0:
        return row._replace(status="damaged", missing=missing)
    return row._replace(status="whole") if row.kept == meta.chunks else row


class Section(NamedTuple):
    """A bucket with all its rows, and those for which there is room."""

    bucket: Bucket
    rows: list[Row]
    shown: list[Row]


def urgency(row: Row) -> tuple[bool, bool, int]:
    """To sort by: trouble first, then the newest."""
    return row.status != "damaged", row.status != "orphaned", -(row.meta or row.chunks[-1]).seq


class State(ViewState, kw_only=True):
    """The object stores; `of` names some."""

    buckets: dict[str, Bucket] = {}
    last: str = ""  # the one that was written to last

    def sections(self) -> list[Section]:
        """Those with trouble first, then the one that was written to last; only a few show rows."""
        found = [(bucket, bucket.rows()) for _, bucket in sorted(self.buckets.items())]
        found.sort(
            key=lambda f: (min([(True, True), *(urgency(r)[:2] for r in f[1])]), f[0].name != self.last)
        )
        sections = []
        for i, (bucket, rows) in enumerate(found):
            chosen = {row.key for row in sorted(rows, key=urgency)[: ROWS if i < BUCKETS else 0]}
            sections.append(Section(bucket, rows, [row for row in rows if row.key in chosen]))
        return sections


def start(of: tuple[str, ...]) -> State:
    """Nothing is known yet."""
    return State(of=of)
