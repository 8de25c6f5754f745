"""A raw NATS client over WebSocket that connects as a web page would. Uses tornado, as kernels do."""

from __future__ import annotations

import asyncio
import base64
import dataclasses
import json
import re
import ssl
from pathlib import Path
from typing import Any

from tornado.httpclient import HTTPClientError, HTTPRequest
from tornado.websocket import WebSocketClientConnection, WebSocketError, websocket_connect

from natslab.auth.logins.attempt import CLOSED, REFUSED, Attempt
from natslab.auth.logins.refusal import review
from natslab.errors import ClientError, Timeout

_TIMEOUT = 5.0  # seconds


async def handshake(url: str, origin: str | None, tls: ssl.SSLContext | None) -> WebSocketClientConnection:
    """Open and return a WebSocket to `url`, with `origin` as its Origin header. Raises ClientError."""
    headers = {"Origin": origin} if origin else {}
    request = HTTPRequest(
        url, headers=headers, ssl_options=tls, connect_timeout=_TIMEOUT, request_timeout=_TIMEOUT
    )
    try:
        return await websocket_connect(request)
    except (HTTPClientError, WebSocketError, OSError, ValueError) as e:
        if isinstance(e, HTTPClientError) and e.code == 403:
            raise ClientError(
                f"The server responded with 403 Forbidden because the origin {origin} is not allowed.",
                "Add the origin, including its scheme and port, to allowed_origins in the websocket block.",
            ) from None
        raise ClientError(
            f"The WebSocket could not be opened: {e}.",
            "To check that the server is running, run: %natslab status",
        ) from None


def connect_line(name: str, login: dict[str, Any], nonce: str) -> str:
    """Return the CONNECT line for the credentials in `nats.connect` options. A seed only signs `nonce`.

    Reads the credentials or seed file if `login` names one.
    """
    fields = {"user": "user", "password": "pass", "token": "auth_token"}
    sent = {field: login[option] for option, field in fields.items() if login.get(option)}
    file = login.get("user_credentials") or login.get("nkeys_seed")
    if text := Path(file).read_text(encoding="utf-8") if file else login.get("nkeys_seed_str"):
        from natslab.auth import keys

        seed = keys.find_key(text, "The login")
        jwt = re.search(r"^eyJ\S+", text, re.MULTILINE)
        sent |= {"jwt": jwt[0]} if jwt else {"nkey": keys.public_key(seed)}
        sent["sig"] = base64.urlsafe_b64encode(keys.sign(seed, nonce.encode())).decode().rstrip("=")
    return "CONNECT " + json.dumps({"name": name, "verbose": False, **sent})


class WebSocketClient:
    """Sends and receives raw NATS protocol lines over a WebSocket; for payloads of one line of text."""

    def __init__(self, socket: WebSocketClientConnection) -> None:
        self._socket = socket
        self._buffer = b""
        self._inbox: list[str] = []
        self.info: dict[str, Any] = {}

    def __repr__(self) -> str:
        return f"WebSocket to {self.info.get('server_name')}"

    async def log_in(self, name: str, login: dict[str, Any]) -> None:
        """Read the server's INFO into `info`, and send CONNECT. Raises ClientError if it is refused.

        Waits for the outcome, and passes the attempt to the labs' login judges.
        """
        self.info = json.loads((await self._read_line()).removeprefix("INFO"))
        line = connect_line(name, login, self.info.get("nonce", ""))
        attempt = Attempt(self.info, json.loads(line.removeprefix("CONNECT")), "WEBSOCKET")
        try:
            await self.send(line)
        except ClientError as e:
            match = REFUSED.search(e.what)
            raise review(dataclasses.replace(attempt, answer=match[0] if match else CLOSED)) or e from None
        review(attempt)

    async def send(self, *lines: str) -> None:
        """Send protocol lines such as "SUB news 1", and wait until the server has processed them.

        Messages that arrive meanwhile are kept for `received`. Raises ClientError if the server sends -ERR.
        """
        await self._write(*lines, "PING")
        error = None
        try:
            while (line := await self._read_line()) != "PONG":
                if line.startswith("MSG "):
                    self._inbox += [line, await self._read_line(skip=int(line.rpartition(" ")[2]))]
                elif line.startswith("-ERR"):
                    error = ClientError(f"The server sent {line}.", "See %natslab log for details.")
                elif line == "PING":
                    await self._write("PONG")
        except ClientError as e:
            error = error or e
        if error:
            raise error

    async def received(self) -> list[str]:
        """Return the messages received since the last call, as a flat list: MSG line, payload, and so on.

        Does a PING round trip first to collect what is under way, and empties the inbox.
        """
        await self.send()
        lines, self._inbox = self._inbox, []
        return lines

    async def close(self) -> None:
        """Close the WebSocket."""
        self._socket.close()

    async def _write(self, *lines: str) -> None:
        """Send the lines, each ending in CRLF, as one binary frame. Raises ClientError if it is closed."""
        try:
            await self._socket.write_message("".join(f"{line}\r\n" for line in lines).encode(), binary=True)
        except WebSocketError:
            raise _closed_error() from None

    async def _read_line(self, skip: int = 0) -> str:
        """Read and return the text up to the first CRLF after `skip` bytes, as a payload may contain CRLF.

        The line is removed from the buffer. Raises Timeout after 5 s without a frame, and ClientError if the
        WebSocket is closed.
        """
        while (end := self._buffer.find(b"\r\n", skip)) < 0:  # a frame may end anywhere
            try:
                frame = await asyncio.wait_for(self._socket.read_message(), _TIMEOUT)
            except TimeoutError:
                raise Timeout(
                    "The server is not responding.",
                    "Check that the byte count of each PUB matches its payload.",
                ) from None
            if not isinstance(frame, bytes):
                raise _closed_error()
            self._buffer += frame
        line, self._buffer = self._buffer[:end], self._buffer[end + 2 :]
        return line.decode(errors="replace")


def _closed_error() -> ClientError:
    return ClientError(
        "The WebSocket is closed.", "To open a new one, run: await lab.websocket.connect(NAME)"
    )
