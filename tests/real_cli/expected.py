"""The differences that the manual lists, and the lines that must fail under both tools."""

import re
from typing import NamedTuple

from tests.real_cli.outcomes import OBJECT


class Difference(NamedTuple):
    """A difference that occurs on every line that matches the pattern `lines`, and on no other.

    `topic` is a row of the manual's table. `values` maps each path that differs to its values under
    (the CLI, natslab); None is a missing value. The CLI's output must match `cli_log`, the assumed reason.
    """

    topic: str
    lines: str
    values: dict[str, tuple[object, object]]
    cli_log: str = ""


def _statuses(cli, natslab):
    return {"/status as typed": (cli, natslab), "/status": (cli, natslab)}


def _backup(lines, folder):
    archives = {
        f"/files/{folder}/stream.arc.s2": (True, None),
        f"/files/{folder}/stream.tar.s2": (None, True),
    }
    compression = {f"/files/{folder}/backup.json/config/compression": (None, "none")}
    return Difference("Backups", lines, archives), Difference("`--json`", lines, compression)


def _object_time(lines, bucket, index):
    path = f"/streams/OBJ_{bucket}/messages/{index}/payload/mtime"
    return Difference("Objects", lines, {path: (None, "NOW+0h")})


_ASKS = (
    "auth account add MyAccount$|auth user add sensor",
    "con(sumer)? add ORDERS (MONITOR --ack|ALL|legacy-notify)",
    "str add ORDERS --subjects|stream add (ALL-ORDERS|ORDERS-(APAC|ARCHIVE|EU|US)) ",
    " (consumer|stream) edit |s add REPORT",
)
_SECOND_REQUEST = {
    "/published/1/subject": ("silent.service", None),
    "/published/1/is_request": (True, None),
    "/published/1/payload": ("hello", None),
}
_USER_CLAIMS = {
    "jti": True, "iat": True, "iss": "AKEY", "sub": "UKEY", "nats/type": "user", "nats/version": 2,
    "nats/subs": -1, "nats/data": -1, "nats/payload": 2**20,
}  # fmt: skip

DIFFERENCES = (
    Difference("Questions", "|".join(_ASKS), {"/status as typed": (1, 0)}, "without a terminal"),
    Difference("Questions", " stream view|server mapping foo bar", _statuses(1, 0), "a (valid )?terminal"),
    Difference(
        "Questions",
        "server generate",
        _statuses(1, 0) | {"/files/acme-server/server.conf": (None, True)},
        "without a terminal",
    ),
    Difference("Older syntax", "--no-flow-control", {"/status as typed": (1, 0)}, "unknown long flag"),
    Difference("Older syntax", "--sleep 10$", {"/status as typed": (1, "running")}, "invalid duration"),
    Difference("`request`", r"no\.such\.service|JS\.STREAM\.INFO", _statuses(0, 1), "No responders"),
    Difference("`request`", r"request silent\.", _statuses(0, 1) | _SECOND_REQUEST),
    Difference("`request`", " request .*--raw", {"/output": ("pong\n\n\n", "pong\n")}),
    Difference("`consumer next`", "next .* --count (5|1000)$", _statuses(1, 0), "no message received"),
    Difference("`edit --config`", " edit .*--config", {"/streams/ORDERS/config/allow_direct": (None, True)}),
    Difference("`--json`", " str(eam)? info", {"/output/config/compression": (None, "none")}),
    Difference(
        "`auth user info --json`",
        "auth user info",
        {"/output/key/key": ("SUKEY", None), "/output/token": ("JWT", None)}
        | {f"/output/{claim}": (None, value) for claim, value in _USER_CLAIMS.items()},
    ),
    Difference(
        "`context add`",
        "context add sysadmin",
        {"/files/.config/nats/context/sysadmin.json/creds": ("sys_admin.cred", "/home/sys_admin.cred")},
    ),
    *_backup("account backup", "path/to/backup/ORDERS"),
    *_backup("stream backup", "backups/orders/2026-06-04"),
    *_backup("backup account", "new/ORDERS"),
    *_backup("backup stream", "new"),
    _object_time("obj del FILES image", "FILES", 0),
    _object_time("object rm INVOICES invoice", "INVOICES", 0),
    _object_time("object put INVOICES", "INVOICES", 3),
    _object_time("object put myobjbucket", "myobjbucket", 3),
    Difference(
        "`trace`",
        " trace .*--deliver",
        {
            "/published/0/headers/0": ("Accept-Encoding: snappy", "Nats-Trace-Dest: INBOX"),
            "/published/0/headers/1": ("Nats-Trace-Dest: INBOX", None),
        },
    ),
    Difference("`bench`", "bench js consume", {"/streams/benchstream/consumers/nats-bench": (OBJECT, None)}),
)

#: The lines that show an error on purpose, and the reason that the CLI must give.
FAILURES = {
    "wrong": "Authorization Violation",
    "NOPE": "object not found",
    "2020-01-01": "in the past",
    "orders.us created": "invalid subject",
    "no-ttl.msg": "TTL is disabled",
    "^nats publish$": "required argument",
}


def find_expected_differences(line):
    return [difference for difference in DIFFERENCES if re.search(difference.lines, line)]


def find_expected_failure(line):
    """Return the CLI's reason for refusing the line, or None if the line must work."""
    return next((reason for pattern, reason in FAILURES.items() if re.search(pattern, line)), None)
