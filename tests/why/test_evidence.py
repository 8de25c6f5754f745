"""A remark needs a problem, and a cause needs evidence."""

import msgspec
import pytest

from natslab.explain.catalogue import load_group
from natslab.tape.event import End, Hop, Pub, Snap, Sub
from natslab.tape.observations import Observation, Story, observe
from natslab.tape.observations.story import apply_actor
from natslab.tape.observations.texts.kinds import DETAIL, NOTABLE, SURPRISE
from natslab.tape.tape import Tape
from natslab.why.answers import Answer, ask
from natslab.why.choice import shows_deleted
from natslab.why.output import REPORT, read_errors
from natslab.why.remarks import select_remarks

FETCH = 'Traceback (most recent call last):\n  File "/lib/nats/js/client.py", line 1, in fetch\n'


def explain(*events):
    """Return the answers about (type, fields) pairs, which happen a quarter of a second apart."""
    tape = Tape()
    try:
        for index, (kind, fields) in enumerate(events):
            tape.append(kind(t=index / 4, source="clients", **fields))
        return ask(tape).items
    finally:
        tape.close()


def report(output, code=0, language=""):
    """Return the (type, fields) of the report on a run with this output and exit code."""
    errors = msgspec.to_builtins(read_errors(output, language))
    return Snap, {"what": REPORT, "data": {"client": "app", "code": code, "errors": errors}}


def explain_miss(*between):
    (answer,) = explain(
        (Sub, {"client": "app", "sid": 1, "subject": "a"}),
        (Pub, {"id": "m", "client": "app", "subject": "a"}),
        *between,
        (End, {"of": "trace", "id": "m", "outcome": "nobody"}),
    )
    return answer


@pytest.mark.parametrize(
    "later", [[], [(Sub, {"client": "app", "sid": 1, "subject": "a", "state": "closed"})]]
)
def test_a_miss_despite_a_subscription_is_unexplained(later):
    answer = explain_miss(*later)
    assert (answer.cause, answer.remedy.advice) == ("", "") and answer.text != answer.sentence


@pytest.mark.parametrize("hop", [{"step": "map", "to": "xyz"}, {"step": "egress", "error": "xyz"}])
def test_the_trace_explains_a_miss(hop):
    assert "xyz" in explain_miss((Hop, {"id": "m", **hop})).cause


@pytest.mark.parametrize("ending", [{"code": 0}, {"code": 1, "error": "TimeoutError"}])
def test_an_empty_fetch_is_a_surprise_before_a_crash(ending):
    fetch = {"client": "app", "stream": "S", "consumer": "c", "waited": 0.1, "code": 408, "error": ""}
    answers = explain(
        (Snap, {"what": "empty fetch", "data": fetch}),
        (Snap, {"what": "program", "data": {"client": "app", "state": "exited", **ending}}),
    )
    assert sum(answer.rank >= SURPRISE for answer in answers) == ending["code"]


@pytest.mark.parametrize(
    ("error", "creator", "rank"),
    [
        ("stream not found", "app", DETAIL),
        ("stream not found", "cid 9", DETAIL),
        ("stream not found", "other", SURPRISE),
        ("invalid JSON", "app", SURPRISE),
    ],
)
def test_only_a_probe_is_excused_by_a_later_create(error, creator, rank):
    failure = Observation("request failed", "S", "", {"app": 1}, detail="update", evidence=error)
    failure.significance = SURPRISE
    apply_actor([failure], Observation("actor", "S", "", {creator: 1}, detail="created"))
    assert failure.significance == rank


@pytest.mark.parametrize(
    ("output", "has_failed", "count"),
    [
        ("consumer deleted: true", False, 0),
        ("Error: consumer deleted", False, 1),
        ("panic: runtime error: index out of range", True, 0),
        ("nats: timeout", False, 0),
        ("nats: timeout", True, 1),
        (FETCH + "TimeoutError", True, 1),
        ("TimeoutError", True, 0),
    ],
)
def test_errors_in_the_output(output, has_failed, count):
    assert len(select_remarks(explain(report(output, int(has_failed))))) == count


@pytest.mark.parametrize(
    ("ranks", "expected"),
    [
        ({"new topic": SURPRISE, "other topic": NOTABLE}, ["new topic"]),
        ({"removed": SURPRISE, "blocked": NOTABLE, "filter": NOTABLE}, ["removed", "blocked"]),
        ({"removed": NOTABLE, "blocked": NOTABLE}, []),
    ],
)
def test_selection(ranks, expected):
    answers = [Answer(topic, "", "", None, 0, rank) for topic, rank in ranks.items()]
    assert [answer.topic for answer in select_remarks(answers)] == expected


@pytest.mark.parametrize(
    ("output", "is_shown"), [("Request timed out", True), ("TIMEOUT", True), ("ran out of time", False)]
)
def test_a_slow_reply_is_shown_if_the_program_mentions_a_timeout(output, is_shown):
    answers = [Answer(topic, "", "", None, 0, NOTABLE) for topic in ("slow reply", "filter")]
    assert select_remarks(answers, output) == answers[:1] * is_shown


def test_a_view_shows_a_deleted_store_until_it_is_recreated():
    there, gone = (Snap(what="stream", data={"name": "OBJ_A"} | more) for more in ({}, {"gone": True}))
    assert shows_deleted(("objects", "A"), [there, gone])
    assert not shows_deleted(("objects", "A"), [gone, there])
    assert not shows_deleted(("objects", "B"), [there, gone])


def test_no_errors_meaning_has_a_placeholder():
    meanings = [entry.means for entry in load_group("jetstream").values()]
    assert [text for text in meanings if "NAME" in text or "SUBJECT" in text] == []


@pytest.mark.parametrize(("language", "count"), [("go", 1), ("java", 0)])
def test_an_event_of_the_java_client_is_no_error(language, count):
    assert len(read_errors("nats: connection closed", language)) == count


@pytest.mark.parametrize(("code", "topics"), [(1, ["key missing"]), (0, [])])
def test_the_tapes_cause_of_a_missing_key_replaces_the_usual_ones(code, topics):
    read = {"stream": "KV_B", "client": "app", "subject": "$KV.B.k", "revision": 0}
    answers = explain(
        (Snap, {"what": "stream", "data": {"name": "KV_B", "config": {}, "state": {"last_seq": 0}}}),
        (Snap, {"what": "kv read", "data": read}),
        report("nats.js.errors.KeyNotFoundError: nats: key not found", code),
    )
    assert [answer.topic for answer in answers] == ["key missing"]
    assert [answer.topic for answer in select_remarks(answers)] == topics


@pytest.mark.parametrize(("age", "kinds"), [(0.3, ["deleted", "actor"]), (0.001, ["actor"])])
def test_an_audit_stands_in_for_a_deletions_advisory_unless_the_stream_is_newer(age, kinds):
    context = Story().context
    report = {"name": "S", "config": {}, "state": {"last_seq": 0, "messages": 0}}
    observe(context, Snap(t=1, source="advisories", what="stream", data=report))
    audit = {"type": "api_audit", "subject": "$JS.API.STREAM.DELETE.S", "client": "app"}
    assert [each.kind for each in observe(context, Snap(t=1 + age, what="advisory", data=audit))] == kinds


@pytest.mark.parametrize(("outcome", "has_advice"), [("no responders", False), ("answered", True)])
def test_a_missing_stream_gets_the_usual_causes_only_if_the_tape_has_none(outcome, has_advice):
    answers = explain(
        (Pub, {"id": "m", "client": "app", "subject": "a", "timeout": -1}),
        (End, {"of": "request", "id": "m", "outcome": outcome}),
        report("panic: nats: no response from stream", 1),
    )
    assert [bool(answer.remedy.advice) for answer in answers if answer.topic == "error"] == [has_advice]


def test_a_quoted_error_keeps_its_closing_bracket():
    (error,) = read_errors("jetstream error: stream not found (code 404, error code 10059)")
    assert error.text.endswith("10059)")
