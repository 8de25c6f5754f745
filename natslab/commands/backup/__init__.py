"""`nats backup`: back up and restore streams, and inspect and edit their backups."""

from __future__ import annotations

from natslab.commands.common.registry import NATS
from natslab.commands.core.account import ACCOUNT
from natslab.commands.stream.manage import STREAM

BACKUP = NATS.group("backup", help="Back up and restore streams, and inspect and edit their backups.")
RESTORE = BACKUP.group("restore", help="Restore one stream, or all streams of an account.")

BACKUP.mirror("stream", STREAM.find("backup"), "%nats backup stream ORDERS ./orders")
BACKUP.mirror("account", ACCOUNT.find("backup"), "%nats backup account ./account -f")
RESTORE.mirror("stream", STREAM.find("restore"), "%nats backup restore stream ./orders")
RESTORE.mirror("account", ACCOUNT.find("restore"), "%nats backup restore account ./account")
