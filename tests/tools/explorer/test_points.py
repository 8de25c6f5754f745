"""A pass means that the faults struck: every reply is a point, whatever IDs its subject has."""

import random
import re

import pytest

from natslab.servers.programs.conversation import parse_pull
from natslab.servers.programs.injector import Injector
from natslab.servers.programs.messages import Fault, Step
from natslab.tools.explorer.schedules import derive_faults, format_schedule, parse_schedule
from natslab.tools.explorer.shapes import Shapes, find_fixed_subjects, is_surplus_retry
from tests.kit.sample_programs import PULL, RECORD, labels
from tests.kit.wording import mentions

GO = """
    async def workload(nc, folder):
        await nc.publish("go")
    async def invariant(nc, folder):
        pass
"""


def record(subjects, faults=(), fixed=()):
    """Return the points of these publishes, and the positions at which faults strike."""
    injector = Injector()
    injector.arm(faults, 1.0, [], fixed)
    points = [Step(0, "w", 1, "publish", subject) for subject in subjects]
    return points, [n for n, point in enumerate(points) if injector.count(point)]


@pytest.mark.parametrize("seed", range(30))
def test_point_is_found_again_whatever_ids_its_subject_has(seed):
    chance = random.Random(seed)
    alphabet, length = (
        chance.choice(["0123456789", "abcdef012", "ABCDEFGHJKMN23", "abcxyz_-"]),
        chance.randint(6, 26),
    )
    shapes = chance.choices(["log", "orders.{}", "orders.all", "orders.{}.paid", "{}.events", "a.{}.{}"], k=8)

    def make_subjects():
        return [
            shape.format(*("".join(chance.choices(alphabet, k=length)) for _ in "12")) for shape in shapes
        ]

    baseline, _ = record(make_subjects())
    known, fixed = Shapes(baseline), find_fixed_subjects(baseline)
    for position, point in enumerate(baseline):
        fault = Fault("drop", "publish", point.subject, point.count)
        for _ in range(3):
            points, struck = record(make_subjects(), [known.rename(fault, baseline)], fixed)
            if struck:
                break
            known.learn(fault, baseline, points)
        assert struck == [position], (shapes, known.rename(fault, baseline))


def test_wildcard_for_a_uuid_still_skips_a_fixed_subject_beside_it():
    subjects = ["orders.all", "orders.3f2b8c1e-9d4a-4c6b-8a1f-0e5d7c9b2a41"]
    fixed = find_fixed_subjects(record(subjects)[0])
    assert record(subjects, parse_schedule("drop publish orders.* 1"), fixed)[1] == [1]


def test_missing_point_is_not_taken_for_an_unrelated_one():
    baseline, fault = record(["log", "alarm"])[0], Fault("drop", "publish", "alarm", 1)
    shapes = Shapes(baseline)
    shapes.learn(fault, baseline, record(["log", "log"])[0])
    assert shapes.rename(fault, baseline) == fault


@pytest.mark.parametrize(
    ("before", "now", "expected"), [("aab", "ab", True), ("abc", "ab", False), ("a", "", False)]
)
def test_only_a_repetition_of_the_same_message_may_be_left_out(before, now, expected):
    source, run = (
        [Step(0, "w", 1, "publish", "lock", digest=ord(c)) for c in text] for text in (before, now)
    )
    assert is_surplus_retry(Fault("drop", "publish", "lock", len(before)), source, run) == expected


def test_new_faults_are_derived_where_they_can_tell_something():
    points = [
        Step(0, "shop", 0, "idle", "", 1),
        Step(0, "shop", 1, "publish", "orders", 1),
        Step(0, "billing#1", 2, "delivery", "orders", 1, "$JS.ACK.O.b.1.1.1.1.0"),
        Step(0, "billing#1", 2, "publish", "paid", 1),
        Step(0, "audit", 3, "delivery", "paid", 1),
        *(Step(0, "audit", 3, "response", "$JS.API.STREAM.INFO.O", count) for count in (3, 4)),
    ]
    faults = derive_faults(points, ["drop", "sigterm", "delete-consumer", "lose"])
    assert [format_schedule((fault,)) for fault in faults] == [
        *("drop publish orders 1", "drop publish paid 1", "drop delivery paid 1", "delete-consumer idle 1"),
        *("sigterm publish orders 1", "sigterm delivery orders 1", "delete-consumer delivery orders 1"),
        *("sigterm delivery paid 1", "lose response $JS.API.STREAM.INFO.O 3"),
    ]
    assert parse_schedule(format_schedule(tuple(faults))) == tuple(faults)


@pytest.mark.parametrize(
    ("payload", "expected"),
    [
        (b"", (1, 0)),
        (b"25", (25, 0)),
        (b'{"batch": 5, "expires": 30000000000, "idle_heartbeat": 15000000000}', (5, 90)),
        (b'{"batch": "many", "expires": -1}', (1, 0)),
        (b"\xff[", (1, 0)),
    ],
)
def test_pull_request_gives_its_batch_and_when_its_loss_is_noticed(payload, expected):
    assert parse_pull(payload) == expected


@pytest.mark.slow
def test_subject_with_a_short_random_id_is_struck_and_can_be_replayed(explore):
    program = """
async def handle(msg):
    await nc.publish("labels.all")
    await nc.publish("labels." + os.urandom(4).hex())
await nc.subscribe("go", cb=handle)
"""
    result = explore(program, GO, faults=["drop"])
    result.check()
    assert result.tried == {"drop": 2}
    replayed = explore(program, GO, only="drop publish labels.* 2")
    assert replayed and any(re.search(r"labels\.\w{8} .*lost", label) for label in labels(replayed))


@pytest.mark.slow
def test_point_that_is_never_struck_prevents_a_pass(explore, tmp_path, monkeypatch):
    monkeypatch.setattr("natslab.tools.explorer.search.ATTEMPTS", 2)
    only_once = f"""
async def handle(msg):
    await nc.publish("always")
    if not os.path.exists({str(tmp_path / "seen")!r}):
        open({str(tmp_path / "seen")!r}, "w").close()
        await nc.publish("first.time")
await nc.subscribe("go", cb=handle)
"""
    result = explore(only_once, GO, faults=["drop", "delete-consumer"])
    assert (result.exit_code, result.held, result.not_reached) == (2, 1, ["drop publish first.time 1"])
    assert mentions(result.text(), "drop publish first.time 1", "delete-consumer")


@pytest.mark.slow
def test_confirmation_of_an_ack_and_a_stream_read_are_points(explore):
    trusting = f"""{PULL}    try:
        await nc.jetstream(timeout=2).get_msg("JOBS", 1)
        await msg.ack_sync(2)
    except TimeoutError:
        await nc.publish(msg.reply)
        continue
    {RECORD}"""
    for schedule in ("late confirmation 2", "late response $JS.API.STREAM.MSG.GET.JOBS 2"):
        assert explore(trusting, "PAUSE = 3", only=schedule).finding.reason == "done ['1']"
