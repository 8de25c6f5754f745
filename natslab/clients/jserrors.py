"""The catalogue's explanations of JetStream's errors, filled in with the names from the request.

For a code of a newer server, the server's own description is shown.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import partial
from typing import Any

from natslab._util.text import command, quoted
from natslab.explain.catalogue import PLACEHOLDERS, Entry, fill, find_code, load_group
from natslab.explain.matching import find_entries

_UNCHANGED_HINT = "Nothing was changed."


def explain(code: int, subject: str, body: dict[str, Any], description: str) -> tuple[str, str]:
    """Return (problem, hint) sentences for a JetStream error.

    Parameters
    ----------
    code: the server's error code (errors.json), such as 10065; 0 if it gave none.
    subject: the API request's subject without its prefix, such as STREAM.CREATE.ORDERS; or a publish's.
    body: the API request's body.
    description: the server's own message.
    """
    text = " ".join(description.split()).rstrip(".")
    if (entry := find_code(code)) is None:
        suffix = f" (error {code})" if code else ""
        return f"JetStream rejected the request: {text}{suffix}.", _UNCHANGED_HINT
    entry = _find_special_case(code, text) or entry
    names = _placeholders(subject, body) | {"error": text}
    return f"{fill(entry.meaning, names)} (error {code}).", _format_hint(entry.advice, names)


#: A command in a hint: its words, its placeholders for untrusted names, and its flags.
_COMMAND = re.compile(r"(%js [a-z-]+ [a-z-]+)((?: \{(?:stream|consumer)\})+)((?: --?[a-z-]+(?: \w+)?)*)")


def _format_hint(text: str, names: Mapping[str, str]) -> str:
    """Return a hint with its placeholders filled from `names`, quoted where they are command arguments."""
    subject = {"subject": quoted(names["subject"])}
    return fill(_COMMAND.sub(partial(_format_command, names), text), {**names, **subject})


def _format_command(names: Mapping[str, str], match: re.Match[str]) -> str:
    """Return a matched `%js` command with its placeholders replaced by safely quoted `names`."""
    return command(match[1], *(names[key] for key in re.findall(r"\w+", match[2])), flags=match[3].strip())


def _find_special_case(code: int, description: str) -> Entry | None:
    """Return the last entry with advice that refines `code` and matches the description, or None."""
    cases = [entry for entry in load_group("jetstream").values() if entry.refines == code and entry.advice]
    matched = [match.entry for match in find_entries(description, is_about_nats=True)] if cases else []
    return next((entry for entry in reversed(cases) if entry in matched), None)


#: The number of tokens before the stream's name in an API subject, where it is not 2.
_STREAM_POSITION = {
    ("STREAM", "MSG"): 3, ("CONSUMER", "MSG"): 3, ("CONSUMER", "DURABLE"): 3, ("CONSUMER", "LEADER"): 3,
    ("STREAM", "LEADER"): 3, ("STREAM", "PEER"): 3,
}  # fmt: skip


def parse_api_subject(subject: str) -> tuple[str, str]:
    """Return the (stream, consumer) names in an API subject without its prefix; "" for a missing one."""
    tokens = subject.split(".")
    if tokens[0] not in ("STREAM", "CONSUMER", "DIRECT"):
        return "", ""
    index = _STREAM_POSITION.get((tokens[0], tokens[1] if len(tokens) > 1 else ""), 2)
    stream = tokens[index] if len(tokens) > index else ""
    return stream, tokens[index + 1] if tokens[0] == "CONSUMER" and len(tokens) > index + 1 else ""


def _placeholders(subject: str, body: Mapping[str, Any]) -> dict[str, str]:
    """Return the value of each of PLACEHOLDERS for a request."""
    config: Mapping[str, Any] = body.get("config") or body
    stream, consumer = parse_api_subject(subject)
    if subject.startswith("CONSUMER."):
        consumer = consumer or str(config.get("durable_name") or config.get("name") or "")
    published = "" if subject.startswith(("STREAM.", "CONSUMER.", "DIRECT.")) else subject
    kind, name, command_group = "stream", stream, "stream"
    for prefix, word, verb in (("KV_", "bucket", "kv"), ("OBJ_", "object store", "object")):
        if stream.startswith(prefix):
            kind, name, command_group = word, stream.removeprefix(prefix), verb
    place = f"{kind} {name}" if stream else "the stream"
    group = "the meta group" if subject.startswith("META.") else place
    if consumer:
        group = f"consumer {stream} > {consumer}"
    subjects = config.get("subjects") or []
    filters = config.get("filter_subjects") or [config.get("filter_subject") or ""]
    known = {
        "place": place,
        "such": stream and place,
        "group": group,
        "Group": group[0].upper() + group[1:],
        "Place": place[0].upper() + place[1:],
        "stream": stream,
        "things": command_group,
        "name": str(config.get("name", "")),
        "consumer": consumer,
        "subject": published or (str(subjects[0]) if subjects else ""),
        "subjects": " or ".join(map(str, subjects)),
        "filters": " and ".join(str(f) for f in filters if f),
        "replicas": str(config.get("num_replicas") or ""),
        "seq": str(body.get("seq") or ""),
    }
    return {name: known[name] or general for name, general in PLACEHOLDERS.items()}
