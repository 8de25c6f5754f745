"""`natslab.labs` of release 0.1: the same names, read from the current `Session`."""

from __future__ import annotations

from operator import attrgetter
from typing import Any

from natslab.runtime.session import current_lab, current_session

current = current_lab

#: Each former name, and the attribute of the session that replaces it.
_ATTRIBUTES = {
    "lab": "lab",
    "attached": "attached",
    "opened": "recording",
    "target": "target",
    "shown": "view_source",
    "use": "set_lab",
    "attach": "set_attached",
    "choose": "select",
    "pinned": "pinned",
    "on": "bind",
    "acting_on": "button_handler",
    "listen": "on_target_change",
}
_GETTERS = {"remote": attrgetter("remote"), "chosen": attrgetter("selected")}


def __getattr__(name: str) -> Any:
    """Return the current session's attribute that replaces a former name; else raise AttributeError.

    For `remote` and `chosen` it returns a function that reads the attribute.
    """
    if name in _GETTERS:
        return lambda: _GETTERS[name](current_session())
    if name in _ATTRIBUTES:
        return getattr(current_session(), _ATTRIBUTES[name])
    raise AttributeError(f"module 'natslab.labs' has no attribute {name!r}")
