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
    help="""Measure message throughput on this server and machine.

Each client is a process that writes raw protocol frames, and its count is compared with the server's.

With --throughput, the rate is that of all clients together, and latency counts from when a message was due,
so a stall shows in every message that it delays; the nats CLI counts from when it was sent. An atomic batch
is sent when its last message is due, and an ack of `js pub fast` counts from the last message that it covers.
With --sleep, latency counts from sending, without the pauses except those of `service serve`. With both, the
lower rate applies. --nats-py always runs at full speed.""",
    why=(
        "Each client runs in its own process and speaks the NATS protocol as fast as its socket allows. "
        "The tape records the command, the connections and the server's counters, but not the individual "
        "messages."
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
        help="number of clients, each in its own process",
    ),
    flag(
        "--msgs",
        type=Number(1, MAX_MESSAGES),
        default=100_000,
        show_default=True,
        help="total number of messages",
    ),
    switch("--progress", default=True, help="show progress during longer runs"),
    flag("--csv", type=FILE, help="write the measurements to this CSV file"),
    flag("--size", type=MESSAGE_SIZE, default="128B", show_default=True, help="payload size"),
)
BATCH = flag(
    "--batch", type=Number(1, 100_000), default=500, show_default=True, help="number of messages per batch"
)
NATS_PY = switch("--nats-py", help="also measure nats-py, to show what a Python program can achieve")
PURGE = switch("--purge", help="purge existing messages first")
STORAGE_FLAGS = combine_flags(
    flag(
        "--storage",
        type=click.Choice(["memory", "file"]),
        default="file",
        show_default=True,
        help="storage type, if this command creates the stream or bucket",
    ),
    flag("--replicas", type=Number(1, 5), default=1, show_default=True, help="number of replicas"),
    flag(
        "--maxbytes",
        type=SIZE,
        default="1GB",
        help="maximum size of the stream or bucket; the default is reduced to fit the lab's available "
        "storage",
    ),
)
SLEEP = flag("--sleep", type=DURATION, default="0s", help="pause between messages")
MULTISUBJECT = switch(
    "--multisubject", help="use a different subject for each message: SUBJECT.1, SUBJECT.2, …"
)
MESSAGE_FLAGS = combine_flags(
    MULTISUBJECT,
    flag(
        "--multisubjectmax",
        type=NUMBER,
        default=100_000,
        show_default=True,
        help="with --multisubject: maximum number of subjects (0 for no limit)",
    ),
    switch("--multisubjectrandomize", help="with --multisubject: choose subjects at random"),
    flag("--payload", type=FILE, help="use the contents of this file as the payload"),
    HEADER,
)
PACE_FLAGS = combine_flags(
    flag(
        "--throughput",
        type=NUMBER,
        default=0,
        help="send at a fixed rate, in messages per second across all clients",
    ),
    flag("--duration", type=DURATION, default="0s", help="with --throughput: how long to run"),
)
