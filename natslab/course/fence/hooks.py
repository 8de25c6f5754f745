"""Wrappers for other libraries, an audit hook and natslab's own hooks, which can all be taken back."""

from __future__ import annotations

import functools
import inspect
import sys
from collections.abc import Callable
from typing import Any

from natslab._util import fence_hooks


class Hooks:
    """The hooks that one lesson has added to its kernel."""

    def __init__(self) -> None:
        self._wrapped: list[tuple[Any, str, Any, Any]] = []
        #: By the name of one of Python's audit events, a function that gets its arguments, and may raise.
        self.listeners: dict[str, Callable[..., None]] = {}

    def start_listening(self, own: fence_hooks.FenceHooks) -> None:
        """Pass audit events on to the `listeners`, and the calls of natslab's classes to `own`."""
        fence_hooks.active, listeners = own, self.listeners

        def on_event(event: str, arguments: tuple[Any, ...]) -> None:
            if event in listeners:
                listeners[event](*arguments)

        sys.addaudithook(on_event)

    def wrap(self, owner: Any, name: str, around: Callable[..., Any]) -> None:
        """Replace a method by `around`, which gets the original before its arguments."""
        original = getattr(owner, name)

        @functools.wraps(original)
        def wrapper(*args: Any, **options: Any) -> Any:
            __tracebackhide__ = True
            return around(original, *args, **options)

        if inspect.ismodule(owner):  # pickle looks a function up there
            wrapper.__module__ = owner.__name__
        self._wrapped.append((owner, name, original, wrapper))
        setattr(owner, name, wrapper)

    def remove(self) -> None:
        """Stop listening, and restore each method unless something else has replaced it since."""
        self.listeners.clear()
        fence_hooks.active = fence_hooks.FenceHooks()
        while self._wrapped:
            owner, name, original, wrapper = self._wrapped.pop()
            if getattr(owner, name) is wrapper:
                setattr(owner, name, original)
