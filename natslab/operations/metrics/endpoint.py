"""An HTTP endpoint on 127.0.0.1 that requires a token."""

from __future__ import annotations

import contextlib
import secrets
import threading
from collections.abc import Callable, Mapping
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer
from urllib.parse import parse_qs

from natslab._util import redaction
from natslab.errors import CommandError
from natslab.servers.process.ports import free_port

# path -> (media type, function that returns the body)
Pages = Mapping[str, tuple[str, Callable[[], str]]]


class Endpoint(ThreadingTCPServer):
    """An HTTP server for `pages` that starts at once, in daemon threads, and requires its random `token`.

    Port 0 picks a free one. Raises CommandError if the port cannot be used.
    """

    daemon_threads = allow_reuse_address = True

    def __init__(self, port: int, pages: Pages) -> None:
        """Listen on 127.0.0.1, create `token`, register it for redaction, and serve in a thread."""
        try:
            super().__init__(("127.0.0.1", port or free_port()), _Handler)
        except (OSError, OverflowError):
            raise CommandError(
                f"The metrics endpoint cannot listen on port {port}.", "Choose another port, or omit --port."
            ) from None
        self.pages, self.port = pages, self.server_address[1]
        self.token = redaction.register_secret(secrets.token_hex(16))
        threading.Thread(target=self.serve_forever, args=(0.1,), name="natslab metrics", daemon=True).start()

    def close(self) -> None:
        """Stop serving and close the socket."""
        self.shutdown()
        self.server_close()


class _Handler(BaseHTTPRequestHandler):
    """Handles one request to an `Endpoint`."""

    server: Endpoint
    timeout = 10

    def handle(self) -> None:
        """Handle the request, ignoring a client that disconnects."""
        with contextlib.suppress(ConnectionError):  # a scrape that gave up
            super().handle()

    def do_GET(self) -> None:
        """Send the requested page; 401 without the token (in the query or as a bearer), 404 for unknown
        paths.
        """
        path, _, query = self.path.partition("?")
        bearer = self.headers.get("Authorization", "").removeprefix("Bearer ")
        token = parse_qs(query).get("token", [bearer])[0]
        if not secrets.compare_digest(token.encode(), self.server.token.encode()):
            self._respond(
                401, "The token is missing or incorrect. You can find it in the files that --dir writes.\n"
            )
        elif path not in self.server.pages:
            self._respond(404, f"Page not found. Available pages: {' '.join(self.server.pages)}\n")
        else:
            media, render = self.server.pages[path]
            self._respond(200, render(), media)

    def _respond(self, status: int, text: str, media: str = "text/plain") -> None:
        """Send an uncacheable HTTP response with `text` as its body."""
        self.send_response(status)
        self.send_header("Content-Type", f"{media}; charset=utf-8")
        self.send_header("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'")
        self.send_header("Cache-Control", "no-store")
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, format: str, *args: object) -> None:
        """Log nothing, because the request line may contain the token."""
