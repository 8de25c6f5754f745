"""The registries of added views, commands and rules, the loading of installed plugins, and their failures.

`natslab.extend` fills the registries, and lower layers read them. Finding entry points is slow, so look for a
built-in name first.
"""

from __future__ import annotations

import contextlib
import importlib
import os
import sys
import threading
from collections.abc import Iterator
from contextvars import ContextVar
from types import TracebackType
from typing import Any, NamedTuple

from natslab._util.escaping import escape_controls, one_line
from natslab._util.listeners import Listeners
from natslab._util.redaction import redact
from natslab.errors import NatslabError

ENTRY_POINT_GROUP = "natslab"
TRACEBACK_VARIABLE = "NATSLAB_TRACEBACK"  # if set, each failure's traceback is printed to standard error
LIST_COMMAND = "%natslab plugins"
#: The built-in commands whose names were free in an earlier release. An extension with one takes precedence.
LATER_COMMANDS = ("download", "handout", "language", "play", "rewind", "shop", "snippet", "why")
LATER_VIEWS = ("flow",)  # likewise
BUILTIN_PREFIX = "builtin:"  # selects such a command or view all the same
TRACEBACK_HINT = f"For the traceback, run: {LIST_COMMAND}"

_PACKAGE_FOLDER = os.path.dirname(os.path.dirname(__file__)) + os.sep
_IMPORTLIB_FOLDER = os.path.dirname(importlib.__file__) + os.sep
#: The distribution whose entry point is being imported, such as "acme-nats 1.0".
_importing: ContextVar[str] = ContextVar("natslab.importing", default="")
_load_lock = threading.RLock()
_is_loaded = False


class PluginError(NatslabError):
    """An added view, command or rule is invalid, or has failed."""


class Failure(NamedTuple):
    """The latest failure of an extension, or with `kind` "plugin" that of importing an entry point."""

    kind: str
    name: str
    origin: str
    reason: str  # the exception and its place, on one line
    traceback: str

    @property
    def message(self) -> str:
        """A sentence that names what failed, where it comes from, and why."""
        verb = "could not be loaded" if self.kind == "plugin" else "failed"
        return f"The {self.kind} {self.name} from {self.origin} {verb}: {self.reason}"

    def as_error(self) -> PluginError:
        """Return the failure as an error to raise."""
        return PluginError(self.message, TRACEBACK_HINT)


#: The latest failure by kind and name.
failures: dict[tuple[str, str], Failure] = {}


class Extension(NamedTuple):
    """An added view, command or rule. `value` has the form in which natslab uses a built-in one."""

    name: str
    origin: str  # a distribution and its version, a notebook's cell, or a module
    module: str
    is_installed: bool  # it was registered while an entry point was imported
    value: Any


class Registry:
    """The extensions of one kind, by name. `changed` is notified of each name that changes."""

    def __init__(self, kind: str) -> None:
        self.kind = kind
        self.changed: Listeners[[str]] = Listeners()
        #: Those registered so far; reading this loads no plugin.
        self.registered: dict[str, Extension] = {}

    def add(self, name: str, origin: str, module: str, value: Any) -> None:
        """Register an extension in place of any with that name.

        An installed plugin replaces nothing: it yields to a notebook's definition, whichever came first, and
        PluginError is raised if another plugin has the name.
        """
        earlier, is_installed = self.registered.get(name), bool(_importing.get())
        if earlier is not None and is_installed:
            if earlier.is_installed:
                raise PluginError(
                    f"{earlier.origin} has already added a {self.kind} called {name}.", "Rename one of them."
                )
            return
        self.registered[name] = Extension(name, origin, module, is_installed, value)
        failures.pop((self.kind, name), None)
        self.changed.notify(name)

    def find(self, name: str) -> Any:
        """Return the value of the extension `name`, or None. An unknown name loads the plugins."""
        if name not in self.registered:
            load_installed()
        extension = self.registered.get(name)
        return None if extension is None else extension.value

    def load_all(self) -> dict[str, Any]:
        """Load the installed plugins, and return the values of all extensions, sorted by name."""
        load_installed()
        return {name: extension.value for name, extension in sorted(self.registered.copy().items())}


VIEWS, COMMANDS, RULES = REGISTRIES = Registry("view"), Registry("command"), Registry("rule")


class Guard:
    """A context manager that swallows any exception of an extension's code, and records it as `failure`.

    KeyboardInterrupt and the exception types in `passing` are raised as usual.
    """

    def __init__(self, kind: str, name: str, origin: str, *passing: type[BaseException]) -> None:
        self.failure: Failure | None = None
        self._identity = kind, name, origin
        self._passing: tuple[type[BaseException], ...] = (KeyboardInterrupt, *passing)

    def __enter__(self) -> Guard:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> bool:
        if error is None or isinstance(error, self._passing):
            return False
        text = _format_traceback(error)
        self.failure = Failure(*self._identity, _describe_error(error), text)
        if os.environ.get(TRACEBACK_VARIABLE) and failures.get(self._identity[:2]) != self.failure:
            print(text, file=sys.stderr)
        failures[self._identity[:2]] = self.failure
        return True


def _is_internal(file: str) -> bool:
    """Return whether a source file belongs to natslab or to Python's import system."""
    return file.startswith((_PACKAGE_FOLDER, _IMPORTLIB_FOLDER, "<frozen "))


def _format_traceback(error: BaseException) -> str:
    """Return an exception's traceback from where the extension was entered, if it was, without secrets."""
    import traceback

    start = error.__traceback__
    while start is not None and _is_internal(start.tb_frame.f_code.co_filename):
        start = start.tb_next
    lines = traceback.format_exception(type(error), error, start or error.__traceback__)
    return escape_controls(redact("".join(lines))).rstrip()


def _describe_error(error: BaseException) -> str:
    """Return an exception on one line, with the innermost place in the file whose code natslab called."""
    import traceback

    if isinstance(error, NatslabError):
        text = f"{error.what} {error.hint}".strip()
    else:
        text = next(line for line in traceback.format_exception_only(error) if not line[0].isspace()).strip()
    places = [
        (frame.f_code.co_filename, line)
        for frame, line in traceback.walk_tb(error.__traceback__)
        if not _is_internal(frame.f_code.co_filename)
    ]
    text = one_line(redact(text), 300)
    if not places:
        return text
    file, line = [place for place in places if place[0] == places[0][0]][-1]
    return f"{text} ({_name_cell(file) or os.path.basename(file)}, line {line})"


def _name_cell(file: str) -> str:
    """Return "cell In[3]" if IPython compiled that cell under this file name; otherwise ""."""
    shell = getattr(sys.modules.get("IPython"), "get_ipython", lambda: None)()
    format_name = getattr(getattr(shell, "compile", None), "format_code_name", None)
    label = format_name(file) if format_name else None
    return f"cell {label[1]}" if label else ""


def is_importing() -> bool:
    """Return whether an installed plugin is being imported."""
    return bool(_importing.get())


def describe_origin(module: str, file: str) -> str:
    """Return the distribution, cell, script or module that a definition comes from."""
    return (
        _importing.get() or _name_cell(file) or (os.path.basename(file) if module == "__main__" else module)
    )


def load_installed() -> None:
    """Import the modules in the entry point group "natslab", once. Failures are recorded, not raised.

    What they print goes to standard error, so that it cannot corrupt JSON or a shell's completions.
    """
    global _is_loaded
    with _load_lock:
        if _is_loaded:
            return
        _is_loaded = True  # first, because a plugin may look up a name while it is imported
        try:
            for origin, entry_point in _find_entry_points():
                _import_plugin(origin, entry_point)
        except KeyboardInterrupt:
            _is_loaded = False
            raise


def _find_entry_points() -> Iterator[tuple[str, Any]]:
    """Yield ("DISTRIBUTION VERSION", entry point) for each installed plugin, sorted."""
    import importlib.metadata

    points = []
    with Guard("plugin", "list", "the installed packages"):  # any package's metadata may be damaged
        points = [
            (one_line(f"{point.dist.name} {point.dist.version}" if point.dist else point.value), point)
            for point in importlib.metadata.entry_points(group=ENTRY_POINT_GROUP)
        ]
    yield from sorted(points, key=lambda pair: (pair[0], pair[1].name))


def _import_plugin(origin: str, entry_point: Any) -> None:
    """Import an entry point's module. If that fails, remove what the unfinished modules have registered."""
    token = _importing.set(origin)
    try:
        with Guard("plugin", one_line(entry_point.value), origin), contextlib.redirect_stdout(sys.stderr):
            if entry_point.attr:
                raise PluginError(f"Its entry point must name a module, without :{entry_point.attr}.")
            entry_point.load()
    finally:
        _importing.reset(token)
        for registry in REGISTRIES:
            for name, extension in registry.registered.copy().items():
                if extension.origin == origin and extension.module not in sys.modules:
                    del registry.registered[name]
                    registry.changed.notify(name)


def list_broken_plugins() -> list[Failure]:
    """Load the installed plugins, and return the failures of those that could not be imported."""
    load_installed()
    return [failure for failure in failures.copy().values() if failure.kind == "plugin"]


def describe_broken_plugins() -> str:
    """Load the installed plugins, and return a sentence that names the broken ones; "" if there are none."""
    origins = ", ".join(dict.fromkeys(failure.origin for failure in list_broken_plugins()))
    return f"Plugins that could not be loaded: {origins} (see {LIST_COMMAND})." if origins else ""
