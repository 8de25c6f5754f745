"""Names and public keys: in operator mode servers know accounts and users by key, and people by name."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from natslab.errors import CommandError

if TYPE_CHECKING:
    from natslab.servers.cluster.operator import LabOperator

_KEY = re.compile(r"[AU][A-Z2-7]{55}")
#: The fields of monitoring's requests that name somebody, and of what kind; those of its answers.
_ASKED = {"acc": "account", "account": "account", "account_name": "account", "user": "user"}
_ANSWERED = {*_ASKED, "accounts", "approved_accounts", "authorized_user", "name", "system_account"}


class Names:
    """Translates between the two. What is neither signed by the operator nor in `nkeys` stays as it is."""

    def __init__(self, operator: LabOperator | None = None, nkeys: Mapping[str, str] | None = None) -> None:
        self._nkeys = {} if nkeys is None else nkeys  # of users: public key -> name
        self._operator = operator
        self._names: dict[str, str] = {}
        self._keys: dict[tuple[str, str], str] = {}

    def key(self, name: str, kind: str = "account") -> str:
        """What the servers call that account or user."""
        if kind == "user" or (kind, name) not in self._keys:  # a user can be removed and made anew
            self._read()
        return self._keys.get((kind, name), name)

    def name(self, key: str) -> str:
        """What a person calls that account or user."""
        if self._operator is None or not _KEY.fullmatch(key):
            return self._nkeys.get(key, key)
        if key not in self._names:
            self._read()
        return self._names.setdefault(key, key)

    def keyed(self, request: Mapping[str, Any]) -> dict[str, Any]:
        """The options of a monitoring request, as the servers understand them."""
        return {
            field: self.key(value, _ASKED[field]) if field in _ASKED and isinstance(value, str) else value
            for field, value in request.items()
        }

    def named(self, answer: Any, field: str = "") -> Any:
        """A server's decoded JSON, with names for keys."""
        if not (self._operator or self._nkeys) or field == "decoded_jwt":
            return answer
        if isinstance(answer, dict):
            return {self.name(inner): self.named(value, inner) for inner, value in answer.items()}
        if isinstance(answer, list):
            return [self.named(one, field) for one in answer]
        return self.name(answer) if field in _ANSWERED and isinstance(answer, str) else answer

    def _read(self) -> None:
        self._keys |= {("user", name): key for key, name in self._nkeys.items()}
        with contextlib.suppress(CommandError):  # a damaged file costs names, not the answer
            for one in self._operator.signed() if self._operator else ():
                self._names[one.subject] = one.name
                self._keys[one.kind, one.name] = one.subject
