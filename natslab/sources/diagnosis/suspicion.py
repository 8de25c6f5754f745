"""What a rule yields, and what rules about streams and consumers share."""

from __future__ import annotations

from typing import NamedTuple

from natslab.sources.diagnosis.reports import Entry, Key, Round
from natslab.tape.overview import Evidence, Finding
from natslab.text import command


class Suspicion(NamedTuple):
    """A finding that is told once it has held for `patience` seconds (`for` in an alerting rule)."""

    finding: Finding
    patience: float = 0.0


def about(now: Round, key: Key, entry: Entry, rule: str, sentence: str, evidence: Evidence) -> Finding:
    """A finding about a stream or consumer, with a line that works with the logins that there are."""
    kind = f"consumer on {key.stream}" if key.consumer else "stream"
    domain = command("--js-domain", key.domain) if key.domain != now.domain else ""
    if domain:
        kind += f", domain {key.domain}"
    if key.account != now.account:
        kind += f" in {now.name_of(key.account)}"
        flags = "--consumer --config" if key.consumer else "--streams --config"
        line = command("%nats server request jetstream --account", key.account, flags=flags)
    elif key.consumer:
        line = command("%js consumer info", key.stream, key.consumer, flags=domain)
    else:
        line = command("%js stream info", key.stream, flags=domain)
    return Finding(
        rule, key.consumer or key.stream, kind, sentence, line, evidence, entry.server, key.account
    )
