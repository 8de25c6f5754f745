"""Run commands on a lab: as a notebook cell does, with a stream per test, or in the background."""

from __future__ import annotations

import itertools
import threading
from collections.abc import Callable
from typing import Any

import pytest

from natslab.clients.jsapi import Api
from natslab.commands import parse
from natslab.errors import NatslabError
from natslab.runtime.lab import Lab

_numbers = itertools.count(1)


def go(line: str, body: str | None = None) -> Any:
    """Run a command as a notebook cell does, and return its result."""
    return parse(line, body).run()


def refusal(line: str, body: str | None = None) -> NatslabError:
    """Return the error that a command raises. Assert that its message and hint are one line each."""
    with pytest.raises(NatslabError) as caught:
        go(line, body)
    assert "\n" not in caught.value.what
    assert "\n" not in caught.value.hint
    return caught.value


class Bench:
    """Runs commands on a lab. `stream` is a name unique to the test; its subjects are `<subject>.>`."""

    def __init__(self, lab: Lab, stream: str = "") -> None:
        self.lab = lab
        self.stream = stream or f"ORD{next(_numbers)}"
        self.subject = self.stream.lower()

    def __call__(self, line: str, body: str | None = None) -> Any:
        """Run a command and return its result. {S} is the stream's name and {s} its subject prefix."""
        return go(self.fill(line), body and self.fill(body))

    def fill(self, text: str) -> str:
        """Return the text with {S} and {s} replaced by the stream's name and subject prefix."""
        return text.replace("{S}", self.stream).replace("{s}", self.subject)

    def make(self, **config: Any) -> None:
        """Create the stream."""
        self.api("STREAM.CREATE.{S}", {"name": self.stream, "subjects": [f"{self.subject}.>"], **config})

    def api(self, subject: str, body: dict[str, Any] | None = None) -> dict[str, Any]:
        """Send a JetStream API request as the lab's client `test`, and return the response."""

        async def ask() -> dict[str, Any]:
            return await Api(await self.lab.client("test")).call(self.fill(subject), body)

        return self.lab.run_coroutine(ask())

    def info(self, consumer: str) -> dict[str, Any]:
        """Return the server's CONSUMER.INFO response."""
        return self.api(f"CONSUMER.INFO.{self.stream}.{consumer}")

    def fill_with(self, count: int, subject: str = "a") -> None:
        """Store `count` messages with the payloads m1, m2, ..."""
        self(f"pub {{s}}.{subject} 'm{{{{Count}}}}' --count {count} -J")

    def later(self, line: str) -> Later:
        """Start the command in a new thread."""
        return Later(lambda: self(line))


class Later:
    """A call running in a background thread; `result()` waits for it."""

    def __init__(self, work: Callable[[], Any]) -> None:
        self._value: Any = None
        self._error: BaseException | None = None

        def run() -> None:
            try:
                self._value = work()
            except BaseException as e:
                self._error = e

        self._thread = threading.Thread(target=run, daemon=True)
        self._thread.start()

    def result(self, timeout: float = 10.0) -> Any:
        """Wait for the call and return its value, or raise its exception."""
        self._thread.join(timeout)
        assert not self._thread.is_alive(), "it hangs"
        if self._error is not None:
            raise self._error
        return self._value
