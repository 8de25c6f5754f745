"""The sale on real servers: each design gets its own verdict, and no trick passes."""

import json
import time

import nats
import pytest

from natslab import CommandError
from natslab.course.playground.sale_game import STALLED
from natslab.course.playground.sale_script import MAX_LAG, OUTAGE, TIMES
from natslab.loop import loop, run
from tests.course.playground.playing import (
    get_controls,
    playing,
    run_together,
    run_under_nbval,
    type_in,
    use,
    wait,
)
from tests.course.playground.selling import (
    DESIGNS,
    STREAM,
    build,
    install_witnesses,
    run_sale,
    wait_for_verdict,
)

pytestmark = pytest.mark.slow

GOOD = DESIGNS["wait 2 s"][0]
AT_ONCE = 4  # sales in one process; many more would stall its loop


def check_designs(names, monkeypatch):
    counts = install_witnesses(monkeypatch)

    def check(name):
        commands, cause = DESIGNS[name]
        with playing(5) as playground:
            build(playground, commands)
            row = run_sale(playground)
            witness, (incomplete, repeated, longest) = wait(playground, lambda: counts.get(playground.lab))
            assert row.state == ("failed" if cause else "passed"), row
            assert (cause or f"All {len(TIMES)} orders") in row.verdict
            assert playground.goals[0].met == (not cause) == (not row.hints)
            assert row.twice == repeated
            if row.is_waiting:
                assert row.lost < incomplete and row.wait >= longest - 0.05
            else:
                assert row.wait == pytest.approx(longest + 0.05, abs=0.1)
            # The sale does not wait for its late orders, but they are not lost.
            wait(playground, lambda: witness.count()[0] <= row.lost)
            assert witness.count()[0] == row.lost

    run_together(check, names)


@pytest.mark.alone
def test_classic_mistakes_fail_in_their_own_ways_and_a_good_design_passes(monkeypatch):
    check_designs(["queue group", "wait 1 s", "wait 30 s", "progress"], monkeypatch)


@pytest.mark.soak
@pytest.mark.parametrize("first", range(0, len(DESIGNS), AT_ONCE))
@pytest.mark.parametrize("repeat", range(10))
def test_every_design_gets_the_same_verdict_each_time(repeat, first, monkeypatch):
    check_designs(list(DESIGNS)[first : first + AT_ONCE], monkeypatch)


def start_sale(playground):
    use(playground, "sale/run")
    wait(playground, lambda: playground.build_panel().sale.bars)


def count_stored(playground):
    [stream] = playground.lab.server("n1").streams()
    return stream["state"]["messages"]


@pytest.fixture
def selling(monkeypatch):
    """A running sale with a good design, which a busy machine does not end."""
    monkeypatch.setattr("natslab.course.playground.sale_script.MAX_LAG", 60)
    with playing(5) as playground:
        build(playground, GOOD)
        start_sale(playground)
        yield playground


def test_during_the_sale_commands_may_only_look(selling):
    for line in (
        "nats stream purge ORDERS -f",
        "nats pub orders.new 41",
        "nats consumer edit ORDERS packers --wait 3s -f",
        "nats consumer next ORDERS packers",
        "nats request '$JS.API.STREAM.PURGE.ORDERS' ''",
        "nats sub orders.new --queue packers",
        "shop team packers --ack progress",
        "kill packer-1",
    ):
        assert "During the sale" in type_in(selling, line).output, line
    with pytest.raises(CommandError):
        selling.use("ack-wait/packers", "3 s")
    assert "packers" in type_in(selling, "nats consumer ls ORDERS").output
    assert selling.build_panel().sale.runs[-1].state == "running"
    use(selling, "sale/stop")
    assert wait_for_verdict(selling).state == "unscored" and not selling.goals[0].met
    assert type_in(selling, "nats pub orders.new 41").state == "done"


async def purge_from_outside(login):
    client = await nats.connect(**login)
    await client.jetstream().purge_stream("ORDERS")
    await client.close()


@pytest.mark.parametrize(
    "trick",
    [
        lambda lab: lab.run("nats stream purge ORDERS -f"),
        lambda lab: lab.run("nats pub orders.new 41"),
        lambda lab: lab.run("natslab shop team packers --ack progress"),
        lambda lab: run(purge_from_outside(lab.login)),
    ],
    ids=["purge", "publish", "edit", "another program"],
)
def test_a_trick_from_python_ends_the_sale_without_a_score(selling, trick):
    trick(selling.lab)
    row = wait_for_verdict(selling)
    assert row.state == "unscored" and row.verdict != STALLED and not selling.goals[0].met


def test_a_stall_ends_the_sale_without_a_score_and_the_next_run_has_no_old_orders():
    with playing(5) as playground:
        build(playground, [*GOOD, "nats pub orders.new 41 --count 100"])
        wait(playground, lambda: count_stored(playground) >= 100)
        first = playground.lab
        use(playground, "sale/run")
        assert count_stored(playground) < 100 and not first.running
        wait(playground, lambda: (sale := playground.build_panel().sale).bars or sale.now is None)
        loop().post(time.sleep, 2 * MAX_LAG)
        assert wait_for_verdict(playground).verdict == STALLED and not playground.goals[0].met


@pytest.mark.soak
@pytest.mark.parametrize("is_good", [True, False])
def test_a_short_stall_as_billing_leaves_neither_fails_a_good_design_nor_hides_a_bad_one(is_good):
    with playing(5) as playground:
        build(playground, [*GOOD, *["shop team billing --read ORDERS/packers"] * (not is_good)])
        start_sale(playground)
        delay = OUTAGE[0] - 0.35 - playground.game._script.now  # the stall holds up the order before it
        loop().post(loop().asyncio.call_later, delay, time.sleep, 0.36)
        row = wait_for_verdict(playground)
        assert (row.state == "passed" or row.verdict == STALLED) if is_good else row.state == "failed", row


def test_the_advice_to_add_a_consumer_is_about_the_stream_of_the_orders():
    with playing(5) as playground:
        build(playground, ["nats kv add PRICES", "nats stream add AUDIT --subjects audit --defaults", STREAM])
        wait(playground, lambda: "fill/consumer" in get_controls(playground))
        assert "ORDERS" in playground.build_panel().sale.advice
        build(playground, ["nats stream rm ORDERS -f"])
        wait(playground, lambda: "fill/stream" in get_controls(playground))
        assert not playground.build_panel().sale.advice


def test_clicks_build_a_design_whose_notebook_runs(tmp_path):
    with playing(5) as playground:
        for key, word in (("stream", "ORDERS"), ("consumer", "packers"), ("consumer", "billing")):
            fill = wait(
                playground,
                lambda k=key, w=word: (c := get_controls(playground).get(f"fill/{k}")) and w in c.value and c,
            )
            build(playground, [fill.value])
        wait(playground, lambda: "consumer billing" in get_controls(playground)["source/billing"].options)
        for team in ("packers", "billing"):
            assert team in playground.build_panel().sale.advice
            use(playground, f"source/{team}=consumer {team}")
        assert not playground.build_panel().sale.advice
        use(playground, "ack-wait/packers=2 s", "size/packers=3")
        notebook = playground.build_notebook()
    check = """
js = shop.jetstream()
assert (await js.consumer_info("ORDERS", "packers")).config.ack_wait == 2 and len(workers) == 4
async with asyncio.timeout(120):
    for name in ("packers", "billing"):
        while (await js.consumer_info("ORDERS", name)).ack_floor.stream_seq < 8:
            await asyncio.sleep(0.05)
"""
    assert "ack_wait" in json.dumps(notebook)
    run_under_nbval(notebook, check, tmp_path)


def test_a_stream_is_rebuilt_after_those_that_it_copies():
    copies = [
        "nats stream add JOBS --source ORDERS --defaults",
        "nats stream add AUDIT --mirror JOBS --defaults",
    ]
    with playing(5) as playground:
        build(playground, [*reversed(copies), STREAM])
        assert list(playground.game._read_design().streams) == ["ORDERS", "JOBS", "AUDIT"]


def test_a_sale_cannot_start_while_a_worker_reads_a_deleted_consumer():
    with playing(5) as playground:
        build(playground, [*GOOD, "nats stream rm ORDERS -f"])
        with pytest.raises(CommandError, match="packers"):
            playground.use("sale/run")
        build(playground, [STREAM, *GOOD[1:3]])
        wait(playground, lambda: playground.lab.run("consumer info ORDERS billing").json()["num_waiting"])
        assert not playground.build_panel().sale.runs


def test_a_durable_consumer_is_offered_even_if_it_can_expire():
    with playing(5) as playground:
        build(
            playground, [STREAM, "nats consumer add ORDERS brief --pull --defaults --inactive-threshold 1h"]
        )
        wait(
            playground,
            lambda: any("brief" in str(each.options) for each in get_controls(playground).values()),
        )


def test_a_change_of_source_without_a_server_removes_no_worker():
    with playing(5) as playground:
        build(playground, ["shop team packers --size 1", "kill n1"])
        assert type_in(playground, "shop team billing --read orders.new").state == "failed"
        assert get_controls(playground)["size/packers"].value == "1"
        build(playground, ["restart n1"])
        wait(playground, lambda: playground.lab.hub.clients["billing"].is_connected)
