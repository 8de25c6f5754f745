"""Recognising a snippet's language, and what it names."""

import pytest

from natslab.cli.nats_script import aim_at_lab
from natslab.errors import CommandError
from natslab.tools.snippets.source import Source, find_named_settings

SAMPLES = {
    "nc = await nats.connect()\nawait nc.publish('a')": "python",
    "import nats\n# nats pub a b\nif x\n": "python",
    "nats pub a 'b c'": "shell",
    "nats -s demo": "shell",
    "$ nats stream ls\nNo Streams defined": "shell",
    "for i in 1 2; do nats pub a $i; done": "shell",
    "echo hi | nats pub a": "shell",
    'import { connect } from "nats";\nawait connect();': "javascript",
    "const nc = await connect()": "javascript",
    'package main\n\nimport "fmt"': "go",
}


@pytest.mark.parametrize(("text", "language"), SAMPLES.items())
def test_language(text, language):
    assert Source.from_cell(text).language == language


def test_a_fenced_cell_keeps_its_line_numbers():
    assert Source.from_cell("```python\nx = 1\n```").numbered.split("\n")[2] == "x = 1"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_file_as_windows_saves_it(tmp_path, encoding):
    (tmp_path / "x.txt").write_bytes("nats pub a é\r\n".encode(encoding))
    source = Source.from_file(tmp_path / "x.txt")
    assert (source.text, source.language) == ("nats pub a é\n", "shell")


@pytest.mark.parametrize("content", [None, b" \n", b"\x7fELF\x00\x01\xff", b"#" * (2 << 20)], ids=range(4))
def test_an_unusable_file_is_refused_by_name(tmp_path, content):
    if content is not None:
        (tmp_path / "x.py").write_bytes(content)
    with pytest.raises(CommandError, match=r"x\.py"):
        Source.from_file(tmp_path / "x.py")


def test_only_literal_settings_are_named():
    source = Source.from_cell("f(ack_wait=1.5, max_deliver=n, max_ack_pending=-1, timeout=3)")
    assert find_named_settings(source) == {"ack_wait=1.5": 1.5}


def test_flags_that_lead_elsewhere_are_removed(monkeypatch, capsys):
    monkeypatch.setattr("natslab.cli.nats_script.LAB", {"url": "nats://127.0.0.1:1", "users": ["app"]})
    words = ["-s", "nats://a:hunter2@elsewhere", "pub", "--creds=x", "a", "--", "-s"]
    assert aim_at_lab(words) == ["pub", "a", "--", "-s"]
    assert aim_at_lab(own := ["--user=app", "--password", "x", "rtt"]) == own
    note = capsys.readouterr().err
    assert "--creds" in note and "hunter2" not in note
