"""Files saved by editors or on Windows are read like the clean file."""

from __future__ import annotations

import json
import os
from collections.abc import Callable
from pathlib import Path

import nkeys
import pytest

from natslab.commands.common import login_files
from natslab.commands.jetstream.config_schema import CONSUMER, STREAM, parse_config, read_config_file
from natslab.errors import ClientError
from natslab.runtime.lab import Lab
from natslab.tape.event import Mark
from natslab.tape.tape import Tape
from tests.kit.refusals import assert_message, cases, raises
from tests.kit.streams import Bench, refusal
from tests.kit.waiting import TIMEOUT

#: The ways in which programs alter a file when they save it.
SAVED: list[Callable[[str], bytes]] = [
    lambda text: text.encode("utf-8-sig"),
    lambda text: text.encode("utf-16"),
    lambda text: text.replace("\n", "\r\n").encode(),
    lambda text: f"{text}\n\n".encode(),
]


@pytest.fixture(params=SAVED, ids=["mark", "utf-16", "crlf", "blank lines"])
def saved(request: pytest.FixtureRequest, tmp_path: Path) -> Callable[[str], Path]:
    """`saved(text)` writes the text with one of these alterations and returns the path."""

    def write(text: str) -> Path:
        path = tmp_path / "file"
        path.write_bytes(request.param(text))
        return path

    return write


def test_config_is_read_in_any_encoding(saved: Callable[[str], Path]) -> None:
    want = {"subjects": ["a.é"], "max_msgs": 7}
    for text in (json.dumps(want, indent="\t", ensure_ascii=False), "subjects:\n  - a.é\nmax_msgs: 7"):
        assert read_config_file(saved(text), STREAM, "stream") == want


def test_credentials_are_read_in_any_encoding(saved: Callable[[str], Path], snapshot) -> None:
    seed = nkeys.encode_seed(os.urandom(32), nkeys.PREFIX_BYTE_USER).decode()
    text = (
        "-----BEGIN NATS USER JWT-----\na.b-_.c\n------END NATS USER JWT------\n\n"
        f"-----BEGIN USER NKEY SEED-----\n{seed}\n------END USER NKEY SEED------\n"
    )
    credentials = login_files.from_flags({"creds": saved(text)}, in_url=False)
    assert (credentials.jwt, credentials.seed) == ("a.b-_.c", seed)
    assert login_files.read_jwt(saved(text)) == "a.b-_.c"
    assert login_files.from_flags({"nkey": saved(seed)}, in_url=False).seed == seed
    with raises(ClientError, snapshot, "NKey"):
        login_files.from_flags({"nkey": saved("x")}, in_url=False)


def test_tape_is_read_in_any_encoding(saved: Callable[[str], Path], tmp_path: Path) -> None:
    tape = Tape()
    for text in ("a", "b"):
        tape.append(Mark(what="run", text=text))
    again = Tape.open(saved(tape.save(tmp_path / "a.tape").read_text()))
    assert (again.head, again.torn) == (2, False)


@pytest.mark.parametrize(
    ("text", "want"),
    [
        ("subjects: [2026.10, on, 007]", {"subjects": ["2026.10", "on", "007"]}),
        ("metadata: {version: 1.10, 1.0: yes}", {"metadata": {"version": "1.10", "1.0": "yes"}}),
        ('{"description": 1.10, "max_msgs": 1e3}', {"description": "1.10", "max_msgs": 1000}),
        ('{"description": true}', {"description": "true"}),
        ("max_age: 3.6e+12", {"max_age": 3_600_000_000_000}),
        ("max_msgs: 1e3", {"max_msgs": 1000}),
        ('max_msgs: "1000"', {"max_msgs": 1000}),
        (r'{"description": "\ud83d\ude80"}', {"description": "\N{ROCKET}"}),
        (r'description: "\ud83d\ude80"', {"description": "\N{ROCKET}"}),
        ("{“subjects”: [“a.b”], ‘description’: “it’s”}", {"subjects": ["a.b"], "description": "it’s"}),
        ("description: “a” and “b”", {"description": "“a” and “b”"}),
        ("max_msgs:\N{NO-BREAK SPACE}3", {"max_msgs": 3}),
        ("{'max_msgs': 3, 'allow_direct': True, 'description': None}", {"max_msgs": 3, "allow_direct": True}),
        ("mirror: {opt_start_time: 2026-01-31}", {"mirror": {"opt_start_time": "2026-01-31T00:00:00Z"}}),
        ("```yaml\nmax_msgs: 3\n```\n", {"max_msgs": 3}),
        ('// exported\n{"max_msgs": 3}', {"max_msgs": 3}),
    ],
)  # fmt: skip
def test_values_are_parsed_as_written(text: str, want: object) -> None:
    assert parse_config(text, STREAM, "stream") == want


@cases(
    "text, facts",
    [
        ("apiVersion: jetstream.nats.io/v1beta2\nkind: Stream\nspec: {name: A}", "spec"),
        r'{"description": "\ud83d"}',
        ('{"max_msgs": 1,\n"max_msgs": 2}', "max_msgs"),
        ('{"max_msgs": 1\n"max_age": 2}', 2),
        ("placement:\n\tcluster: A", 2),
        ('"subjects": ["a"],\n"max_age": 2', 1),
    ],
)
def test_unparsable_config_names_the_problem(text: str, facts, snapshot) -> None:
    assert_message(refusal("stream add X", text), snapshot, *facts)


def test_info_json_can_be_used_as_config(go: Bench) -> None:
    go("stream add {S} --subjects '{s}.>' --max-age 1h --defaults")
    stream = go("stream info {S} --json")
    consumer = go("consumer add {S} W --pull --filter {s}.a --defaults --json")
    assert parse_config(repr(consumer), CONSUMER, "consumer") == consumer.facts["config"]
    go("stream rm {S} -f")
    assert go("stream add", repr(stream)).config.max_age == 3_600_000_000_000


def test_send_on_newline_strips_bom_and_crlf(lab: Lab, go: Bench) -> None:
    heard = go("sub lines --count 2")
    go("pub lines --send-on newline", "\ufeffone\r\ntwo\r\n")
    assert [m.data for m in heard.wait(TIMEOUT).messages] == [b"one", b"two"]
