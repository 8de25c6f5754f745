"""Comparing what the streams hold with two runs without faults."""

from collections import Counter

import pytest

from natslab._util.user_secrets import Secrets
from natslab.tools.explorer import stored
from natslab.tools.explorer.stored import Group, Key


def make(messages):
    """Return the contents of one stream, from text such as "a=1 b=2"."""
    groups = {}
    for subject, payload in (message.split("=") for message in messages.split()):
        group = groups.setdefault(Key(0, "S", subject), Group(contents=Counter()))
        group.count += 1
        group.contents[subject, payload.encode()] += 1
    return groups


@pytest.mark.parametrize(
    ("first", "second", "faulty", "loss", "repeat"),
    [
        pytest.param("a=x1 a=x2", "a=x2 a=x1", "a=x2 a=x1", "", "", id="another order"),
        pytest.param("a=x1 a=x2", "a=x1 a=x2", "a=x1", "x2", "", id="lost"),
        pytest.param("a=x1 a=x2", "a=x1 a=x2", "a=x1 a=x2 a=x1", "", "x1", id="repeated"),
        pytest.param("a=x1 a=x2", "a=x1 a=x2", "a=x1 a=x1", "x2", "", id="a repeat hides a loss"),
        pytest.param("a=t1 a=t2", "a=t3 a=t4", "a=t5 a=t6", "", "", id="times in payloads"),
        pytest.param("a=t1 a=t2", "a=t3 a=t4", "a=t5", "S", "", id="lost among times"),
        pytest.param("o.k=1 o.l=2", "o.m=1 o.n=2", "o.p=1 o.q=2", "", "", id="IDs in subjects"),
        pytest.param("o.k=1 o.l=2 o.all=3", "o.m=1 o.n=2 o.all=3", "o.p=1 o.all=3", "o.*", "", id="lost ID"),
        pytest.param("a=1 beat=1", "a=1 beat=1 beat=2", "a=1", "", "", id="varying number"),
        pytest.param("a=1", "a=1", "a=1 errors=1", "", "", id="another subject"),
    ],
)
def test_only_what_recurs_without_faults_is_compared(first, second, faulty, loss, repeat):
    expected, _ = stored.find_recurring(make(first), make(second))
    for describe, named in ((stored.describe_loss, loss), (stored.describe_repeat, repeat)):
        text = describe(expected, make(faulty), Secrets())
        assert named in text if named else not text


def test_secret_in_a_missing_message_is_masked():
    secrets, before = Secrets(), make("a=token-4711")
    secrets.add_variable("TOKEN", "token-4711")
    text = stored.describe_loss(stored.find_recurring(before, before)[0], {}, secrets)
    assert "TOKEN" in text and "4711" not in text


def test_work_queue_counts_what_it_has_removed_and_ignored_subjects_are_left_out(nats_lab):
    async def read():
        client = await nats_lab.client("shop")
        js = client.jetstream()
        await js.add_stream(name="QUEUE", subjects=["jobs"], retention="workqueue")
        await js.add_stream(name="LOG", subjects=["log.*"], storage="memory")
        for subject in ("jobs", "log.a", "log.beat", "log.a", "log.a"):
            await js.publish(subject, b"x")
        await js.delete_msg("LOG", 3)
        await (await (await js.pull_subscribe("jobs", "w")).fetch())[0].ack_sync(30)
        return await stored.read([client], ["*.beat"])

    groups = nats_lab.run_coroutine(read())
    assert {key[1:]: group.count for key, group in groups.items()} == {("QUEUE", ">"): 1, ("LOG", "log.a"): 2}
    assert stored.list_memory_streams(groups) == ["LOG"]
