"""The views of core NATS count exactly beyond their lists' limits, or say "at least"."""

import pytest

from natslab._util.text import format_int
from natslab.clients import meter
from natslab.tape.event import MAX_BATCH_SAMPLES, Conn, Deliver, End, Hop, Many, Pub, Recv, Snap, Store, Sub
from natslab.tape.observations import Story, observe
from natslab.tape.observations.context import MAX_ENTRIES
from natslab.views import journey, queue, requests, routing
from natslab.views.queue.state import MAX_LANES, MAX_MESSAGES
from natslab.views.requests.state import MAX_REPLIES, MAX_REQUESTS
from natslab.views.routing.fold import MAX_IN_FLIGHT
from natslab.views.routing.state import MAX_HOPS, MAX_SUBJECTS
from natslab.views.routing.verdicts import select_shown
from tests.kit.wording import mentions
from tests.views.pictures import keyed
from tests.views.replay import Replay
from tests.views.routings import texts


def text_of(run):
    return " ".join(run.view.describe(run.state))


def verdicts(run):
    return {verdict.sub.client: verdict for verdict in select_shown(run.state).verdicts}


def with_stream(view, name="JOBS", subjects="jobs.>", *of):
    return Replay(view, *of).snap("stream", {"name": name, "config": {"subjects": [subjects]}})


def store(run, seq, subject="jobs.a", client="shop", stream="JOBS"):
    id = f"{stream}{seq}"
    run.add(Pub(id=id, client=client, subject=subject))
    return run.add(Store(id=id, client=client, stream=stream, subject=subject, seq=seq))


def deliver(run, client, seqs, stream="JOBS", first_cseq=1, consumer="c", **fields):
    fields |= {"stream": stream, "consumer": consumer, "client": client, "subject": "jobs.a"}
    run.add(*(Deliver(seq=seq, cseq=cseq, **fields) for cseq, seq in enumerate(seqs, first_cseq)))
    return run


def send(run, id, *receivers, queue=""):
    run.add(Pub(id=id, client="shop", subject="jobs", traced=True))
    run.add(Hop(id=id, step="in", client="shop", subject="jobs", place="n1"))
    run.add(*(Hop(id=id, step="egress", client=name, sub="jobs", queue=queue) for name in receivers), after=0)
    return run.add(End(id=id, of="trace", outcome="delivered"))


def test_burst_of_a_fleet_counts_every_client_and_stored_message():
    run = with_stream(routing, "JOBS", "jobs.>")
    for sid, site in enumerate(("turin", "oslo", "lima")):
        run.add(Sub(client=site, sid=sid, subject=f"jobs.{site}.>"))
    for n in range(300):
        subject = f"jobs.{'turin' if n < 200 else 'oslo'}.r{n}"
        store(run, n + 1, subject, f"r{n}")
    run.add(Recv(id="", client="oslo", sid=1, subject=subject))
    assert run.state.burst.stored == {"JOBS": 300}
    assert mentions(run.rows[-1][-1], f"at least {MAX_SUBJECTS} subjects")
    run.state.detail = False
    scene = routing.draw(run.state)
    assert mentions(texts(scene), "300 clients") and keyed(scene)["burst"].state["subject"] == "jobs.*.*"
    assert [name for name, verdict in verdicts(run).items() if verdict.has_received] == ["oslo"]
    assert all(verdict.fail < 0 for verdict in verdicts(run).values())


def test_filtered_burst_leaves_out_other_messages_of_its_stream():
    run = with_stream(routing, "JOBS", "jobs.>", "jobs.a")
    for seq in range(1, 6):
        store(run, seq, "jobs.a" if seq % 2 else "jobs.b")
    run.add(Pub(id="x", client="shop", subject="jobs.a"))
    run.add(Store(id="x", client="shop", stream="JOBS", subject="jobs.a", error="full"))
    assert (run.state.burst.count, run.state.burst.stored) == (4, {"JOBS": 3})


def report_jobs(run, last):
    return run.snap("jsz", {"streams": [{"name": "JOBS", "subjects": ["jobs.>"], "last_seq": last}]})


def publish_plainly(run, subject, count):
    return run.add(*(Pub(id=f"{subject}{n}", client="shop", subject=subject) for n in range(count)))


def test_burst_without_pub_acks_is_not_credited_with_filtered_messages():
    run = publish_plainly(report_jobs(Replay(routing, "jobs.a"), 0), "jobs.a", 9)
    report_jobs(publish_plainly(run, "jobs.b", 5), 11)
    assert run.state.burst.stored == {"JOBS": 6} and mentions(text_of(run), "at least 6")
    assert report_jobs(run, 14).state.burst.stored == {"JOBS": 9} and "at least" not in text_of(run)
    assert publish_plainly(run, "jobs.b", 5).state.burst.stored == {"JOBS": 9}


def test_burst_without_pub_acks_is_not_credited_with_an_unobserved_clients_messages():
    run = report_jobs(Replay(routing).add(Conn(client="cron")), 0)
    report_jobs(publish_plainly(run, "jobs.a", 9), 12)
    assert run.state.burst.stored == {} and mentions(routing.describe(run.state)[1], "JOBS", 12)
    assert store(run, 13).state.burst.stored == {"JOBS": 1}


def test_late_reader_gets_the_burst():
    run = Replay(routing).add(Sub(client="audit", sid=1, subject="jobs"))
    run.add(Many(client="shop", way="pub", subject="jobs", count=5000))
    run.add(Many(client="audit", way="recv", sid=1, subject="jobs", count=5000), after=3)
    assert mentions(text_of(run), format_int(5000), "jobs") and verdicts(run)["audit"].has_received


def test_subscribers_beyond_the_kept_hops_are_not_called_missed():
    names = [f"c{n}" for n in range(MAX_HOPS + 10)]
    run = Replay(routing).add(*(Sub(client=name, sid=1, subject="jobs") for name in names))
    send(run, "m", *names)
    assert all(verdict.has_received for verdict in verdicts(run).values())
    run = Replay(journey).add(*(Sub(client=name, sid=1, subject="jobs") for name in names))
    assert journey.case_of(send(run, "m", *names).state).receivers == sorted(names)


def test_pooled_subjects_of_a_fast_publisher_are_no_subject():
    assert MAX_BATCH_SAMPLES == meter.MAX_SAMPLES
    run = Replay(routing).add(Many(client="shop", way="pub", subject=">", count=900, first=["a.1"]))
    assert (run.state.burst.subject, run.state.burst.has_several_subjects) == ("a.1", False)
    run.add(Many(client="shop", way="pub", subject=">", count=900, first=["a.1", "a.2", "a.3"]))
    assert mentions(text_of(run), 1800, "at least 3 subjects")


@pytest.mark.parametrize("view", [routing, queue])
def test_traced_messages_that_are_read_late_count_once(view):
    total = max(MAX_IN_FLIGHT, MAX_MESSAGES) + 100
    run = Replay(view).add(Sub(client="w", sid=1, subject="jobs", queue="q"))

    def count():
        return run.state.received["w"] if view is routing else run.state.groups["q"].total

    for n in range(total):
        send(run, str(n), "w", queue="q")
    assert count() == total
    run.add(*(Recv(id=str(n), client="w", sid=1, subject="jobs", queue="q") for n in range(200)))
    run.add(Many(client="w", way="recv", sid=1, subject="jobs", queue="q", count=total - 200))
    assert count() == total


def test_redeliveries_are_counted_apart_from_messages():
    run = with_stream(routing)
    for seq in range(1, 121):
        store(run, seq)
    deliver(deliver(run, "w", range(1, 121)), "w", (1, 120), first_cseq=121, attempt=2)
    assert mentions(routing.describe(run.state)[1], 120, 2)


def test_reader_behind_a_source_was_reached():
    run = with_stream(routing)
    run.snap("stream", {"name": "ALL", "config": {"subjects": ["all"], "sources": [{"name": "JOBS"}]}})
    deliver(store(run, 1), "office", [1], "ALL")
    assert verdicts(run)["office"].has_received


def recreate_consumer(view):
    run = store(with_stream(view), 1)
    for client in ("monday", "tuesday"):
        run.snap("consumer", {"stream": "JOBS", "name": "c", "gone": True})
        deliver(run.snap("consumer", {"stream": "JOBS", "name": "c", "config": {}}), client, [1])
    return run


def test_recreated_consumer_is_another_consumer():
    assert list(recreate_consumer(queue).state.shares.values()) == [{"monday": 1}, {"tuesday": 1}]
    readers = verdicts(recreate_consumer(routing))
    assert readers["monday"].sub.life != readers["tuesday"].sub.life


def test_messages_that_a_second_consumer_reads_much_later_are_handled_twice():
    run, seqs = with_stream(queue), [seq for seq in range(1, 2 * MAX_MESSAGES) if seq % 100]
    for name in ("c", "d", "e"):
        seqs[:3] = reversed(seqs[:3])
        deliver(run, name, seqs, consumer=name)
    assert run.state.twice == run.state.publishers["JOBS"].count == len(seqs)
    run.snap("stream", {"name": "JOBS", "gone": True})
    assert not deliver(run, "f", [1], consumer="f").state.groups["f"].has_twin


def test_consumer_total_includes_deliveries_to_unobserved_clients():
    run = deliver(with_stream(queue), "w", [1, 2])
    deliver(run, "", [3, 4, 5], first_cseq=3)
    assert mentions(queue.describe(run.state)[0], 5, 2, 3)


def test_plain_subscriber_keeps_what_it_got_before_the_group_appeared():
    run = with_stream(queue).add(Sub(client="billing", sid=1, subject="jobs.>"))
    run.add(*(Recv(id="", client="billing", sid=1, subject="jobs.a") for _ in range(4)))
    assert deliver(run, "w", [1]).state.plain == {"billing": 4}


def test_group_keeps_the_messages_of_evicted_members():
    run, total = Replay(queue), MAX_LANES + 5
    for name in map(str, range(total)):
        send(run.add(Sub(client=name, sid=1, subject="jobs", queue="q")), name, name, queue="q")
        run.add(
            Recv(id=name, client=name, sid=1, subject="jobs", queue="q"), Conn(client=name, state="closed")
        )
    assert run.rows[0][1:3] == [f"0 members now, {total} in all", str(total)]


def ask(n, timeout=5.0):
    return Pub(id=str(n), client="web", subject="price", reply=f"_INBOX.{n}", timeout=timeout)


def test_outcomes_of_evicted_requests_are_counted():
    total = 2 * MAX_REQUESTS
    run = Replay(requests).add(*map(ask, range(total)))
    run.add(*(End(of="request", id=str(n), outcome="answered", count=1) for n in range(2, total)))
    run.add(Snap(what="cancelled", data={"id": "0"}))
    assert run.state.outcomes == {"answered": total - 2, "abandoned": 1, "waiting": 1}
    assert run.rows[0][5] == str(total - 2)
    assert run.add(Conn(client="web", state="closed")).state.outcomes["abandoned"] == 2


def test_every_discarded_reply_is_counted():
    run = Replay(requests).add(ask(0))
    run.add(*(Pub(id=f"r{n}", client=f"s{n}", subject="_INBOX.0") for n in range(MAX_REPLIES + 10)))
    run.add(Recv(id="r0", client="web", sid=1, subject="_INBOX.0"))
    run.add(End(of="request", id="0", outcome="answered", count=1))
    assert run.state.requests[0].discarded == MAX_REPLIES + 9


def test_reply_to_a_cancelled_request_is_not_called_a_second_reply():
    run = Replay(requests).add(ask(0), Snap(what="cancelled", data={"id": "0"}))
    run.add(
        Pub(id="r", client="s", subject="_INBOX.0"), Recv(id="r", client="web", sid=1, subject="_INBOX.0")
    )
    assert run.state.requests[0].discarded == 1 and "first" not in text_of(run)


def test_program_is_not_said_to_wait():
    run = Replay(requests).add(ask(0, timeout=-1))
    assert "waiting" not in requests.describe(run.state)[0] + requests.table(run.state).text()


def test_requests_that_were_only_counted_are_admitted():
    run = Replay(requests).add(ask(0), Many(client="web", way="pub", subject="price", count=900))
    assert "total" not in run.rows[0][0] and "observed" in text_of(run)


def test_every_timeout_of_concurrent_requests_is_observed():
    context, ids = Story().context, range(2 * MAX_ENTRIES)
    events = [*map(ask, ids), *(End(of="request", id=str(n), outcome="timeout") for n in ids)]
    kinds = [each.kind for event in events for each in observe(context, event)]
    assert kinds.count("timeout") == len(ids) and not context.unfinished


def test_member_that_leaves_loses_more_messages_than_it_has_bricks():
    run = Replay(queue).add(Sub(client="w", sid=1, subject="jobs", queue="q"))
    for n in range(200):
        send(run, str(n), "w", queue="q")
    group = run.add(Conn(client="w", state="closed")).state.groups["q"]
    assert group.losses == 200 > len(group.lanes["w"].bricks)


def test_batch_of_deliveries_is_not_counted_as_part_of_the_burst():
    run = with_stream(routing).add(Sub(client="w", sid=1, subject="_INBOX.w"))
    store(deliver(run, "w", [1], sid=1), 900)
    run.add(Many(client="w", way="recv", sid=1, subject="_INBOX.w", count=900, first=["jobs.a"]))
    assert [share.is_counted for share in run.state.burst.readers.values()] == [False]


def test_fast_replies_of_a_requester_are_not_taken_for_requests():
    replies = Many(client="web", way="pub", subject=">", count=900, first=["_INBOX.a", "_INBOX.b"])
    assert not Replay(requests).add(ask(0), replies).state.is_partial_count
