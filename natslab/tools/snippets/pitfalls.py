"""Remark on Python code that holds messages up inside its client, where the tape cannot see them."""

from __future__ import annotations

import ast
from collections.abc import Iterator

from natslab.drawing.text import sanitize_text
from natslab.servers.programs.confinement.redirect import UNSENT
from natslab.tape.event import Event, Recv
from natslab.tape.observations.observation import clip
from natslab.tape.observations.texts.kinds import DAMAGE, NOTABLE
from natslab.tools.snippets.source import Source, parse_python
from natslab.why.answers import Answer
from natslab.why.remedies import REMEDIES

MIN_SLEEP = 0.05  # seconds; a shorter one is not worth a remark


def find_pitfalls(source: Source, output: str, events: list[Event]) -> Iterator[Answer]:
    """Yield a remark each on unsent messages, a coroutine that blocks, and a callback that falls behind."""
    if f"natslab: {UNSENT}" in output:
        cause = "A publish or an ack only adds to that buffer, which the client sends later."
        yield Answer(
            "unsent", "Messages never left the client’s buffer.", cause, REMEDIES["unsent"], 0, DAMAGE
        )
    tree = parse_python(source.numbered) if source.language == "python" else None
    nodes = list(ast.walk(tree)) if tree else []
    coroutines = {node.name: node for node in nodes if isinstance(node, ast.AsyncFunctionDef)}
    if blocking := [call for each in coroutines.values() for call, _ in _list_sleeps(each, "time.sleep")]:
        sentence = f"Line {blocking[0].lineno} calls time.sleep in a coroutine."
        cause = (
            "That blocks the event loop, so meanwhile the client handles no message, and what it has "
            "published or acked stays in its buffer."
        )
        yield Answer("blocked", sentence, cause, REMEDIES["blocked"], 0, NOTABLE)
    for node in nodes if "subscribe" not in coroutines else ():  # its own may start tasks
        match node:
            case ast.Call(ast.Attribute(attr="subscribe"), [ast.Constant(str(subject)), *_], keywords):
                names = (ast.unparse(each.value) for each in keywords if each.arg == "cb")
                callback = coroutines.get(next(names, ""))
                if callback and (answer := _describe_callback(callback, subject, events)):
                    yield answer
                    return


def _list_sleeps(function: ast.AsyncFunctionDef, name: str) -> list[tuple[ast.Call, float]]:
    """Return a function's unconditional calls of `name`, each with its seconds or else MIN_SLEEP."""
    sleeps, pending = [], list[ast.AST](function.body)
    for node in pending:
        if isinstance(node, ast.Call) and ast.unparse(node.func) == name and node.args:
            value = node.args[0].value if isinstance(node.args[0], ast.Constant) else None
            sleeps.append(
                (node, float(value) if isinstance(value, int | float) and value < 1e9 else MIN_SLEEP)
            )
        if not isinstance(
            node, ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda | ast.If | ast.ExceptHandler
        ):
            pending += ast.iter_child_nodes(node)
    return [each for each in sleeps if each[1] >= MIN_SLEEP]


def _describe_callback(callback: ast.AsyncFunctionDef, subject: str, events: list[Event]) -> Answer | None:
    sleeps = _list_sleeps(callback, "asyncio.sleep")
    seconds = max((each for call, each in sleeps if isinstance(call.args[0], ast.Constant)), default=0.0)
    latest: dict[tuple[str, int], float] = {}
    for event in events:
        if isinstance(event, Recv) and subject in (event.pattern, event.subject) and not event.status:
            if event.t - latest.get((event.client, event.sid), -seconds) < seconds / 2:
                sentence = f"Messages on {clip(subject, 60)} came faster than {callback.name} can take them."
                cause = "A callback handles one message at a time, so the others wait in the client."
                remedy = REMEDIES["one at a time"]._replace(view="")
                return Answer("one at a time", sanitize_text(sentence), cause, remedy, event.n, NOTABLE)
            latest[event.client, event.sid] = event.t
    return None
