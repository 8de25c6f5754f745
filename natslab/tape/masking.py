"""Keep the user's secrets off a tape, and so out of everything that is drawn or exported from it."""

from __future__ import annotations

import copy
import itertools
from collections.abc import Iterable, Iterator
from typing import Any

import msgspec

from natslab._util.user_secrets import Masks, Secrets
from natslab.tape.event import MAX_ACK_BODY, REMOVAL_REASONS, Ack, End, Event, Pub, Snap, Store
from natslab.tape.journal import encode_event

# Views parse these, and find names in them.
_PROTOCOL_HEADERS = ("nats-", "kv-")
_PROTOCOL_SUBJECTS = ("$JS.API.", "$JS.ACK.", "$O.")
_MAX_PAYLOAD = 256  # bytes of a message that a report quotes
_NAME_FIELDS = frozenset(
    "name stream consumer subject subjects filter_subject filter_subjects queue client account".split()
)
_CHOICE_FIELDS = ("state", "what", "outcome", "source", "step", "verb")  # natslab's own words


class Aliases:
    """One tape's placeholders for the secrets that occur in names, such as a token in a subject.

    Views identify things by name, so different names stay different, a subject keeps its number of tokens,
    and a name that the tape already has never changes.
    """

    def __init__(self) -> None:
        self._masks = self._known = Masks({})

    def is_current(self, secrets: Secrets) -> bool:
        """Return whether `update` has seen all of these secrets."""
        return secrets.distinctive is self._known

    def update(self, secrets: Secrets, earlier: Iterable[Event]) -> None:
        """Give each new secret an alias, unless it is part of a name in the `earlier` events."""
        before, self._known = self._known.by_secret, secrets.distinctive
        if not (new := sorted(self._known.by_secret.keys() - before.keys())):
            return
        names = "\n".join({name for e in earlier for name in _find_names(msgspec.structs.asdict(e))})
        aliases, taken = {}, set(self._masks.by_secret.values())
        numbers = itertools.count(max(2, len(taken) + 1))
        for secret in sorted(new, key=len):  # its escaped forms are longer
            if secret not in names:
                mask = self._known.by_secret[secret]
                tokens = "" if "://" in secret or " " in secret else ".…" * secret.count(".")
                alias = mask + tokens
                while alias in taken:
                    alias = f"{mask}({next(numbers)}){tokens}"
                aliases[secret] = alias
                taken.add(alias)
        self._masks = self._masks.merge(aliases)

    def apply(self, text: str) -> str:
        """Return a name, or text with names, as the tape has it."""
        return self._masks.replace(text)


def _find_names(fields: dict[str, Any]) -> Iterator[str]:
    """Yield the names of streams, subjects, clients and the like in an event's fields."""
    for key in _NAME_FIELDS.intersection(fields):
        yield str(fields[key])
    for key in ("data", "config"):
        if isinstance(fields.get(key), dict):
            yield from _find_names(fields[key])


def mask_event(event: Event, secrets: Secrets, aliases: Aliases) -> Event:
    """Return the event with its secrets masked. The original is not changed."""
    if isinstance(event, Pub | Store):
        event = copy.copy(event)
        text = event.payload.decode(errors="surrogateescape")
        text = _mask_payload(event.subject, text, event.size > len(event.payload), secrets, aliases)
        event.payload = text.encode(errors="surrogateescape")
        event.headers = [(name, _mask_header(name, value, secrets)) for name, value in event.headers]
    elif isinstance(event, End) and event.error:
        event = msgspec.structs.replace(event, error=secrets.mask(event.error))
    elif isinstance(event, Ack) and event.reason and not event.removed:
        reason, wire = secrets.mask(event.reason), _mask_ack_body(event.wire, secrets)
        event = msgspec.structs.replace(event, reason=reason, wire=wire)
    elif isinstance(event, Snap) and (fields := _mask_report(event, secrets, aliases)):
        event = msgspec.structs.replace(event, data=event.data | fields)
    line = encode_event(event).decode()  # much faster to search than each field
    if aliases.apply(line) == line:
        return event
    fields = {name: getattr(event, name) for name in event.__struct_fields__ if name not in _CHOICE_FIELDS}
    return msgspec.structs.replace(event, **{k: _mask_names(v, secrets, aliases) for k, v in fields.items()})


def _mask_payload(subject: str, text: str, is_cut: bool, secrets: Secrets, aliases: Aliases) -> str:
    """Return a masked payload; one that NATS defines keeps its names."""
    if subject.startswith(_PROTOCOL_SUBJECTS) and text.startswith("{"):
        return aliases.apply(text)
    return secrets.mask(text, is_cut=is_cut)


def _mask_ack_body(text: str, secrets: Secrets) -> str:
    """Return an ack's masked body or reason, which may have been cut in the middle of a secret."""
    return secrets.mask(text, is_cut=len(text) >= MAX_ACK_BODY)


def _mask_report(report: Snap, secrets: Secrets, aliases: Aliases) -> dict[str, Any]:
    """Return the masked values of those fields of a report that quote a client's message."""
    data = report.data
    if report.what in ("fault", "reply ignored") and "payload" in data:
        is_cut = len(data["payload"].encode()) >= _MAX_PAYLOAD
        return {"payload": _mask_payload(data.get("subject", ""), data["payload"], is_cut, secrets, aliases)}
    if report.what == "announced":
        terms = [
            [seq, attempt, reason if reason in REMOVAL_REASONS else _mask_ack_body(reason, secrets)]
            for seq, attempt, reason in data["terms"]
        ]
        return {"terms": terms}
    if report.what == "frame":
        line, newline, body = data["text"].partition("\r\n")
        is_cut = data["size"] > len(data["text"].encode()) + len(newline)
        return {"text": line + newline + secrets.mask(body, is_cut=is_cut)}
    return _mask_names(data, secrets, aliases) if report.what == "services" else {}


def _mask_header(name: str, value: str, secrets: Secrets) -> str:
    """Return a header's value, masked unless NATS defines its meaning."""
    is_protocol = name.lower().startswith(_PROTOCOL_HEADERS) and name.lower() != "nats-service-error"
    return value if is_protocol else secrets.mask(value)


def _mask_names(value: Any, secrets: Secrets, aliases: Aliases) -> Any:
    """Return a copy of a nested value with the aliases applied to its strings.

    A service's `last_error` is the program's own text, so every secret in it is masked.
    """
    if isinstance(value, str):
        return aliases.apply(value)
    if isinstance(value, dict):
        if isinstance(error := value.get("last_error"), str):
            value = value | {"last_error": secrets.mask(error)}
        return {
            _mask_names(key, secrets, aliases): _mask_names(item, secrets, aliases)
            for key, item in value.items()
        }
    if isinstance(value, list | tuple):
        items = [_mask_names(item, secrets, aliases) for item in value]
        return items if isinstance(value, list) else tuple(items)
    return value
