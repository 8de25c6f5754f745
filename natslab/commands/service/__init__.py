"""`nats service`: discover, call and run services that follow the NATS service API (ADR-32)."""

from __future__ import annotations

from natslab.commands.common.registry import NATS

SERVICE = NATS.group(
    "service", "micro", help="Discover, call and run services that use the NATS service API."
)
