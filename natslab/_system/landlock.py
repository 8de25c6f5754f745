"""Have Linux refuse a process's connections to one TCP port; see landlock(7). It needs no privilege.

A copy of this file runs in the user's interpreter, so it imports only the standard library.
"""

from __future__ import annotations

import os
import struct
import sys

_CREATE_RULESET, _ADD_RULE, _RESTRICT_SELF = 444, 445, 446  # system calls
_QUERY_VERSION, _NETWORK_VERSION = 1, 4  # which came with Linux 6.7
_RULE_NET_PORT, _ACCESS_CONNECT_TCP = 2, 2
_PR_SET_NO_NEW_PRIVS = 38


def can_block_port() -> bool:
    """Return whether `block_port` works on this system."""
    try:
        return sys.platform == "linux" and _call(_CREATE_RULESET, 0, 0, _QUERY_VERSION) >= _NETWORK_VERSION
    except (OSError, ImportError):
        return False


def block_port(port: int) -> None:
    """Make connecting to this port of any host fail, for this thread and all that it starts or becomes.

    They can no longer gain privileges either, as through sudo. Raises OSError.
    """
    import ctypes

    handled = struct.pack("=QQ", 0, _ACCESS_CONNECT_TCP)
    ruleset = _call(_CREATE_RULESET, handled, len(handled), 0)
    try:
        # Landlock has only rules that allow.
        add, fixed = ctypes.CDLL(None).syscall, [*map(ctypes.c_long, (_ADD_RULE, ruleset, _RULE_NET_PORT))]
        for other in range(65536):
            if other != port and add(*fixed, struct.pack("=QQ", _ACCESS_CONNECT_TCP, other), None):
                raise OSError(f"Landlock has refused a rule for the port {other}")
        _call(_PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0, function="prctl")
        _call(_RESTRICT_SELF, ruleset, 0)
    finally:
        os.close(ruleset)


def _call(*arguments: int | bytes, function: str = "syscall") -> int:
    """Call a function of the C library, and return its result. Raises OSError."""
    import ctypes

    values = (each if isinstance(each, bytes) else ctypes.c_long(each) for each in arguments)
    result = int(getattr(ctypes.CDLL(None, use_errno=True), function)(*values))
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result
