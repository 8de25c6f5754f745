"""The state of the objects view: object stores, and each object's status derived from its chunks."""

from __future__ import annotations

from typing import Literal, NamedTuple, TypeAlias

import msgspec

from natslab._util.text import natural_key
from natslab.views._contract import ViewState
from natslab.views._counts import StreamLabels

MAX_ROWS, MAX_BUCKETS = 10, 3  # rows per bucket, and buckets that show rows

Status: TypeAlias = Literal["whole", "damaged", "orphaned", "replaced", "deleted", "link", "not known"]


class Chunk(msgspec.Struct, array_like=True):
    """One stream message that holds a piece of an object."""

    seq: int
    size: int
    gone: str = ""  # why it was removed from the stream; "" while stored


class Upload(msgspec.Struct):
    """The chunks of one put, by sequence; they share a subject that ends with their nuid."""

    chunks: dict[int, Chunk] = {}
    name: str = ""  # the object's name, once a meta record refers to the chunks


class Meta(msgspec.Struct, omit_defaults=True):
    """An object's meta record."""

    seq: int
    nuid: str = ""
    size: int = 0
    chunks: int | None = None  # None if the record was truncated before this field
    deleted: bool = False
    link: str = ""
    before: Meta | None = None  # the version that it replaced


class Row(NamedTuple):
    """One version of an object, or a set of chunks that belong to no object."""

    key: str
    name: str
    status: Status
    nuid: str
    meta: Meta | None
    chunks: list[Chunk]
    kept: int  # chunks that are stored
    bytes: int  # size of the stored chunks
    missing: int  # missing chunks of a damaged object


class Bucket(StreamLabels):
    """One object store, with its objects and chunks."""

    objects: dict[str, Meta] = {}
    uploads: dict[str, Upload] = {}  # by nuid
    stored: dict[int, str] = {}  # sequence -> a chunk's nuid or a meta record's object name
    place: str = ""
    max_bytes: int = 0
    sealed: bool = False

    @property
    def stream_name(self) -> str:
        """The name of the store's stream."""
        return f"OBJ_{self.name}"

    @property
    def bytes(self) -> int:
        """Its size in the server's latest report."""
        return self.record.reported.bytes

    @property
    def unseen(self) -> int:
        """The number of messages that were stored or removed without natslab seeing which they are."""
        record = self.record
        return max(0, record.within(record.first, record.last) - len(self.stored)) + record.unlocated

    def rows(self) -> list[Row]:
        """Return a Row per object by name, each followed by its replaced version, then the ownerless chunks.

        A replaced version gets its row only once its chunks are gone; until then they count as ownerless.
        """
        unseen, record = self.unseen, self.record
        # An unreadable meta record may own any of the chunks.
        uncertain = unseen != 0 or any(not (meta.nuid or meta.link) for meta in self.objects.values())
        taken = {meta.nuid for meta in self.objects.values() if not meta.deleted}
        rows = []
        for name in sorted(self.objects, key=natural_key):
            meta = self.objects[name]
            row = self._build_row(f"object/{self.name}/{meta.seq}", name, meta.nuid, meta)
            is_counted = not unseen and meta.seq <= record.reported.last_seq
            rows.append(_with_status(row, meta, is_counted=is_counted, is_certain=not record.doubted))
            if old := meta.before:
                row = self._build_row(f"object/{self.name}/{old.seq}", name, old.nuid, old)
                if not row.kept:
                    rows.append(row._replace(status="replaced"))
        for nuid, upload in self.uploads.items():
            if nuid not in taken:
                row = self._build_row(f"chunks/{self.name}/{nuid}", upload.name, nuid, None)
                if row.kept:
                    rows.append(row if uncertain else row._replace(status="orphaned"))
        return rows

    def _build_row(self, key: str, name: str, nuid: str, meta: Meta | None) -> Row:
        """Return a Row for the chunks of upload `nuid`, with the status still "not known"."""
        chunks = [chunk for _, chunk in sorted(self.uploads.get(nuid, Upload()).chunks.items())]
        if meta and meta.deleted:
            chunks = [chunk for chunk in chunks if chunk.gone]  # the remaining chunks get their own row
        sizes = [chunk.size for chunk in chunks if not chunk.gone]
        return Row(key, name, "not known", nuid, meta, chunks, len(sizes), sum(sizes), 0)


def _with_status(row: Row, meta: Meta, *, is_counted: bool, is_certain: bool) -> Row:
    """Return `row` with its status (deleted, link, damaged, whole) set, or unchanged if undecidable.

    A chunk is missing if it was seen to be removed, or if it `is_counted`: the server's count then rules
    out any unseen chunk. Unless it `is_certain`, any chunk may have been removed unseen.
    """
    if meta.deleted or meta.link:
        return row._replace(status="deleted" if meta.deleted else "link")
    if meta.chunks is None:
        return row
    missing = (meta.chunks if is_counted else len(row.chunks)) - row.kept
    if missing > 0:
        return row._replace(status="damaged", missing=missing)
    return row._replace(status="whole") if row.kept == meta.chunks and is_certain else row


class Section(NamedTuple):
    """A bucket with all its rows, and the `shown` rows that fit in the picture."""

    bucket: Bucket
    rows: list[Row]
    shown: list[Row]


def urgency_key(row: Row) -> tuple[bool, bool, int]:
    """Return a sort key that puts damaged rows first, then orphaned ones, then the newest."""
    return row.status != "damaged", row.status != "orphaned", -(row.meta or row.chunks[-1]).seq


class State(ViewState, kw_only=True):
    """The object stores; `of` selects some by name."""

    buckets: dict[str, Bucket] = {}
    last: str = ""  # the bucket that was written to last

    def __post_init__(self) -> None:
        for bucket in self.buckets.values():
            bucket.ledger = self.ledger

    def sections(self) -> list[Section]:
        """Return a Section per bucket, problems first, then the last written; only a few show rows."""
        ranked = [(bucket, bucket.rows()) for _, bucket in sorted(self.buckets.items())]
        ranked.sort(
            key=lambda f: (min([(True, True), *(urgency_key(r)[:2] for r in f[1])]), f[0].name != self.last)
        )
        sections = []
        for i, (bucket, rows) in enumerate(ranked):
            chosen = {row.key for row in sorted(rows, key=urgency_key)[: MAX_ROWS if i < MAX_BUCKETS else 0]}
            sections.append(Section(bucket, rows, [row for row in rows if row.key in chosen]))
        return sections


def start(of: tuple[str, ...]) -> State:
    """Return an empty state limited to the stores named in `of`; () shows all."""
    return State(of=of)
