"""Convert the --schedule flags of `publish` to a stream's scheduling headers (ADR-51)."""

from __future__ import annotations

import datetime
from typing import Any

from natslab._util.escaping import one_line
from natslab._util.times import format_timestamp, parse_timestamp, timestamp_in
from natslab.clients.subject import check_subject
from natslab.commands.common.flags import parse_seconds
from natslab.errors import CommandError

_TIMING_FLAGS = ("schedule_at", "schedule_after", "schedule_every", "schedule_cron")


class Schedule:
    """When, and to which subject, a stream is to publish a stored message.

    `header` lists its headers as `Name:value` strings, and `summary` describes it for the user.
    """

    def __init__(self, rule: str, when: str, dest: str, source: str, ttl: str) -> None:
        self.header = [f"Nats-Schedule:{rule}", f"Nats-Schedule-Target:{dest}"]
        if source:
            self.header.append(f"Nats-Schedule-Source:{source}")
        if ttl:
            self.header.append(f"Nats-Schedule-TTL:{ttl}")
        lead_in = f"the last message of {source} is" if source else "it is"
        self.summary = f"{lead_in} published to {dest} {when}" + (
            (f" and expires after {ttl}" if ttl != "never" else " and never expires") if ttl else ""
        )

    @classmethod
    def from_flags(cls, subject: str, flags: dict[str, Any]) -> Schedule | None:
        """Return the Schedule for the --schedule flags, or None without them. Raises CommandError."""
        given = [name for name in _TIMING_FLAGS if flags.get(name)]
        dest, source, ttl = (flags.get(f"schedule_{n}") or "" for n in ("dest", "source", "ttl"))
        if not given:
            for name, value in (("dest", dest), ("source", source), ("ttl", ttl)):
                if value:
                    raise CommandError(
                        f"--schedule-{name} must be combined with a flag that specifies when to publish.",
                        "For example, add --schedule-after 30s.",
                    )
            return None
        if len(given) > 1:
            names = " and ".join("--" + n.replace("_", "-") for n in given)
            raise CommandError(f"{names} cannot be used together.", "Use only one of them.")
        if not dest:
            raise CommandError(
                "A schedule needs a destination subject.",
                "Add --schedule-dest SUBJECT, where SUBJECT is another subject captured by the same stream.",
            )
        check_subject(dest)
        if dest == subject:
            raise CommandError(
                f"The schedule cannot publish to {one_line(subject, 60)}, because the schedule itself is "
                "stored on that subject.",
                "Set --schedule-dest to a different subject in the same stream.",
            )
        if source:
            check_subject(source)
        rule, when = _parse_rule(given[0], str(flags[given[0]]))
        return cls(rule, when, dest, source, _parse_ttl(ttl) if ttl else "")


def _parse_rule(name: str, text: str) -> tuple[str, str]:
    """Return the Nats-Schedule header's value and a description, for the timing flag `name` and its value.

    Raises CommandError if the value is invalid. --schedule-after becomes an "@at" rule for that long from
    now.
    """
    flag = "--" + name.replace("_", "-")
    if name == "schedule_cron":
        fields = text.split()
        if not text.startswith("@") and len(fields) != 6:
            raise CommandError(
                f"The {flag} value {one_line(text, 60)!r} must have six fields, starting with seconds, but "
                f"it has {len(fields)}.",
                "For example, '0 30 9 * * *' means every day at 09:30.",
            )
        return text.strip(), f"on the schedule {' '.join(fields)}"
    if name == "schedule_at":
        at = _parse_time(text)
        if at is None:
            raise CommandError(
                f"The {flag} value {one_line(text, 60)!r} is not a valid time.",
                "Use the format 2026-12-31T23:59:59Z.",
            )
        return f"@at {format_timestamp(at)}", f"at {text.strip()}"
    secs = parse_seconds(text)
    if secs is None:
        raise CommandError(
            f"The {flag} value {one_line(text, 60)!r} is not a valid duration.",
            "Use a value such as 30s, 5m or 1h30m.",
        )
    if name == "schedule_every":
        if secs < 1:
            raise CommandError(
                f"The interval given for {flag} must be at least 1s.", "For example: --schedule-every 1s"
            )
        return f"@every {_go_duration(secs)}", f"every {text.strip()}"
    return f"@at {timestamp_in(secs)}", f"after {text.strip()}"


def _parse_ttl(text: str) -> str:
    """Return --schedule-ttl as a Go duration or "never". Raises CommandError if invalid or below 1s."""
    secs = parse_seconds(text)
    if text.strip() == "never":
        return "never"
    if secs is None or secs < 1:
        raise CommandError(
            f"The --schedule-ttl value {one_line(text, 60)!r} is not a valid TTL.",
            "Use a duration of at least 1s, or the keyword `never`.",
        )
    return _go_duration(secs)


def _parse_time(text: str) -> datetime.datetime | None:
    """Return a timestamp as a datetime in UTC, or None if it is invalid."""
    at = parse_timestamp(text.strip())
    try:
        return at and at.astimezone(datetime.UTC)
    except OSError:  # on Windows, a local time before 1970
        return None


def _go_duration(secs: float) -> str:
    """Return seconds as a Go duration, such as "90s" or "1500ms"; the server does not accept days."""
    return f"{round(secs * 1000)}ms" if secs != int(secs) else f"{int(secs)}s"
