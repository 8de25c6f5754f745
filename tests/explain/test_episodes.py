"""`explain` follows each peer and each episode, whatever the order and the form of a log."""

import itertools
import json
import random
from datetime import datetime, timedelta

import pytest
from click.testing import CliRunner

from natslab import cli
from natslab.explain import episodes, log_times, reading
from natslab.explain.log_summary import LogSummary
from tests.kit.external_nats import go

START = datetime(2026, 3, 1, 10)
NO_LEADER = "INF JetStream cluster no metadata leader"
LEADER = "INF JetStream cluster new metadata leader: n2/C"
CANNOT_CONNECT = "ERR Error trying to connect"  # not a message
LATER = "INF Trapped a signal"


def refused(address):
    return f"{CANNOT_CONNECT} to route (attempt 1): dial tcp {address}: connect: connection refused"


def unknown_host(host):
    return f'{CANNOT_CONNECT} to route (attempt 1): lookup for host "{host}": no such host'


def route(address):
    return f"INF {address} - rid:9 - Route connection created"


def stalled(asset):
    return f"WRN JetStream cluster stream 'A > {asset}' has NO quorum, stalled"


def elected(asset):
    return f"INF JetStream cluster new stream leader for 'A > {asset}'"


#: An outage that heals, and a day later one that does not. Some lines share a second.
INCIDENT = [
    (0.1, "INF   Name:     n1"),
    (0.2, refused("10.0.0.2:6222")),
    (0.3, NO_LEADER),
    (0.4, LEADER),
    (1.2, route("10.0.0.2:6222")),
    (60.0, stalled("OLD")),
    (70.0, elected("OLD")),
    (86400.1, refused("10.0.0.3:6222")),
    (86405.1, LEADER),
    (86405.2, NO_LEADER),
    (86410.0, stalled("ORDERS")),
    (86440.0, stalled("ORDERS")),
]


def render(events, form="[{pid}] {time:%Y/%m/%d %H:%M:%S.%f} [{level}] {text}", pid=7):
    """Return the lines of events, which are pairs of seconds and "LEVEL MESSAGE"."""
    priorities = {"INF": 29, "WRN": 28, "ERR": 27}
    return [
        form.format(
            pid=pid, time=START + timedelta(seconds=at), level=e[:3], text=e[4:], priority=priorities[e[:3]]
        )
        for at, e in events
    ]


def summarise(**files):
    summary = LogSummary()
    for name, lines in files.items():
        summary.add(lines, name)
    return summary.groups


def list_problems(groups):
    return [(g.entries[0].name, g.first[-8:], g.count, g.servers) for g in groups if g.level == "problem"]


def explain(text):
    done = CliRunner().invoke(cli.main, ["explain", "-", "--json"], input=text, catch_exceptions=False)
    return done, json.loads(done.stdout)


EXPECTED = [
    ("route-unreachable", "10:00:00", 1, {"n1"}),
    ("no-meta-leader", "10:00:05", 1, {"n1"}),
    ("no-quorum", "10:00:10", 2, {"n1"}),
]
SYSLOG = "{time:%b %d %H:%M:%S} vm nats-server[{pid}]: {text}"
FORMS = {
    "plain": render(INCIDENT),
    "journald": render(INCIDENT, "{time:%b %d %H:%M:%S} vm nats-server[{pid}]: [{pid}] [{level}] {text}"),
    "syslog": render(INCIDENT, SYSLOG),
    "remote": render(INCIDENT, "<{priority}>{time:%Y-%m-%dT%H:%M:%SZ} vm nats-server[{pid}]: {text}"),
    "RFC 5424": render(INCIDENT, "<{priority}>1 {time:%Y-%m-%dT%H:%M:%SZ} vm nats-server {pid} - - {text}"),
    "Docker": render(INCIDENT, '{{"log":"[{pid}] [{level}] {text}\\n","time":"{time:%Y-%m-%dT%H:%M:%S}Z"}}'),
}


@pytest.fixture(autouse=True)
def fixed_day(monkeypatch):
    """Make the year of syslog's times independent of the day on which the tests run."""

    class Fixed(datetime):
        @classmethod
        def now(cls):
            return cls(2026, 6, 1)

    monkeypatch.setattr(log_times, "datetime", Fixed)
    log_times._count_whole_seconds.cache_clear()
    yield
    log_times._count_whole_seconds.cache_clear()


@pytest.mark.parametrize("step", [1, -1], ids=["oldest first", "newest first"])
@pytest.mark.parametrize("form", FORMS)
def test_verdict_is_the_same_in_each_form_and_rotation(form, step):
    lines = FORMS[form]
    groups = summarise(log=lines[::step])
    assert list_problems(groups) == EXPECTED
    assert "10.0.0.3" in groups[0].example and groups[2].streams == {"ORDERS"}
    assert [group.count for group in groups if group.has_ended] == [1, 1, 1]
    parts = {"n.log.2.gz": lines[:5], "n.log.1": lines[5:9], "n.log": lines[9:]}  # one cut splits a second
    for order in itertools.permutations(parts):
        assert list_problems(summarise(**{name: parts[name][::step] for name in order})) == EXPECTED


def test_long_history_in_any_order_keeps_its_last_episode():
    events = [(600 * n + at, text) for n in range(60) for at, text in ((0, NO_LEADER), (5, LEADER))]
    lines = render([*events, *((40_000 + 10 * n, NO_LEADER) for n in range(100))])
    for seed in range(5):
        random.Random(seed).shuffle(lines)
        current, ended = summarise(log=lines)
        assert (current.level, current.first, current.count) == ("problem", "2026-03-01 21:06:40", 100)
        assert (ended.has_ended, ended.count) == (True, 60)


def test_outage_soon_after_the_last_of_many_restarts_is_dated_from_its_own_start():
    week = 7 * 86400
    events = [(week * n + at, text) for n in range(40) for at, text in ((0, NO_LEADER), (5, LEADER))]
    events += [(week * 39 + 3600 + 10 * n, NO_LEADER) for n in range(100)]
    assert list_problems(summarise(log=render(events))) == [("no-meta-leader", "11:00:00", 100, {"log"})]


def test_syslog_continues_into_a_new_year():
    lines = [
        f"{day} vm nats-server[7]: {text[4:]}"
        for day, text in [("Dec 31 23:59:58", NO_LEADER), ("Jan  1 00:00:02", LEADER)]
    ]
    assert summarise(log=lines)[0].has_ended


@pytest.mark.parametrize(
    "export",
    [
        lambda lines: [{"line": line} for line in lines],
        lambda lines: [{"line": line, "event": {"original": line}} for line in lines],
        lambda lines: {"result": [{"stream": {"pod": "p"}, "values": [["1", line] for line in lines]}]},
        lambda lines: lines,
        lambda lines: {"log": "\n".join(lines)},
    ],
    ids=["records", "two fields", "Loki", "strings", "one string"],
)
def test_json_on_one_line_is_read_to_its_end(export, monkeypatch):
    monkeypatch.setattr(reading, "_CHUNK_SIZE", 4096)
    lines = render([*INCIDENT[:7], *[(100, LATER)] * 200, *INCIDENT[7:]])
    (done, found), (_, expected) = explain(json.dumps(export(lines))), explain("\n".join(lines))
    assert done.exit_code == 0 and found["server_lines"] == len(lines)
    assert found["problems"] == expected["problems"] != []


def test_json_field_names_the_server():
    lines = zip("ab", render([(0, NO_LEADER), (1, LEADER)]), strict=True)
    (group,) = summarise(log=[json.dumps({"line": line, "pod": pod}) for pod, line in lines])
    assert group.servers == {"a"} and not group.has_ended


@pytest.mark.parametrize(
    "form",
    [
        "<l>{}</l><l>{}</l>",
        "{}\n" + "x" * 5000 + "{}",
        "{}\n" + "x" * 100_000 + "{} " + "x" * 400_000,
        "{}\n[7] 2026/03/01 10:00:00 [TRC] 1.2.3.4:5 - cid:5 - <<- [PING] {}",
    ],
    ids=["joined", "far", "in a dropped part", "after a trace"],
)
def test_line_that_could_not_be_read_is_reported(form):
    done, _ = explain(form.format(*render([(0, LATER), (1, stalled("S"))])))
    assert done.exit_code == 1 and done.stderr


def test_log_line_in_a_traced_payload_is_neither_read_nor_missed():
    (payload,) = render([(0, stalled("S"))])
    done, found = explain(f'[7] 2026/03/01 10:00:00 [TRC] cid:5 - <<- MSG_PAYLOAD: ["{payload}"]')
    assert (done.exit_code, found["problems"]) == (0, [])


def test_panic_while_the_server_starts_is_a_problem():
    trace = ["panic: close of closed channel", "github.com/nats-io/nats-server/v2/server.Run(0xc000190008)"]
    assert list_problems(summarise(log=[*render([(0, LATER)]), *trace]))[0][0] == "server-panic"


@pytest.mark.parametrize(("level", "status"), [("WRN", 0), ("FTL", 1)])
def test_doctor_does_not_call_an_unknown_fatal_error_healthy(tmp_path, level, status):
    (tmp_path / "n.log").write_text(f"[7] 2026/03/01 10:00:00 [{level}] A message of a later version")
    assert go(f"natslab doctor --log {tmp_path / 'n.log'}").exit_status == status


def test_servers_that_share_a_prefix_are_told_apart_by_their_names():
    events = [(0, "INF   Name:     n1"), (1, NO_LEADER), (2, "INF   Name:     n2"), (3, LEADER)]
    (group,) = summarise(log=render(events))
    assert group.servers == {"n1"} and not group.has_ended


def test_blank_line_of_the_servers_banner_is_read():
    assert explain("\n".join(render([(0, "INF "), (0, "INF   Git: [b2fd3ef]")])))[0].exit_code == 0


def test_report_says_what_the_log_lacks():
    untimed = render(INCIDENT, "[{pid}] [{level}] {text}")
    texts = [FORMS["plain"], FORMS["journald"], FORMS["remote"], FORMS["syslog"], untimed]
    assert [len(explain("\n".join(lines))[1]["gaps"]) for lines in texts] == [0, 0, 0, 1, 1]


def test_files_without_times_do_not_end_each_others_problems():
    lines = render([(0, stalled("S")), (0, elected("S"))], "[{pid}] [{level}] {text}")
    assert summarise(log=lines)[0].has_ended
    (group,) = summarise(**{"n.log": lines[:1], "n.log.1": ["[7] [INF] x", lines[1]]})
    assert not group.has_ended


def test_payload_in_syslog_is_not_explained():
    line = 'INF 1.2.3.4:5 - cid:5 - <<- MSG_PAYLOAD: ["stream not found"]'
    assert summarise(log=render([(0, line)], SYSLOG)) == []
    assert summarise(log=render([(0, line.replace("<<- ", ""))], SYSLOG))


GATEWAY = 'ERR Error connecting to explicit gateway "EAST" (e:7222) at 10.0.0.2:7222 (attempt 1)'
LEAF = f'{CANNOT_CONNECT} as leafnode to remote server "h:7422" (attempt 1): dial tcp 10.0.0.2:7422: x'
BEHIND = "WRN RAFT [yrzKKRBu - S-R3F-a] Falling behind in health check, commit 9 != applied 1"


@pytest.mark.parametrize(
    ("failure", "recovery", "state"),
    [
        (refused("127.0.0.1:6003"), route("127.0.0.1:6003"), "ended"),
        (refused("[::1]:6003"), route("127.0.0.1:6003"), "ended"),
        (refused("127.0.0.1:6003"), route("127.0.0.1:6002"), "problem"),
        (refused("127.0.0.1:6003"), route("127.0.0.1:39734"), "problem"),
        (refused("10.0.0.3:6222"), route("10.0.0.9:6222"), "problem"),  # which was known before
        (refused("10.0.0.3:6222"), route("10.0.0.4:6222"), "unclear"),
        (refused("10.0.0.3:6222"), route("10.0.0.3:39734"), "unclear"),
        (unknown_host("nats-2.nats"), route("10.0.0.4:6222"), "unclear"),
        (unknown_host("nats-2.nats"), route("10.0.0.9:6222"), "problem"),
        (
            GATEWAY,
            'INF 10.0.0.3:7222 - gid:5 - Outbound gateway connection to "EAST" (N) registered',
            "ended",
        ),
        (
            GATEWAY,
            'INF 10.0.0.3:7222 - gid:5 - Outbound gateway connection to "WEST" (N) registered',
            "problem",
        ),
        (LEAF, "INF 10.0.0.2:7422 - lid:5 - Leafnode connection created for account: $G", "ended"),
        (LEAF, "INF 10.0.0.3:7422 - lid:5 - Leafnode connection created for account: $G", "unclear"),
        (LEAF, "INF 10.0.0.3:54952 - lid:5 - Leafnode connection created", "problem"),
        (stalled("S > C"), elected("S > C"), "ended"),
        (stalled("S > C"), elected("S > D"), "problem"),
        (stalled("S"), elected("S > C"), "problem"),
        (stalled("S"), elected("S").replace("'A", "'B"), "problem"),
        (BEHIND, "WRN RAFT [yrzKKRBu - S-R3F-a] Health check OK, no longer falling behind", "ended"),
        (BEHIND, "WRN RAFT [yrzKKRBu - S-R3F-b] Health check OK, no longer falling behind", "problem"),
    ],
)
def test_only_the_same_peer_ends_a_problem(failure, recovery, state):
    group = summarise(log=render([(0, route("10.0.0.9:6222")), (1, failure), (5, recovery), (60, LATER)]))[0]
    assert ("ended" if group.has_ended else "unclear" if group.is_unclear else group.level) == state


def test_catchup_on_another_server_may_be_another_replicas():
    failure = render([(0, "WRN Catchup for stream 'A > S' stalled"), (60, LATER)])
    (group,) = summarise(a=failure, b=render([(5, "INF Catchup for stream 'A > S' complete")]))
    assert (group.level, group.has_ended, group.is_unclear) == ("note", False, True)


@pytest.mark.parametrize(
    ("names", "pids", "has_ended"),
    [
        (("n.log.1", "n.log"), (7, 8), True),
        (("n.log.2026.03.01.10.00.02.000000001", "n.log"), (7, 7), True),
        (("monday.log", "tuesday.log"), (4711, 4711), True),
        (("n1.log", "n2.log"), (7, 7), False),
    ],
)
def test_files_of_one_server_are_recognised(names, pids, has_ended):
    logs = render([(0, NO_LEADER)], pid=pids[0]), render([(5, LEADER)], pid=pids[1])
    assert summarise(**dict(zip(names, logs, strict=True)))[0].has_ended == has_ended


def test_servers_that_run_on_one_host_together_are_kept_apart():
    first, second = render([(0, NO_LEADER), (60, LATER)], SYSLOG, 7), render([(5, LEADER)], SYSLOG, 8)
    assert summarise(log=sorted(first + second))[0].level == "problem"


def test_line_without_a_time_keeps_its_place():
    lines = ["nats-server: nats.conf:1:0: interface conversion: interface {} is bool, not int64"]
    lines += render([(0, stalled("S")), (9, stalled("S"))])
    for step in 1, -1:
        assert [g.entries[0].name for g in summarise(log=lines[::step])] == ["config-wrong-type", "no-quorum"]


def test_problem_beyond_the_limit_is_counted_and_not_called_ended(monkeypatch):
    monkeypatch.setattr(episodes, "MAX_SUBJECTS", 3)
    lines = render([*((0, stalled(f"S{n}")) for n in range(9)), *((5, elected(f"S{n}")) for n in range(3))])
    _, found = explain("\n".join(lines))
    assert [found[part][0]["count"] for part in ("problems", "notes")] == [6, 3] and found["gaps"]


def test_election_on_another_server_ends_a_loss_of_quorum():
    (group,) = summarise(a=render([(0, stalled("S")), (60, LATER)]), b=render([(5, elected("S"))]))
    assert group.has_ended


def test_connection_at_the_time_of_the_failure_is_not_the_peers_return():
    events = [(1, refused("10.0.0.3:6222")), (1.1, route("10.0.0.3:39734")), (60, LATER)]
    assert summarise(log=render(events))[0].level == "problem"


@pytest.mark.parametrize(("times", "level"), [(4, "note"), (5, "problem")])
def test_problem_that_keeps_coming_back_stays_a_problem(times, level):
    events = [
        (60 * n + at, text) for n in range(times) for at, text in ((0, stalled("S")), (5, elected("S")))
    ]
    (group,) = summarise(log=render(events))
    assert (group.level, group.has_ended) == (level, True)


def test_end_in_the_middle_of_many_lines_does_not_end_the_later_ones():
    events = [(10 * n, stalled("S")) for n in range(1000)]
    current, ended = summarise(log=render(sorted([*events, (1005, elected("S"))])))
    assert (current.level, current.count, ended.has_ended, ended.count) == ("problem", 899, True, 101)


def test_catch_up_that_a_shutdown_cancels_is_a_note():
    cancelled = 'Canceling catchup for "vAd4NXjE", could not subscribe to progress inbox'
    line = f"WRN RAFT [UtURHwN6 - S-R3F-a] {cancelled}: system account not setup"
    assert [group.level for group in summarise(log=render([(0, line)]))] == ["note"]
