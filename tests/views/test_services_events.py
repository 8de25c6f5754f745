"""The services view, drawn from statistics and from the messages of the lab's clients."""

from natslab.tape.event import Conn, Many, Pub, Recv, Sub
from natslab.views import services
from natslab.views.services.fold import MAX_PENDING
from tests.views.replay import Replay

ERROR = [("Nats-Service-Error-Code", "404"), ("Nats-Service-Error", "sold out")]


def stats(instance, version="1.0.0", service="tea", subject="tea.get", **endpoint):
    endpoints = [{"subject": subject, "queue_group": "q", **endpoint}]
    return {"name": service, "id": instance, "version": version, "endpoints": endpoints}


def serve(replay, client, **fields):
    """Start an instance on a client of the lab; its id is the client's name."""
    replay.add(Sub(client=client, sid=9, subject=f"$SRV.STATS.tea.{client}"))
    return replay.snap("services", {"name": client, "instances": [stats(client, sid=1, **fields)]})


def request(replay, client, inbox="_INBOX.1"):
    return replay.add(Recv(id="", client=client, sid=1, subject="tea.get", reply=inbox))


def answer(replay, client, seconds, headers=(), inbox="_INBOX.1"):
    return replay.add(Pub(id="", client=client, subject=inbox, headers=list(headers)), after=seconds)


def endpoint(replay, client):
    return replay.state.instances[client].endpoints["tea.get"]


def test_replies_errors_and_open_requests_are_counted():
    replay = serve(Replay(services), "ann")
    for _ in range(3):
        request(replay, "ann")
    answer(answer(replay, "ann", 0.002), "ann", 0.01, ERROR)
    marks = replay.check("tea", 3, "ann", "404 sold out")
    ann = endpoint(replay, "ann")
    assert (ann.requests, ann.errors, ann.unanswered) == (3, 1, 1)
    assert [(round(took, 3), failed) for took, failed in ann.answers] == [(0.004, False), (0.013, True)]
    assert [action.line for action in marks["instance/1"].actions] == ["natslab kill ann"]
    replay.add(Conn(client="ann", state="closed", why="killed")).check("ann", "died")


def test_instances_stop_die_or_fall_silent():
    replay = Replay(services)
    for client in ("ann", "ben", "cem"):
        serve(replay, client)
    replay.add(Sub(client="ann", sid=9, subject="$SRV.STATS.tea.ann", state="closed"))
    replay.add(
        Conn(client="ben", state="closed", why="killed"), Sub(client="spy", sid=1, subject="$SRV.STATS.*.*")
    )
    replay.snap("services", {"instances": []}).check("ben", "cem")
    assert [instance.gone for instance in replay.state.instances.values()] == ["stopped", "died", "silent"]
    assert not replay.snap("services", {"instances": [stats("cem")]}).state.instances["cem"].gone


def test_versions_and_queue_groups_are_compared():
    old = [stats(name, num_requests=30, processing_time=30 * 10**6) for name in ("a", "b")]
    new = stats("c", "2.0.0", num_requests=20, processing_time=10**9)
    replay = Replay(services, is_attached=True).snap("services", {"instances": [*old, new]})
    marks = replay.check("2.0.0", "1.0.0")
    assert [mark.runs[0][0] for key, mark in marks.items() if key.endswith("/share")] == ["75 %", "25 %"]
    replay.snap("services", {"instances": [*old, new, stats("d", queue_group="other")]}).check("tea.get")


def test_an_instance_without_statistics_offers_to_ask_for_them():
    replay = Replay(services, is_attached=True)
    replay.check("$SRV.STATS")
    assert "instance/1/ask" in replay.add(Sub(client="far", sid=1, subject="$SRV.STATS.tea.x")).check(
        "$SRV.STATS"
    )


def test_bulk_is_counted_and_open_requests_are_bounded():
    replay = serve(Replay(services), "ann")
    for n in range(MAX_PENDING + 1):
        request(replay, "ann", f"_INBOX.{n}")
    assert endpoint(replay, "ann").unanswered == MAX_PENDING
    replay.add(Many(client="ann", way="recv", subject="tea.get", sid=1, count=50))
    replay.add(Many(client="ann", way="pub", subject="_INBOX.*", count=50))
    assert (endpoint(replay, "ann").requests, endpoint(replay, "ann").unanswered) == (MAX_PENDING + 51, 0)


def test_filter_matches_services_instances_and_subjects():
    instances = [stats("a"), stats("b", service="cake", subject="cake.get")]
    for word, names in {"tea": ["a"], "b": ["b"], "cake.*": ["b"], "soup": []}.items():
        replay = Replay(services, word).snap("services", {"instances": instances})
        assert replay.column(1)[:-1] == names


def test_versions_and_shares_are_labelled_and_the_median_covers_the_replies():
    replay = serve(Replay(services), "ann")
    marks = answer(request(replay, "ann"), "ann", 0.002).check()
    assert "service/instance/1/versions" in marks and "shares" not in marks
    assert list(marks).index("instance/1/0/median") > list(marks).index("instance/1/0/dots")
    assert "shares" in serve(replay, "ben", version="2.0.0").check()


def test_requests_that_were_only_counted_may_be_unanswered():
    replay = request(serve(Replay(services), "ann"), "ann")
    replay.add(Many(client="ann", way="recv", sid=1, subject="tea.get", count=900))
    assert "at least 1" in replay.rows[-1]
    replay.snap("services", {"name": "ann", "instances": [stats("ann", sid=1, num_requests=901)]})
    assert "at least 1" not in replay.rows[-1]
