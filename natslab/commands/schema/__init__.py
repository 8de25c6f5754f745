"""`nats schema`: JSON Schemas of the messages of the JetStream API and of services."""

from __future__ import annotations

from natslab.commands.common.registry import NATS

SCHEMA = NATS.group("schema", help="Inspect the JSON schemas of JetStream API and service messages.")
