"""Validate orders and their events."""

import re

import worker
from nats.aio.msg import Msg


def parse_order(msg: Msg) -> dict:
    """Return the known fields of the order in a message. Raise InvalidMessage if one is invalid."""
    order = worker.parse_json(msg, id=str, customer=str, item=str, euros=int)
    names = {field: order[field] for field in ("id", "customer", "item")}  # used in headers and as keys
    if not all(re.fullmatch(r"[\w-]{1,64}", name, re.ASCII) for name in names.values()):
        raise worker.InvalidMessage("a name must be 1 to 64 letters, digits, hyphens or underscores")
    if not 0 <= order["euros"] <= 10**9:
        raise worker.InvalidMessage("euros is negative or too large")
    return {**names, "euros": order["euros"]}


def parse_event(msg: Msg) -> dict:
    """Return the order and the version in an event. Raise InvalidMessage if a field is invalid."""
    version = worker.parse_json(msg, version=int)["version"]
    if not 0 < version < 2**63:
        raise worker.InvalidMessage("the version is out of range")
    return {**parse_order(msg), "version": version}
