"""The kernel stops sending when no browser answers its probes, and continues when one is back."""

import threading
from types import SimpleNamespace

import pytest
from IPython.core.events import EventManager, available_events

from natslab.playback import stage_protocol
from natslab.playback.player import Player
from natslab.playback.presence import PROBE_AFTER, PROBE_TIMEOUT, Presence
from natslab.tape.tape import Tape
from tests.kit.waiting import wait_until


class Kernel:
    """A Presence with a clock and a shell that the test controls."""

    def __init__(self):
        self.now, self.sent = 0.0, []
        self.displayhook = SimpleNamespace(exec_result=None)
        self.events = EventManager(self, available_events)
        self.presence = Presence(lambda: self.now, lambda: self)

    def send(self, message):
        self.sent.append(message["op"])

    def may_send_after(self, seconds, retry=None):
        self.now += seconds
        return self.presence.may_send(self.send, retry)


@pytest.mark.parametrize("sign", ["message", "cell"])
def test_one_unanswered_probe_ends_the_updates_until_a_browser_returns(sign):
    kernel, retried = Kernel(), threading.Event()
    assert kernel.may_send_after(PROBE_AFTER - 1) and kernel.sent == []
    assert kernel.may_send_after(3600) and kernel.may_send_after(PROBE_TIMEOUT - 1)
    assert not kernel.may_send_after(1) and not kernel.may_send_after(3600, retried.set)
    assert kernel.sent == ["probe"] and not retried.is_set()
    if sign == "cell":
        kernel.events.trigger("pre_run_cell", None)
    else:
        kernel.presence.confirm()
    assert retried.wait(30) and kernel.may_send_after(PROBE_AFTER)


def test_a_running_cell_needs_no_reply():
    kernel = Kernel()
    kernel.displayhook.exec_result = object()
    assert all(kernel.may_send_after(60) for _ in range(3)) and kernel.sent == []


@pytest.mark.parametrize("workbench", [True, False])
def test_an_output_without_a_comm_stops_only_if_a_workbench_could_reply(workbench):
    kernel = Kernel()
    kernel.presence.workbench = kernel.send if workbench else None
    assert kernel.may_send_after(60) and not kernel.may_send_after(60)
    assert kernel.presence.may_send() != workbench


def test_a_live_view_waits_for_the_browser_and_then_sends_a_whole_scene(monkeypatch):
    kernel, tape = Kernel(), Tape()
    monkeypatch.setattr(stage_protocol, "PRESENCE", kernel.presence)
    monkeypatch.setattr(stage_protocol, "CLOCK_PERIOD", 0.01)
    frames = stage_protocol.FrameSender(Player(tape, "routing"), kernel.send)
    try:
        frames.receive({"op": "hello"})
        kernel.now += PROBE_AFTER
        wait_until(lambda: "probe" in kernel.sent)
        kernel.now += PROBE_TIMEOUT
        wait_until(lambda: kernel.presence._deferred)
        kernel.sent.clear()
        frames.receive({"op": "alive"})
        assert wait_until(lambda: kernel.sent)[0] == "scene"
    finally:
        frames.close()
        tape.close()
