"""`--explain` shows the protocol lines that a command would send. It needs no lab."""

import pytest

from tests.kit.refusals import cases
from tests.kit.streams import go


@cases(
    "line, expected",
    [
        ("pub a 'n {{Count}}'", "PUB a 3", "n 1"),
        ("pub a x --reply b", "PUB a b 1"),
        ("pub a x -J", "SUB _INBOX.… 1", "PUB a _INBOX.… 1"),
        ("req a x", "SUB _INBOX.… 1", "PUB a _INBOX.… 1"),
        ("sub a --queue q --count 2", "SUB a q 1", "UNSUB 1 2"),
        ("sub a b --count 2", "SUB a 1", "SUB b 2"),
        ("sub --stream S --all", "PUB $JS.API.CONSUMER.CREATE.S "),
        ("reply a x --count 2", "SUB a NATS-RPLY-22 1", "UNSUB 1 2"),
        ("trace a", "Nats-Trace-Only: true"),
        ("events", "SUB $SYS.ACCOUNT.*.CONNECT 1"),
        ("events --no-srv-advisory --js-advisory", "SUB $JS.EVENT.ADVISORY.> 1"),
        ("events --no-srv-advisory --js-metric", "SUB $JS.EVENT.METRIC.> 1"),
        ("consumer next S c", '{"batch": 1, "expires": 200000000, "no_wait": true}'),
        ("consumer next S c --wait 1s --nak", '{"batch": 1, "expires": 1000000000}', "-NAK"),
        ("consumer next S c --term", "+TERM"),
        ("consumer reset S c --sequence 4", '{"seq": 4}'),
        ("kv get B k", "PUB $JS.API.DIRECT.GET.KV_B.$KV.B.k "),
        ("kv get B k --revision 3", '{"seq": 3}'),
        ("kv create B k v --ttl 5s", "Nats-TTL: 5s"),
        ("kv del B", "PUB $JS.API.STREAM.DELETE.KV_B "),
        ("kv del B k", "KV-Operation: DEL"),
        ("object del B", "PUB $JS.API.STREAM.DELETE.OBJ_B "),
        ("object del B f", "PUB $JS.API.STREAM.PURGE.OBJ_B "),
        ("counter incr c 3", "Nats-Incr: +3"),
        ("counter decr c 1_000", "Nats-Incr: -1000"),
        ("service info calc", "PUB $SRV.INFO.calc ", "PUB $SRV.STATS.calc "),
    ],
)
def test_explanation_shows_protocol_lines(line, expected):
    lines = go(f"{line} --explain").bytes
    for start in expected:
        assert any(line.startswith(start) for line in lines), lines


@pytest.mark.parametrize(("verb", "header"), [("incr", "Nats-Incr: -3"), ("decr", "Nats-Incr: +3")])
def test_counter_explanation_has_one_sign_for_a_negative_amount(verb, header):
    assert header in go(f"counter {verb} --explain c -- -3").bytes


@pytest.mark.parametrize("flag", ["--hold", "--no-ack"])
def test_fetch_without_acks_sends_only_the_pull_request(flag):
    assert go(f"consumer next S c {flag} --explain").bytes == go("consumer next S c --explain").bytes[:2]


@pytest.mark.parametrize(
    "lines",
    [
        ["pub a x", "pub a x -J", "pub a x --atomic", "pub a x --schedule-every 1s --schedule-dest b"],
        ["sub a", "sub a --all"],
    ],
    ids=["pub", "sub"],
)
def test_each_mode_has_its_own_explanation(lines):
    assert len({go(f"{line} --explain").why for line in lines}) == len(lines)
