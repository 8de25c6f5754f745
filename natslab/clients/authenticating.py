"""A client that finds out why its login was refused."""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import json
import socket

import nats.errors
from nats.aio.client import Client

from natslab.auth.logins.attempt import CLOSED, REFUSED, TIMEOUT, Attempt
from natslab.auth.logins.refusal import LoginRefused, review


class Authenticating(Client):
    """`refusal` says why the server refused the last login, or ended it; None when that is not known."""

    refusal: LoginRefused | None = None
    _attempt: Attempt | None = None

    def _authentication_fields(self) -> dict[str, str]:
        """Fields to add to the CONNECT that nats-py builds."""
        return {}

    def _connect_command(self) -> bytes:
        command = super()._connect_command()
        sent = json.loads(command.partition(b" ")[2])
        if fields := self._authentication_fields():
            sent |= fields
            command = f"CONNECT {json.dumps(sent, sort_keys=True)}\r\n".encode()
        if self._signature_cb is not None and not sent.keys() & {"sig", "user", "auth_token"}:
            # A server without nkey users offers no nonce, and nats-py then keeps its login to itself.
            sent |= (
                {"jwt": self._user_jwt_cb().decode()} if self._user_jwt_cb else {"nkey": self._public_nkey}
            )
        websocket = self._current_server is not None and self._current_server.uri.scheme in ("ws", "wss")
        shown = getattr(self.options.get("tls"), "files", {}).get("cert", "")
        self._attempt = Attempt(
            self._server_info, sent, "WEBSOCKET" if websocket else "STANDARD", certificate=shown
        )
        return command

    async def _process_connect_init(self) -> None:
        self._attempt = None
        writer = getattr(self._transport, "_io_writer", None)
        # When a write fails, asyncio closes its socket without reading the error that the server sent.
        with writer.get_extra_info("socket").dup() if writer else contextlib.nullcontext() as spare:
            try:
                await super()._process_connect_init()
            except (TimeoutError, asyncio.CancelledError):  # a caller's time limit cancels
                self._answered(TIMEOUT)
                raise
            except ConnectionError:
                answer = REFUSED.search(self._unread(spare))
                self._answered(answer[0] if answer else CLOSED)
                if answer:
                    raise nats.errors.Error(f"nats: '{answer[0]}'") from None
                raise
            except nats.errors.Error as e:
                if said := REFUSED.search(str(e)):
                    self._answered(said[0])
                raise
        self._answered("" if self.is_connected else CLOSED)

    def _unread(self, spare: socket.socket | None) -> str:
        """Return the plain text that arrived before the connection broke and was not parsed."""
        data = bytes(getattr(getattr(self._transport, "_io_reader", None), "_buffer", b""))
        if spare is not None:
            with contextlib.suppress(OSError):
                data += spare.recv(4096, socket.MSG_DONTWAIT)
        return data.decode(errors="replace")

    async def _process_err(self, err_msg: str) -> None:
        if said := REFUSED.search(err_msg):
            self._answered(said[0].title())  # as the server wrote it: nats-py lowers it
        await super()._process_err(err_msg)

    def _answered(self, answer: str) -> None:
        if self._attempt is not None:
            attempt = dataclasses.replace(self._attempt, answer=answer, closed=lambda: self.is_closed)
            self.refusal = review(attempt)
