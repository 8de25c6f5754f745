"""`nats audit`: save the monitoring data of all servers to an archive and check it for problems."""

from natslab.commands.common.registry import NATS

AUDIT = NATS.group("audit", help="Keep what all servers say in a file, and look through it for trouble.")
