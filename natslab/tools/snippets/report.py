"""A snippet's reproduction as Markdown, for a bug tracker. Its reader needs no natslab."""

from __future__ import annotations

import importlib.metadata
import json
import platform
import re
from collections import defaultdict
from collections.abc import Iterator

from natslab._util.escaping import escape_controls
from natslab._util.redaction import mask_spans, redact
from natslab._util.secret_detection import find_spans
from natslab._util.text import join_names, pluralize
from natslab.tape.event import Ack, Deliver, Drop, End, Event, Pub, Recv, Server, Store, Sub
from natslab.tools.snippets.literals import list_literals
from natslab.tools.snippets.masking import mask_code
from natslab.tools.snippets.run import Snippet
from natslab.why.answers import Answers
from natslab.why.history import INBOXES, History
from natslab.why.libraries import list_libraries

MAX_STEPS = 60
MAX_OUTPUT = 20_000  # characters


def format_report(snippet: Snippet, answers: Answers) -> str:
    """Return the code, versions, configurations, output, remarks and a diagram; known secrets are masked."""
    history, source = History(snippet.lab.tape, snippet.since), snippet.source
    code, masked = mask_code(source, snippet.lab.fleet.secrets.distinctive.by_secret)
    servers = {event.name: event.version for event in history.list_all(Server) if event.version}
    ending = "was still running" if snippet.exit_code is None else f"exited with {snippet.exit_code}"
    output = snippet.output[:MAX_OUTPUT] + "\n(cut off)" * (len(snippet.output) > MAX_OUTPUT)
    parts = [
        "## Code",
        _fence(code, source.language),
        _describe_masking(masked),
        *_list_kept_literals(code, source.language),
        _describe_variables([name for name, _ in source.variables]),
        "## Versions",
        f"- nats-server {' and '.join(sorted(set(servers.values())))}: {pluralize(len(servers), 'server')} "
        f"on one machine, with JetStream\n- {platform.system()} {platform.machine()}\n"
        f"- natslab {importlib.metadata.version('natslab')}"
        + "".join(f"\n- {_escape(client)}" for client in _list_libraries(snippet, history)),
        "## Configurations",
        *(_list_configurations(snippet, history) or ["It used no stream."]),
        f"## Output\n\nThe program {ending}.",
        _fence(_mask(snippet, output), "text"),
        "## Remarks",
        "\n".join(f"- {_escape(_mask(snippet, f'{a.sentence} {a.cause}'))}" for a in answers.items)
        or "None.",
        *answers.caveats,
        "## Messages",
        _fence("\n".join(_draw(snippet, history)), "mermaid"),
    ]
    return "\n\n".join(filter(None, parts)) + "\n"


def _describe_masking(count: int) -> str:
    if not count:
        return "natslab recognised no secret in the code. It can miss some."
    return (
        f"natslab took {pluralize(count, 'value')} for secret, and put asterisks there, or 0 for a number. "
        "It can miss others."
    )


def _describe_variables(names: list[str]) -> str:
    if not names:
        return ""
    return (
        f"Its page also set {_escape(join_names(names))} in the environment. The values are not listed here, "
        "but the program may have printed them."
    )


def _list_kept_literals(masked_code: str, language: str) -> list[str]:
    """Return the paragraphs that list each literal which is more than asterisks, at its first line."""
    seen, lines = set[str](), defaultdict[int, list[str]](list)
    number, position = 1, 0
    for start, end in list_literals(masked_code, language):
        number, position = number + masked_code.count("\n", position, start), start
        literal = " ".join(masked_code[start:end].split())
        if literal not in seen and re.search(r"""[^\s"'`*|]""", literal):
            seen.add(literal)
            lines[number].append(literal)
    if not lines:
        return []
    rows = "\n".join(f"{number:3}: {'  '.join(literals)}" for number, literals in lines.items())
    return [
        "These literals were kept, each listed once by its line above. Check that none is a secret before "
        "you publish this report.",
        _fence(rows, "text"),
    ]


def _mask(snippet: Snippet, text: str) -> str:
    text = redact(snippet.lab.fleet.secrets.mask(text))
    return mask_spans(text, find_spans(text))


def _fence(text: str, language: str) -> str:
    """Return a code block whose fence is longer than any in the text."""
    fence = "`" * max([3, *(len(run) + 1 for run in re.findall("`+", text))])
    return f"{fence}{language}\n{escape_controls(text.rstrip())}\n{fence}"


def _escape(text: str) -> str:
    """Return text in which Markdown finds no markup, link or mention."""
    return re.sub(r"[\\`*_\[\]<>&~|$#@]|:(?=//)", lambda m: f"&#{ord(m[0])};", " ".join(text.split()))


def _list_libraries(snippet: Snippet, history: History) -> list[str]:
    """Return the client libraries, as their CONNECT names them."""
    own = (e for e in list_libraries(history) if e.n > snippet.since and snippet.has_client(e.client))
    return list(dict.fromkeys(f"client: {each.language or 'unknown'} {each.version}".strip() for each in own))


def _list_configurations(snippet: Snippet, history: History) -> list[str]:
    used = {(e.stream, e.consumer if isinstance(e, Deliver) else "") for e in history.list_stream_events()}
    used |= {(stream, "") for stream, _ in used}
    parts = []
    for (stream, consumer), configs in history.configs.items():
        if (stream, consumer) in used or configs[-1][0] > history.since:
            title = f"Consumer {consumer} of {stream}" if consumer else f"Stream {stream}"
            config = {key: value for key, value in configs[-1][1].items() if value and key != "metadata"}
            parts += [f"{_escape(title)}:", _fence(_mask(snippet, json.dumps(config, indent=2)), "json")]
    return parts


def _draw(snippet: Snippet, history: History) -> Iterator[str]:
    """Yield the lines of a Mermaid sequence diagram."""

    def encode(text: str) -> str:
        return re.sub(r"[^A-Za-z0-9 .,]", lambda m: f"#{ord(m[0])};", _mask(snippet, text)[:80])

    steps = [step for event in history.events if event.n > history.since and (step := _describe(event))]
    ids = {name: f"c{n}" for n, name in enumerate(dict.fromkeys(s[0] for s in steps[:MAX_STEPS] if s[0]))}
    yield "sequenceDiagram"
    yield from (f"    participant {key} as {encode(name)}" for name, key in ids.items())
    yield "    participant s as NATS"
    for client, is_sent, text in steps[:MAX_STEPS]:
        ends = (
            f"{ids[client]}->>s" if is_sent and client else f"s->>{ids[client]}" if client else "Note over s"
        )
        yield f"    {ends}: {encode(text)}"
    if steps[MAX_STEPS:]:
        yield f"    Note over s: and {len(steps) - MAX_STEPS} more"


def _describe(event: Event) -> tuple[str, bool, str] | None:
    """Return an event's client or "", whether the client sends, and a text without any payload."""
    match event:
        case Sub() if not event.subject.startswith(INBOXES):
            verb = "subscribe" if event.state == "open" else "unsubscribe"
            return (
                event.client,
                True,
                f"{verb} {event.subject}" + f" in group {event.queue}" * bool(event.queue),
            )
        case Pub():
            verb = "request" if event.timeout else "publish"
            return (
                event.client,
                True,
                "reply" if event.subject.startswith(INBOXES) else f"{verb} {event.subject}",
            )
        case Recv() if not (event.status or event.reply.startswith("$JS.ACK.")):
            return event.client, False, "reply" if event.subject.startswith(INBOXES) else event.subject
        case End(outcome="nobody"):
            return "", False, "no subscriber"
        case End(outcome="no responders"):
            return event.client, False, "no responders"
        case Store() if event.client:
            return event.client, False, event.error or f"PubAck {event.stream} {event.seq}"
        case Deliver():
            return event.client, False, f"deliver {event.stream} {event.seq}, attempt {event.attempt}"
        case Ack():
            return event.client * (event.verb != "expired"), True, f"{event.verb} {event.stream} {event.seq}"
        case Drop() if event.stream:
            return "", False, f"{event.stream} removes {pluralize(event.count, 'message')}, {event.why}"
    return None
