"""Services as they are: their folders, ports, addresses, timers and accounts, with or without a scenario."""

import shlex
import textwrap

import pytest

import natslab
from natslab import CommandError, LabError
from natslab.cli import exploring
from natslab.commands.common.context import mask_credentials
from natslab.servers.process.ports import free_port
from tests.kit.sample_programs import PRELUDE, PULL, RECORD, REPEATS_WORK, command, labels, source
from tests.kit.wording import mentions

BILLING = """
js = nc.jetstream()
await js.add_stream(name="ORDERS", subjects=["orders"], max_bytes=2**33)
await js.add_stream(name="INVOICES", subjects=["invoices"])
sub = await js.pull_subscribe("orders", "billing")
while True:
    try:
        (msg,) = await sub.fetch(1, timeout=0.3)
        STEPS
    except Exception:
        pass
"""
ACK, INVOICE = "await msg.ack_sync(2)", 'await js.publish("invoices", msg.data, timeout=2)'
ORDERS = 'for n in (1, 2):\n    await nc.jetstream().publish("orders", b"order-%d" % n)\n'
HTTP = """
async def post(reader, writer):
    if await reader.read(1):
        PREPARE
        await nc.jetstream().publish("jobs", b"1")
    writer.close()
await asyncio.start_server(post, "127.0.0.1", int(os.environ["PORT"]))
"""
POST = (
    "import os, socket; s = socket.create_connection(('127.0.0.1', int(os.environ['PORT']))); "
    "s.send(b'x'); s.recv(1)"
)


@pytest.fixture
def bill(tmp_path, monkeypatch):
    """`bill(*steps, orders=ORDERS, **options)` explores a billing service without a scenario."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("natslab.tools.explorer.command_driver.SILENCE", 1.5)

    def run(*steps, orders=ORDERS, **options):
        (tmp_path / "billing.py").write_text(source(BILLING.replace("STEPS", "; ".join(steps))))
        (tmp_path / "orders.py").write_text(source(f"{orders}return"))
        options = {"workload": "python orders.py", "timeout": 40, **options}
        return natslab.explore(command="python billing.py", **options)

    return run


@pytest.mark.slow
def test_lost_message_is_named_without_a_scenario_and_the_printed_command_replays_it(bill, capsys):
    result = bill(ACK, INVOICE, only="kill after ack 1")
    assert mentions(result.failures[0].reason, "INVOICES", "order-1"), result.report()
    assert exploring.main("explore", shlex.split(result.replay_command(result.failures[0]))[2:]) == 1
    assert "order-1" in capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.parametrize("exactly_once", [False, True])
def test_repeated_message_fails_only_on_request(bill, exactly_once):
    result = bill(INVOICE, ACK, only="kill before ack 1", exactly_once=exactly_once)
    verdict = result.text().partition("\n")[0]
    assert result.exit_code == exactly_once and mentions(verdict, "INVOICES", "order-1"), result.report()
    assert result.compared == ["INVOICES"] and (exactly_once or mentions(result.text(), "database"))


@pytest.mark.slow
def test_workload_keeps_its_connection_and_subscription_during_a_restart(bill):
    waits_for_invoices = """
nc.options["allow_reconnect"] = False
echo = await nc.subscribe("echo")
await nc.jetstream().publish("orders", b"order-1")
await asyncio.sleep(1)
await nc.jetstream().publish("orders", b"order-2", timeout=30)
await nc.publish("echo")
await echo.next_msg(30)
"""
    result = bill(INVOICE, ACK, orders=waits_for_invoices, only="restart delivery orders 1")
    result.check()
    assert {"n1 is up", "publish invoices (lost)", "publish invoices"} <= set(labels(result))
    assert result.finding.diagram().split("\n\n")[1].split()[:3] == ["workload", "n1", "billing"]


@pytest.mark.slow
def test_workload_that_shares_the_programs_fixed_port_suffers_no_faults(bill):
    port = free_port()
    workload = f"NATS_URL=127.0.0.1:{port} python orders.py"
    result = bill(INVOICE, ACK, workload=workload, port=port, only="drop publish orders 1")
    assert result.not_reached, result.report()


@pytest.mark.slow
def test_exit_status_of_the_workload_judges_a_file_that_reset_empties(bill, tmp_path):
    checks = f"""{ORDERS}
while "order-2" not in open("done").read():
    await asyncio.sleep(0.05)
assert "order-1" in open("done").read(), "order-1 is not done"
"""
    result = bill(
        ACK, RECORD, orders=checks, reset="echo >> resets; : > done", cwd=".", only="kill after ack 1"
    )
    assert mentions(result.failures[0].reason, "order-1 is not done"), result.report()
    assert len((tmp_path / "resets").read_text()) == 3


@pytest.mark.slow
def test_setup_prepares_each_run_and_leaves_the_users_files_alone(bill, tmp_path):
    setup = "echo >> setups; natslab nats stream add AUDIT --subjects audit --defaults"
    steps = 'await js.publish("audit", msg.data)', RECORD, ACK
    result = bill(*steps, setup=setup, reset="echo", only="kill before ack 1")
    result.check()
    assert "AUDIT" in result.compared and len((tmp_path / "setups").read_text()) > 1
    assert not (tmp_path / "done").exists()
    assert setup in shlex.split(result.replay_command(result.finding))


@pytest.mark.slow
def test_state_that_outlives_a_run_is_not_blamed_on_a_fault(bill, tmp_path):
    seen = str(tmp_path / "seen")
    result = bill(f"os.path.exists({seen!r}) or {INVOICE}", f"open({seen!r}, 'w')", ACK)
    assert (result.exit_code, result.total) == (2, 0) and mentions(result.text(), "INVOICES", "--reset")


@pytest.mark.slow
def test_subject_whose_count_varies_leaves_the_verdict_open(bill, tmp_path):
    seen = str(tmp_path / "seen")
    once_more = f"os.path.exists({seen!r}) or {INVOICE}"
    result = bill(once_more, f"open({seen!r}, 'w')", INVOICE, ACK, only="kill after ack 1")
    assert (result.verdict, result.held, result.varying) == ("undecided", 1, ["invoices"])


@pytest.mark.slow
def test_failing_reset_and_workload_are_named_without_their_passwords(bill):
    line = "echo no route to postgres://app:hunter2secret@db; exit 3"
    for flag in ("reset", "workload"):
        result = bill(ACK, **{flag: line})
        shown = result.report() + result.finding.output + result.replay_command(result.finding)
        assert result.exit_code == 2 and mentions(result.text(), flag, "3", "no route")
        assert "hunter2secret" not in shown + mask_credentials(f"natslab explore --{flag} '{line}' -- app")


@pytest.mark.slow
@pytest.mark.parametrize("is_lazy", [False, True])
def test_workload_waits_for_an_http_port_that_opens_late(bill, tmp_path, is_lazy):
    connect = 'nc = await nats.connect(os.environ["NATS_URL"])'
    create = 'await nc.jetstream().add_stream(name="JOBS", subjects=["jobs"])'
    start = "" if is_lazy else f'{connect}\n{create}\nawait nc.subscribe("config")\nawait asyncio.sleep(1)'
    body = start + HTTP.replace("PREPARE", f"{connect}; {create}" if is_lazy else "")
    body = textwrap.indent(f"{body}await asyncio.Event().wait()", "    ")
    (tmp_path / "web.py").write_text(f"{PRELUDE}async def main():\n{body}\nasyncio.run(main())")
    natslab.explore(
        command="python web.py", workload=f'python -c "{POST}"', env={"PORT": str(free_port())},
        only="late answer jobs 1", timeout=8 if is_lazy else 40,
    ).check()  # fmt: skip


@pytest.mark.slow
def test_ready_is_retried_before_the_workload_and_after_a_restart(explore, tmp_path):
    slow_start = f"""
async def handle(msg):
    if os.path.exists(str(os.getpid())):
        {RECORD}
    await nc.publish("handled")
await nc.subscribe("news", cb=handle)
await asyncio.sleep(1)
open(str(os.getpid()), "w")
"""
    more = """
        calls = []
        async def ready(nc, folder):
            (folder / "done").read_text()
            calls.append(len(list(folder.glob("[0-9]*"))))
            return calls[-1] > len(set(calls[:-1]) - {0})
        async def workload(nc, folder):
            for item in (b"1", b"2"):
                await nc.publish("news", item)
        async def invariant(nc, folder):
            print(*sorted(set(calls)), *(folder / "done").read_text().split(), file=open("calls", "w"))
    """
    explore(slow_start, more, only="kill after publish handled 2").check()
    assert (tmp_path / "calls").read_text().split() == ["0", "1", "2", "1", "2"]


@pytest.mark.slow
def test_services_of_a_scenario_get_their_folder_and_address_and_suffer_faults(explore, tmp_path):
    (tmp_path / "front").mkdir()
    forwards = """
assert sys.argv[1] == os.environ["BROKER"] == os.environ["NATS_URL"] and os.path.exists("main.py")
async def forward(msg):
    await nc.jetstream().publish("jobs", msg.data)
await nc.subscribe("news", queue="front", cb=forward)
"""
    (tmp_path / "front" / "main.py").write_text(source(forwards))
    more = """
        env = {"BROKER": "${NATS_URL}"}
        PROGRAMS = {"front": {"command": "python main.py $NATS_URL", "cwd": "front", "env": env, "copies": 2}}
        async def workload(nc, folder):
            for item in (b"1", b"2"):
                await nc.publish("news", item)
    """
    result = explore(more=more, only="kill before publish jobs 1", timeout=60)
    assert result.verdict == "broken" and "front#" in result.finding.fault, result.report()
    assert mentions(result.notes, "front", "reset")


@pytest.mark.slow
def test_heartbeat_of_one_service_does_not_keep_a_publisher_beside_it_busy(explore, tmp_path):
    (tmp_path / "shop.py").write_text(source('await nc.publish("hello")'))
    beats = "async def beat():\n    while await asyncio.sleep(2, True):\n        await nc.publish('beat')\n"
    more = 'PROGRAMS = {"shop": {"command": "python shop.py"}}'
    explore(f"{beats}task = asyncio.create_task(beat()){REPEATS_WORK}", more, only="kill after ack 2").check()


@pytest.mark.slow
def test_cwd_and_port_are_the_programs_own_and_are_replayed(explore, tmp_path):
    port, project = free_port(), tmp_path / "project"
    project.mkdir()
    (project / "worker.py").write_text(
        source(REPEATS_WORK).replace('os.environ["NATS_URL"]', f'"127.0.0.1:{port}"')
    )
    more = """
        create = setup
        async def setup(nc, folder):
            await create(nc, folder)
            (folder / "done").write_text("")
    """
    result = explore(
        "1 / 0", more, cwd="project", port=port, env={"A": "$NATS_URL"}, only="kill before ack 2"
    )
    assert (project / "done").read_text().split() == ["1", "2", "2"]
    assert mentions(
        result.replay_command(result.failures[0]), "--cwd project", f"--port {port}", "A=$NATS_URL"
    )


@pytest.mark.slow
def test_work_on_a_timer_is_waited_for_and_struck(explore):
    timer = f"await nc.subscribe('news')\nawait asyncio.sleep(4.5){REPEATS_WORK}"
    result = explore(timer, only="drop ack 2", timeout=60)
    assert result.failures[0].reason == "done ['1', '2', '2']"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("wait", "done"),
    [
        ("await asyncio.sleep(2)", "1 2 1"),
        ("while not (await js.consumer_info('JOBS', 'w')).ack_floor.stream_seq: pass", "1 1 2"),
    ],
    ids=["pauses", "waits for the ack"],
)
def test_ack_wait_is_skipped_during_the_workload_only_if_that_waits_for_it(explore, wait, done):
    more = f"""
        import asyncio
        async def workload(nc, folder):
            js = nc.jetstream()
            await js.publish("jobs", b"1")
            {wait}
            await js.publish("jobs", b"2")
    """
    (failure,) = explore(more=more, only="drop ack 1").failures
    assert failure.skipped and failure.reason == f"done {done.split()}"


@pytest.mark.slow
def test_request_that_a_fault_makes_fail_leaves_the_verdict_to_the_invariant(explore):
    service = f"""
async def handle(msg):
    {RECORD}
    await msg.respond(b"")
await nc.subscribe("a", cb=handle)
"""
    more = """
        async def workload(nc, folder):
            for item in (b"1", b"2"):
                await nc.request("a", item, timeout=3)
    """
    held, broken = (explore(service, more, only=f"kill before reply a {n}") for n in (2, 1))
    assert held and mentions(held.notes, "TimeoutError")
    assert mentions(broken.failures[0].reason, "['1']", "TimeoutError")


@pytest.mark.slow
def test_lab_from_files_has_the_users_accounts_and_permissions(explore, tmp_path):
    (tmp_path / "nats.conf").write_text("""
        jetstream {}
        accounts {
          OTHER { jetstream: enabled, users: [{user: app, password: unrelated-secret}] }
          SHOP { jetstream: enabled, users: [{user: billing, password: billing-secret, permissions: {
            publish: ["$JS.API.CONSUMER.MSG.NEXT.>", "$JS.ACK.>"], subscribe: ["_INBOX.>"]
          }}] }
        }""")
    program = f'{PULL}    {RECORD}\n    await nc.publish("audit")\n    await msg.ack()'
    result = explore(program, files="nats.conf", user="billing", only="kill before ack 1")
    assert result.verdict == "broken" and result.failures[0].skipped, result.report()
    assert mentions(result.notes, "audit") and "billing-secret" not in result.report() + result.finding.output
    assert mentions(result.replay_command(result.finding), "--from nats.conf", "--user billing")
    with pytest.raises(LabError, match="billing"):
        explore(files="nats.conf", user="biling")


@pytest.mark.slow
@pytest.mark.parametrize("servers", [1, 3])
def test_report_says_if_the_files_overrule_the_scenarios_servers(explore, tmp_path, servers):
    (tmp_path / "nats.conf").write_text("jetstream {}")
    more = f"SERVERS = {servers}\nasync def setup(nc, folder): assert False"
    assert mentions(explore(more=more, files="nats.conf").notes, "SERVERS") == (servers == 3)


@pytest.mark.slow
def test_diagram_shows_only_the_named_message_even_if_its_id_is_deep_in_a_programs_payload(explore):
    program = f"""{PULL}    await nc.publish("charge", b"x" * 1000 + b" job-%b-f00d" % msg.data)
    {RECORD}
    await msg.ack()"""
    more = """
        async def invariant(nc, folder):
            assert (folder / "done").read_text().split().count("2") == 1, "job-2-f00d was charged twice"
    """
    diagram = explore(program, more, only="kill before ack 2").finding.diagram()
    assert (
        diagram.count("job-2-f00d") >= 2 and "JOBS #2, attempt 2" in diagram and "JOBS #1" not in diagram
    ), diagram


@pytest.mark.slow
def test_output_of_a_program_that_does_not_start_is_shown(explore, capsys):
    explore("print('the real cause')\nprint('startup failed')\nsys.exit(1)", write_only=True)
    assert exploring.main("explore", ["scenario.py", "--", "python", "worker.py"]) == 2
    assert "the real cause" in capsys.readouterr().err


def test_program_add_puts_its_address_into_variables_and_arguments(nats_lab):
    argv = [*command("print(sys.argv[1], os.environ['A'], os.environ['B'])\nreturn"), "--server=$NATS_URL"]
    program = nats_lab.program("shop", argv, env={"A": "$NATS_URL", "B": "token=1234 $NATS_URL $NATS_URLS"})
    assert program.wait() == 0
    assert program.log().split() == [f"--server={program.url}", program.url, "<$B>"]


@pytest.mark.parametrize(
    ("line", "fact"),
    [
        ("-- python worker.py", "--workload"),
        ("scenario.py --workload true -- python worker.py", "both"),
        ("--workload true", "command"),
        ("--workload ' ' -- python worker.py", "--workload"),
        ("scenario.py --exactly-once -- python worker.py", "--workload"),
        ("scenario.py --reset true --jobs 2 -- python worker.py", "--jobs"),
        ("scenario.py --user ann -- python worker.py", "--from"),
        ("scenario.py --from a.conf --servers 3 -- python worker.py", "--servers"),
        ("scenario.py --from missing.conf -- python worker.py", "missing.conf"),
        ("scenario.py --cwd missing -- python worker.py", "missing"),
        ("--workload true --faults leader -- python worker.py", "--servers"),
    ],
)
def test_contradictory_options_are_refused(explore, capsys, line, fact):
    explore(write_only=True)
    assert exploring.main("explore", shlex.split(line)) == 2
    assert fact in capsys.readouterr().err


@pytest.mark.parametrize(
    ("more", "fact"),
    [
        ("PROGRAMS = ['python a.py']", "PROGRAMS"),
        ("PROGRAMS = {'a': 'python a.py'}", "command"),
        ("PROGRAMS = {'a': {'command': 'true', 'copys': 2}}", "copies"),
        ("PROGRAMS = {'a': {'command': 'true', 'env': ['A=1']}}", "env"),
        ("PROGRAMS = {'a': {'command': 'true', 'cwd': 3}}", "cwd"),
        ("PROGRAMS = {'a': {'command': 'no-such-command'}}", "no-such-command"),
        ("PROGRAMS = {'worker': {'command': 'true'}}", "worker"),
        ("def ready(nc, folder): pass", "async"),
    ],
)
def test_invalid_programs_are_refused(explore, more, fact):
    with pytest.raises(CommandError) as error:
        explore(more=more)
    assert fact in str(error.value)


def test_missing_workload_is_named_if_python_is_not_on_the_path(capsys, monkeypatch, tmp_path):
    monkeypatch.setenv("PATH", str(tmp_path))
    assert exploring.main("explore", ["--", "python", "worker.py"]) == 2
    assert "--workload" in capsys.readouterr().err


@pytest.mark.slow
def test_workload_command_does_not_meet_lame_duck_mode(bill):
    orders = f"{ORDERS.replace('% n)', '% n, timeout=30)')}    await asyncio.sleep(0.6)\n"
    bill(INVOICE, ACK, orders=orders, only="lame-duck delivery orders 1").check()
