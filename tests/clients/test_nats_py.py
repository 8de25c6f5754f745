"""The private parts of nats-py that natslab uses: a version that changes them fails here first."""

from __future__ import annotations

from dataclasses import fields

from nats.aio.client import Client
from nats.aio.subscription import Subscription
from nats.aio.transport import TcpTransport
from nats.js import JetStreamContext
from nats.js.api import PubAck
from nats.micro.service import Endpoint, EndpointConfig, Service, ServiceConfig

CLIENT = """
    _client_id _err _flush_queue _inbox_prefix _max_payload _max_pending_size _pending _pending_data_size
    _pongs _reading_task _server_info _server_pool _status _subs _transport
"""
SUBSCRIPTION = """
    _cb _closed
    _future _id _jsi _max_msgs _pending_bytes_limit _pending_queue _pending_size _queue _received _subject
"""


def test_private_parts_are_as_natslab_uses_them() -> None:
    client = Client()
    assert set(CLIENT.split()) <= vars(client).keys()
    assert set(SUBSCRIPTION.split()) <= vars(Subscription(client)).keys()
    assert {"_timeout", "_publish_async_futures"} <= vars(JetStreamContext(client)).keys()
    service = Service(client, ServiceConfig(name="tea", version="1.0.0"))
    assert {"_name", "_version"} <= vars(service).keys()
    endpoint = Endpoint(service, EndpointConfig(name="brew", handler=print))
    assert {"_service", "_num_requests", "_num_errors", "_processing_time"} <= vars(endpoint).keys()
    assert "_io_writer" in vars(TcpTransport())
    assert " ".join(f.name for f in fields(PubAck)) == "stream seq domain duplicate batch_id batch_size val"
