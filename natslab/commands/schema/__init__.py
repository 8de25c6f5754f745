"""`nats schema`: what the JSON of JetStream's API and of services looks like."""

from __future__ import annotations

from natslab.commands.common.registry import NATS

SCHEMA = NATS.group("schema", help="What the JSON of JetStream's API and of services looks like.")
