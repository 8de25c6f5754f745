"""Translate between names and the public keys by which servers identify accounts and users."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from natslab.errors import CommandError

if TYPE_CHECKING:
    from natslab.servers.cluster.operator import LabOperator

_KEY = re.compile(r"[AU][A-Z2-7]{55}")
#: The fields of monitoring requests (with their kind) and replies that hold an account or a user.
_REQUEST_FIELDS = {"acc": "account", "account": "account", "account_name": "account", "user": "user"}
_REPLY_FIELDS = {
    *_REQUEST_FIELDS,
    "accounts",
    "approved_accounts",
    "authorized_user",
    "name",
    "system_account",
}


class NameTranslator:
    """Maps names to public keys and back. Values unknown to the operator and `nkeys` are unchanged."""

    def __init__(self, operator: LabOperator | None = None, nkeys: Mapping[str, str] | None = None) -> None:
        self._nkeys = {} if nkeys is None else nkeys  # of users: public key -> name
        self._operator = operator
        self._names: dict[str, str] = {}
        self._keys: dict[tuple[str, str], str] = {}

    def to_key(self, name: str, kind: str = "account") -> str:
        """Return the public key of an account or user (`kind`); the name itself if it has no key.

        Refreshes the cached tables first, for any user and for an unknown account.
        """
        if kind == "user" or (kind, name) not in self._keys:  # a user can be removed and recreated
            self._refresh()
        return self._keys.get((kind, name), name)

    def to_name(self, key: str) -> str:
        """Return the name of the account or user with this public key; the key itself if it is unknown.

        In operator mode an unknown key refreshes the cached tables once; the result is then cached.
        """
        if self._operator is None or not _KEY.fullmatch(key):
            return self._nkeys.get(key, key)
        if key not in self._names:
            self._refresh()
        return self._names.setdefault(key, key)

    def translate_request(self, request: Mapping[str, Any]) -> dict[str, Any]:
        """Return a copy of a monitoring request's options with account and user names replaced by keys."""
        return {
            field: self.to_key(value, _REQUEST_FIELDS[field])
            if field in _REQUEST_FIELDS and isinstance(value, str)
            else value
            for field, value in request.items()
        }

    def translate_reply(self, reply: Any, field: str = "") -> Any:
        """Return a server's decoded JSON reply with account and user keys replaced by names.

        `field` is the key under which `reply` stands. Dict keys are translated, and strings in the fields
        that hold accounts or users; "decoded_jwt" is left as it is.
        """
        if not (self._operator or self._nkeys) or field == "decoded_jwt":
            return reply
        if isinstance(reply, dict):
            return {self.to_name(key): self.translate_reply(value, key) for key, value in reply.items()}
        if isinstance(reply, list):
            return [self.translate_reply(element, field) for element in reply]
        return self.to_name(reply) if field in _REPLY_FIELDS and isinstance(reply, str) else reply

    def _refresh(self) -> None:
        """Update the name and key tables from `nkeys` and the operator's files."""
        self._keys |= {("user", name): key for key, name in self._nkeys.items()}
        with contextlib.suppress(CommandError):  # a damaged file only leaves keys untranslated
            for entity in self._operator.iter_entities() if self._operator else ():
                self._names[entity.subject] = entity.name
                self._keys[entity.kind, entity.name] = entity.subject
