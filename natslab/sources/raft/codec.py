"""Decode the RAFT messages that nats-servers exchange.

A private protocol, measured with nats-server 2.15.1 (`is_supported` accepts 2.15.*). Everything is
little-endian; a server's id is eight letters and digits derived from its name.

    $NRG.V.<group>   vote request    term, last entry's term, last index (u64 x 3), candidate's id
    $NRG.R.<inbox>   its response    term (u64), voter's id, bits: 1 granted, 2 its log is empty
    $NRG.AE.<group>  append          leader's id, term, commit, previous term, previous index (u64 x 4),
                                     entries (u16), each u32 length, u8 type, its data; then a number
    $NRG.R.<inbox>   its response    term, index (u64 x 2), follower's id, 1 stored
    $NRG.CR.<inbox>  catch-up        an append, for one server that lags
    $NRG.P.<group>   proposal        an entry's data, on its way to the leader
    $NRG.RP.<group>  proposal        the id of a server that is to leave the group

Every append takes one index, however many entries are in it. An append without entries is a heartbeat; the
leader also sends one to announce a commit. The inbox is the same for all requests of one kind and
one server in one group, as long as that server runs.
Entries hold user data, so only their kinds are read, and their contents are never kept.
"""

from __future__ import annotations

from struct import Struct
from typing import NamedTuple, TypeAlias

from natslab._util.name_hash import hash_name

PREFIX = "$NRG."
MAX_OPS = 8  # entry kinds that are listed for one append

_VOTE = Struct("<QQQ8s")
_VOTED = Struct("<Q8sB")
_APPEND = Struct("<8sQQQQH")
_APPENDED = Struct("<QQ8sB")
_LENGTH = Struct("<I")
_PEERS = Struct("<II")

_GATEWAY_PREFIX = "_GR_"  # of a reply that crossed a gateway: _GR_.<cluster>.<server>.<subject>

_NORMAL, _PEER_STATE = 0, 2
_TYPES = {1: "old snapshot", 2: "peers", 3: "add peer", 4: "remove peer", 5: "leader transfer", 6: "snapshot"}
_OPS = {
    0: "assign stream",
    1: "assign consumer",
    2: "remove stream",
    3: "remove consumer",
    4: "message",
    5: "purge",
    6: "delete",
    7: "delivered",
    8: "ack",
    9: "assign consumer",
    10: "skip",
    11: "update stream",
    12: "pull",
    13: "pull over",
    14: "message",
    15: "delete",
    16: "batch message",
    17: "batch commit",
    18: "reset",
}


class VoteRequest(NamedTuple):
    """A candidate's request for a vote."""

    term: int
    last_term: int  # of the last entry in its log
    last_index: int
    candidate: str  # a peer id, as are voter, leader and peer below


class VoteResponse(NamedTuple):
    """A peer's response to a vote request."""

    term: int
    voter: str
    granted: bool
    empty: bool  # the voter's log is empty


class Append(NamedTuple):
    """A leader's AppendEntries request; without entries it is a heartbeat."""

    leader: str
    term: int
    commit: int  # everything up to here is committed
    prev_term: int  # of the entry before these
    prev_index: int  # of the entry before these
    entries: int
    ops: tuple[str, ...]  # kinds of the first MAX_OPS entries
    peers: tuple[str, ...]  # the group's members, if an entry lists them

    @property
    def last(self) -> int:
        """The last index of the follower's log once it has stored this append."""
        return self.prev_index + 1 if self.entries else self.prev_index


class AppendResponse(NamedTuple):
    """A follower's response to an AppendEntries request."""

    term: int
    last: int  # index of the last entry in the follower's log
    peer: str
    ok: bool


class Proposal(NamedTuple):
    """An entry that a follower forwards to the leader to append."""

    op: str


Message: TypeAlias = VoteRequest | VoteResponse | Append | AppendResponse | Proposal


def is_supported(version: str) -> bool:
    """Return whether this codec can read the RAFT messages of a server version, e.g. "2.15.1"."""
    return version.split(".")[:2] == ["2", "15"]


def peer_id(name: str) -> str:
    """Return the 8-character RAFT peer id that nats-server derives from a server name."""
    return hash_name(name)


def strip_gateway_prefix(subject: str) -> str:
    """Return a subject without the _GR_.<cluster>.<server>. prefix of gateways; unchanged if it has none."""
    if subject[:1] == "_" and subject.startswith(_GATEWAY_PREFIX):
        parts = subject.split(".", 3)
        return parts[3] if len(parts) == 4 else subject
    return subject


def decode(subject: str, payload: bytes | bytearray | memoryview) -> Message | None:
    """Decode a $NRG message; return None for another subject or a malformed payload. Never raises."""
    kind, _, target = subject[len(PREFIX) :].partition(".") if subject.startswith(PREFIX) else ("", "", "")
    if not target:
        return None
    size = len(payload)
    if kind in ("AE", "CR"):
        return _decode_append(payload, size)
    if kind == "R":
        if size == _APPENDED.size:
            term, index, peer, ok = _APPENDED.unpack_from(payload)
            return (
                AppendResponse(term, index, name, ok == 1) if (name := _decode_id(peer)) and ok < 2 else None
            )
        if size == _VOTED.size:
            term, voter, bits = _VOTED.unpack_from(payload)
            name = _decode_id(voter)
            return VoteResponse(term, name, bool(bits & 1), bool(bits & 2)) if name and bits < 4 else None
        return None
    if kind == "V":
        if size != _VOTE.size:
            return None
        term, last_term, last_index, candidate = _VOTE.unpack_from(payload)
        return VoteRequest(term, last_term, last_index, name) if (name := _decode_id(candidate)) else None
    if kind == "P":
        return Proposal(_op_name(payload[0])) if size else None
    if kind == "RP":
        return Proposal("remove peer") if size == 8 and _decode_id(bytes(payload)) else None
    return None


def _decode_append(payload: bytes | bytearray | memoryview, size: int) -> Append | None:
    """Decode an AppendEntries payload of `size` bytes; return None if it is malformed."""
    if size < _APPEND.size:
        return None
    leader, term, commit, prev_term, prev_index, count = _APPEND.unpack_from(payload)
    name = _decode_id(leader)
    if not name:
        return None
    offset = _APPEND.size
    ops: list[str] = []
    peers: tuple[str, ...] = ()
    for i in range(count):
        start = offset + 5  # after length and type
        if start > size:
            return None
        (length,) = _LENGTH.unpack_from(payload, offset)
        end = offset + 4 + length
        if length < 1 or end > size:
            return None
        kind = payload[offset + 4]
        if i < MAX_OPS:
            if kind != _NORMAL:
                ops.append(_TYPES.get(kind) or f"type {kind}")
            else:
                ops.append(_op_name(payload[start]) if end > start else "empty")
        if kind == _PEER_STATE:
            peers = _decode_peers(payload, start, end)
        offset = end
    if not _is_varint_or_empty(payload, offset, size):
        return None
    return Append(name, term, commit, prev_term, prev_index, count, tuple(ops), peers)


def _decode_peers(payload: bytes | bytearray | memoryview, offset: int, end: int) -> tuple[str, ...]:
    """Return the peer ids in the peer-state entry at payload[offset:end]; () if it is malformed."""
    if end - offset < _PEERS.size:
        return ()
    _, count = _PEERS.unpack_from(payload, offset)
    offset += _PEERS.size
    if count > (end - offset) // 8:
        return ()
    ids = tuple(_decode_id(bytes(payload[offset + 8 * i : offset + 8 * i + 8])) for i in range(count))
    return ids if all(ids) else ()


def _is_varint_or_empty(payload: bytes | bytearray | memoryview, offset: int, size: int) -> bool:
    """Return whether payload[offset:size] is empty or exactly one variable-length integer."""
    if offset == size:
        return True
    if size - offset > 10:
        return False
    return payload[size - 1] < 0x80 and all(payload[i] >= 0x80 for i in range(offset, size - 1))


def _op_name(code: int) -> str:
    """Return the name of a JetStream entry's op code, e.g. "ack"; "op N" if unknown."""
    return _OPS.get(code) or f"op {code}"


_ids: dict[bytes, str] = {}


def _decode_id(raw: bytes) -> str:
    """Return a peer id as text (cached); "" unless `raw` is eight letters and digits."""
    text = _ids.get(raw)
    if text is None:
        if not raw.isalnum() or len(raw) != 8:
            return ""
        text = raw.decode("ascii")
        if len(_ids) < 1_000:
            _ids[raw] = text
    return text
