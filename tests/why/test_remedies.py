"""The calls and options that remedies name exist in the pinned clients, and have the effect that they claim.

Each library's probe has an experiment for each remedy, named after its first topic. The function `check_`
plus that name checks its effect.
"""

import json
import re
import socket
import tomllib
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from natslab.why import libraries
from natslab.why.remedies import REMEDIES
from tests.kit.probing import (
    SOURCES,
    probe,  # noqa: F401
)
from tests.kit.waiting import wait_until

# ruff: noqa: F811  (the fixture)

pytestmark = [pytest.mark.lab(fresh=True, watch=False), pytest.mark.timeout(1200)]  # the first one builds

TABLE = tomllib.loads(Path(libraries.__file__).with_name("client_options.toml").read_text(encoding="utf-8"))
#: The experiment, the library, the `lang` of its CONNECT, and the remedy's text.
CASES = [
    pytest.param(experiment, library, lang, entry[lang], id=f"{experiment}-{library}")
    for entry in TABLE["option"]
    for experiment in [entry["topics"][0].replace(" ", "_")]
    for lang, library in TABLE["libraries"].items()
    if lang in entry and library in SOURCES
]


def check_prefetch(probe):
    assert probe.wait_until(probe.list_pulls)[0]["batch"] == 7


def check_pull_too_small(probe):
    probe.wait_until(lambda: probe.list_pulls()[1])
    assert {pull["max_bytes"] for pull in probe.list_pulls()} == {7000, 8000}


def read_ack(probe):
    probe.lab.run("pub jobs x -J")
    return probe.wait_until(lambda: probe.relay.list_payloads("$JS.ACK."))[0]


def check_redelivered(probe):
    assert read_ack(probe) == "+WPI"


def check_nak(probe):
    kind, _, options = read_ack(probe).partition(" ")
    assert (kind, json.loads(options)) == ("-NAK", {"delay": 7 * 10**9})


def check_duplicate(probe):
    probe.finish()
    probe.lab.run("pub jobs x -J -H Nats-Msg-Id:seven")
    assert probe.query("STREAM.INFO.JOBS")["state"]["messages"] == 1


def check_no_echo(probe):
    probe.wait_until(lambda: probe.relay.list_logins()[1])
    assert [login.get("echo", True) for login in probe.relay.list_logins()] == [True, False]


def check_slow_reply(probe):
    probe.check_timeout(2)


def check_rejected(probe):
    assert [probe.read_result(0), probe.read_result(1)] == ["stored", "error"]


def check_no_responders(probe):
    """The results are for no responders and for a timeout, without the option and then with it."""
    blocking, futures = zip(*(result.split(" ", 1) for result in probe.finish()), strict=True)
    assert blocking == ("null",) * 4
    assert ["503" in error for error in futures] == [False, False, True, False]


def test_every_option_belongs_to_a_remedy_and_a_library():
    for entry in TABLE["option"]:
        assert all(REMEDIES[topic].advice for topic in entry["topics"])
        assert {*entry} <= {"topics", *TABLE["libraries"]}


@pytest.mark.parametrize(("experiment", "library", "lang", "text"), CASES)
def test_the_probe_uses_each_name_in_a_remedy(experiment, library, lang, text):
    """A name is a word that plain English would not have, or one that follows "the option"."""
    names = re.findall(r"\w+(?:(?:\.|::)\w+)+|\w+(?:_|[A-Z])\w+|(?<=the option )\w+", text)
    code = SOURCES[library].read_text(encoding="utf-8")
    assert names
    assert [name for name in names if name != "API" and not re.search(rf"\b{re.escape(name)}\b", code)] == []


@pytest.mark.lab(fresh=True)
def test_a_remedy_has_the_names_of_nats_net(lab):
    """CI has no NATS.Net, so a socket states that library's `lang`."""
    lab.run("js stream add JOBS --subjects jobs --defaults")
    address = urlsplit(lab.program("worker", wait=False).url)
    publish = b"HPUB jobs _INBOX.a 28 28\r\nNATS/1.0\r\nNats-Msg-Id: 7\r\n\r\n\r\n"
    with socket.create_connection((address.hostname, address.port)) as client:
        client.sendall(b'CONNECT {"lang":".NET","headers":true}\r\nSUB _INBOX.a 1\r\n' + publish * 2)
        (answer,) = wait_until(lambda: [a for a in lab.run("natslab why jobs") if a.topic == "duplicate"])
    assert "NatsJSPubOpts" in answer.remedy.advice


@pytest.mark.soak
@pytest.mark.parametrize(("experiment", "library", "lang", "text"), CASES)
def test_an_option_has_its_effect(probe, experiment, library, lang, text):
    probe.lab.run("js stream add FULL --subjects full --max-msgs 1 --discard new --defaults")
    probe.start(experiment)
    globals()[f"check_{experiment}"](probe)
    assert {login["lang"] for login in probe.relay.list_logins()} == {lang}
