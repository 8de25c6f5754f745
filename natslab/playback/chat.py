"""The widget that makes a browser page a NATS client, and the kernel side of its connections."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from typing import Any

import anywidget
import traitlets
from tornado.websocket import WebSocketClientConnection, WebSocketError

from natslab.drawing.attributes import STATIC
from natslab.errors import NatslabError
from natslab.loop import loop
from natslab.playback.card import stylesheets
from natslab.playback.presence import PRESENCE

_RELAY_PAUSE = 0.02  # seconds between relayed frames: Jupyter drops a kernel's messages above 1000 a second


class ChatWidget(anywidget.AnyWidget):
    """Publishes what the user types and shows what it receives. Its saved state is only the two subjects.

    Parameters
    ----------
    publishes, subscribes: the subjects.
    address: returns the WebSocket URL.
    login: returns the CONNECT line for a server's INFO.
    dial: opens the WebSocket with a page's origin, for a page that cannot reach the server itself.
    """

    _esm = STATIC / "chat.js"
    _css = traitlets.Unicode("").tag(sync=True)
    publishes = traitlets.Unicode("").tag(sync=True)
    subscribes = traitlets.Unicode("").tag(sync=True)

    def __init__(
        self,
        publishes: str,
        subscribes: str,
        address: Callable[[], str],
        login: Callable[[str], str],
        dial: Callable[[str], Awaitable[WebSocketClientConnection]],
    ) -> None:
        super().__init__(publishes=publishes, subscribes=subscribes, _css=stylesheets())
        self._address, self._login, self._dial = address, login, dial
        self._relayed: dict[str, WebSocketClientConnection] = {}
        self.on_msg(self._on_message)

    def _on_message(self, widget: object, content: dict[str, Any], buffers: object) -> None:
        """Schedule the handling of a message from the browser on natslab's loop."""
        PRESENCE.confirm()
        loop().submit(self._handle(*(str(content.get(name, "")) for name in ("id", "op", "text"))))

    async def _handle(self, id: str, op: str, text: str) -> None:
        """Carry out one operation for connection `id`: address, login, relay, data or close.

        Replies go to the browser; a NatslabError is sent as a "close" with its text. Unknown operations are
        ignored, as are "data" and "close" for a connection that is not relayed.
        """
        try:
            if op == "address":
                self._reply(id, op, self._address())
            elif op == "login":
                self._reply(id, op, self._login(text))
            elif op == "relay":
                await self._relay(id, text)
            elif op == "data" and id in self._relayed:
                with contextlib.suppress(WebSocketError):  # `_relay` reports the end
                    await self._relayed[id].write_message(text.encode(errors="replace"), binary=True)
            elif op == "close" and id in self._relayed:
                self._relayed[id].close()
        except NatslabError as e:
            self._reply(id, "close", str(e))

    async def _relay(self, id: str, origin: str) -> None:
        """Open a WebSocket for connection `id`, forward its frames to the browser, and report its end.

        It returns when the socket closes or sends a text frame; until then the socket is in `_relayed`.
        """
        socket = self._relayed[id] = await self._dial(origin)
        while isinstance(frame := await socket.read_message(), bytes):
            await PRESENCE.wait(self.send)
            self._reply(id, "data", "", frame)
            await asyncio.sleep(_RELAY_PAUSE)
        del self._relayed[id]
        self._reply(id, "close", "")

    def _reply(self, id: str, op: str, text: str, *buffers: bytes) -> None:
        """Send a message about connection `id` to the browser."""
        self.send({"id": id, "op": op, "text": text}, list(buffers))
