"""Explain the settings that had no effect."""

from __future__ import annotations

import itertools
from collections.abc import Iterator
from typing import Any

from natslab.tape.event import Deliver
from natslab.tape.observations.observation import clip
from natslab.tape.observations.settings import format_value
from natslab.tape.observations.texts.kinds import SURPRISE
from natslab.why.history import Finding, History


def find_all(history: History) -> Iterator[Finding]:
    """Yield the settings that a client requested, or that its code names, but that the server lacks."""
    for event in history.list_snaps("settings differ"):
        data = event.data
        asset = f"consumer {clip(data['consumer'])}" if data["consumer"] else f"stream {clip(data['stream'])}"
        for key, (requested, got) in data["settings"].items():
            setting = f"{clip(key)} {format_value(key, requested)}"
            sentence = f"{clip(data['client'])} requested {setting} for {asset}."
            topic, cause = _explain_override(key, got, data)
            yield Finding(topic, sentence, cause, event.n, SURPRISE, (), (data["client"],), data["stream"])
    overridden = {key for event in history.list_snaps("settings differ") for key in event.data["settings"]}
    used = {key: configs for key, configs in history.configs.items() if was_reused(history, *key)}
    known = [config for configs in history.configs.values() for _, config in configs]
    for event in history.list_snaps("settings named") if used else ():
        for text, value in event.data["settings"].items():
            key = text.partition("=")[0]
            if key not in overridden and not any(_is_same(key, value, config.get(key)) for config in known):
                (stream, name), configs = list(used.items())[-1]
                cause = (
                    f"No consumer on the server has had that value: {clip(name)} has "
                    f"{format_value(key, configs[-1][1].get(key) or -1)}. Subscribing to a durable consumer "
                    "that exists changes neither its settings nor its position."
                )
                n, clients = max(configs[-1][0], event.n), (event.data["client"],)
                yield Finding("kept", f"The code sets {text}.", cause, n, SURPRISE, (), clients, stream)


def was_reused(history: History, stream: str, consumer: str) -> bool:
    """Return whether a client subscribed to a durable consumer that existed already."""
    created, config = history.configs[stream, consumer][0]
    is_read = any((event.stream, event.consumer) == (stream, consumer) for event in history.list_new(Deliver))
    sent = [
        str(f.data.get("text")) for f in history.list_snaps("frame") if f.n > created and f.data.get("sent")
    ]
    # A library looks the consumer up, and subscribes at once if it exists.
    pairs = itertools.pairwise(text for text in sent if not text.startswith(("PING", "PONG")))
    is_bound = any(f"CONSUMER.INFO.{stream}.{consumer} " in a and b.startswith("SUB ") for a, b in pairs)
    return "durable_name" in config and (is_bound or (is_read and created < history.since))


def _is_same(key: str, named: float | str, actual: Any) -> bool:
    if isinstance(named, str) or not isinstance(actual, int | float):
        return bool(named == actual)
    return abs(named - actual) < 1 or (key == "ack_wait" and abs(named * 10**9 - actual) < 1)


def _explain_override(key: str, got: Any, data: dict[str, Any]) -> tuple[str, str]:
    if got is None:
        return "unknown setting", "The server’s reply lacks that setting, so it has ignored it."
    cause = f"The server set it to {format_value(key, got)} instead"
    if key == "ack_wait" and data.get("has_backoff"):
        return "backoff", f"{cause}, because the first step of a backoff replaces the ack wait."
    return "overridden", f"{cause}."
