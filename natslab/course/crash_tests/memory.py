"""Copy a notebook's function together with its memory, so that each copy is like a process of its own."""

from __future__ import annotations

import asyncio
import collections
import contextlib
import copy
import functools
import itertools
import sqlite3
import threading
from collections.abc import Iterable, Iterator
from types import CellType, CodeType, FunctionType, MethodType, SimpleNamespace
from typing import Any, TypeVar, cast

from nats.js import JetStreamContext

from natslab.clients import nats_py

T = TypeVar("T")

_MUTEXES: dict[type, Any] = {
    asyncio.Lock: asyncio.Lock,
    asyncio.Condition: asyncio.Condition,
    type(threading.Lock()): threading.Lock,
    type(threading.RLock()): threading.RLock,
}
_CACHE: type[Any] = type(functools.cache(len))
_CREATED_BY_TYPE = ("__dict__", "__weakref__", "_abc_impl")


def restart(code: T, *, keep: Iterable[object] = ()) -> T:
    """Return a copy of a function with memory of its own, as in a process that has just been started.

    The copy has its own global variables, closures, defaults, classes, caches, locks and SQLite connections.
    They begin with the original's values, so call only copies. Modules, NATS clients, other library objects
    and files are shared, and so is everything in `keep`: name the functions and lists there that stand for
    the outside world. `code` may also be a method, an object, or a tuple of functions of one process.

    Examples
    --------
    >>> await crash_tests.restart(handle, keep=[send_mail])(msg)
    """
    return cast(T, _Copier(keep).copy(code))


class _Copier:
    """Copies the objects that a notebook has created, each of them once."""

    def __init__(self, keep: Iterable[object]) -> None:
        self._copies: dict[int, tuple[Any, Any]] = {id(value): (value, value) for value in keep}
        self._namespaces: dict[int, dict[str, Any]] = {}

    def copy(self, value: Any) -> Any:
        """Return the copy of `value`, or `value` itself if processes share it."""
        if id(value) in self._copies:
            return self._copies[id(value)][1]
        if isinstance(value, FunctionType):
            return self._copy_function(value) if _is_local(value) else value
        if isinstance(value, type):
            return self._copy_class(value) if _is_local(value) else value
        if _is_local(type(value)):
            return self._copy_instance(value)
        if isinstance(value, dict | list | set | collections.deque | bytearray | SimpleNamespace):
            return self._fill(value, self._remember(value, copy.copy(value)))
        return self._remember(value, self._rebuild(value))

    def _remember(self, original: Any, duplicate: T) -> T:
        """Record a copy before it is filled, since its parts may refer to it."""
        self._copies[id(original)] = original, duplicate  # holding the original keeps its ID unique
        return duplicate

    def _rebuild(self, value: Any) -> Any:
        """Return a new object like `value`, if it has a library's type and holds memory; else `value`."""
        if type(value) is tuple:
            return tuple(map(self.copy, value))
        if isinstance(value, MethodType):
            return MethodType(self.copy(value.__func__), self.copy(value.__self__))
        if isinstance(value, staticmethod | classmethod):
            return type(value)(self.copy(value.__func__))
        if isinstance(value, property):
            return property(*map(self.copy, (value.fget, value.fset, value.fdel)))
        if isinstance(value, functools.partial):
            return functools.partial(
                self.copy(value.func), *self.copy(value.args), **self.copy(value.keywords)
            )
        if isinstance(value, _CACHE) and _is_local(value.__wrapped__):
            return functools.lru_cache(**value.cache_parameters())(self.copy(value.__wrapped__))
        if isinstance(value, sqlite3.Connection):
            return _reopen(value)
        if isinstance(value, JetStreamContext):  # it remembers the pending calls of `publish_async`
            return nats_py.reopen_jetstream(value)
        if isinstance(value, asyncio.Semaphore):
            return type(value)(value._value)
        if isinstance(value, itertools.count):
            return itertools.count(*map(int, repr(value)[len("count(") : -1].split(",")))
        return _MUTEXES[type(value)]() if type(value) in _MUTEXES else value

    def _fill(self, value: Any, duplicate: Any) -> Any:
        """Replace the items and attributes of a shallow copy with copies, and return it."""
        if isinstance(value, dict):
            for key, item in value.items():
                duplicate[key] = self.copy(item)
        elif isinstance(value, list | collections.deque):
            duplicate.clear()
            duplicate.extend(map(self.copy, value))
        for name, item in getattr(value, "__dict__", {}).items():
            vars(duplicate)[name] = self.copy(item)
        return duplicate

    def _copy_function(self, function: FunctionType) -> FunctionType:
        """Copy a function, its closure, and the global variables that it names."""
        source = function.__globals__
        namespace = self._namespaces.setdefault(id(source), {"__name__": "__main__"})
        cells = function.__closure__ or ()
        new_cells = [cell for cell in cells if id(cell) not in self._copies]
        for cell in new_cells:
            self._remember(cell, CellType())
        closure = tuple(map(self.copy, cells))
        duplicate = self._remember(function, FunctionType(function.__code__, namespace, closure=closure))
        duplicate.__defaults__ = self.copy(function.__defaults__)
        duplicate.__kwdefaults__ = self.copy(function.__kwdefaults__)
        for cell in new_cells:
            with contextlib.suppress(ValueError):  # its variable has no value yet
                self.copy(cell).cell_contents = self.copy(cell.cell_contents)
        for name in _list_names(function.__code__):
            if name in source and name not in namespace:
                namespace[name] = self.copy(source[name])
        return cast(FunctionType, self._fill(function, duplicate))

    def _copy_class(self, cls: type) -> type:
        """Copy a class with its attributes; not an exception or an enum, which must stay recognisable."""
        if issubclass(cls, BaseException | tuple) or type(cls) is not type or "__slots__" in vars(cls):
            return cls
        generic = {name: value for name, value in vars(cls).items() if name == "__orig_bases__"}
        duplicate = self._remember(cls, type(cls.__name__, self.copy(cls.__bases__), generic))
        for name, attribute in vars(cls).items():
            if name not in _CREATED_BY_TYPE:
                setattr(duplicate, name, self.copy(attribute))
        return duplicate

    def _copy_instance(self, value: Any) -> Any:
        """Copy an instance of one of the notebook's classes."""
        duplicate = self._remember(value, copy.copy(value))
        if duplicate is value:  # a member of an enum
            return value
        if (cls := self.copy(type(value))) is not type(value):
            object.__setattr__(duplicate, "__class__", cls)
        return self._fill(value, duplicate)


def _is_local(definition: Any) -> bool:
    """Return whether a function or a class was defined in the notebook."""
    module = definition.__globals__.get("__name__") if isinstance(definition, FunctionType) else None
    return bool((module or definition.__module__) == "__main__")


def _list_names(code: CodeType) -> Iterator[str]:
    """Yield the global names and attributes that code uses, including the code nested in it."""
    yield from code.co_names
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _list_names(constant)


def _reopen(db: sqlite3.Connection) -> sqlite3.Connection:
    """Return another connection to a database's file, or to a copy of a database that is in memory."""
    try:
        _, _, path = db.execute("PRAGMA database_list").fetchone()
    except sqlite3.ProgrammingError:  # it is closed
        return db
    other = sqlite3.connect(path or ":memory:", isolation_level=db.isolation_level, check_same_thread=False)
    if not path:
        db.commit()
        db.backup(other)
    other.row_factory = db.row_factory
    return other
