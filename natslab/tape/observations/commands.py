"""Observe the user's commands whose effects no other event shows."""

from __future__ import annotations

import re
from collections.abc import Iterator

from natslab.tape.event import Mark
from natslab.tape.observations.context import Context, credit
from natslab.tape.observations.faults import describe_outage
from natslab.tape.observations.observation import Handlers, Observation, clip

_INTERVENES = re.compile(r"natslab (reload|rescue)|nats |js ")
_CONFIGURES = re.compile(r"natslab (user (add|rm)|account (add|rm)|cert (issue|rotate)|callout (start|stop))")
_PUSHES = re.compile(r"nats auth account push ([^-\s]\S*)")
_MANAGES = re.compile(r"nats (stream|consumer|kv|object) (add|edit|rm|restore)\b")
_TERMINATES = re.compile(r"natslab term (\S+)")
#: The connections of these commands do not report their messages.
_CONNECTS_DIRECTLY = re.compile(r"nats (?:bench |(?:pub|req)\w* (\S+).* --(?:password|creds|token|nkey)\b)")
_COMMAND = re.compile(r"%|nats|server |$")
_CLUTTER = re.compile(r" -q(?= |$)|  # .*|(?<=--creds )\S*/|(?<=--nkey )\S*/")


def on_mark(context: Context, event: Mark) -> Iterator[Observation]:
    """Observe a command, its failure, or a fault that the user has marked with `Lab.mark`."""
    line, is_fault = _CLUTTER.sub("", event.text[:400]), event.what == "fault"
    text = clip(line, 110)
    if not event.ok:
        if _PUSHES.match(line) or _CONFIGURES.match(line):
            yield Observation("command failed", detail=text)
        elif (match := _MANAGES.match(line)) and (outage := describe_outage(context)):
            # Without a leader, JetStream may not even reply with an error.
            yield Observation("command failed", detail=match[0], reason="outage", evidence=outage)
    elif match := _PUSHES.match(line):
        yield Observation("pushed", actors=credit(match[1]))
    elif _CONFIGURES.match(line):
        yield Observation(
            "configured", detail=text, reason="handshake" * line.startswith("natslab cert rotate")
        )
    elif match := _CONNECTS_DIRECTLY.match(line):
        yield Observation("direct traffic", actors=credit("you"), subjects=(match[1] or "",), detail=text)
    elif is_fault and (match := _TERMINATES.match(line)):
        for label in _find_programs(context, match[1]):
            context.programs[label] = True
            yield Observation("sigterm", actors=credit(label))
    elif is_fault and _INTERVENES.match(line):
        yield Observation("command", detail=clip(line, 80))
    elif is_fault and not _COMMAND.match(line):
        yield Observation("marked", detail=clip(line, 80))


def _find_programs(context: Context, name: str) -> list[str]:
    """Return the labels of the running copies of the program `name`, or else of the snippet called that."""
    running = [context.ledger.names.find(label) for label in context.programs]
    copies = [each for each in running if not each.alias and each.label.partition("#")[0] == name]
    program = context.find_program(name)
    return [each.label for each in copies or [each for each in running if each.is_called(program)]]


HANDLERS: Handlers = {Mark: on_mark}
