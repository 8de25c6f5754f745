"""`nats audit`: what all servers say, kept in a file and looked through for trouble."""

from natslab.commands.common.registry import NATS

AUDIT = NATS.group("audit", help="Keep what all servers say in a file, and look through it for trouble.")
