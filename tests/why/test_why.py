"""`why` names the cause of each message's fate, from what real servers did."""

import json
import re

import pytest

import natslab
from natslab.commands import parse
from natslab.course.lessons import lessons
from natslab.drawing.scene import walk
from natslab.errors import CommandError
from natslab.playback.message_fate import explain_message
from natslab.runtime.session import Session
from natslab.tape.observations.misses import describe_near_miss
from natslab.views._contract import list_views
from natslab.why.answers import ask
from natslab.why.remedies import REMEDIES

STREAM = "stream add S --subjects 's.*' --defaults"
PULL = "consumer add S c --pull --defaults"
#: Commands -> the topics of the answers, and a fact that they must state.
CASES = {
    "pub a x; sub a --as late": (["late subscriber"], "late"),
    "sub 'a.*'; pub a.b.c x": (["mismatch"], "a.*"),
    "sub a --count 1; pub a x; pub a y": (["limit"], "1 message"),
    "sub b; pub a x": (["not delivered"], "“x”"),
    "sub a; pub a x": ([], ""),
    "sub a --queue red; sub a --queue blue; pub a x": (["groups"], "blue"),
    "sub a --queue red; sub a --queue red; pub a x": (["queue"], "2 members"),
    "sub a --queue red; sub a --as audit; pub a x": (["groups"], "audit"),
    "sub a --queue red --count 1; pub a x; sub a --queue red; pub a y": ([], ""),
    "sub 'a.*'; sub a.b.c; pub a.b.c x": (["mismatch"], "3 tokens"),
    "sub 'a.x.>'; sub 'a.b.c.>'; pub a.b.c x": (["mismatch"], "a.b.c.>"),
    f"{STREAM}; stream rm S -f; pub s.a.b x": (["not delivered"], "“x”"),
    f"{STREAM}; pub s.a x -J; sub s.a": (["core reader"], "message 1"),
    f"{STREAM} --max-msgs 1; {PULL}; pub s.a x -J --count 3; consumer next S c": (
        ["removed", "removed", "retention"],
        "Consumer c",
    ),
    f"{STREAM} --max-msgs-per-subject 1 --discard new; pub s.a x -J --count 2": (
        ["max_msgs_per_subject", "per subject"],
        "discard_new_per_subject",
    ),
    f"{STREAM}; pub s.a x -J; stream purge S -f; pub s.a y -J": (["purged", "deleted"], "sequence 2"),
    f"{STREAM}; consumer add S p --target o --deliver-group g --defaults; sub o --queue h; pub s.a x -J": (
        ["deliver subject"],
        "deliver group g",
    ),
    "kv add B --history 5; kv put B k 1; kv del B k -f": (["key removed"], "earlier revisions"),
    f"{STREAM} --retention interest; {PULL}; consumer add S d --pull --defaults; consumer add S e --pull "
    "--filter s.b --defaults; pub s.a x -J; pub s.b y -J; consumer next S c": (
        ["retention", "pending", "pending", "pending"],
        "acks from d too",
    ),
    f"{STREAM}; {PULL} --ack none; pub s.a x -J; consumer next S c --no-ack": (["ack none"], "message 1"),
    f"{STREAM} --retention work; pub s.a x -J": (["retention"], "no consumer"),
    "kv add B --history 2; kv put B k 1; kv put B k 2; kv put B k 3": ([], ""),
    "kv add B --ttl 1h; kv put B k 1; kv put B k 2": (["key ttl"], "each write"),
    "sub a; sub '*'; pub a x": (["copies"], "*"),
    f"{STREAM} --max-msgs 1; pub s.a x -J --count 2": (["removed"], "max_msgs 1"),
    f"{STREAM}; pub s.a x -J; {PULL} --deliver new": (["deliver policy"], "message 1"),
    f"{STREAM}; pub s.a x -J; {PULL} --filter s.b": (["filter"], "s.b"),
    f"{STREAM}; {PULL}; pub s.a x -J --count 3; consumer next S c --hold": (
        ["unacked", "pending"],
        "2 messages",
    ),
    f"{STREAM}; {PULL}; pub s.a x -J; consumer next S c": (["retention"], "limits"),
    f"{STREAM} --retention work; {PULL}; pub s.a x -J; consumer next S c": (["workqueue"], "message 1"),
}


def play(lab, commands):
    """Run the commands, and return the answers about them."""
    lab.settle()
    since = lab.tape.head
    for line in commands.split("; "):
        lab.run(line)
        lab.settle()
    return ask(lab.tape, since=since).items


@pytest.mark.slow
@pytest.mark.parametrize("commands", CASES)
def test_cause(commands):
    with natslab.Lab.start() as lab:
        answers = play(lab, commands)
    topics, fact = CASES[commands]
    assert [answer.topic for answer in answers] == topics, answers
    assert fact in " ".join(f"{answer.sentence} {answer.cause}" for answer in answers)


@pytest.mark.slow
def test_a_member_that_has_left_has_no_share():
    with natslab.Lab.start() as lab:
        play(lab, "sub a --queue red --count 1; pub a x; sub a --queue red")
        assert play(lab, "pub a y") == []


@pytest.mark.slow
def test_replicas():
    with natslab.Lab.start(3) as lab:
        (one,) = play(lab, "stream add ONE --subjects one --defaults")
        (two,) = play(lab, "stream add TWO --subjects two --replicas 2 --defaults")
        (three,) = play(lab, f"{STREAM} --replicas 3")
        assert one.rank == two.rank > three.rank and len({one.cause, two.cause, three.cause}) == 3
        assert play(lab, PULL) == []
        assert [a.topic for a in play(lab, "consumer add S lone --pull --replicas 1 --defaults")] == [
            "consumer replicas"
        ]
        (bucket,) = play(lab, "kv add B --replicas 3")
        assert "direct" in bucket.cause and "direct" not in three.cause


@pytest.mark.slow
def test_what_only_a_program_can_do():
    code = """import asyncio, contextlib, nats
nc = await nats.connect(no_echo={})
async def handle(msg):
    await asyncio.sleep(0.3)
    {}
await nc.subscribe("a", cb=handle)
with contextlib.suppress(nats.errors.Error):
    await nc.request("a", timeout=0.1)
await asyncio.sleep(0.5)
await nc.close()"""
    cases = (
        (True, "pass", "no echo"),
        (False, "pass", "timeout"),
        (False, "await msg.respond(b'')", "slow reply"),
    )
    with natslab.Lab.start() as lab:
        answers = [
            list(lab.run("natslab snippet --all --wait 60s", code.format(*case[:2]))) for case in cases
        ]
    assert [[a.topic for a in each] for each in answers] == [[case[2]] for case in cases]
    assert answers[1][0].rank > answers[2][0].rank  # only the first is sure to have failed


@pytest.mark.slow
def test_one_message_is_followed_in_a_lab_and_in_its_recording(tmp_path):
    with natslab.Lab.start() as lab:
        play(lab, f"{STREAM}; {PULL}; pub s.a '<b>' -J --count 2; consumer next S c --nak; consumer next S c")
        config = {"durable_name": "d", "ack_policy": "explicit", "ack_wait": 9 * 10**9, "backoff": [10**9]}
        lab.run("request '$JS.API.CONSUMER.CREATE.S.d'", json.dumps({"stream_name": "S", "config": config}))
        card = lab.run("natslab why S 1")
        steps = [answer.step for answer in card]
        assert steps == sorted(steps) and next(a.topic for a in card if a.topic) == "nak"
        assert "<b>" not in card.html(True)
        assert "nak" not in [answer.topic for answer in lab.run("natslab why S 2")]
        assert all("nak" in [a.topic for a in lab.run(f"natslab why {name}")] for name in ("S", "s.>", "you"))
        assert "backoff" in [answer.topic for answer in lab.run("natslab why --all")]
        for line in "why nobody", "why S 9", "why T 1", "view acks --at 999999":
            with pytest.raises(CommandError):
                lab.run(f"natslab {line}")
        lab.save(tmp_path / "run.tape")
    with Session().activate():
        parse(f"natslab open {tmp_path}/run.tape").run()
        assert list(parse("natslab why S 1").run())[:4] == list(card)[:4]


@pytest.mark.slow
def test_each_message_in_a_view_is_explained_on_its_own():
    with natslab.Lab.start() as lab:
        play(
            lab, f"{STREAM}; pub s.a old -J; stream rm S -f; {STREAM}; {PULL}; pub s.a one -J; pub s.a two -J"
        )
        play(lab, "consumer next S c; sub q --queue g; pub q first; pub q second; reply r fine; request r x")
        play(lab, "pub gone early; pub gone late")

        def explain(view, detail, *of):
            marks = walk(lab.view(view, *of).player.scene(detail=detail).marks)
            fates = [
                explain_message(lab.tape, m) for m in dict.fromkeys(m.message for m in marks if m.message)
            ]
            return [set(re.findall("“(\\w+)”", " ".join(s["text"] for s in fate["steps"]))) for fate in fates]

        for detail in True, False:
            assert explain("stream", detail) == [{"one"}, {"two"}]
            assert {"one"} in explain("acks", detail)
            assert explain("queue", detail, "g") == [{"first"}, {"second"}]
            assert explain("routing", detail) == [{"late"}]
            assert explain("requests", detail) == [{"x", "fine"}]
        old = next(e.n for e in lab.tape.order.between(0, lab.tape.head) if getattr(e, "seq", 0) == 1)
        assert "“old”" in explain_message(lab.tape, "S 1", old)["steps"][0]["text"]
        assert explain_message(lab.tape, "S 99")["steps"] == explain_message(lab.tape, "")["steps"] == []


@pytest.mark.slow
def test_a_subscriber_in_another_account_is_named_as_such():
    with natslab.Lab.start() as lab:
        play(lab, "natslab account add SHOP; natslab user add bob --account SHOP")
        (answer,) = play(lab, "sub a --user bob; pub a x")
        assert answer.topic == "other account" and "SHOP" in answer.cause
        assert play(lab, "sub q --queue w --user bob; sub q --queue w; pub q x --count 3") == []


@pytest.mark.parametrize(
    ("pattern", "subject", "fact"),
    [
        ("a.b", "A.b", "case"),
        ("a.>", "a", "one more"),
        ("a.b*", "a.bc", "b*"),
        ("a.b", "a.*", "published"),
        ("a.b", "a.c", "c, not b"),
        ("orders.>", "order.new", "order, not orders"),
        ("orders", "ordres", "ordres, not orders"),
    ],
)
def test_near_miss(pattern, subject, fact):
    assert fact in describe_near_miss(pattern, subject)


def test_a_match_and_an_unrelated_pattern_are_no_near_miss():
    assert describe_near_miss("a.*", "a.b") == describe_near_miss("x.b", "a.b") == ""
    assert describe_near_miss("orders.>", "prices.new") == describe_near_miss("orders.eu", "order.us") == ""
    assert describe_near_miss("site1.>", "site2.new") == ""


def test_every_remedy_names_a_view_and_a_section():
    for remedy in REMEDIES.values():
        start, _, section = remedy.lesson.partition("#")
        (path,) = lessons.shipped().glob(f"{start}*.ipynb")
        text = "\n".join("".join(cell["source"]) for cell in json.loads(path.read_text())["cells"])
        assert re.search(f"(?m)^## {re.escape(section)}$", text) and remedy.view in (*list_views(), "")
