"""`%natslab browser`: use the notebook's web page as a NATS client."""

from __future__ import annotations

import contextlib
from typing import Any

from natslab._util.files import load_json
from natslab.clients.subject import check_subject
from natslab.commands.common.context import Context
from natslab.commands.common.flags import flag
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Text
from natslab.errors import ClientError, LabError
from natslab.runtime.lab import Lab


@NATSLAB.verb("browser", example="%natslab browser")
@flag("--pub", default="chat.browser", show_default=True, help="subject to publish your chat messages to")
@flag("--sub", default="chat.>", show_default=True, help="subject to subscribe to")
@flag("--user", default="app", show_default=True, help="lab user to connect as")
def browser(context: Context, pub: str, sub: str, user: str) -> Chat:
    """Open a small chat window that connects this browser to the lab over WebSocket.

    The lab must have been started with --websocket. If the browser cannot reach the server (as on Binder or
    JupyterHub) or does not trust its certificate, the kernel relays the frames.
    """
    check_subject(pub)
    check_subject(sub, wildcards=True)
    return Chat(context.lab, pub, sub, user)


class Chat(Text):
    """The result of `%natslab browser`: a chat widget in a browser, and a line of text elsewhere."""

    def __init__(self, lab: Lab, pub: str, sub: str, user: str) -> None:
        super().__init__(
            f"With a kernel, the browser is a client here: it publishes to {pub} and subscribes to {sub}",
            pub=pub,
            sub=sub,
        )
        self._lab, self._endpoint, self._user = lab, lab.websocket, user
        lab.fleet.login(user)  # raises for a user that the lab lacks

    def _websocket_url(self) -> str:
        """Return the lab's WebSocket URL. Raises LabError if the lab has stopped."""
        if not self._lab.running:
            raise LabError(
                "The chat window is disconnected because the lab is no longer running.",
                "Start a lab and run the cell again.",
            )
        return self._endpoint.url

    def _build_connect_line(self, info: str) -> str:
        """Return the browser's CONNECT line, with credentials, in reply to a server's INFO JSON.

        Raises ClientError if the INFO is not from a server of this lab.
        """
        from natslab.clients.websocket import connect_line

        fleet = self._lab.fleet
        # Behind an SSH tunnel 127.0.0.1 is another machine, where anything may listen.
        with contextlib.suppress(ValueError, LookupError, TypeError):
            fields = load_json(info)
            if fields["server_id"] in [server.id for server in fleet.servers.values() if server.id]:
                return connect_line("browser", fleet.login(self._user), fields.get("nonce", ""))
        raise ClientError(
            "The browser connected to a server that does not belong to this lab.", "Restart the lab."
        )

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> Any:
        """Create a chat widget, and return its MIME bundle (with this result as text) and metadata."""
        from natslab.clients.websocket import handshake
        from natslab.playback.chat import ChatWidget

        widget = ChatWidget(
            self.facts["pub"],
            self.facts["sub"],
            self._websocket_url,
            self._build_connect_line,
            lambda origin: handshake(self._websocket_url(), origin, self._endpoint.tls),
        )
        data, meta = widget._repr_mimebundle_() or ({}, {})
        return {**data, "text/plain": repr(self)}, meta
