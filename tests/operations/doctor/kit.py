"""Workloads for the tests of the doctor, and a way to wait for its findings."""

import contextlib

import nats.errors
import pytest

from natslab.views import overview
from tests.kit.external_nats import go, until
from tests.views import pictures

LOGINS = pytest.mark.parametrize("system", ["watcher", None], ids=["two logins", "account only"])


def expect(attached, *expected):
    """Wait until trends can be judged and the findings are exactly these: rule, name and level."""
    latest = set()

    def agrees():
        latest.clear()
        latest.update((finding.rule, finding.name, finding.level) for finding in attached.refresh().findings)
        return attached.survey.latest.observed_for > 1.2 and latest == set(expected)

    with contextlib.suppress(AssertionError):
        until(agrees, 20, 0.2)
    assert latest == set(expected), latest
    findings = attached.survey.overview.findings
    assert all(finding.advice and finding.evidence.figure for finding in findings)
    pictures.check(overview, attached.view("overview").state)
    run_next_steps(findings)
    return findings


def run_next_steps(findings):
    """Run the command that each finding suggests, with the attached credentials; it must not raise."""
    for line in {finding.line for finding in findings} - {"%natslab sample"}:  # that takes ten seconds
        assert repr(go(line.partition(" ")[2]))


async def add_stream(deployment, name, messages=0, *, flowing=(), payload=b"x", **config):
    """Add a stream on `name.*`, store `messages` messages, and keep publishing on the `flowing` tokens."""
    js = await deployment.jetstream()
    prefix = name.lower()
    await js.add_stream(name=name, **{"subjects": [f"{prefix}.*"], "max_age": 3600, **config})
    with contextlib.suppress(nats.js.errors.APIError):
        for _ in range(messages):
            await js.publish(f"{prefix}.new", payload)

    async def publish():
        for token in flowing:
            await js.publish(f"{prefix}.{token}", payload)

    if flowing:
        deployment.repeat(publish)
    return js


async def ack(msg):
    await msg.ack()


async def add_worker(deployment, stream, name, handle=ack, batch=20, **config):
    js = await deployment.jetstream()
    await js.add_consumer(stream, durable_name=name, **config)
    subscription = await js.pull_subscribe_bind(name, stream)

    async def work():
        for msg in await subscription.fetch(batch, timeout=0.3):
            await handle(msg)

    deployment.repeat(work, 0.001)
