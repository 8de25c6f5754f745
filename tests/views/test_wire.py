"""The wire view, with real connections through a tap."""

from __future__ import annotations

import socket
from typing import Any

import pytest

from natslab import Lab
from natslab.sources.tap.dissector import Dissector
from natslab.views import wire
from natslab.views.wire.picture import _wrap_sample
from natslab.views.wire.state import Row
from tests.kit.streams import go
from tests.views.pictures import check

FRAMES = 50


def checked_state(lab: Lab, *of: str) -> Any:
    state = lab.view("wire", *of).state
    check(wire, state)
    return state


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({}, ("none", ["INFO", "CONNECT", "HPUB"], "password")),
        ({"auth": "jwt"}, ("none", ["INFO", "CONNECT", "HPUB"], "JWT")),
        ({"tls": True}, ("after INFO", ["INFO"], "")),
        ({"tls_first": True}, ("first", [], "")),
    ],
)
@pytest.mark.live_pictures
def test_tap_reads_only_unencrypted_frames(options: Any, expected: Any) -> None:
    with Lab.up(**options) as lab:
        go("%natslab tap ann")
        heard = go("sub pay --as ben")
        go("pub pay '<b>card 4111 é' --as ann")
        heard.wait(count=1)
        (ann,) = checked_state(lab).captures.values()
        assert (ann.tls, ann.readable, ann.secret) == expected
        assert ("card 4111" in ann.text) == (ann.tls == "none")
        assert lab.login.get("password", "eyJ") not in repr(lab.tape.between(0, lab.tape.head))
        (url,) = lab.hub.redirects["ann"].values()
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.1", int(url.rpartition(":")[2])))


@pytest.mark.slow
@pytest.mark.live_pictures
def test_a_busy_client_loses_nothing_and_does_not_fill_the_tape(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("natslab.sources.tap.source.MAX_FRAMES", FRAMES)
    with Lab.up() as lab:
        names = [f"{'W' * 60}{n}" for n in range(4)]
        lab.tap("ann", *names)
        listeners = [go(f"sub a --as {name}") for name in names]
        go(f"pub a {'x' * 500} --count {2 * FRAMES} --as ann")
        for one in listeners:
            one.wait(count=2 * FRAMES)
        ann = checked_state(lab).capture("ann")
        assert ann.full and sum(row.count for row in ann.rows.values() if row.sent) <= FRAMES
        assert len(checked_state(lab, "ann").captures) == 1


def test_a_secret_that_arrives_in_pieces_is_masked() -> None:
    sent = b'CONNECT {"pass":"a\\"b","user":"ann"}\r\nPUB a 3\r\n\x17\r\n\r\n\x17\x03\x03\x00\x01\n'
    dissector = Dissector()
    frames = [frame for byte in sent for frame in dissector.feed(bytes([byte]))]
    assert [frame.op for frame in frames] == ["CONNECT", "PUB", "encrypted"]
    assert frames[0].text == 'CONNECT {"pass":"****","user":"ann"}'


@pytest.mark.parametrize("columns", range(30, 90, 7))
def test_samples_wrap_between_fields(columns: int) -> None:
    text = 'CONNECT {"pass": "****", "pedantic": false, "protocol":1,"user":"app", "verbose": false}'
    lines = _wrap_sample(Row("CONNECT", True, False, text), columns, 5)
    assert "".join(lines) == text and max(map(len, lines)) <= columns
    assert all(line.rstrip().endswith(",") for line in lines[:-1])


def test_a_sample_without_separators_fills_its_lines() -> None:
    lines = _wrap_sample(Row("PUB", True, False, "PUB " + "x" * 200), 40, 2)
    assert [len(line) for line in lines] == [40, 40] and lines[-1].endswith("…")
