"""The services view: each service's instances, and the requests, errors and latency per endpoint.

For lessons:

    state.services["tea"]            its instances, including those that have ended
    instance.name, .version, .gone   "ann", "1.0.0", and "", "stopped", "died" or "silent"
    instance.endpoints["tea.brew"]   Endpoint: .requests, .errors, .unanswered, .latency (seconds)
"""

from natslab.views._faults import keeps_headline
from natslab.views.services.fold import fold
from natslab.views.services.picture import SOURCES, TITLE, draw
from natslab.views.services.state import Endpoint, Instance, State, start
from natslab.views.services.summary import concerns, describe, table

NARRATED = True
DESCRIBES_STATE = False

__all__ = [
    "DESCRIBES_STATE",
    "NARRATED",
    "SOURCES",
    "TITLE",
    "Endpoint",
    "Instance",
    "State",
    "concerns",
    "describe",
    "draw",
    "fold",
    "keeps_headline",
    "start",
    "table",
]
