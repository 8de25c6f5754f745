"""A callback list that allows removal during notification."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from typing import Generic, ParamSpec

P = ParamSpec("P")


class Listeners(Generic[P]):
    """The callbacks for one kind of event; a callback may be removed while they are being called."""

    def __init__(self) -> None:
        self._callbacks: list[Callable[P, None]] = []

    def __iter__(self) -> Iterator[Callable[P, None]]:
        return iter(tuple(self._callbacks))

    def add(self, callback: Callable[P, None]) -> Callable[[], None]:
        """Register `callback`, and return a function that removes it and is safe to call twice."""
        self._callbacks.append(callback)

        def remove() -> None:
            with contextlib.suppress(ValueError):
                self._callbacks.remove(callback)

        return remove

    def notify(self, *args: P.args, **kwargs: P.kwargs) -> None:
        """Call every callback with these arguments, in the order of registration."""
        for callback in self:
            callback(*args, **kwargs)
