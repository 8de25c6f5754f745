"""A minimal MQTT 3.1.1 client to simulate a device: QoS 0 and 1, retained messages, sessions."""

from __future__ import annotations

import asyncio
import contextlib
from typing import NamedTuple

from natslab.errors import ClientError, Timeout

_CONNECT, _CONNACK, _PUBLISH, _PUBACK = 0x10, 0x20, 0x30, 0x40
_SUBSCRIBE, _SUBACK, _PINGREQ, _PINGRESP, _DISCONNECT = 0x82, 0x90, 0xC0, 0xD0, 0xE0
_PACKET_ID = b"\0\1"  # constant, because only one packet is in flight at a time
_TIMEOUT = 15.0  # seconds; the server creates five streams at the first login
_CONNACK_ERRORS = {
    2: "identifier rejected",
    3: "server unavailable",
    4: "bad user or password",
    5: "not authorized",
}
_LOG_HINT = "See %natslab log for the reason."


class MqttMessage(NamedTuple):
    """A received MQTT message; `text` is its decoded payload."""

    topic: str
    text: str
    qos: int


class MqttClient:
    """One MQTT connection. Each method waits for the server's reply, and raises ClientError on failure."""

    def __init__(self, name: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.name = name
        self._reader, self._writer = reader, writer
        self._inbox: list[MqttMessage] = []

    def __repr__(self) -> str:
        return f"MQTT client {self.name}"

    async def log_in(self, user: str, password: str, *, clean: bool) -> None:
        """Send CONNECT, without keep-alive. Unless `clean`, the server keeps the session for this name.

        Waits for CONNACK, and raises ClientError if the login is refused.
        """
        header = _encode_string("MQTT") + bytes([4, 0xC0 | clean << 1, 0, 0])
        self._write_packet(
            _CONNECT, header + _encode_string(self.name) + _encode_string(user) + _encode_string(password)
        )
        if code := (await self._read_until(_CONNACK))[1]:
            raise ClientError(
                f"The server refused the connection from {self}: {_CONNACK_ERRORS.get(code, code)}.",
                _LOG_HINT,
            )

    async def publish(self, topic: str, payload: str | bytes, *, qos: int = 0, retain: bool = False) -> None:
        """Publish a message and wait until the server has it. With `retain`, later subscribers get it too."""
        data = payload if isinstance(payload, bytes) else str(payload).encode()
        self._write_packet(
            _PUBLISH | _check_qos(qos) << 1 | retain, _encode_string(topic) + _PACKET_ID * qos + data
        )
        await (self._read_until(_PUBACK) if qos else self._ping())

    async def subscribe(self, topic: str, *, qos: int = 0) -> None:
        """Subscribe to a topic filter, in which + matches one level and # all remaining levels.

        Waits for SUBACK, and raises ClientError if the server refuses.
        """
        self._write_packet(_SUBSCRIBE, _PACKET_ID + _encode_string(topic) + bytes([_check_qos(qos)]))
        if (await self._read_until(_SUBACK))[2] == 0x80:
            raise ClientError(f"The server refused the subscription to {topic!r}.", _LOG_HINT)

    async def received(self, at_least: int = 0) -> list[MqttMessage]:
        """Return the messages received since the last call, after waiting for `at_least` that many.

        Pings the server first to collect what is under way, and empties the inbox. Raises Timeout if an
        awaited message takes 15 s.
        """
        while len(self._inbox) < at_least:
            await self._read_until(_PUBLISH)
        await self._ping()
        messages, self._inbox = self._inbox, []
        return messages

    async def close(self) -> None:
        """Send DISCONNECT, wait up to 2 s for the server to hang up, and close the socket."""
        with contextlib.suppress(OSError, ClientError):
            self._write_packet(_DISCONNECT, b"")
            await asyncio.wait_for(self._reader.read(), 2)
        self._writer.close()

    async def _ping(self) -> None:
        """Send PINGREQ and wait for PINGRESP, collecting any messages that arrive first."""
        self._write_packet(_PINGREQ, b"")
        await self._read_until(_PINGRESP)

    def _write_packet(self, first: int, body: bytes) -> None:
        """Send a packet whose first header byte is `first`. Raises ClientError if the socket is closed."""
        if self._writer.is_closing():
            raise ClientError(
                f"{self} is no longer connected.", "To reconnect, run: await lab.mqtt.connect(NAME)"
            )
        header, length = [first], len(body)
        while length > 127:
            header.append(length & 127 | 128)
            length >>= 7
        self._writer.write(bytes([*header, length]) + body)

    async def _read_until(self, kind: int) -> bytes:
        """Read packets until one of type `kind`, and return its body.

        PUBLISH packets are added to the inbox and acknowledged if their QoS requires it; other packets are
        discarded. Raises Timeout after 15 s, and ClientError if the server disconnects.
        """
        try:
            async with asyncio.timeout(_TIMEOUT):
                while True:
                    first, body = await self._read_packet()
                    if first & 0xF0 == _PUBLISH:
                        self._handle_publish(first >> 1 & 3, body)
                    if first & 0xF0 == kind:
                        return body
        except TimeoutError:
            raise Timeout(
                f"{self} received nothing within {_TIMEOUT:.0f} s.", "See %natslab log for details."
            ) from None
        except (OSError, EOFError):
            raise ClientError(f"The server disconnected {self}.", _LOG_HINT) from None

    async def _read_packet(self) -> tuple[int, bytes]:
        """Read one packet, and return (its first header byte, its body)."""
        (first,) = await self._reader.readexactly(1)
        length = 0
        for shift in (0, 7, 14, 21):
            (byte,) = await self._reader.readexactly(1)
            length |= (byte & 127) << shift
            if byte < 128:
                break
        return first, await self._reader.readexactly(length)

    def _handle_publish(self, qos: int, body: bytes) -> None:
        """Append a received PUBLISH to the inbox, and acknowledge it if its QoS is above 0."""
        end = 2 + int.from_bytes(body[:2])
        topic, payload = body[2:end], body[end:]
        if qos:
            self._write_packet(_PUBACK, payload[:2])
            payload = payload[2:]
        self._inbox.append(MqttMessage(topic.decode(errors="replace"), payload.decode(errors="replace"), qos))


def _encode_string(text: str) -> bytes:
    """Return `text` as an MQTT string: a two-byte length followed by UTF-8."""
    data = text.encode()
    return len(data).to_bytes(2) + data


def _check_qos(qos: int) -> int:
    """Return `qos` if it is 0 or 1, else raise ClientError."""
    if qos not in (0, 1):
        raise ClientError(
            f"This client does not support QoS {qos!r}.",
            "Use QoS 0 or 1. For QoS 2, use a library such as paho-mqtt.",
        )
    return qos
