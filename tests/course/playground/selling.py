"""Designs for the sale, and a witness of their runs that does not use the tape."""

import time
from collections import defaultdict

import natslab
from natslab.course.playground import sale_apps as apps
from natslab.course.playground.sale_game import STALLED, SaleGame
from natslab.course.playground.sale_script import TIMES
from tests.course.playground.playing import type_in, use, wait

STREAM = "nats stream add ORDERS --subjects 'orders.>' --defaults"


def consumer(name, flags="", stream="ORDERS"):
    return f"nats consumer add {stream} {name} --defaults {flags or '--pull'}"


def two_consumers(flags, team="", stream=STREAM):
    """Return the commands of a design in which the packers' consumer has these flags."""
    return [
        stream,
        consumer("packers", flags if "--target" in flags else f"--pull {flags}"),
        consumer("billing"),
        f"shop team packers --read ORDERS/packers {team}",
        "shop team billing --read ORDERS/billing",
    ]


#: For each design: its commands, and words of its verdict, or None if it passes.
DESIGNS = {
    "queue group": ([], "core NATS"),
    "ack on receipt": (two_consumers("--wait 3s", "--ack before"), "on receipt"),
    "wait 1 s": (two_consumers("--wait 1s"), "packed twice"),
    "wait 30 s": (two_consumers(""), "ack wait of 30 s"),
    "two packers": (two_consumers("--wait 2s", "--size 2"), "was free"),
    "shared": ([*two_consumers("--wait 2s"), "shop team billing --read ORDERS/packers"], "only one"),
    "wait 2 s": (two_consumers("--wait 2s"), None),
    "wait 3 s": (two_consumers("--wait 3s"), None),
    "progress": (two_consumers("--wait 1s", "--ack progress"), None),
    "interest": (two_consumers("--wait 2s", stream=f"{STREAM} --retention interest --storage memory"), None),
    "sourced work queue": (
        [
            STREAM,
            "nats stream add JOBS --source ORDERS --retention work --defaults",
            consumer("packers", "--pull --wait 2s", "JOBS"),
            consumer("billing", "--target bills"),
            "shop team packers --read JOBS/packers",
            "shop team billing --read ORDERS/billing --ack before",
        ],
        None,
    ),
    "billing on the subject": (two_consumers("--wait 2s")[:-1], "Billing was away"),
    "max deliver 1": (two_consumers("--wait 2s --max-deliver 1"), "max_deliver"),
    "ack all": (two_consumers("--wait 3s --ack all"), "ack policy all"),
    "wrong filter": (two_consumers("--wait 2s --filter orders.old"), "did not deliver"),
    "one at a time": (two_consumers("--wait 2s --max-pending 1", "--size 3"), "in time"),
    "expiring": (
        [*two_consumers("--wait 2s"), "nats consumer edit ORDERS billing --inactive-threshold 2s -f"],
        "inactive threshold",
    ),
    "push to all": (two_consumers("--target jobs"), "packed twice"),
}


class Witness:
    """When one lab's shop has sent each order, and when its workers have finished it."""

    def __init__(self):
        self.sent, self.done = {}, {"pack": defaultdict(list), "bill": defaultdict(list)}

    def count(self):
        """Return the orders that are incomplete, those that were repeated, and the longest finished wait."""
        numbers, steps = range(1, len(TIMES) + 1), self.done.values()
        waits = [times[0] - self.sent[n] for n in numbers if (times := self.done["pack"].get(n))]
        return (
            sum(any(n not in step for step in steps) for n in numbers),
            sum(any(len(step.get(n, ())) > 1 for step in steps) for n in numbers),
            max(waits, default=0),
        )


def install_witnesses(monkeypatch):
    """Wrap the clients' code; return a dictionary of each lab's witness and its counts at the end."""
    witnesses, counts = defaultdict(Witness), {}
    sending, work_on, revive = natslab.sending, apps.work_on, SaleGame._revive

    def witness_sending(client, number):
        witnesses[client.hub].sent[number] = time.monotonic()
        return sending(client, number)

    async def witness_work(order, worker):
        await work_on(order, worker)
        witnesses[order._client.hub].done[worker.job][int(order.data)].append(time.monotonic())

    def count_at_end(self, stage):
        witness = witnesses[stage.lab.hub]
        counts[stage.lab] = witness, witness.count()
        return revive(self, stage)

    monkeypatch.setattr(natslab, "sending", witness_sending)
    monkeypatch.setattr(apps, "work_on", witness_work)
    monkeypatch.setattr(SaleGame, "_revive", count_at_end)
    return counts


def build(playground, commands):
    for command in commands:
        entry = type_in(playground, command)
        assert entry.state == "done", entry.output


def wait_for_verdict(playground):
    return wait(playground, lambda: (sale := playground.build_panel().sale).now is None and sale.runs[-1])


def run_sale(playground):
    """Run the sale, again if this machine has stalled, as a learner is told to; return its row."""
    for _ in range(3):
        use(playground, "sale/run")
        if (row := wait_for_verdict(playground)).verdict != STALLED:
            break
    return row
