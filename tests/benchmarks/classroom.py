"""Benchmark a class of 300 on three servers over wss: how fast votes reach the chart, and a server failure.

The learners are real `Learner` objects, each with its own connection, in one other process.
"""

from __future__ import annotations

import contextlib
import os
import secrets
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from natslab.course.classroom.learner import Learner
from natslab.course.classroom.ticket import Ticket
from natslab.course.classroom.ticket import write as write_ticket
from natslab.course.commands.class_cards import VOTES_ACTION
from natslab.course.lessons import predictions
from natslab.loop import loop
from natslab.loop import run as run_on_loop
from tests.benchmarks.measure import ROOT, Row, at_most, environment
from tests.course.classroom.own_servers import OwnServers
from tests.kit.external_nats import go, until

LEARNERS = 300
ROUNDS = 10
QUESTION = "How many copies of the message do the five subscribers receive?\n- 1\n- 5"


def attend(urls: str, ca: str, code: str) -> None:
    """Join with all learners. For each prediction's name on standard input, all of them vote at once."""
    learners = []
    for seat in range(LEARNERS):
        ticket = Ticket("", 0, code, secrets.token_hex(16), time.time(), f"seat {seat}", servers=urls, ca=ca)
        learners.append(Learner(Path(os.environ["XDG_DATA_HOME"], ticket.secret), ticket, go))
        run_on_loop(learners[-1].connect())
        run_on_loop(_start(learners[-1]))
    for name in sys.stdin:
        prediction = predictions.parse_prediction(name.strip(), QUESTION)
        prediction.choose("5")
        for learner in learners:
            learner.vote(prediction)


async def _start(learner: Learner) -> None:
    """Save a connected learner's ticket and let it attend; `enter` would wait a second for each."""
    write_ticket(learner.path, learner.ticket)
    loop().spawn(learner.attend())


def run() -> list[Row]:
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        os.environ["XDG_DATA_HOME"] = str(folder)
        stack.enter_context(contextlib.chdir(folder))
        servers = OwnServers(folder / "servers", "wss", 3)
        stack.callback(servers.stop)
        servers.start()
        teacher = go(servers.open_command).member
        stack.callback(go, "natslab class close")
        command = [sys.executable, "-m", __name__, servers.urls, str(servers.ca), teacher.ticket.code]
        learners = subprocess.Popen(command, cwd=ROOT, env=environment(), stdin=subprocess.PIPE, text=True)
        stack.enter_context(learners)
        go("natslab up --servers 3")
        go("natslab class show topology")
        until(lambda: len(teacher.roster.people()) == LEARNERS, 120)

        def vote(name: str, failing: str = "") -> tuple[float, int]:
            """Return the seconds until the teacher's chart has all votes, and how many it lacks after 30."""
            card = go(f"natslab predict {name}", QUESTION)
            card.say(VOTES_ACTION)
            chart, began = card.widget(), time.perf_counter()
            print(name, file=learners.stdin, flush=True)
            if failing:
                servers.stop(failing)
            while f"{LEARNERS} of {LEARNERS} voted" not in chart.html and time.perf_counter() - began < 30:
                time.sleep(0.005)
            return time.perf_counter() - began, LEARNERS - teacher.roster.tally(card.prediction).voted

        delays = [vote(f"round{number}")[0] for number in range(ROUNDS)]
        recovery, lost = vote("failure", failing=servers.name_of(teacher.client))
    return [
        at_most(f"{LEARNERS} votes on the chart, worst round", max(delays), 1, "s", samples={"s": delays}),
        at_most("votes lost when the teacher's server is killed", lost, 0, ""),
        Row("until the chart has those votes, s", recovery, "", None),
    ]


if __name__ == "__main__":
    attend(*sys.argv[1:])
