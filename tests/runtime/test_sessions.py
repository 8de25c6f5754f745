"""Labs of different sessions share nothing, and a `with` block stops only the lab that it started."""

import contextlib
import dataclasses
import inspect
from concurrent.futures import ThreadPoolExecutor

import pytest

import natslab
from natslab import CommandError, Lab, LabError, NoResponders, Session, Timeout
from natslab.commands.common.context import Context
from natslab.course.practice_systems.shop import Shop
from natslab.runtime.session import DEFAULT_SESSION, current_session
from natslab.servers.config.topology import LabOptions, Topology
from natslab.servers.process.ports import free_port
from tests.kit.streams import go


@pytest.fixture
def labs():
    with Lab.start(name="east") as east, Lab.start(name="west") as west:
        yield east, west


def published_subjects(lab):
    lab.settle()
    events = lab.tape.between(lab.tape.first, lab.tape.head)
    return {event.subject for event in events if isinstance(event, natslab.events.Pub)}


@pytest.mark.slow
def test_two_labs_run_commands_at_the_same_time(labs):
    def exchange(lab):
        job = lab.run("sub 'orders.>'")
        for number in range(20):
            lab.run(f"pub orders.{lab.name} {number}")
        return job.wait(30, count=20)

    with ThreadPoolExecutor() as pool:
        jobs = list(pool.map(exchange, labs))
    for lab, job in zip(labs, jobs, strict=True):
        own = f"orders.{lab.name}"
        assert job.subjects == {own: 20}
        assert (lab.jobs, job.name) == ({1: job}, "sub1")
        assert published_subjects(lab) == {own}
        assert lab.run("natslab view routing") is lab.view("routing")
        assert lab.view("routing").state.last.subject == own


@pytest.mark.slow
def test_a_waiting_command_does_not_hold_up_another_lab(labs, wait_for):
    east, west = labs
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(east.run, "sub go --count 1 --wait 60s")
        wait_for(lambda: east.jobs)
        west.run("pub go west")
        assert not waiting.done()
        east.run("pub go east")
        assert [message.data for message in waiting.result(30).messages] == [b"east"]


@pytest.mark.slow
def test_stopping_one_lab_leaves_the_other_intact(labs, alive, wait_for):
    east, west = labs
    jobs = [lab.run("reply ping pong") for lab in labs]
    pid = east.server("n1").pid
    east.down()
    assert (east.running, west.running, alive(pid)) == (False, True, False)
    wait_for(lambda: jobs[0].ended)
    assert not jobs[1].ended
    assert west.run("request ping ''").data == b"pong"
    with pytest.raises(LabError, match="east"):
        east.run("rtt")


@pytest.mark.slow
def test_independent_lab_is_separate_from_the_kernels_lab():
    with Lab.start() as independent:
        with pytest.raises(LabError):
            natslab.current()
        independent.run("reply ping pong")
        with Lab.up() as kernel_lab:
            assert natslab.current() is kernel_lab is not independent
            with pytest.raises(NoResponders):
                go("request ping ''")
            independent.run("natslab kill n1")
            assert [lab.server("n1").state for lab in (independent, kernel_lab)] == ["down", "up"]
        assert independent.running


@pytest.mark.slow
def test_background_jobs_stay_with_their_lab(labs, wait_for):
    east, _ = labs
    east.run("stream add ORDERS --subjects orders --defaults")
    watch = east.run("server report jetstream --watch 1")
    wait_for(lambda: watch.count >= 2 or watch.trouble)
    assert not watch.trouble
    east.run("pub quiet early")
    east.settle()
    with pytest.raises(Timeout, match="after"):  # only the tape of its own lab shows that it came too late
        east.run("sub quiet").wait(0.5, count=1)


@pytest.mark.slow
def test_buttons_act_on_the_lab_of_their_view(labs):
    east, west = labs
    with ThreadPoolExecutor() as pool:  # as a click arrives: in a thread that has no session
        pool.submit(east.view("topology")._act, "natslab freeze n1").result()
    assert [lab.server("n1").state for lab in (east, west)] == ["frozen", "up"]


@pytest.mark.slow
def test_run_goes_to_its_lab_while_another_nats_is_selected():
    with Lab.start() as external, Lab.up() as lab:
        external.run("reply who external")
        lab.run("reply who lab")
        with natslab.attach(external.url):
            assert lab.run("request who ''").data == b"lab"
            assert go("request who '' -f").data == b"external"


@pytest.mark.slow
def test_run_takes_a_body_and_evaluates_no_python(labs):
    east, _ = labs
    job = east.run("sub news")
    east.run("pub news", "two\nlines")
    east.run("pub news '{=1+1}'")
    assert [message.data for message in job.wait(30, count=2).messages] == [b"two\nlines", b"{=1+1}"]
    with pytest.raises(CommandError):
        east.run("pbu news")


@pytest.mark.slow
def test_stopping_an_independent_lab_detaches_what_it_attached(labs):
    east, west = labs
    east.run(f"natslab attach {west.url}")
    attached = east.session.attached
    assert DEFAULT_SESSION.attached is None
    east.down()
    assert attached.tape.over


@pytest.mark.slow
def test_predictions_belong_to_their_session(labs):
    east, west = labs
    east.run("natslab predict copies", "How many?\n- 1\n- 5")
    with pytest.raises(CommandError, match="copies"):
        west.run("natslab answer copies 5")
    assert east.run("natslab answer copies 5")


@pytest.mark.slow
def test_activated_session_owns_a_lab_of_any_topology():
    with Session().activate() as session:
        lab = Lab.leafnodes("hub", ["edge"])
    with lab:
        assert (session.lab, current_session().lab) == (lab, None)
        assert [server["name"] for server in lab.run("natslab status").json()["servers"]] == ["hub", "edge"]


@pytest.mark.slow
def test_an_inner_with_block_leaves_the_outer_lab_running():
    with Lab.up() as outer:
        with Lab.up() as inner:
            assert inner is outer
        with outer:
            pass
        assert outer.running and outer.run("rtt 1")
    assert not outer.running


@pytest.mark.slow
def test_with_block_does_not_stop_an_existing_lab():
    lab = Lab.up(max_payload=1024)
    try:
        for same in ({}, {"max_payload": 1024}):
            with Lab.up(**same) as again:
                assert again is lab
        assert lab.running
        for other in ({"max_payload": 2048}, {"servers": 1}, {"name": "other"}):
            with pytest.raises(LabError):
                Lab.up(**other)
    finally:
        lab.down()


@pytest.mark.slow
def test_an_exit_stack_stops_a_lab_that_was_pushed():
    with contextlib.ExitStack() as stack:
        lab = stack.push(Lab.start())
    assert not lab.running


@pytest.mark.slow
def test_start_passes_every_option_on(tmp_path):
    options = list(inspect.signature(Lab.start).parameters)
    assert options == list(inspect.signature(Lab.up).parameters)
    assert all(f"\n{name}: " in inspect.getdoc(Lab.up) for name in options)
    internal = {"names", "clusters", "hubs", "storage"}  # only `Lab.temporary` sets the storage
    fields = {field.name for field in dataclasses.fields(Topology)} - internal
    assert fields == {"wires", *LabOptions.__annotations__} <= set(options)

    given = {
        "store": tmp_path, "port": free_port(), "wires": False, "max_payload": 4096, "http": True,
        "auth": "users", "tls": True, "mutual": True, "tls_first": True, "websocket": True,
        "origins": ("http://localhost:8888",), "mqtt": True, "version": natslab.server_version(),
    }  # fmt: skip
    with Lab.start(name="all", watch=False, clustered=True, mappings={"a": "b"}, **given) as lab:
        topology = lab.fleet.topology
        assert {name: getattr(topology, name) for name in given} == given
        assert (lab.name, lab.watched, list(topology.clusters), list(topology.mappings)) == (
            "all", False, ["C1"], ["a"],
        )  # fmt: skip


def test_an_unknown_option_starts_nothing():
    with pytest.raises(TypeError, match="'server'"):
        Lab.up(server=3)
    with pytest.raises(TypeError, match=r"'tsl'.* tls"):
        Lab.leafnodes(tsl=True)
    with pytest.raises(TypeError, match=r"'servers'(?!.* servers)"):
        Lab.supercluster({"EAST": 1, "WEST": 1}, servers=3)
    assert DEFAULT_SESSION.lab is None


@pytest.mark.slow
def test_clear_names_agree_with_the_released_ones(labs):
    east, west = labs
    assert (east.do, east.look) == (east.run_coroutine, east.refresh)
    with pytest.raises(CommandError) as raised:
        east.server("n9")
    assert "n9" in raised.value.message == raised.value.what
    with natslab.attach(west.url) as attached:
        overview = attached.refresh()
        assert attached.look == attached.refresh and overview.problems == overview.troubles


@pytest.mark.slow
def test_a_with_block_stops_an_independent_lab_whatever_ran_on_it():
    lab = Lab.start()
    lab.run("natslab up")
    with lab:
        with lab:
            pass
        assert lab.running
    assert not lab.running


@pytest.mark.slow
def test_a_reply_handler_runs_in_the_session_of_its_lab(labs):
    for lab in labs:
        lab.run("reply who", "import natslab\ndef handle(msg): return natslab.current().name")
    assert [lab.run("request who ''").data for lab in labs] == [b"east", b"west"]


@pytest.mark.slow
def test_a_stopped_lab_starts_no_server():
    with Lab.start(clustered=True) as lab:
        server = lab.server("n1")
    for start in (
        server.start,
        server.restart,
        server.upgrade,
        lab.add,
        lambda: lab.configure("debug: true"),
    ):
        with pytest.raises(LabError, match="stopped"):
            start()
    assert [server.state for server in lab.servers.values()] == ["down"]


@pytest.mark.slow
def test_a_shop_replaces_only_the_shop_of_its_session():
    with contextlib.closing(Shop()) as first, Session().activate(), contextlib.closing(Shop()):
        assert go(f"account info --server {first.url('app')}")


@pytest.mark.slow
def test_up_selects_the_running_lab_again():
    with Lab.start() as external, Lab.up() as lab, natslab.attach(external.url) as attached:
        assert lab.session.target() is attached
        assert Lab.up() is lab.session.target() is lab


@pytest.mark.slow
def test_a_task_that_a_command_spawns_keeps_its_session(labs):
    east, _ = labs
    with east.session.activate():
        context = Context("nats rtt", "nats rtt", {}, None)

    async def session_of_task():
        return current_session()

    async def spawn():
        return await context.spawn(session_of_task())

    assert east.run_coroutine(spawn()) is east.session
