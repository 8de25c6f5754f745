"""Seeded runs of ordinary operations, after which the ledger's readers agree with the server."""

import json
import os
import random

import pytest

from natslab.loop import run
from natslab.runtime.lab import Lab
from tests.kit.agreeing import agree_everywhere, call
from tests.kit.waiting import TIMEOUT, wait_until

pytestmark = pytest.mark.slow

SEEDS = [0, 1, 2, 329]  # the last resets a consumer just after recreating it
if os.environ.get("NATSLAB_SOAK"):
    SEEDS += [pytest.param(seed, marks=pytest.mark.soak) for seed in range(500) if seed not in SEEDS]
SUBJECTS = ["$KV.S.a", "$KV.S.b"]


class Script:
    """Random operations on a stream or bucket and its consumer c. Each prints itself."""

    def __init__(self, lab, seed):
        self.lab, self.dice, self.last, self.held = lab, random.Random(seed), 0, []
        self.name, self.received = "KV_S" if seed % 5 == 2 else "S", []
        self.retention = self.dice.choice(["limits", "limits", "interest", "workqueue"])

    async def request(self, subject, **body):
        print(subject, body)
        return await call(self.lab, subject, body or None)

    async def set_up(self):
        self.client = await self.lab.client("worker")
        config = {"retention": self.retention, "storage": self.dice.choice(["file", "memory"])}
        await self.request(f"STREAM.CREATE.{self.name}", name=self.name, subjects=SUBJECTS, **config)
        await self.create()
        await self.publish()

    async def create(self):
        policies = ["explicit"] if self.retention == "workqueue" else ["explicit", "explicit", "all", "none"]
        self.config = {"durable_name": "c", "ack_policy": self.dice.choice(policies), "ack_wait": 600 * 10**9}
        await self.set_filter("")

    async def set_filter(self, everything="$KV.S.*"):
        # Once its filter is removed, nats-server 2.15.1 no longer counts a consumer's new messages.
        self.config["filter_subject"] = self.dice.choice([everything, everything, *SUBJECTS])
        self.is_edited = bool(everything)
        await self.request(f"CONSUMER.CREATE.{self.name}.c", stream_name=self.name, config=self.config)

    async def publish(self):
        for subject in self.dice.choices(SUBJECTS, k=self.dice.randint(1, 4)):
            self.last = (await self.client.jetstream(timeout=TIMEOUT).publish(subject, b"job")).seq
            print("publish", self.last, subject)

    async def fetch(self):
        inbox = await self.client.subscribe(self.client.new_inbox())
        for _ in range(self.dice.randint(1, 3)):
            body = json.dumps({"expires": 100_000_000}).encode()
            await self.client.publish(f"$JS.API.CONSUMER.MSG.NEXT.{self.name}.c", body, inbox.subject)
            if not (reply := (await inbox.next_msg(TIMEOUT)).reply):
                break
            print("fetch", reply)
            self.received.append(int(reply.split(".")[-4]))
            if self.config["ack_policy"] != "none":
                self.held.append(reply)
        await inbox.unsubscribe()

    async def answer(self):
        if self.held:
            reply = self.held.pop(self.dice.randrange(len(self.held)))
            body = self.dice.choice([b"+ACK", b"+ACK", b"-NAK", b"+TERM"])
            print(body, reply)
            await self.client.request(reply, body, TIMEOUT)

    async def reset(self):
        self.held.clear()
        if self.config["ack_policy"] == "all" and self.is_edited:
            # After a filter edit, nats-server 2.15.1 miscounts on a reset to just after the ack floor.
            await self.request(f"CONSUMER.RESET.{self.name}.c", seq=self.last + 1)
        await self.request(f"CONSUMER.RESET.{self.name}.c", seq=self.dice.randint(1, self.last))

    async def recreate(self):
        self.held.clear()
        await self.request(f"CONSUMER.DELETE.{self.name}.c")
        await self.create()

    async def purge(self):
        await self.request(f"STREAM.PURGE.{self.name}", filter=self.dice.choice(SUBJECTS))

    async def step(self):
        common = [self.publish, self.fetch, self.fetch, self.answer, self.answer, self.reset]
        await self.dice.choice([*common * 2, self.recreate, self.set_filter, self.purge])()


def find_difference(script):
    try:
        agree_everywhere(script.lab, script.name, "c", script.received)
    except AssertionError as error:
        return error


@pytest.mark.parametrize("seed", SEEDS)
def test_readers_agree_with_the_server(seed):
    with Lab.start() as lab:
        script = Script(lab, seed)
        run(script.set_up())
        burst = 7 if seed % 2 else 1  # operations between two comparisons
        for _ in range(14 // burst):
            for _ in range(burst):
                run(script.step())
            wait_until(
                lambda: not find_difference(script), pause=0.1, explain=lambda: find_difference(script)
            )
