"""As much of an MQTT 3.1.1 client as it takes to play a device: QoS 0 and 1, retained messages, sessions."""

from __future__ import annotations

import asyncio
import contextlib
from typing import NamedTuple

from natslab.errors import ClientError, Timeout

_CONNECT, _CONNACK, _PUBLISH, _PUBACK = 0x10, 0x20, 0x30, 0x40
_SUBSCRIBE, _SUBACK, _PINGREQ, _PINGRESP, _DISCONNECT = 0x82, 0x90, 0xC0, 0xD0, 0xE0
_ID = b"\0\1"  # of a packet: only one is under way at a time
_WAIT = 15.0  # seconds; at the first login the server makes five streams
_REFUSED = {2: "identifier rejected", 3: "server unavailable", 4: "bad user or password", 5: "not authorized"}
_LOG = "The server's log says why: %natslab log"


class MqttMessage(NamedTuple):
    """What a device received."""

    topic: str
    text: str
    qos: int


class MqttClient:
    """One MQTT connection. Each method waits for the server's answer, and raises ClientError."""

    def __init__(self, name: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.name = name
        self._reader, self._writer = reader, writer
        self._came: list[MqttMessage] = []

    def __repr__(self) -> str:
        return f"MQTT client {self.name}"

    async def log_in(self, user: str, password: str, *, clean: bool) -> None:
        """CONNECT, without keep-alive. Unless `clean`, the server keeps the session for this name."""
        header = _string("MQTT") + bytes([4, 0xC0 | clean << 1, 0, 0])
        self._write(_CONNECT, header + _string(self.name) + _string(user) + _string(password))
        if code := (await self._until(_CONNACK))[1]:
            raise ClientError(f"The server refused {self}: {_REFUSED.get(code, code)}.", _LOG)

    async def publish(self, topic: str, payload: str | bytes, *, qos: int = 0, retain: bool = False) -> None:
        """PUBLISH; with `retain` later subscribers get it too."""
        data = payload if isinstance(payload, bytes) else str(payload).encode()
        self._write(_PUBLISH | _qos(qos) << 1 | retain, _string(topic) + _ID * qos + data)
        await (self._until(_PUBACK) if qos else self._ping())

    async def subscribe(self, topic: str, *, qos: int = 0) -> None:
        """SUBSCRIBE; + stands for one level of a topic, # for the rest."""
        self._write(_SUBSCRIBE, _ID + _string(topic) + bytes([_qos(qos)]))
        if (await self._until(_SUBACK))[2] == 0x80:
            raise ClientError(f"The server refused the subscription to {topic!r}.", _LOG)

    async def received(self, at_least: int = 0) -> list[MqttMessage]:
        """The messages that the server has sent since the last call; waits for `at_least` so many."""
        while len(self._came) < at_least:
            await self._until(_PUBLISH)
        await self._ping()
        came, self._came = self._came, []
        return came

    async def close(self) -> None:
        """DISCONNECT, and wait until the server has hung up."""
        with contextlib.suppress(OSError, ClientError):
            self._write(_DISCONNECT, b"")
            await asyncio.wait_for(self._reader.read(), 2)
        self._writer.close()

    async def _ping(self) -> None:
        self._write(_PINGREQ, b"")
        await self._until(_PINGRESP)

    def _write(self, first: int, body: bytes) -> None:
        if self._writer.is_closing():
            raise ClientError(f"{self} is closed.", "Connect again: await lab.mqtt.connect(NAME)")
        header, left = [first], len(body)
        while left > 127:
            header.append(left & 127 | 128)
            left >>= 7
        self._writer.write(bytes([*header, left]) + body)

    async def _until(self, kind: int) -> bytes:
        try:
            async with asyncio.timeout(_WAIT):
                while True:
                    first, body = await self._packet()
                    if first & 0xF0 == _PUBLISH:
                        self._take(first >> 1 & 3, body)
                    if first & 0xF0 == kind:
                        return body
        except TimeoutError:
            raise Timeout(f"Nothing came for {self} in {_WAIT:.0f} s.", "See: %natslab log") from None
        except (OSError, EOFError):
            raise ClientError(f"The server closed the connection of {self}.", _LOG) from None

    async def _packet(self) -> tuple[int, bytes]:
        (first,) = await self._reader.readexactly(1)
        length = 0
        for shift in (0, 7, 14, 21):
            (byte,) = await self._reader.readexactly(1)
            length |= (byte & 127) << shift
            if byte < 128:
                break
        return first, await self._reader.readexactly(length)

    def _take(self, qos: int, body: bytes) -> None:
        end = 2 + int.from_bytes(body[:2])
        topic, payload = body[2:end], body[end:]
        if qos:
            self._write(_PUBACK, payload[:2])
            payload = payload[2:]
        self._came.append(MqttMessage(topic.decode(errors="replace"), payload.decode(errors="replace"), qos))


def _string(text: str) -> bytes:
    data = text.encode()
    return len(data).to_bytes(2) + data


def _qos(qos: int) -> int:
    if qos not in (0, 1):
        raise ClientError(f"This client has no QoS {qos!r}.", "Take 0 or 1; a library like paho-mqtt has 2.")
    return qos
