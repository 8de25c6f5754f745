"""Compile and call the `def handle(msg)` of a `%%nats reply` cell."""

from __future__ import annotations

import asyncio
import inspect
import json
from collections.abc import Callable, Mapping
from typing import Any

from natslab.commands.common.results import Message
from natslab.commands.common.shell_words import encode_payload
from natslab.errors import CommandError, HandlerError

_HINT = "For example: def handle(msg): return 'an answer'"


class CellNamespace(dict[str, Any]):
    """A handler's globals: the cell's own names, falling back to the notebook's current variables."""

    def __init__(self, outer: Mapping[str, Any], **initial: Any) -> None:
        super().__init__(initial)
        self._outer = outer

    def __missing__(self, name: str) -> Any:
        return self._outer[name]


class Handler:
    """The `handle` function of a cell body, which is executed on construction.

    Parameters
    ----------
    source: the cell's Python code.
    outer: the notebook's variables, which the code may use.
    on_print: called with each line that the code prints.

    Raises CommandError if the source does not compile, raises an exception, or defines no `handle`.
    """

    def __init__(self, source: str, outer: Mapping[str, Any], on_print: Callable[[str], object]) -> None:
        def capture_print(
            *values: object, sep: str | None = " ", end: str | None = "\n", **_: object
        ) -> None:
            """Replace `print` in the cell: pass each line of the output to `on_print`."""
            text = (" " if sep is None else sep).join(map(str, values))
            for line in text.split("\n"):
                on_print(line)

        try:
            code = compile(source, "<%%nats reply>", "exec")
        except SyntaxError as e:
            location = f" in line {e.lineno} of the cell body" if e.lineno else ""
            raise CommandError(f"The handler is not valid Python{location}: {e.msg}.", _HINT) from None
        except (ValueError, RecursionError, MemoryError) as e:
            raise CommandError(f"The handler is not valid Python: {e}.", _HINT) from None
        names = CellNamespace(outer, __name__="__main__", print=capture_print)
        try:
            exec(code, names)
        except Exception as e:
            raise CommandError(f"The cell raised {type(e).__name__}: {e}.", _HINT) from None
        handle = dict.get(names, "handle")
        if not callable(handle):
            raise CommandError("The cell does not define a function named handle.", _HINT)
        self._handle: Callable[[Message], Any] = handle

    def __call__(self, message: Message) -> bytes | None:
        """Call `handle` for a request, and return the reply's payload, or None for no reply.

        Call it on the worker thread. Raises what the user's code raises, and HandlerError for a result that
        cannot be sent.
        """
        result = self._handle(message)
        if inspect.isawaitable(result):
            result = asyncio.run(_as_coroutine(result))
        return to_payload(result)


async def _as_coroutine(result: Any) -> Any:
    """Await `result` and return its value, because `asyncio.run` accepts only coroutines."""
    return await result


def to_payload(result: Any) -> bytes | None:
    """Convert a handler's result to bytes: text as UTF-8, other values as JSON; None stays None.

    Raises HandlerError for a value that JSON cannot represent.
    """
    if result is None:
        return None
    if isinstance(result, (bytes, bytearray, memoryview)):
        return bytes(result)
    if isinstance(result, str):
        return encode_payload(result)
    try:
        return json.dumps(result).encode()
    except (TypeError, ValueError):
        raise HandlerError(
            f"The handler returned a value of type {type(result).__name__}, which cannot be sent as a reply.",
            "Return a string, bytes, a dict or list of JSON-compatible values, or None to send no reply.",
        ) from None
