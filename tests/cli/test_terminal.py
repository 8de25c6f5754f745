"""`natslab nats` in a terminal: pipes, binary data, exit codes and hints."""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from importlib.metadata import version
from pathlib import Path
from typing import Any

import pytest

from natslab import Lab, current
from natslab.commands import parse

pytestmark = pytest.mark.slow

Nats = Callable[..., "subprocess.CompletedProcess[bytes]"]
Live = Callable[..., "subprocess.Popen[bytes]"]


NATSLAB = [str(Path(sys.executable).with_name("natslab")), "nats"]


@pytest.fixture(scope="module")
def env() -> Iterator[dict[str, str]]:
    """Start a lab, and yield an environment whose NATS_URL points to it."""
    with Lab.up() as lab:
        parse("stream add ORDERS --subjects orders.> --defaults").run()
        yield {**os.environ, "NATS_URL": lab.url}


@pytest.fixture
def nats(env: dict[str, str]) -> Nats:
    """A function that runs `natslab nats` with the given arguments and returns the completed process."""

    def run(
        *words: str, stdin: bytes = b"", program: list[str] = NATSLAB, stdout: Any = subprocess.PIPE
    ) -> subprocess.CompletedProcess[bytes]:
        return subprocess.run([*program, *words], input=stdin, stdout=stdout, stderr=subprocess.PIPE, env=env)

    return run


@pytest.fixture
def live(env: dict[str, str]) -> Iterator[Live]:
    """A function that starts `natslab nats sub`, and returns the process once the server has the
    subscription.
    """
    begun = []

    def begin(subject: str, *flags: str) -> subprocess.Popen[bytes]:
        process = subprocess.Popen(
            [*NATSLAB, "sub", subject, *flags], stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=env
        )
        begun.append(process)
        while subject not in subscriptions():
            assert process.poll() is None
            time.sleep(0.02)
        return process

    yield begin
    for process in begun:
        process.kill()
        process.communicate()


def subscriptions() -> set[str]:
    connections = current().server("n1").report("connz", acc="A", subscriptions=True)["connections"]
    return {subject for c in connections for subject in c.get("subscriptions_list", ())}


def test_piped_payload_is_sent_byte_for_byte(nats: Nats) -> None:
    sent = b"\x00\xff\xfe half \xed\xa0\x80"
    assert nats("pub", "orders.bytes", "--no-templates", stdin=sent).returncode == 0
    assert parse("stream get ORDERS --last-for orders.bytes").run().data == sent
    heard = nats("sub", "--stream", "ORDERS", "orders.bytes", "--all", "--count", "1", "--raw")
    assert heard.stdout == sent + b"\n"


def test_payload_argument_overrides_stdin(nats: Nats) -> None:
    nats("pub", "orders.line", "said", stdin=b"piped")
    assert parse("stream get ORDERS --last-for orders.line").run().data == b"said"


@pytest.mark.parametrize("end", [b"\n", b"\r\n"])
def test_send_on_newline_publishes_each_line_at_once(live: Live, env: dict[str, str], end: bytes) -> None:
    listener = live("tail", "--raw", "--count", "3")
    words = ["pub", "tail", "--send-on=newline", "-q"]
    with subprocess.Popen([*NATSLAB, *words], stdin=subprocess.PIPE, env=env) as publisher:
        assert publisher.stdin is not None and listener.stdout is not None
        publisher.stdin.write(b"one" + end)
        publisher.stdin.flush()
        assert listener.stdout.readline() == b"one\n"
        publisher.stdin.write(b"two" + end + b"three")
    assert (listener.stdout.read(), publisher.returncode) == (b"two\nthree\n", 0)


def test_sub_prints_every_stream_message(nats: Nats) -> None:
    parse("pub orders.many {{Count}} --count 5000").run()
    printed = nats("sub", "--stream", "ORDERS", "orders.many", "--all", "--count", "5000", "--raw").stdout
    assert [int(n) for n in printed.split()] == list(range(1, 5001))


def test_slow_pipe_loses_no_messages(live: Live) -> None:
    count = 60_000  # more than it buffers before it blocks on the pipe
    listener = live("fast", "--raw", "--count", str(count))
    parse(f"pub fast {{{{Count}}}} --count {count}").run()
    out, error = listener.communicate()
    assert (listener.returncode, error) == (0, b"")
    assert [int(n) for n in out.split()] == list(range(1, count + 1))


def test_sub_prints_messages_as_they_arrive(live: Live) -> None:
    listener = live("slow", "--raw", "--wait", "60s")
    parse("pub slow hello").run()
    assert listener.stdout is not None and listener.stdout.readline() == b"hello\n"
    listener.send_signal(signal.SIGINT)
    assert (listener.communicate(), listener.returncode) == ((b"", b""), 130)


def test_ctrl_c_before_a_coroutine_starts_prints_no_warning() -> None:
    program = """
import asyncio, signal
from natslab.cli import nats_command

def interrupted(words):
    [asyncio.sleep(0), signal.raise_signal(signal.SIGINT)]

nats_command.run_words = interrupted
nats_command.main([])
"""
    result = subprocess.run([sys.executable, "-c", program], capture_output=True)
    assert (result.returncode, result.stderr) == (130, b"")


def test_sub_survives_a_server_restart(live: Live, snapshot) -> None:
    listener = live("again", "--raw", "--count", "1")
    current().server("n1").restart()
    assert listener.stdout is not None and listener.stderr is not None
    # Wait for both notices, disconnected and reconnected: an earlier message would end the program before it
    # prints the second.
    error = listener.stderr.readline() + listener.stderr.readline()
    parse("pub again hello").run()
    assert (listener.stdout.read(), listener.stderr.read()) == (b"hello\n", b"")
    assert error.decode() == snapshot


def test_connect_reports_the_nats_py_version(live: Live) -> None:
    live("versions")
    report = current().server("n1").report("connz", acc="A", subscriptions=True)["connections"]
    found = [c["version"] for c in report if "versions" in c.get("subscriptions_list", ())]
    assert found == [version("nats-py")]


def test_closed_stdout_exits_with_sigpipe_status(live: Live) -> None:
    listener = live("much")
    assert listener.stdout is not None and listener.stderr is not None
    listener.stdout.close()
    parse("pub much hello").run()
    assert (listener.stderr.read(), listener.wait()) == (b"", 128 + signal.SIGPIPE)


@pytest.mark.skipif(not Path("/dev/full").exists(), reason="Linux has a device that is always full")
def test_full_disk_exits_with_an_error(nats: Nats) -> None:
    with open("/dev/full", "wb") as full:
        done = nats("stream", "ls", stdout=full)
    assert (done.returncode, done.stderr) == (1, b"The output cannot be written: No space left on device.\n")


def test_notes_and_traces_go_to_stderr(nats: Nats) -> None:
    done = nats("pub", "orders.note", "{id:1}", "--trace")
    assert done.stdout == b"Published 6 bytes to orders.note\n"
    assert done.stderr.startswith(b"Note: {id:1} was sent. Wrap JSON in single quotes")
    done = nats("stream", "ls", "-n", "--trace")
    assert done.stdout == b"ORDERS\n" and done.stderr.startswith(b">>> $JS.API.STREAM.LIST")


def test_dump_to_stdout_is_nul_separated(live: Live) -> None:
    listener = live("dumped", "--dump=-", "--count", "2")
    parse("pub dumped {{Count}} --count 2").run()
    out, _ = listener.communicate()
    assert [json.loads(one)["Data"] for one in out.split(b"\0")[:-1]] == ["MQ==", "Mg=="]


@pytest.mark.parametrize(
    ("line", "found"),
    [
        ("natslab nats subscr", ["subscribe"]),
        ("natslab nats pub x --send-on = n", ["newline"]),  # as bash splits it
        ("natslab nats stream info O", ["ORDERS"]),
        ("natslab nats -s {url} consumer info ORDERS ", ["shop"]),
    ],
)
def test_bash_completes_commands_values_and_names(env: dict[str, str], line: str, found: list[str]) -> None:
    parse("consumer add ORDERS shop --pull --defaults").run()
    words = line.format(url=env["NATS_URL"].replace(":", " : ").replace("@", " @ ")).split(" ")
    asked = {"_NATSLAB_COMPLETE": "bash_complete", "COMP_WORDS": "\n".join(words)}
    asked |= {"COMP_CWORD": str(len(words) - 1), "NATS_TIMEOUT": "30s"}
    done = subprocess.run(NATSLAB[:1], capture_output=True, text=True, env={**env, **asked})
    assert [one.partition(",")[2] for one in done.stdout.split()] == found, done.stderr


def test_completion_waits_for_a_slow_server_as_long_as_nats_timeout(env):
    request = {"_NATSLAB_COMPLETE": "bash_complete", "COMP_WORDS": "natslab nats stream info O"}
    request |= {"COMP_CWORD": "4", "NATS_TIMEOUT": "30s"}
    server = current().server("n1")
    server.freeze()
    with subprocess.Popen(NATSLAB[:1], stdout=subprocess.PIPE, text=True, env=env | request) as shell:
        try:
            with pytest.raises(subprocess.TimeoutExpired):
                shell.wait(2)
        finally:
            server.thaw()
        assert "ORDERS" in shell.stdout.read()


@pytest.mark.parametrize("shell", ["zsh", "fish"])
@pytest.mark.parametrize("word", ["--storage=memory", "--payload=order.json"])
def test_flag_value_is_completed_after_equals_sign(
    env: dict[str, str], tmp_path: Path, shell: str, word: str
) -> None:
    (tmp_path / "order.json").touch()
    words = [*"natslab nats bench js pub sync a".split(), word[:-3]]
    asked = {"_NATSLAB_COMPLETE": f"{shell}_complete", "COMP_WORDS": " ".join(words)}
    asked["COMP_CWORD"] = words[-1] if shell == "fish" else str(len(words) - 1)
    assert word in subprocess.check_output(NATSLAB[:1], text=True, env={**env, **asked}, cwd=tmp_path)


def test_hints_use_terminal_syntax(nats: Nats) -> None:
    done = nats("kv", "get", "NOTHING", "key")
    assert done.returncode == 1
    assert b"natslab nats" in done.stderr
    assert b"%" not in done.stderr


@pytest.mark.parametrize(("limit", "status"), [("0", 0), ("100000", 2)])
def test_server_check_uses_nagios_exit_codes(nats: Nats, limit: str, status: int) -> None:
    done = nats("server", "check", "stream", "--stream", "ORDERS", "--msgs-critical", limit)
    assert done.returncode == status, done.stdout


def test_consumer_next_without_a_message_fails(nats: Nats) -> None:
    parse("consumer add ORDERS nobody --pull --filter orders.none --defaults").run()
    assert nats("consumer", "next", "ORDERS", "nobody", "--timeout", "200ms").returncode == 1


def test_json_output_has_the_expected_shape(nats: Nats) -> None:
    parse("pub orders.json one -J").run()

    def read(*words: str) -> object:
        return json.loads(nats(*words, "--json").stdout)

    assert read("stream", "ls") == ["ORDERS"]
    assert read("stream", "subjects", "ORDERS", "orders.json") == {"orders.json": 1}
    assert read("stream", "get", "ORDERS", "--last-for", "orders.json")["data"] == "b25l"  # type: ignore[index]
    assert read("stream", "report")[0]["config"]["name"] == "ORDERS"  # type: ignore[index]


def test_an_empty_list_of_names_prints_nothing(nats: Nats) -> None:
    def list_names(*lines: str) -> list[tuple[int, bytes]]:
        return [(done.returncode, done.stdout) for done in (nats(*line.split(), "--names") for line in lines)]

    assert (
        list_names("stream ls --subject nothing", "stream subjects ORDERS nothing", "object ls")
        == [(0, b"")] * 3
    )
    parse("kv add EMPTY").run()
    parse("object add EMPTY").run()
    try:
        assert list_names("kv ls EMPTY", "object ls EMPTY", "consumer ls KV_EMPTY") == [(0, b"")] * 3
        assert list_names("object ls") == [(0, b"EMPTY\n")]
    finally:
        parse("kv del EMPTY -f").run()
        parse("object del EMPTY -f").run()


def test_a_change_is_not_dated_with_the_time_of_creation(env: dict[str, str]) -> None:
    assert re.search(
        r"created 20\d\d-", parse("stream add DATED --subjects dated --defaults").run().terminal()
    )
    try:
        for change in "edit DATED --max-msgs 5 -f", "edit DATED --max-msgs 5 -f", "purge DATED -f":
            assert "created" not in parse(f"stream {change}").run().terminal().splitlines()[0]
    finally:
        parse("stream rm DATED -f").run()


def test_terminal_output_shows_timestamps_and_timings(nats: Nats) -> None:
    assert re.search(
        rb"Information for Stream ORDERS created 20\d\d-", nats("stream", "info", "ORDERS").stdout
    )
    assert re.search(rb"\d ms on average", nats("rtt").stdout)


def test_dry_run_exit_code_reports_changes(nats: Nats) -> None:
    assert nats("stream", "edit", "ORDERS", "--max-msgs", "7000000", "--dry-run").returncode == 1
    assert nats("stream", "edit", "ORDERS", "--max-msgs=-1", "--dry-run").returncode == 0


def test_pub_imports_no_heavy_modules(nats: Nats) -> None:
    """Importing all of natslab takes too long for a command that sends one message."""
    heavy = {
        "IPython", "anywidget", "yaml", "nbformat", "nats.js.api", "natslab.runtime.lab",
        "natslab.course.authoring.execute", "natslab.playback", "natslab.views", "natslab.sources.monitor",
        "natslab.commands.stream", "natslab.commands.jobs.job",
    }  # fmt: skip
    code = (
        "import atexit, sys; from natslab.cli import main\n"
        f"atexit.register(lambda: print(*sorted({heavy!r} & set(sys.modules))))\n"
        "main(['nats', 'pub', 'orders.light', 'hello'])"
    )
    done = nats(program=[sys.executable, "-c", code])
    assert done.stdout == b"Published 5 bytes to orders.light\n\n", done.stderr


@pytest.mark.parametrize("content", [b"", bytes(range(256)) * 5000], ids=["empty", "beyond max_payload"])
def test_object_put_reads_standard_input(nats: Nats, tmp_path: Path, content: bytes) -> None:
    parse("object add PIPED").run()
    assert nats("object", "put", "PIPED", "--name", "a", "-f", stdin=content).returncode == 0
    parse(f"object get PIPED a -O {tmp_path / 'a'}").run()
    assert (tmp_path / "a").read_bytes() == content


def test_kv_put_with_empty_stdin_stores_an_empty_value(nats: Nats) -> None:
    parse("kv add EMPTY").run()
    assert nats("kv", "put", "EMPTY", "a").returncode == 0
    assert not parse("kv get EMPTY a").run().value


def test_an_endless_pipe_is_refused(env: dict[str, str]) -> None:
    with open("/dev/zero", "rb") as endless:
        done = subprocess.run([*NATSLAB, "pub", "a"], stdin=endless, capture_output=True, env=env)
    assert done.returncode == 1 and b"256 MB" in done.stderr
