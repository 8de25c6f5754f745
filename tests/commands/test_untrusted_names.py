"""Names, headers and descriptions from a server stay text in every kind of output."""

from __future__ import annotations

import csv
import json
import re
import shlex
import unicodedata

import pytest

from natslab._util.escaping import csv_cell, nagios_label
from natslab.cli import nats_command
from natslab.commands import parse
from natslab.errors import NatslabError
from natslab.loop import run
from tests.kit.external_nats import ExternalNats, go
from tests.kit.waiting import TIMEOUT

CONTROLS = "\x1b]0;x\x07\x9b2J\u202e\x08"  # allowed even in subjects and stream names
NAME = f"odd{CONTROLS}"
TEXT = f"odd{CONTROLS}\rFORGED\nFORGED\u2028|'\"="
TYPED = "A$(x)|b='c'\"d\";`e`"  # a stream name that a user can type
PAYLOAD = TEXT.encode() + b"\xff"


@pytest.fixture(scope="module")
def external(tmp_path_factory):
    user = f'{{user: "{NAME}", password: odd}}'
    conf = f'server_metadata {{"{NAME}": "odd\\nFORGED"}}'
    with ExternalNats(tmp_path_factory.mktemp("names"), users=user, conf=conf) as server:
        run(populate(server))
        yield server


async def populate(server):
    client = await server.connect(TEXT)
    described = {"description": TEXT, "metadata": {TEXT: TEXT}}

    async def call(subject, body):
        reply = json.loads((await client.request(f"$JS.API.{subject}", json.dumps(body).encode(), 10)).data)
        assert "error" not in reply, reply

    for stream, more in (
        (NAME, {"subjects": [f"{NAME}.>"], "max_msgs": 1, "discard": "new"}),
        (TYPED, {"subjects": ["typed.>"], "sources": [{"name": NAME}], "allow_direct": True}),
        ("COPY", {"mirror": {"name": NAME}}),
        ("KV_CFG", {"subjects": ["$KV.CFG.>"], "max_msgs_per_subject": 5, "allow_direct": True}),
        (f"KV_{NAME}", {"subjects": [f"$KV.{NAME}.>"], "max_msgs_per_subject": 5}),
        ("OBJ_FILES", {"subjects": ["$O.FILES.C.>", "$O.FILES.M.>"], "allow_rollup_hdrs": True}),
    ):
        await call(f"STREAM.CREATE.{stream}", {"name": stream, **described, **more})
    for stream in (NAME, TYPED):
        for consumer, more in ((NAME, {}), ("C", {"deliver_subject": f"to.{NAME}", "deliver_group": NAME})):
            config = {"durable_name": consumer, "ack_policy": "explicit", **described, **more}
            await call(f"CONSUMER.CREATE.{stream}.{consumer}", {"stream_name": stream, "config": config})
    headers = {"Odd": NAME + "\rFORGED"}
    for subject in (f"{NAME}.a", f"typed.{NAME}", f"$KV.CFG.{NAME}", "$KV.CFG.key", "typed.plain"):
        await client.request(subject, PAYLOAD, 10, headers=headers)
    for name, key in ((TEXT, "b2Rk"), ("file", "ZmlsZQ==")):
        meta = {"name": name, "bucket": "FILES", "nuid": "n", "size": 0, "chunks": 0, **described}
        await client.request(
            f"$O.FILES.M.{key}", json.dumps({**meta, "headers": {TEXT: [TEXT]}}).encode(), 10
        )
    event = {"type": TEXT, "stream": TEXT, "consumer": TEXT, "client": {"name": TEXT}}
    await client.request("typed.event", json.dumps(event, ensure_ascii=False).encode(), 10)

    async def describe(message):
        endpoint = {"name": TEXT, "subject": TEXT, "queue_group": TEXT, "last_error": TEXT, **described}
        kind = message.subject.split(".")[1].lower()
        service = {
            "name": "calc",
            "id": NAME,
            "version": TEXT,
            "started": "\nFORGED",
            "endpoints": [endpoint],
        }
        service |= {"type": f"io.nats.micro.v1.{kind}_response", **described}
        await message.respond(json.dumps(service).encode())

    async def answer(message):
        await client.publish(message.reply, PAYLOAD, headers=headers)

    await client.subscribe("$SRV.>", cb=describe)
    await client.subscribe("ask", queue=NAME, cb=answer)
    await client.subscribe(f"listens.{NAME}")
    await client.flush()
    await server.connect("=1+1")


def assert_is_text(output, line, *, payload=False):
    """Assert that the output has no control characters or forged lines. Only a bare payload may keep
    newlines.
    """
    controls = {c for c in output if unicodedata.category(c) in ("Cc", "Cf", "Zl")} - {"\n", "\t"}
    assert not controls, (line, output)
    assert payload or not re.search(r"^\s*FORGED", output, re.MULTILINE), (line, output)


def run_in_terminal(external, capfdbinary, line, user="app"):
    try:
        nats_command.run_words(
            ["--server", external.url(user), *shlex.split(line.replace("{S}", shlex.quote(TYPED)))]
        )
    except NatslabError as error:
        return str(error).encode()
    return b"".join(capfdbinary.readouterr())


AS_APP = """
stream ls --all; stream ls --names; stream report; stream find --names; stream info {S}; stream info COPY
stream info MISSING; stream info; stream subjects {S}; stream info {S} --trace; stream info {S} --json
consumer ls {S}; consumer report {S}; consumer find {S}; consumer info {S} C; consumer info {S} MISSING
consumer info {S}; kv ls; kv ls CFG; kv ls CFG --verbose --display-value; kv info CFG
kv history CFG key; object ls; object ls FILES; object info FILES; object info FILES file
service ls; service info calc; service stats calc; trace ask x
account report connections; sub --stream {S} --all --count 3; sub --stream {S} --all --count 3 --headers-only
events --stream {S} --since 1h --count 1
"""
WITH_PAYLOAD = """
stream view {S}; stream get {S} --last-for typed.plain; kv get CFG key; request ask x
events --stream {S} --since 1h --count 1 --json
"""
AS_ADMIN = """
server report connections; server report connections --json; server request connections --subscriptions
server request jetstream --all; server request subscriptions --detail; server request variables
top e1 --max-refresh 1 --subs
"""


def lines(text):
    return [line.strip() for line in re.split("[;\n]", text) if line.strip()]


@pytest.mark.parametrize(
    ("user", "line"),
    [("app", line) for line in lines(AS_APP) + lines(WITH_PAYLOAD)] + [("admin", x) for x in lines(AS_ADMIN)],
)
def test_read_only_commands_print_no_controls_and_forge_no_rows(external, capfdbinary, user, line):
    payload = line in lines(WITH_PAYLOAD)
    printed = run_in_terminal(external, capfdbinary, line, user).decode()
    assert_is_text(printed, line, payload=payload)
    assert "odd" in printed.lower(), "the command shows none of the names"
    try:
        result = go(f"{line.replace('{S}', shlex.quote(TYPED))} --server {external.url(user)}")
        if hasattr(result, "wait"):
            result.wait(10)
        outputs = result._repr_mimebundle_().values()
    except NatslabError as error:
        outputs = error._render_traceback_()
    for output in outputs:
        assert_is_text(output, line, payload=payload)


@pytest.mark.parametrize("line", ["kv watch CFG", "object watch FILES"])
def test_watchers_escape_names(external, line):
    watcher = go(f"{line} --server {external.url()}")
    try:
        watcher.wait(TIMEOUT, count=2)
        printed = b"\n".join(run(watcher.lines())).decode()
    finally:
        watcher.stop()
    assert "odd" in printed
    assert_is_text(printed + repr(watcher), line)


@pytest.mark.slow
def test_an_attached_system_escapes_names(external, capfdbinary):
    with external.attach("app", "admin"):
        outputs = [go("natslab doctor --wait 1s").terminal(), repr(go("natslab doctor"))]
        outputs += [
            repr(go(f"natslab picture {view}")) for view in ("overview", "stream", "acks", "services")
        ]
    assert "odd" in outputs[0]
    for output in outputs:
        assert_is_text(output, "attached")


def test_raw_and_json_stay_exact(external, capfdbinary):
    def output(line):
        return run_in_terminal(external, capfdbinary, line)

    for line in ("request ask x --raw", "stream view {S} --subject typed.plain --raw"):
        assert output(line) == PAYLOAD + b"\n"
    assert json.loads(output("stream info {S} --json"))["config"]["metadata"][TEXT] == TEXT
    report = run_in_terminal(external, capfdbinary, "server request connections", "admin")
    assert TEXT in [connection.get("name") for connection in json.loads(report)["data"]["connections"]]


def test_a_name_cannot_add_performance_data_to_a_check(external):
    def check(output_format):
        words = ["server", "check", "stream", "--stream", TYPED, "--msgs-warn", "12345678"]
        line = shlex.join([*words, "--format", output_format, "--namespace", "1 a-b", "-s", external.url()])
        return parse(line, python=False).run().text()

    status, performance = check("nagios").split("|")
    assert status.startswith("WARNING A$(x)")
    assert re.fullmatch(r" messages=\d;12345678;0", performance)
    samples = [line for line in check("prometheus").splitlines() if not line.startswith("#")]
    for sample in samples:
        item = re.fullmatch(r'[a-z_]\w*\{item=("(?:[^"\\]|\\.)*")(,status="WARNING")?\} \d+', sample)[1]
        assert json.loads(item) == TYPED
    assert len(samples) == 2


@pytest.mark.parametrize(("name", "label"), [("lag", "lag"), ("a b", "'a b'"), ("a='1'|\n", "'a__1__\\n'")])
def test_nagios_labels(name, label):
    assert nagios_label(name) == label


def test_csv_cells_are_neither_formulas_nor_rows(external, tmp_path):
    go(f"top e1 --output {tmp_path / 'top.csv'} --delimiter , --server {external.url('admin')}")
    text = (tmp_path / "top.csv").read_text()
    assert_is_text(text, "top")
    cells = [cell for row in csv.reader(text.splitlines()) for cell in row]
    assert "'=1+1" in cells
    assert [csv_cell(cell) for cell in ("-1", "-", "-1+A1", "@a")] == ["-1", "-", "'-1+A1", "'@a"]


def test_a_suggested_command_keeps_the_name(external):
    with pytest.raises(NatslabError) as refusal:
        go(f"stream get {shlex.quote(TYPED)} --last-for none --server {external.url()}")
    suggested = refusal.value.hint.partition("%js ")[2]
    assert shlex.split(suggested) == ["stream", "subjects", TYPED]
