"""The consumer model on a three-replica stream: the acks view matches the leader across leader changes."""

from __future__ import annotations

import os
import time
from typing import Any

import pytest
from hypothesis import strategies as st
from hypothesis.stateful import rule

from natslab.runtime.lab import Lab
from tests.kit.clusters import ask, led, remove, soon
from tests.views.test_consumer_model import Consumers, play

pytestmark = pytest.mark.lab(servers=3)

EXAMPLES = 15 if os.environ.get("NATSLAB_SOAK") else 2


class Replicated(Consumers):
    """The consumer model with three replicas, step-downs and network partitions."""

    replicas = 3

    def ask(self, subject: str, body: dict[str, Any] | None = None) -> dict[str, Any]:
        said = ask(self.lab, subject, body)
        if subject.startswith(("STREAM.CREATE", "CONSUMER.CREATE")):
            self._calm(subject.startswith("CONSUMER"))
        return said

    def teardown(self) -> None:
        remove(self.lab, self.stream)

    def _calm(self, consumer: bool = True) -> None:
        """Wait until the stream and the consumer have leaders and the lab's clients have reconnected."""
        self.lab.run_coroutine(self.lab.reconnected())
        led(self.lab, self.stream)
        if consumer:
            led(self.lab, self.stream, self.consumer)

    @rule(consumer=st.booleans())
    def step_down(self, consumer: bool) -> None:
        if not self.config:
            return
        self.log.append(f"{'consumer' if consumer else 'stream'} leader steps down")
        what = f"CONSUMER.LEADER.STEPDOWN.{self.stream}.{self.consumer}"
        ask(self.lab, what if consumer else f"STREAM.LEADER.STEPDOWN.{self.stream}")
        time.sleep(0.1)
        self.recounts = True
        self._calm()

    @rule(which=st.integers(0, 2))
    def cut_off(self, which: int) -> None:
        """Isolate a server briefly, and heal it before another leader can be elected."""
        name = list(self.lab.servers)[which]
        self.log.append(f"{name} is cut off")
        self.recounts = True
        self.lab.isolate(name)
        time.sleep(0.3)
        self.lab.heal()
        self._calm(bool(self.config))

    def _restart(self, hard: bool) -> None:
        server = self.lab.server(led(self.lab, self.stream, self.consumer))
        self.log[-1] += f" {server.name}"
        if hard:
            server.kill()
            self._calm()
            server.start()
        else:
            server.restart()
        self._calm()

    def _agrees(self) -> None:
        soon(self.lab, super()._agrees, 20)


@pytest.mark.soak
@pytest.mark.timeout(1200)
@pytest.mark.parametrize("storage", ["file", "memory"])
def test_acks_view_matches_the_leader_on_random_steps(lab: Lab, storage: str) -> None:
    play(Replicated, EXAMPLES, lab=lab, storage=storage)
