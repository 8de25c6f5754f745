"""The wire: the bytes that a tap between a client and its server saw, with and without TLS.

For lessons:

    state.capture("ann")      the newest Capture of that client
    capture.tls               "none", "after INFO" or "first"
    capture.readable          the operations in plain text, e.g. ["INFO", "CONNECT", "PUB"]
    capture.secret            "password", "token" or "JWT" if one was readable; else ""
    capture.text              how the newest of each of those operations began, secrets masked
"""

from natslab.views.wire.picture import SOURCES, TITLE, draw
from natslab.views.wire.state import Capture, State, fold, start
from natslab.views.wire.words import describe, table

__all__ = ["SOURCES", "TITLE", "Capture", "State", "describe", "draw", "fold", "start", "table"]
