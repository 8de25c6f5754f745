"""`doctor` and `attach` on an HTTP monitoring port: the main case, and addresses that are something else."""

import base64
import itertools
import json
import logging

import pytest

import natslab
from natslab.clients.address import parse_monitoring_addresses
from natslab.clients.http_get import PORT_HINT, ResponseTooLarge, get
from natslab.errors import ClientError, CommandError
from natslab.loop import run
from natslab.operations.survey import monitoring_ports
from tests.kit.external_nats import go
from tests.kit.monitored import web_server
from tests.kit.ports import closed_port
from tests.kit.waiting import TIMEOUT
from tests.kit.wording import mentions

SECRET = "s3cr3t-pw"
OK = b"HTTP/1.1 200 OK\r\n\r\n"
IDENTITY = {"server_id": "X", "server_name": "x", "version": "2.15.1", "now": "2026-01-01T00:00:00Z"}


def list_tornado_messages(caplog):
    """Return what Tornado has logged. asyncio may log at any time about an earlier test's garbage."""
    return [record.getMessage() for record in caplog.records if record.name.startswith("tornado")]


@pytest.mark.slow
def test_doctor_finds_a_full_stream_without_a_login(monitored):
    async def fill():
        js = (await monitored.connect()).jetstream()
        await js.add_stream(name="ORDERS", max_msgs=1, discard="new")
        await js.publish("ORDERS", b"x")

    monitored.start()
    assert go(f"natslab doctor {monitored.http()} --wait 0s").exit_status == 0
    run(fill())
    result = go(f"natslab doctor {monitored.http().replace('//', f'//me:{SECRET}@')}/varz --wait 0s")
    assert result.exit_status == 2 and [(f.rule, f.name) for f in result.findings] == [("full", "ORDERS")]
    assert result.overview.all_servers and result.overview.counts["connections"] == 1
    assert f"{monitored.http()}/jsz" in result.findings[0].line
    assert SECRET not in result.terminal() + repr(result) + repr(result.overview)


@pytest.mark.parametrize(
    "response",
    [
        b"",
        b"\x00\xff garbage",
        b'INFO {"server_id": "X"}\r\n',
        b"HTTP/1.1 404 Not Found\r\n\r\n",
        b"HTTP/1.1 401 Unauthorized\r\n\r\n" + SECRET.encode(),
        b"HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\n{}",
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n",
        b"HTTP/1.1 200 OK\r\nContent-Length: x\r\n\r\n{}",
        b"HTTP/1.1 200 OK\r\nno colon\r\n\r\n",
        b"x" * 100_000,
        b"SSH\r\n\r\n",
        OK + b"<html>",
        OK + b"[]",
        OK + b'{"status": "ok"}',
        OK + b'{"a":' * 100_000,
        OK + json.dumps(IDENTITY | {"cluster": 5}).encode(),
    ],
    ids=itertools.count(),
)
def test_garbage_gets_an_error_with_a_remedy_and_no_secret(response, caplog):
    caplog.set_level("INFO", "tornado")
    with web_server(lambda path: [response]) as (address, _), pytest.raises(ClientError) as error:
        go(f"natslab doctor http://me:{SECRET}@{address}/?token={SECRET} --wait 0s")
    assert address in error.value.what and error.value.hint and SECRET not in str(error.value)
    assert not list_tornado_messages(caplog)


def test_report_with_a_wrong_detail_gets_an_error_with_a_remedy():
    response = OK + json.dumps(IDENTITY | {"leaf": {"remotes": 5}}).encode()
    with web_server(lambda path: [response]) as (address, _), pytest.raises(ClientError) as error:
        go(f"natslab doctor http://{address} --wait 0s")
    assert error.value.hint == PORT_HINT


def test_closed_port_is_named_in_the_error():
    with closed_port() as port, pytest.raises(ClientError) as error:
        natslab.attach(f"http://127.0.0.1:{port}")
    assert mentions(error.value, port)


def test_only_the_named_address_and_its_credentials_are_used(monkeypatch):
    with web_server(lambda path: [OK]) as (other, other_requests):
        redirect = f"HTTP/1.1 302 Found\r\nLocation: http://{other}/varz\r\n\r\n".encode()
        for name in ("http_proxy", "HTTP_PROXY", "ALL_PROXY"):
            monkeypatch.setenv(name, f"http://{other}")
        monkeypatch.setenv("NATS_USER", "other")
        with web_server(lambda path: [redirect]) as (address, requests), pytest.raises(ClientError) as error:
            natslab.attach(f"http://me:{SECRET}@{address}/base/")
    assert mentions(error.value, 302) and not other_requests
    assert [(request.path, request.headers["Authorization"]) for request in requests] == [
        ("/base/varz", "Basic " + base64.b64encode(f"me:{SECRET}".encode()).decode())
    ]


@pytest.mark.parametrize("header", [b"X: y", b"Content-Length: 9000000000", b"Transfer-Encoding: chunked"])
def test_endless_response_is_cut_off(monkeypatch, caplog, header):
    monkeypatch.setattr(monitoring_ports, "MAX_BYTES", 1024 * 1024)
    head = b"HTTP/1.1 200 OK\r\n" + header + b"\r\n\r\n"
    endless = itertools.chain([head], itertools.repeat(b"10000\r\n" + b" " * 65536 + b"\r\n"))
    with web_server(lambda path: endless) as (address, _), pytest.raises(ClientError) as error:
        natslab.attach(f"http://{address}")
    assert isinstance(error.value, ResponseTooLarge) and not list_tornado_messages(caplog)


@pytest.mark.parametrize(
    "response",
    [
        OK + b"12345",
        b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n12345",
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\n12345\r\n0\r\n\r\n",
    ],
    ids=["until closed", "with a length", "chunked"],
)
def test_a_body_may_fill_the_limit_but_not_exceed_it(response):
    with web_server(lambda path: [response]) as (host, _):
        (address,) = parse_monitoring_addresses(f"http://{host}")
        assert run(get(address, "/varz", tls=None, timeout=TIMEOUT, max_bytes=5)) == (200, b"12345")
        with pytest.raises(ResponseTooLarge):
            run(get(address, "/varz", tls=None, timeout=TIMEOUT, max_bytes=4))


def test_tornado_still_logs_for_others_after_a_request(caplog):
    async def request_and_log(address):
        await get(address, "/varz", tls=None, timeout=TIMEOUT, max_bytes=1)
        logging.getLogger("tornado.general").warning("from Jupyter")

    with web_server(lambda path: [OK]) as (host, _):
        run(request_and_log(*parse_monitoring_addresses(f"http://{host}")))
    assert list_tornado_messages(caplog) == ["from Jupyter"]


@pytest.mark.slow
def test_timeout_applies_to_the_whole_response(monkeypatch):
    monkeypatch.setattr(monitoring_ports, "TIMEOUT", 0.2)
    trickle = itertools.chain([OK], itertools.repeat(b" ", 2_000_000))  # one write for each byte
    with web_server(lambda path: trickle) as (address, _), pytest.raises(ClientError) as error:
        natslab.attach(f"http://{address}")
    assert mentions(error.value, "0.2")


@pytest.mark.parametrize("rest", ["pa/ss@h:1", "pa,ss@h:1", "12,ss@h:1", "ss@h:99999", "ss@h:1,nats://h"])
def test_invalid_url_is_not_quoted(rest):
    with pytest.raises(ClientError) as error:
        parse_monitoring_addresses(f"http://me:{rest}")
    assert "ss@" not in str(error.value) and "me:" not in str(error.value)


@pytest.mark.parametrize("flag", ["--token", "--socks-proxy", "--system", "--system-user"])
def test_flags_that_a_monitoring_port_cannot_use_are_refused(flag):
    with closed_port() as port, pytest.raises(CommandError) as error:
        go(f"natslab doctor http://127.0.0.1:{port} {flag} {SECRET}")
    assert mentions(error.value, flag) and SECRET not in str(error.value)
