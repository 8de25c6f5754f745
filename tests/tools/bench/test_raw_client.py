"""The benchmarks' own client."""

from urllib.parse import urlsplit

from natslab.tools.bench.raw_client import RawClient


def test_sync_finds_a_pong_that_arrives_together_with_messages(go):
    """As it does after a pull whose expiry comes just too late for the read's timeout."""
    login = {"user": go.lab.login["user"], "pass": go.lab.login["password"]}
    client = RawClient("127.0.0.1", urlsplit(go.lab.server("n1").url).port, login, 10)
    with client._socket:
        inbox = client.subscribe_inbox()
        client.send(f"PUB {inbox}.a 1\r\nx\r\n".encode() * 50)
        client.sync()
        assert client.next_buffered() is None
