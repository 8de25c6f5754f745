"""The differences that the manual lists, and the lines that fail under both tools."""

import re
from typing import NamedTuple


class Difference(NamedTuple):
    """`topic` is a row of the manual's table. The others are patterns that a difference must match."""

    topic: str
    line: str
    path: str
    cli_log: str = ""
    natslab_status: int | str = 0

    def covers(self, path, cli, natslab):
        pairs = ((self.line, cli["line"]), (self.path, path), (self.cli_log, cli["log"]))
        return natslab["status"] == self.natslab_status and all(re.search(*pair) for pair in pairs)


DIFFERENCES = (
    Difference("Questions", " (add|edit) ", "^/status as typed", "without a terminal"),
    Difference(
        "Questions", "stream view|server (generate|mapping)", "^/(status|files)", "a (valid )?terminal"
    ),
    Difference("Older syntax", "--no-flow-control", "^/status|/consumers/", "unknown long flag"),
    Difference(
        "Older syntax", "--sleep 10$", "^/(status|subscriptions|reply)", "invalid duration", "running"
    ),
    Difference("`request`", " req", "^/status", "No responders", 1),
    Difference("`request`", " request .*--raw", "^/output$"),
    Difference("`consumer next`", "next .* --count (5|1000)$", "^/(status|output)"),
    Difference("`edit --config`", " edit .*--config", "/config/allow_direct$"),
    Difference("`--json`", " info |backup", r"(^/output|backup\.json)/config/compression$"),
    Difference("`auth user info --json`", "auth user info", "^/output/"),
    Difference("`context add`", "context add", "/creds$"),
    Difference("Backups", "backup", r"/stream\.(arc|tar)\.s2$"),
    Difference("Objects", " obj", "/payload/mtime$"),
    Difference("`trace`", " trace .*--deliver", "^/published/0/headers/"),
    Difference("`bench`", "bench js consume", "/consumers/nats-bench/"),
)

#: Any other line that fails under both tools shows that its setting is broken.
_FAILING = (
    # These are meant to fail.
    "wrong", "NOPE", "2020-01-01", "orders.us created", "no-ttl.msg", "^nats publish$",
    # These lack an answer that has no default.
    "con add$", "context select$", "server password$", r"(str|stream) add \w+( --replicas 3)?$",
    "export add (abc|weather.v1) ", "import add", "user cred myuser.cred$", "user edit --pub-allow",
)  # fmt: skip


def is_meant_to_fail(line):
    return any(re.search(pattern, line) for pattern in _FAILING)
