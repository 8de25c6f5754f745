"""A client that finds out why its login was refused."""

from __future__ import annotations

import asyncio
import dataclasses
import json

import nats.errors
from nats.aio.client import Client

from natslab.servers.logins.attempt import CLOSED, REFUSED, TIMEOUT, Attempt
from natslab.servers.logins.refusal import LoginRefused, review


class Authenticating(Client):
    """`refusal` says why the server refused the last login, or ended it; None when that is not known."""

    refusal: LoginRefused | None = None
    _attempt: Attempt | None = None

    def _connect_command(self) -> bytes:
        command = super()._connect_command()
        sent = json.loads(command.partition(b" ")[2])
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
        try:
            await super()._process_connect_init()
        except (TimeoutError, asyncio.CancelledError):  # a caller's time limit cancels
            self._answered(TIMEOUT)
            raise
        except ConnectionError:  # the reset that follows a refusal may overtake it
            self._answered(CLOSED)
            raise
        except nats.errors.Error as e:
            if said := REFUSED.search(str(e)):
                self._answered(said[0])
            raise
        self._answered("" if self.is_connected else CLOSED)

    async def _process_err(self, err_msg: str) -> None:
        if said := REFUSED.search(err_msg):
            self._answered(said[0].title())  # as the server wrote it: nats-py lowers it
        await super()._process_err(err_msg)

    def _answered(self, answer: str) -> None:
        if self._attempt is not None:
            attempt = dataclasses.replace(self._attempt, answer=answer, closed=lambda: self.is_closed)
            self.refusal = review(attempt)
