"""The boundaries of the doctor's rules about health checks and meta leaders."""

from natslab.operations.doctor import engine, health, servers
from tests.operations.doctor.rounds import NS, ORDERS, cases, entry, judge, shop, stream
from tests.operations.doctor.test_servers import meta

NO_LEADER = {"error": "JetStream has not established contact with a meta leader"}


def about(reason, name="ORDERS", **more):
    return {"account": "SHOP", "stream": name, "error": f"JetStream stream 'SHOP > {name}' {reason}", **more}


def failing(*errors, on=("n1",), **fields):
    return shop(health={name: {"status": "error", "errors": list(errors)} for name in on}, **fields)


BEHIND, DISK_FULL = about("is not current: group node unhealthy"), about("write error: no space left")
LAGGING = stream(cluster__replicas=[{"name": "n2", "lag": 5000, "active": NS}])


@cases(
    ok=[shop(health={"n1": {"status": "ok"}})],
    write_error=[failing(DISK_FULL), "cannot write"],
    write_error_on_all_replicas=[failing(DISK_FULL, on=("n1", "n2"), missing={ORDERS: ""}), "cannot write"],
    consumer=[failing(about("is not current: consumer not found", consumer="billing")), "unhealthy"],
    account=[failing({"account": "OLD", "error": "account 'OLD' could not be resolved"}), "unhealthy"],
    many=[failing(*(about("could not be recovered", name) for name in "ABCD")), "unhealthy"],
    without_details=[shop(health={"n1": {"status": "unavailable", **NO_LEADER}}), "unhealthy"],
    recovering=[failing({"error": "JetStream is still recovering meta layer"}), "unhealthy"],
    cut_off_from_the_leader=[failing(NO_LEADER, meta=meta("n1", "n2", leader="n2")), "unhealthy"],
    no_meta_leader=[failing(NO_LEADER, meta=meta("n1"))],
    behind=[failing(BEHIND), "unhealthy"],
    stream_missing=[failing(BEHIND, missing={ORDERS: ""})],
    replica_lags=[failing(BEHIND, streams={ORDERS: LAGGING})],
)
def test_health_rule(reports, expected, snapshot):
    judge([health.check_health], reports, expected, snapshot)


def test_reason_is_redacted_and_on_one_line():
    reason = f"write error: nats://joe:hunter2@host\n\x1b[2J{'x' * 5000} disk full"
    (candidate,) = health.check_health(failing(about(reason)))
    sentence = candidate.finding.sentence
    assert "hunter2" not in sentence and sentence.isprintable()
    assert len(sentence) < 400 and sentence.endswith("disk full")


def test_restart_is_held_then_a_note_then_a_problem(monkeypatch):
    rules, poll = engine.RuleEngine(), failing({"error": "JetStream is still recovering meta layer"})
    levels = []
    for now in (0, 0.1, 60, 400):
        with monkeypatch.context() as patch:
            patch.setattr(engine.time, "monotonic", lambda now=now: now)
            levels.append([finding.level for finding in rules.evaluate(poll)])
    assert levels == [[], [], ["note"], ["trouble"]]


def test_failed_health_check_replaces_the_silent_replica_that_it_explains():
    peers = [{"name": "n2", "current": False, "active": 60 * NS}]
    leader = entry(domain="", cluster__leader="n1", cluster__replicas=peers)
    poll = failing({"error": "jetstream not enabled"}, on=["n2"], meta=[leader], varz={"n2": {}})
    poll.servers = {"n2": {}}
    findings = [candidate.finding for rule in engine.RULES for candidate in rule(poll)]
    assert [finding.rule for finding in findings] == ["unhealthy", "replica offline"]
    assert engine.drop_explained(findings) == findings[:1]


def test_write_error_replaces_the_missing_leader_that_it_explains():
    poll = failing(DISK_FULL, missing={ORDERS: ""})
    findings = [candidate.finding for rule in engine.RULES for candidate in rule(poll)]
    assert [finding.rule for finding in findings] == ["stream missing", "cannot write"]
    assert engine.drop_explained(findings) == findings[1:]


def leader_of(cluster, name, snapshot=0):
    fields = {"cluster__name": cluster, "cluster__snapshot__last_duration": snapshot * NS}
    return entry(server=name, domain="", cluster__leader=name, **fields)


@cases(
    two_in_one_cluster=[shop(meta=[leader_of("C1", "n1"), leader_of("C1", "n2")]), "two meta leaders"],
    one_in_each=[shop(meta=[leader_of("C1", "n1"), leader_of("C2", "n2")])],
    slow_snapshot=[shop(meta=[leader_of("C1", "n1", 40)]), "slow snapshot (note)"],
    quick_snapshot=[shop(meta=[leader_of("C1", "n1", 2)])],
)
def test_meta_group_rules(reports, expected, snapshot):
    judge([servers.check_rival_leaders, servers.check_meta_snapshots], reports, expected, snapshot)
