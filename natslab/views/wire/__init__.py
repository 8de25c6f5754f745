"""The wire view: the bytes that a tap between a client and its server captured, with or without TLS.

For lessons:

    state.capture("ann")      the newest Capture of that client
    capture.tls               "none", "after INFO" or "first"
    capture.readable          the operations in plain text, e.g. ["INFO", "CONNECT", "PUB"]
    capture.secret            "password", "token" or "JWT" if one was readable; else ""
    capture.text              the start of the newest frame of each such operation, secrets masked
"""

from natslab.views.wire.picture import SOURCES, TITLE, draw
from natslab.views.wire.state import Capture, State, fold, start
from natslab.views.wire.summary import describe, table

__all__ = ["SOURCES", "TITLE", "Capture", "State", "describe", "draw", "fold", "start", "table"]
