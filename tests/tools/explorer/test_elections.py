"""A cluster's reports can be wrong just after a server has failed, and must not decide a run."""

import msgspec
import pytest

from natslab.loop import run
from natslab.servers.programs.messages import Fault, Step, Struck
from natslab.tools.explorer import consumers as consumers_module
from natslab.tools.explorer.consumers import Consumers
from natslab.tools.explorer.jetstream import request_api
from natslab.tools.explorer.scenario_driver import ScenarioDriver
from natslab.tools.explorer.tracker import Tracker
from tests.kit.sample_programs import PULL, RECORD
from tests.kit.waiting import wait_until

WITH_LOG = 'await nc.jetstream().add_stream(name="LOG", subjects=["log"])'


@pytest.mark.natslab(servers=3)
@pytest.mark.parametrize("cluster", [{}, {"cluster": {"name": "lab"}}], ids=["starting", "leaderless"])
def test_consumer_info_from_a_server_that_is_not_the_leader_is_not_trusted(nats_lab, monkeypatch, cluster):
    async def respond_as_restarted_server(client, operation):
        """Return the real info with the zero counters that a server has before it joins the group."""
        info = await request_api(client, operation)
        del info["cluster"]
        return {**info, "num_pending": 0, **cluster}

    nats_lab.run("stream add JOBS --subjects jobs --replicas 3 --defaults")
    nats_lab.run("pub jobs 1 -J")
    nats_lab.run("consumer add JOBS billing --pull --defaults")
    tracker = Tracker()
    tracker.add(Step(0, "worker", 1, "pull", reference="JOBS.billing"))
    client = nats_lab.run_coroutine(nats_lab.client("worker"))
    consumers = Consumers([client], tracker, skip=True, guess=False, handling=0)
    wait_until(lambda: run(consumers.describe_work()) and consumers.waiting)

    monkeypatch.setattr(consumers_module, "request_api", respond_as_restarted_server)
    assert "billing" in run(consumers.describe_work())
    assert consumers.infos["JOBS", "billing"]["num_pending"] == 1


@pytest.mark.slow
def test_work_that_shows_up_after_the_run_seemed_quiet_is_waited_for(explore, monkeypatch):
    failures, describe_work, check = [], Consumers.describe_work, ScenarioDriver.check

    async def hide_work_until_a_failure(self, **options):
        return "" if self._tracker.struck and not failures else await describe_work(self, **options)

    async def record_failure(self):
        if (failure := await check(self)) and self._tracker.struck:
            failures.append(failure)
        return failure

    monkeypatch.setattr(Consumers, "describe_work", hide_work_until_a_failure)
    monkeypatch.setattr(ScenarioDriver, "check", record_failure)
    # The process dies while it waits for the reply, so it has not recorded the job.
    body = ['await nc.jetstream().publish("log")', RECORD, "await msg.ack()"]
    program = PULL + "".join(f"    {line}\n" for line in body)
    explore(WITH_LOG + program, only="kill before publish log 2").check()
    assert failures, "the invariant was never called too early"


@pytest.mark.parametrize("action", ["kill leader", "partition", "restart", "shutdown", "lame-duck"])
def test_failed_check_is_retried_while_a_server_rejoins(action):
    tracker, struck = Tracker(), Struck(Fault(action, "ack", "", 1), Step(0, "worker", 1, "ack"), "n1")
    tracker.add(struck)
    tracker.add(msgspec.structs.replace(struck, ended=True))
    assert tracker.may_retry


@pytest.mark.slow
def test_scenario_sees_the_number_of_servers_that_replaces_its_own(explore):
    scenario = """
        SERVERS = 1

        async def invariant(nc, folder):
            assert (await nc.jetstream().stream_info("JOBS")).config.num_replicas == 3
    """
    explore(more=scenario, servers=3, only="kill before ack 1").check()


@pytest.mark.slow
def test_invariant_that_meets_an_election_is_called_again(explore):
    scenario = """
        import asyncio
        from nats.js.errors import ServiceUnavailableError

        calls = []

        async def invariant(nc, folder):
            calls.append(asyncio.get_running_loop().time())
            is_redelivered = (await nc.jetstream().consumer_info("JOBS", "w")).delivered.consumer_seq > 2
            if is_redelivered and calls[-1] - calls[0] < 3:  # longer than other failures are retried
                raise ServiceUnavailableError(code=503, err_code=10008)
    """
    explore(more=scenario, servers=3, only="kill before ack 2").check()
