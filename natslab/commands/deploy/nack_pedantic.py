"""Predict which new resources NACK's control loop cannot create.

It sends its requests in the server's pedantic mode, in which the server refuses a configuration that it
would otherwise adjust.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from natslab.commands.deploy.nack_fields import KINDS, format_go_duration
from natslab.commands.deploy.nack_resources import Resource
from natslab.commands.deploy.server_rules import DUPLICATE_WINDOW


def predict_refusal(resource: Resource, completed: Mapping[str, Any], stream: Mapping[str, Any]) -> list[str]:
    """Return a warning that lists the fields that a new resource must state, or [] if it has them all.

    `completed` is its configuration as the server would store it, and `stream` that of its stream.
    """
    stated, fields = resource.config, []
    if resource.kind == "Stream":
        for name in ("allowMsgTtl", "allowRollup", "mirrorDirect"):
            target = KINDS["Stream"][name].target
            if (is_set := bool(completed.get(target))) != bool(stated.get(target)):
                fields.append(f"{name}: {str(is_set).lower()}")
        if "republish" in stated and "src" not in stated["republish"]:
            fields.append('republish.source: ">"')
        has_default_window = not stated.keys() & {"duplicate_window", "mirror", "sources"}
        if has_default_window and 0 < stated.get("max_age", 0) < DUPLICATE_WINDOW:
            fields.append(f"duplicateWindow: {format_go_duration(stated['max_age'])}")
    elif resource.kind == "Consumer":
        if "backoff" in stated and stated["backoff"][0] != stated.get("ack_wait", 0):
            fields.append(f"ackWait: {format_go_duration(stated['backoff'][0])}")
        inherited = {
            key: value for key, value in stream.get("consumer_limits", {}).items() if key not in stated
        }
        if inherited.get("max_ack_pending", 0) > 0:
            fields.append(f"maxAckPending: {inherited['max_ack_pending']}")
        if "inactive_threshold" in inherited:
            fields.append(f"inactiveThreshold: {format_go_duration(inherited['inactive_threshold'])}")
    return (
        [f"NACK with --control-loop cannot create it unless you set {', '.join(fields)}."] if fields else []
    )
