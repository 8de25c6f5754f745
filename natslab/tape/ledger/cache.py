"""Cache derived values for the duration of one rendering, during which the state cannot change."""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from typing import Any, TypeVar, cast

F = TypeVar("F", bound=Callable[..., Any])

_cache: ContextVar[dict[Any, Any] | None] = ContextVar("known", default=None)


@contextlib.contextmanager
def render_scope() -> Iterator[None]:
    """Enable the `per_render` cache inside this context; nested contexts share the outermost cache."""
    if _cache.get() is not None:
        yield
        return
    token = _cache.set({})
    try:
        yield
    finally:
        _cache.reset(token)


def per_render(func: F) -> F:
    """Decorate a function to cache its results by argument identity while in a `render_scope`."""

    @functools.wraps(func)
    def wrapper(*args: Any) -> Any:
        cache = _cache.get()
        if cache is None:
            return func(*args)
        key = (func, *(id(arg) for arg in args))
        if key not in cache:
            cache[key] = func(*args)
        return cache[key]

    return cast(F, wrapper)


def with_render_scope(function: F) -> F:
    """Decorate a function so that each call runs inside a `render_scope`."""

    @functools.wraps(function)
    def wrapper(*args: Any) -> Any:
        with render_scope():
            return function(*args)

    return cast(F, wrapper)
