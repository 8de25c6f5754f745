"""Decide which lab a test gets, and when it stops. This is imported only when a test uses a fixture.

A lab runs while it has a holder: the current test, or a fixture that outlives the test. So each test gets a
new lab, unless that would take the server away from a client that several tests share.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

import pytest

from _natslab_pytest import OWN, SESSION, URL_TAG, list_fixtures, uses_url
from natslab import Lab
from natslab._patches import pytest_internals
from natslab.errors import NatslabError
from natslab.runtime.program import Program
from natslab.servers.programs.hooks import Policy
from natslab.tape.event import Conn
from natslab.testing import evidence
from natslab.testing.options import (
    XDIST_HINT,
    Options,
    check_port,
    find_unmet,
    is_parallel,
    merge_options,
    read_options,
)

PROGRAM = "pytest"  # the name of nats_url in views; "tests" is left for the user's own `lab.program`
_TEST = "this test"  # the holder that is no fixture


@dataclass(eq=False)
class _HeldLab:
    """A running lab with its markers' options, and the names of its holders.

    `address` is that of `nats_url`, once it is open; it gets `port`, or for 0 any.
    """

    lab: Lab
    options: Options
    port: int
    holders: list[str] = field(default_factory=list)
    address: Program | None = None


class Labs:
    """The running labs of one pytest process, and those that the current test uses."""

    def __init__(self, item: pytest.Item) -> None:
        self._item = item  # the current test
        self._running: list[_HeldLab] = []
        self._usages: dict[_HeldLab, evidence.Usage] = {}
        self._behind_url: _HeldLab | None = None  # for the current test
        self._url_request: tuple[pytest.FixtureDef[Any], Any] | None = None

    # a test's phases

    def begin_test(self, item: pytest.Item) -> None:
        """Join the labs of the test's shared fixtures, and open `nats_url` before any fixture can connect."""
        self._item = item
        for held in self._running:
            if set(held.holders) & set(list_fixtures(item)):
                self._join(held)
        if uses_url(item):
            self._publish_url(self.open_url())

    def end_test(self) -> None:
        """Stop the labs that only the test has held, and make pytest forget their address."""
        self._behind_url = None
        for held in self._usages:
            self._release(held, _TEST)
        if shared := [held.address for held in self._running if held.address]:
            self._publish_url(shared[-1].url)
        elif self._url_request:
            definition, request = self._url_request
            self._url_request = None
            pytest_internals.end_fixture(definition, request)

    def report(self, item: pytest.Item, call: pytest.CallInfo[None], report: pytest.TestReport) -> None:
        """Save the files of a failed test's labs; after its teardown, forget them."""
        if report.failed:
            error = call.excinfo.value if call.excinfo else None
            if (
                isinstance(error, NatslabError)
                and "already in use" in str(error)
                and is_parallel(item.config)
            ):
                evidence.add_section(report, XDIST_HINT)
            if self._usages:
                evidence.report_failure(item, report, [*self._usages.values()])
        if report.when == "teardown":
            for usage in self._usages.values():
                if isinstance(usage.source, evidence.Evidence):
                    usage.source.discard()
            self._usages.clear()

    def close(self) -> None:
        """Stop the labs that an interrupted run has left."""
        while self._running:
            self._running.pop().lab.down()

    # the fixtures

    def open_test_lab(self, request: pytest.FixtureRequest) -> Lab:
        """Return the lab of `nats_lab`: the one behind `nats_url` if the test has that, or else a new one."""
        held = self._behind_url or self._start(read_options(request.node), is_port_for_url=False)
        held.holders.append(OWN)

        def finish() -> None:
            self._release(held, OWN)
            if held is not self._behind_url:  # which earlier fixtures need until their teardown
                self._release(held, _TEST)

        request.addfinalizer(finish)
        return held.lab

    def open_session_lab(self, request: pytest.FixtureRequest) -> Lab:
        """Return the lab of `nats_lab_session`."""
        held = self._find_session_lab()
        request.addfinalizer(lambda: self._hand_over(held, SESSION))
        return held.lab

    def open_url(self) -> str:
        """Return the test's `nats_url`, after starting a lab and opening its address as far as necessary."""
        held = self._behind_url = self._behind_url or self._choose_lab()
        self._join(held)
        if held.address is None:
            check_port(self._item, held.port)
            with _failing_plainly("The address nats_url could not be opened."):
                held.address = held.lab.program(PROGRAM, port=held.port)
        return held.address.url

    @property
    def head(self) -> int | None:
        """The number of the latest event in the lab behind the test's `nats_url`; None if there is none."""
        return self._behind_url.lab.tape.head if self._behind_url else None

    def note_setup(self, definition: pytest.FixtureDef[Any], request: Any, head: int | None) -> None:
        """Make a fixture that outlives the test hold the lab if it has asked for `nats_url` or connected.

        `head` is from before the fixture's setup.
        """
        name, held = definition.argname, self._behind_url
        if URL_TAG in definition.argnames:
            self._url_request = definition, request
        elif held is None or name in (URL_TAG, SESSION):
            return
        # Without a `head`, the fixture has called `getfixturevalue`.
        elif head is None or "nats_url" in definition.argnames or _has_connected(held, head):
            held.holders.append(name)
            request.addfinalizer(lambda: self._hand_over(held, name))

    # labs and their holders

    def _choose_lab(self) -> _HeldLab:
        """Return the lab behind the test's `nats_url`: a running one that it must share, or a new one."""
        options, names = read_options(self._item), list_fixtures(self._item)
        if SESSION in names and OWN not in names:
            return self._find_session_lab()
        for held in self._running:
            if OWN in held.holders:  # the test has called `getfixturevalue`
                return held
            has_port = held.port and held.port == options.get("port")
            if has_port or set(held.holders) & set(names) - {SESSION}:
                if unmet := find_unmet(options, held.options):
                    pytest.fail(
                        f"This test asks for {unmet[0]}, but its nats_url belongs to the lab of the fixture "
                        f"{held.holders[0]}, which is running without that. Give the same marker to all "
                        "tests that share the fixture or the port.",
                        pytrace=False,
                    )
                return held
        for held in self._running if OWN not in names else ():
            # A later test may combine a fixture of this one with a fixture that holds a lab already.
            if set(held.holders) - {SESSION, _TEST} and held.options == options:
                return held
        return self._start(options, is_port_for_url=True)

    def _find_session_lab(self) -> _HeldLab:
        """Return the session's lab; start it with the options of all its tests if it is not running."""
        held = next((held for held in self._running if SESSION in held.holders), None)
        if held is None:
            users = [test for test in self._item.session.items if SESSION in list_fixtures(test)]
            # The marker of a test with a lab of its own describes that lab.
            users = [test for test in users or [self._item] if OWN not in list_fixtures(test)]
            options = merge_options(users)
            # Another shared fixture may hold a lab on that port already.
            shared = (h for h in self._running if h.port and set(h.holders) - {OWN, _TEST})
            held = next((held for held in shared if held.options == options), None)
            held = held or self._start(options, is_port_for_url=any(map(uses_url, users)))
            held.holders.append(SESSION)
        self._join(held)
        return held

    def _start(self, options: Options, *, is_port_for_url: bool) -> _HeldLab:
        """Start a lab that the current test holds. Fails the test without a traceback if that fails."""
        port = (options.get("port") or 0) if is_port_for_url else 0
        lab_options = options | {"port": None} if port else dict(options)
        policy = Policy(bool(lab_options.pop("allow_unconfined", False)))
        with _failing_plainly("The lab for this test did not start."):
            lab = Lab.start(**lab_options)
        lab.program_manager.policy = policy
        held = _HeldLab(lab.__enter__(), options, port)  # the user's own `with` block must not stop it
        self._running.append(held)
        self._join(held)
        self._usages[held].since = 0.0
        return held

    def _join(self, held: _HeldLab) -> None:
        """Make the current test hold a lab; its files will begin here."""
        if held not in self._usages:
            self._usages[held] = evidence.Usage(held.lab, held.lab.tape.now())
            held.holders.append(_TEST)

    def _hand_over(self, held: _HeldLab, holder: str) -> None:
        """Let the current test hold a lab in place of a fixture, whose teardown is still to come."""
        self._join(held)
        self._release(held, holder)

    def _release(self, held: _HeldLab, holder: str) -> None:
        """Remove one holder of a lab, if it still is one, and stop the lab if that was the last."""
        if holder in held.holders:
            held.holders.remove(holder)
        if held.holders or held not in self._running:
            return
        self._running.remove(held)
        with contextlib.ExitStack() as stack:
            stack.push(held.lab)
            # pytest reports a failed teardown only after the lab has stopped.
            if usage := self._usages.get(held):
                with contextlib.suppress(NatslabError):  # the test has stopped the lab itself
                    usage.source = evidence.collect_evidence(held.lab, usage.since)

    def _publish_url(self, url: str) -> None:
        """Replace the value of `nats_url` that pytest has cached, if any.

        The fixture has session scope, so that fixtures of any scope may ask for it, but differs by test.
        """
        if self._url_request:
            pytest_internals.replace_fixture_value(self._url_request[0], url)


def _has_connected(held: _HeldLab, head: int) -> bool:
    """Return whether a client has connected to a lab's `nats_url` since the event `head`, or is connected."""
    held.lab.settle(0.3)
    events = held.lab.tape.between(head, held.lab.tape.head)
    clients = {event.client.partition("+")[0] for event in events if isinstance(event, Conn)}
    return PROGRAM in clients or bool(held.address and held.address.connections)  # watch=False has no events


@contextlib.contextmanager
def _failing_plainly(problem: str) -> Iterator[None]:
    """Fail the test without a traceback if the block raises an error about the markers' options."""
    try:
        yield
    except (NatslabError, TypeError) as e:
        raise pytest.fail.Exception(f"{problem} {e}", pytrace=False) from None
