"""Merging the JetStream reports of several servers, in the format of nats-server 2.15.1."""

from __future__ import annotations

from datetime import datetime
from typing import Any

from natslab.clients.reports import Jsz, decode
from natslab.loop import run
from natslab.sources.cluster_subscription import SubjectListener
from natslab.sources.leader_reports import DELETION_GRACE, DomainMerger, JszReply, MergedReport, ReportMerger

T = "2026-01-01T00:00:{:02d}.123456789Z"
ALL = ("n1", "n2", "n3")
NOW = datetime.fromisoformat(T.format(59)).timestamp()


def stream(
    at: str,
    leader: str = "n1",
    *,
    since: int = 10,
    made: int = 1,
    peers: tuple[str, ...] = ALL,
    last: int = 0,
    consumers: list[dict[str, Any]] | None = None,
    name: str = "S",
) -> dict[str, Any]:
    """Return the report of server `at` about a stream. Only the leader includes `leader_since`."""
    cluster: dict[str, Any] = {"name": "C1", "leader": leader}
    if len(peers) > 1:
        cluster |= {"raft_group": "S-R3F-x", "replicas": [{"name": p} for p in peers if p != at]}
        if leader == at:
            cluster["leader_since"] = T.format(since)
    said: dict[str, Any] = {"name": name, "created": T.format(made), "state": {"last_seq": last}}
    said |= {"cluster": cluster, "config": {"num_replicas": len(peers)}}
    return said | ({"consumer_detail": consumers} if consumers else {})


def reply(streams: list[dict[str, Any]], clustered: bool = False) -> JszReply:
    jsz = decode(Jsz, {"account_details": [{"stream_detail": streams}]})
    return JszReply(list(jsz.iter_streams(clustered=clustered)))


def answers(**said: list[dict[str, Any]]) -> dict[str, JszReply]:
    return {name: reply(streams, clustered=True) for name, streams in said.items()}


def places(report: MergedReport) -> dict[str, str]:
    return {"/".join(told.key): told.leader for told in report.present}


def everywhere(leader: str, **options: Any) -> dict[str, JszReply]:
    return answers(**{name: [stream(name, leader, **options)] for name in ALL})


def test_the_leaders_report_is_used() -> None:
    m = ReportMerger()
    report = m.merge(answers(n1=[stream("n1", last=9)], n2=[stream("n2", last=7)], n3=[]))
    assert places(report) == {"S": "n1"} and report.present[0].info["state"]["last_seq"] == 9
    assert m.leader(("S",)) == "n1" and m.peers(("S",)) == set(ALL) and m.unreported() == []


def test_most_recently_elected_leader_wins() -> None:
    """An isolated leader does not know that it was replaced."""
    m = ReportMerger()
    m.merge(everywhere("n1"))
    both = answers(n1=[stream("n1", "n1")], n2=[stream("n2", "n2", since=20)], n3=[stream("n3", "n2")])
    assert places(m.merge(both)) == {"S": "n2"}
    # Even when the newer leader does not reply.
    assert places(m.merge(answers(n1=[stream("n1", "n1")]))) == {}
    assert m.unreported() == [("S",)]
    # Once the newer leader reports that it stepped down, the other one is used.
    assert places(m.merge(answers(n1=[stream("n1", "n1")], n2=[stream("n2", "n1")]))) == {"S": "n1"}


def test_leaderless_stream_is_not_reported() -> None:
    m = ReportMerger()
    assert m.merge(answers(n1=[stream("n1", "")], n2=[stream("n2", "")])) == MergedReport([], [])
    m.merge(everywhere("n1"))
    assert m.merge(everywhere("")) == MergedReport([], [])
    assert m.unreported() == [("S",)]


def test_stream_on_a_down_server_is_not_reported_gone() -> None:
    m = ReportMerger()
    m.merge(answers(n1=[], n2=[stream("n2", "n2", peers=("n2",))], n3=[]))
    for _ in range(5):
        assert m.merge(answers(n1=[], n3=[])).gone == []
    assert m.unreported() == [("S",)]
    # The server has restarted, and does not know yet that it is in a cluster.
    bare = stream("n2", "n2", peers=("n2",))
    del bare["cluster"]
    assert m.merge(answers(n1=[], n2=[bare], n3=[])) == MergedReport([], [])
    assert places(m.merge(answers(n2=[stream("n2", "n2", peers=("n2",))]))) == {"S": "n2"}
    assert m.merge(answers(n2=[])).gone == [("S",)]


def test_leader_claim_of_a_starting_server_is_ignored() -> None:
    """A starting server briefly claims to be the sole leader of a three-replica stream (measured)."""
    m = ReportMerger()
    m.merge(everywhere("n1"))
    early = stream("n3", "n3")
    early["cluster"] = {"name": "C1", "leader": "n3"}
    assert places(m.merge(answers(n1=[stream("n1")], n3=[early]))) == {"S": "n1"}
    assert places(ReportMerger().merge(answers(n3=[early]))) == {}
    # A consumer inherits the stream's replica count, unless it is ephemeral.
    inherits = {"stream_name": "S", "name": "C", "created": T.format(2), "cluster": early["cluster"]}
    one = {**inherits, "config": {"durable_name": "C"}}
    assert places(ReportMerger().merge(answers(n3=[stream("n3", "n1", consumers=[one])]))) == {}
    one = {**inherits, "config": {"name": "C"}}
    assert places(ReportMerger().merge(answers(n3=[stream("n3", "n1", consumers=[one])]))) == {"S/C": "n3"}


def test_deleted_stream_is_gone_despite_a_stale_leader() -> None:
    m = ReportMerger()
    m.merge(everywhere("n1"), NOW)
    assert m.merge(everywhere("n2", since=20), NOW + 1).gone == []
    cut_off = answers(n1=[stream("n1", "n1")], n2=[], n3=[])
    assert m.merge(cut_off, NOW + 2).gone == []  # the replies may be from different moments
    assert m.merge(cut_off, NOW + 2 + DELETION_GRACE).gone == [("S",)]
    assert m.merge(cut_off, NOW + 4) == MergedReport([], [])
    again = answers(n1=[stream("n1", "n1")], n2=[stream("n2", "n2", since=30, made=25)], n3=[])
    report = m.merge(again, NOW + 5)
    assert places(report) == {"S": "n2"} and report.present[0].created == T.format(25)


def test_stream_is_gone_once_no_server_reports_it() -> None:
    m = ReportMerger()
    m.merge(answers(n1=[stream("n1")], n2=[], n3=[]))
    assert m.merge(answers(n1=[], n2=[], n3=[])).gone == [("S",)]


def test_recreated_stream_replaces_the_old_one() -> None:
    m = ReportMerger()
    m.merge(everywhere("n1"))
    mixed = answers(n1=[stream("n1", "n1")], n2=[stream("n2", "n2", made=30, since=30)])
    assert [(told.leader, told.created) for told in m.merge(mixed).present] == [("n2", T.format(30))]
    assert m.merge(answers(n1=[stream("n1", "n1")])) == MergedReport([], [])


def test_stream_survives_scaling_up_and_down() -> None:
    m = ReportMerger()
    one = stream("n1", "n1", peers=("n1",))
    assert m.merge(answers(n1=[one], n2=[], n3=[])).gone == []
    m.merge(everywhere("n1"))  # three replicas
    m.merge(everywhere("n3", since=20))
    alone = stream("n3", "n3", peers=("n3",))
    report = m.merge(answers(n1=[], n2=[], n3=[alone]))
    assert places(report) == {"S": "n3"} and report.gone == [] and m.peers(("S",)) == {"n3"}
    old = answers(n1=[stream("n1", "n1")], n3=[alone])  # n1 was isolated before the change
    assert places(m.merge(old)) == {"S": "n3"}


def test_leader_is_found_after_scaling_from_r1_to_r3() -> None:
    for leader in ("n1", "n2"):
        m = ReportMerger()
        alone = answers(n1=[stream("n1", peers=("n1",))], n2=[], n3=[])
        assert places(m.merge(alone, NOW - 30)) == {"S": "n1"}
        assert places(m.merge(everywhere(leader, since=40), NOW)) == {"S": leader}, "in its own words"
        # Even when the original server no longer replies.
        m = ReportMerger()
        m.merge(alone, NOW - 30)
        assert places(m.merge(answers(n2=[stream("n2", "n2", since=40)]), NOW)) == {"S": "n2"}


def test_consumers_have_their_own_leaders() -> None:
    def c(at: str, leader: str, **options: Any) -> dict[str, Any]:
        return stream(at, leader, name="C", **options)

    m = ReportMerger()
    only = c("n2", "n2", peers=("n2",)) | {"name": "E"}
    said = answers(
        n1=[stream("n1", consumers=[c("n1", "n3")])],
        n2=[stream("n2", consumers=[c("n2", "n3"), only])],
        n3=[stream("n3", consumers=[c("n3", "n3", since=12)])],
    )
    report = m.merge(said)
    assert places(report) == {"S": "n1", "S/C": "n3", "S/E": "n2"}
    assert {told.key: told.stream["cluster"]["leader"] for told in report.present}[("S", "E")] == "n1"
    # A stream's consumers are deleted with it, even one whose server does not reply.
    assert m.merge(answers(n1=[], n3=[]), NOW).gone == []
    assert set(m.merge(answers(n1=[], n3=[]), NOW + DELETION_GRACE).gone) == {("S",), ("S", "C"), ("S", "E")}


def test_standalone_server_needs_no_leader() -> None:
    m = ReportMerger()
    said = {"name": "S", "created": T.format(1), "state": {}}
    assert places(m.merge({"n1": reply([said])})) == {"S": "n1"}
    assert m.merge({}).gone == []
    assert m.merge({"n1": reply([])}).gone == [("S",)]


class _Client:
    """A fake client that lets a test deliver messages to its subscription."""

    async def subscribe(self, subject: str, cb: Any) -> Any:
        self.hear = cb
        return self


class _Msg:
    def __init__(self, subject: str, data: bytes) -> None:
        self.subject, self.data = subject, data


def test_message_received_on_several_servers_is_emitted_once() -> None:
    """This holds whichever server is first, and however often the same message is published."""

    async def go() -> None:
        told: list[bytes] = []

        async def heard(msg: Any) -> None:
            told.append(msg.data)

        ear, clients = SubjectListener("x", heard), [_Client() for _ in range(3)]
        for name, client in zip(ALL, clients, strict=True):
            await ear.open(name, client)  # type: ignore[arg-type]
        one, two, three = clients
        for client in (two, one, three):
            await client.hear(_Msg("x", b"a"))
        assert told == [b"a"]
        for client in (one, one, two, three, three, two):
            await client.hear(_Msg("x", b"+WPI"))
        assert told == [b"a", b"+WPI", b"+WPI"]
        await three.hear(_Msg("x", b"only on its side"))
        await two.hear(_Msg("y", b"only on its side"))
        assert len(told) == 5
        await two.hear(_Msg("x", b"a"))  # a new message, because this server already received the first
        await one.hear(_Msg("x", b"a"))
        assert len(told) == 6

    run(go())


def test_streams_in_two_domains_may_share_a_name() -> None:
    d = DomainMerger({"hub": "hub", "edge1": "edge1"}.__getitem__)
    one = {"name": "S", "created": T.format(1), "state": {}}
    two = {"name": "S", "created": T.format(2), "consumer_detail": [{"name": "C", "created": T.format(3)}]}
    report = d.merge({"hub": reply([one]), "edge1": reply([two])})
    assert places(report) == {"S": "hub", "S@edge1": "edge1", "S@edge1/C": "edge1"}
    assert d.reported_name("edge1", "S") == "S@edge1" and d.reported_name("hub", "S") == "S"
    assert d.leader(("S@edge1", "C")) == "edge1" and d.unreported() == []
    assert d.merge({"hub": reply([])}).gone == [("S",)] and d.unreported() == []
    assert places(d.merge({"hub": reply([]), "edge1": reply([two])})) == {
        "S@edge1": "edge1",
        "S@edge1/C": "edge1",
    }
    assert set(d.merge({"edge1": reply([])}).gone) == {("S@edge1",), ("S@edge1", "C")}
    assert places(d.merge({"edge1": reply([two])})) == {"S": "edge1", "S/C": "edge1"}


def test_consumer_that_has_had_no_leader_yet_is_listed() -> None:
    d = DomainMerger(lambda _: "")
    consumer = {"name": "C", "created": T.format(3), "cluster": {"name": "C1", "raft_group": "C-R2M-x"}}
    assert places(d.merge(everywhere("n1", consumers=[consumer]))) == {"S": "n1"}
    assert d.is_listed(("S", "C"))
    d.merge(everywhere("n1"))
    assert not d.is_listed(("S", "C"))
