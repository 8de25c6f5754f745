"""The `nats bench` group and the flags that its commands share, with the CLI's names and defaults."""

from __future__ import annotations

import click

from natslab.commands.common.flags import (
    DURATION,
    FILE,
    MESSAGE_SIZE,
    NUMBER,
    SIZE,
    Number,
    combine_flags,
    flag,
    switch,
)
from natslab.commands.common.registry import NATS
from natslab.commands.core.message import HEADER

BENCH = NATS.group(
    "bench",
    help="How many messages a second this server and this machine do.",
    why=(
        "Processes of their own, one for each client, speak the protocol as fast as their sockets go. On the "
        "tape are the line, their connections and what the server counts, not each message."
    ),
)

MAX_MESSAGES = 1_000_000_000  # half an hour at the highest rate
MAX_CLIENTS = 250

RUN_FLAGS = combine_flags(
    flag(
        "--clients",
        type=Number(1, MAX_CLIENTS),
        default=1,
        show_default=True,
        help="so many clients, each a process",
    ),
    flag(
        "--msgs",
        type=Number(1, MAX_MESSAGES),
        default=100_000,
        show_default=True,
        help="so many messages in all",
    ),
    switch("--progress", default=True, help="show how far it is, when it takes longer than a moment"),
    flag("--csv", type=FILE, help="write what was measured to this file"),
    flag("--size", type=MESSAGE_SIZE, default="128B", show_default=True, help="bytes of a payload"),
)
BATCH = flag("--batch", type=Number(1, 100_000), default=500, show_default=True, help="so many at a time")
NATS_PY = switch("--nats-py", help="measure nats-py too, and show it beside: what a Python program gets")
PURGE = switch("--purge", help="empty it first")
STORAGE_FLAGS = combine_flags(
    flag(
        "--storage",
        type=click.Choice(["memory", "file"]),
        default="file",
        show_default=True,
        help="where it is kept, when this line makes it",
    ),
    flag("--replicas", type=Number(1, 5), default=1, show_default=True, help="copies on so many servers"),
    flag(
        "--maxbytes",
        type=SIZE,
        default="1GB",
        help="its largest size; where the line does not say, what the lab has room for",
    ),
)
SLEEP = flag("--sleep", type=DURATION, default="0s", help="pause between messages")
MULTISUBJECT = switch("--multisubject", help="each message on a subject of its own: SUBJECT.1, SUBJECT.2, …")
MESSAGE_FLAGS = combine_flags(
    MULTISUBJECT,
    flag(
        "--multisubjectmax",
        type=NUMBER,
        default=100_000,
        show_default=True,
        help="with --multisubject: so many subjects; 0: no limit",
    ),
    switch("--multisubjectrandomize", help="with --multisubject: in no order"),
    flag("--payload", type=FILE, help="send what is in this file"),
    HEADER,
)
PACE_FLAGS = combine_flags(
    flag("--throughput", type=NUMBER, default=0, help="send by the clock, so many messages a second in all"),
    flag("--duration", type=DURATION, default="0s", help="with --throughput: for so long"),
)
