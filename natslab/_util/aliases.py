"""A dict that also finds its values under other keys."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Any, TypeVar

V = TypeVar("V")


class AliasDict(dict[str, V]):
    """A dict in which `[]`, `get` and `in` try the keys that `resolve` returns for a missing key.

    Iteration lists each value once, under its own key. A copy or a pickle is a plain dict.
    """

    def __init__(self, items: Mapping[str, V], resolve: Callable[[str], Iterable[str]]) -> None:
        super().__init__(items)
        self._resolve = resolve

    def _find_key(self, alias: object) -> str | None:
        keys = self._resolve(alias) if isinstance(alias, str) else ()
        return next(filter(super().__contains__, keys), None)

    def __missing__(self, alias: str) -> V:
        if (key := self._find_key(alias)) is None:
            raise KeyError(alias)
        return self[key]

    def __contains__(self, key: object) -> bool:
        return super().__contains__(key) or self._find_key(key) is not None

    def __reduce__(self) -> tuple[Any, ...]:
        return dict, (dict(self),)

    def get(self, key: str, default: Any = None, /) -> Any:
        """Return the value for a key or an alias, or else `default`."""
        try:
            return self[key]
        except KeyError:
            return default
