"""`nats audit`: save the monitoring data of all servers to an archive and check it for problems."""

from natslab.commands.common.registry import NATS

AUDIT = NATS.group(
    "audit", help="Save monitoring data from all servers to an archive, and check it for problems."
)
