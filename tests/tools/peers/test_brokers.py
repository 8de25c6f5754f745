"""The private Redis and RabbitMQ: local only, protected by a password, and gone with their owner."""

import json
import os
import subprocess
import sys
from contextlib import closing
from pathlib import Path
from urllib.parse import urlsplit

import psutil
import pytest

from natslab._system.connections import sockets_of
from natslab.errors import CommandError, ServerError
from natslab.tools.peers.rabbitmq import start_rabbitmq
from natslab.tools.peers.redis import start_redis
from tests.kit.waiting import wait_until
from tests.plugins.missing_programs import require

DEFINITIONS = {
    "vhosts": [{"name": "my shop"}],
    "users": [{"name": "guest", "password": "guest", "tags": "administrator"}],
    "permissions": [{"user": "guest", "vhost": "my shop", "configure": ".*", "write": ".*", "read": ".*"}],
    "queues": [{"name": "invoices"}],
}
OWNER = """
import json, sys
from natslab.tools.peers import rabbitmq, redis
broker = redis.start_redis() if sys.argv[1] == "redis" else rabbitmq.start_rabbitmq(sys.argv[2])
print(json.dumps([broker.url, str(broker.folder), sorted(broker.listeners())]), flush=True)
sys.stdin.read()
"""


def is_alive(process):
    try:
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False


def check_redis_login(url):
    import redis

    with redis.Redis.from_url(url) as client:
        assert client.ping()
    with redis.Redis("127.0.0.1", urlsplit(url).port, retry=None) as anonymous:  # noqa: SIM117
        with pytest.raises(redis.AuthenticationError):
            anonymous.ping()


def check_rabbitmq_login(url):
    import pika

    parameters = pika.URLParameters(url)
    parameters.socket_timeout = parameters.stack_timeout = 60
    with closing(pika.BlockingConnection(parameters)) as connection:
        assert connection.channel().queue_declare("invoices", passive=True).method.queue == "invoices"
    parameters.credentials = pika.PlainCredentials("guest", "guest")  # the default user, and the file's
    with pytest.raises(pika.exceptions.ProbableAuthenticationError):
        pika.BlockingConnection(parameters)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("peer", "check_login"), [("redis", check_redis_login), ("rabbitmq", check_rabbitmq_login)]
)
def test_broker_is_private_and_ends_with_a_killed_owner(peer, check_login, tmp_path):
    require(peer)
    definitions, home = tmp_path / "definitions.json", tmp_path / "home"
    definitions.write_text(json.dumps(DEFINITIONS), encoding="utf-16")
    home.mkdir()
    # The settings of the user's own RabbitMQ.
    env = {**os.environ, "HOME": str(home), "RABBITMQ_MNESIA_DIR": str(home / "data")}
    argv = [sys.executable, "-c", OWNER, peer, str(definitions)]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=env) as owner:
        try:
            url, folder, reported = json.loads(owner.stdout.readline())
            processes = psutil.Process(owner.pid).children(recursive=True)
            sockets = [s for process in processes for s in sockets_of(process, "inet")]
            listeners = {tuple(s.laddr) for s in sockets if not s.raddr}
            assert ("127.0.0.1", urlsplit(url).port) in listeners
            assert {address for address, _ in listeners} <= {"127.0.0.1", "::1"}
            assert not {port for _, port in listeners} & {4369, 5672, 6379, 25672}, "a default port"
            assert listeners == set(map(tuple, reported))
            assert urlsplit(url).password not in str([process.cmdline() for process in processes])
            assert Path(folder).stat().st_mode & 0o077 == 0
            check_login(url)
        finally:
            owner.kill()
    wait_until(lambda: not any(map(is_alive, processes)))  # which also closes their ports
    assert not Path(folder).exists()
    assert list(home.iterdir()) == []


@pytest.mark.slow
def test_stop_removes_process_and_folder_and_leaves_other_brokers():
    require("redis")
    with start_redis() as other:
        with start_redis() as broker:
            broker.wait()
            processes = broker.processes()
        assert processes and not any(map(is_alive, processes))
        assert not broker.folder.exists()
        broker.stop()
        with pytest.raises(ServerError):
            broker.wait()
        assert other.password != broker.password
        check_redis_login(other.url)


@pytest.fixture
def install_redis_script(tmp_path, monkeypatch):
    """A function that puts a shell script on the PATH as redis-server."""
    require("redis")

    def install(body):
        script = tmp_path / "redis-server"
        script.write_text(f"#!/bin/sh\n{body}\n")
        script.chmod(0o755)
        monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)

    return install


@pytest.mark.slow
def test_failed_start_reports_the_output_without_the_password(install_redis_script):
    install_redis_script('cat "$1"; exit 1')
    with start_redis() as broker, pytest.raises(ServerError) as caught:
        broker.wait(30)
    assert "requirepass" in str(caught.value) and broker.password not in str(caught.value)


@pytest.mark.slow
def test_timeout_leaves_the_broker_starting(install_redis_script):
    install_redis_script("exec sleep 300")
    with start_redis() as broker:
        with pytest.raises(ServerError):
            broker.wait(0.1)
        assert broker.processes()


@pytest.mark.parametrize("content", [None, "{", "[]", '{"queues": [1]}', '{"vhosts": [{}]}'])
def test_invalid_definitions_are_reported_with_the_file_name(content, tmp_path):
    path = tmp_path / "exported.json"
    if content is not None:
        path.write_text(content)
    with pytest.raises(CommandError, match=r"exported\.json"):
        start_rabbitmq(path)
