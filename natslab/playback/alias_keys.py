"""Let Python code look a snippet up in a view's state by its alias, such as `snippet2`."""

from __future__ import annotations

import re
from typing import Any

import msgspec

from natslab._util.aliases import AliasDict
from natslab.views._contract import ViewState


def add_alias_keys(state: ViewState) -> None:
    """Replace each dict in `state` whose keys contain a client's label by one that accepts its alias too."""
    clients = [each for each in reversed(state._ledger._names.by_label.values()) if each.alias]
    if not clients:
        return

    def resolve(key: str) -> list[str]:
        # A key may have further parts, as in snippet2/1 for a subscription.
        return [
            each.label.join(re.split(rf"(?<![\w.+-]){re.escape(each.alias)}(?![\w.+-])", key))
            for each in clients
        ]

    def convert(value: Any) -> Any:
        if isinstance(value, msgspec.Struct):
            for field in value.__struct_fields__:
                if not field.startswith("_"):
                    msgspec.structs.force_setattr(value, field, convert(getattr(value, field)))
        elif type(value) is list:
            value[:] = map(convert, value)
        elif type(value) is dict:
            value.update({key: convert(item) for key, item in value.items()})
            keys = " ".join(key for key in value if isinstance(key, str))
            if any(each.label in keys for each in clients):
                return AliasDict(value, resolve)
        return value

    convert(state)
