"""The pinned clients behave as lesson 37's table of further differences says.

The lesson itself runs the rows of its first table. The column of NATS.Net is not run.
"""

import re
import time

import nats
import nbformat
import pytest

from natslab.course.lessons.lessons import shipped
from tests.kit.probing import (
    SOURCES,
    probe,  # noqa: F401
)
from tests.kit.waiting import TIMEOUT

# ruff: noqa: F811  (the fixture)

pytestmark = [pytest.mark.lab(fresh=True, watch=False), pytest.mark.timeout(1200)]  # the first one builds

#: What counts as no limit: more than any client's limit, by far for the attempts.
MANY_ATTEMPTS, MANY_MESSAGES = 600, 600_000
#: Seconds. A client that waits for heartbeats needs at least twice as long to miss one.
MARGIN = 7.5


def read_table():
    """Return the lesson's cells by row and library, without emphasis."""
    (lesson,) = shipped().glob("37-*.ipynb")
    (cell,) = (cell for cell in nbformat.read(lesson, as_version=4).cells if cell.id == "37-differ-more")
    lines = [line.replace("*", "") for line in cell.source.splitlines() if line.startswith("|")]
    (_, *libraries), _, *rows = ([text.strip() for text in line.split("|")[1:-1]] for line in lines)
    return {name: dict(zip(libraries, cells, strict=True)) for name, *cells in rows}


def read_numbers(text):
    return [float(number.replace(",", "")) for number in re.findall(r"\d[\d,.]*", text)]


def check_reconnect_attempts(probe, expected):
    """The probe only shortens the pause between attempts."""
    probe.start("reconnect")
    probe.read_result()
    probe.relay.drop(reject=True)
    probe.wait_until(lambda: probe.program.exit_code is not None or probe.relay.rejected > MANY_ATTEMPTS)
    assert expected == ("no limit" if probe.program.exit_code is None else str(probe.relay.rejected))


def check_first_connect(probe, expected):
    probe.start("first_connect", listen=False)
    probe.wait_until(probe.program.log)  # a client that retries logs each failure
    probe.relay.listen()
    assert expected == {"connected": "retries", "error": "error"}[probe.read_result()]


def check_url_login(probe, expected):
    probe.start("url_login")
    login = probe.wait_until(probe.relay.list_logins)[0]
    outcomes = {("ann", "secret"): "used", (None, None): "ignored"}
    assert expected == outcomes[login.get("user"), login.get("pass")]


def check_pending_messages(probe, expected):
    async def flood():
        async with await nats.connect(probe.lab.url) as nc:
            for _ in range(MANY_MESSAGES // 10_000):
                for _ in range(10_000):
                    await nc.publish("flood")
                await nc.request("sync", timeout=TIMEOUT)  # so that only the client drops messages
            await nc.request("sync", b"count", timeout=TIMEOUT)

    probe.start("pending")
    probe.wait_until(lambda: probe.lab.server("n1").report("subsz", subscriptions=True, test="sync")["total"])
    probe.lab.run_coroutine(flood())
    assert read_numbers(probe.read_result()) == (
        [MANY_MESSAGES] if expected == "no limit" else read_numbers(expected)
    )


def check_request_timeout(probe, expected):
    probe.start("request_timeout")
    if expected.endswith(" s"):
        probe.check_timeout(*read_numbers(expected))
    else:
        assert expected == probe.read_result()  # from the call's signature


def check_drain(probe, expected):
    probe.start("drain")
    assert expected == probe.read_result()


def check_automatic_acks(probe, expected):
    """The probe reads each consumer that it names in another way, and acknowledges nothing itself."""
    for name in "push", "older", "asked":
        probe.lab.run(f"js consumer add JOBS {name} --target to.{name} --ack explicit --wait 1h --defaults")
    probe.start("auto_ack")
    probe.wait_until(probe.list_pulls)  # nats.java can drop a message that comes before `subscribe` returns
    probe.lab.run("pub jobs x -J --count 2")
    names = probe.finish()
    assert {"pull", "push"} <= {*names}
    assert all(probe.query(f"CONSUMER.INFO.JOBS.{name}")["delivered"]["stream_seq"] == 2 for name in names)
    acked = [name for name in names if probe.relay.list_payloads(f"$JS.ACK.JOBS.{name}.")]
    outcomes = {
        "never": [],
        "push callbacks": ["push"],
        "older API's callbacks": ["older"],
        "push, if you ask": ["asked"],
    }
    assert outcomes[expected] == acked


def check_ack_wait(probe, expected):
    probe.start("ack_wait")
    if results := probe.finish():
        assert [expected] == results  # from the field's type
    else:
        nanoseconds = probe.query("CONSUMER.INFO.JOBS.number")["config"]["ack_wait"]
        assert expected == {1: "ns", 10**6: "ms", 10**9: "s"}[nanoseconds / 5000]


def check_pull_after_crash(probe, expected):
    """Closing the connection is not enough: the server may keep the pull until the client is back."""
    probe.start("consume")
    probe.wait_until(lambda: probe.list_pulls() or probe.list_results())
    if results := probe.list_results():
        assert [expected] == results
        return
    probe.lab.server("n1").kill()
    crashed = time.monotonic()
    probe.lab.server("n1").start()
    probe.wait_until(lambda: probe.relay.list_logins()[1])
    reconnected = time.monotonic()
    probe.wait_until(lambda: probe.list_pulls(since=1), timeout=180)
    if expected == "at once":
        assert time.monotonic() - reconnected < MARGIN
    else:
        earliest, latest = read_numbers(expected)
        assert earliest - MARGIN < time.monotonic() - crashed < latest + MARGIN


CHECKS = {
    "the first connect fails": check_first_connect,
    "a login in the URL": check_url_login,
    "reconnect attempts": check_reconnect_attempts,
    "timeout of a request": check_request_timeout,
    "unread messages kept": check_pending_messages,
    "drain waits for a handler": check_drain,
    "automatic acks": check_automatic_acks,
    "a plain number as ack wait": check_ack_wait,
    "`consume` resumes after a server crash": check_pull_after_crash,
}


def test_every_row_has_a_check():
    table = read_table()
    assert [*table] == [*CHECKS]
    assert all([*cells] == [*SOURCES, "NATS.Net"] for cells in table.values())


@pytest.mark.soak
@pytest.mark.parametrize("library", SOURCES)
@pytest.mark.parametrize("row", CHECKS)
def test_a_client_behaves_as_the_table_says(probe, library, row):
    CHECKS[row](probe, read_table()[row][library])
