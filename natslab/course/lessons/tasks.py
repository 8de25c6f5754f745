"""Tasks: the learner fills a gap, and a check reports the result in a sentence, never as an exception.

The check is Python, and may use line magics; comments supply the success message and the hints:

    assert everything.count == 1, "two subscriptions, but only one of them matches"
    # done: one client heard both subjects, each message once
    # hint: one client can subscribe to several subjects in one line

A `# click:` comment says how to solve the task in a view instead, which leaves the gap empty.
"""

from __future__ import annotations

import ast
import re
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal

from natslab.course.lessons.destinations import OutsideLesson
from natslab.course.lessons.editions import CHECK, GAP, source_of, tags_of
from natslab.errors import CommandError, LabError, NatslabError

State = Literal["done", "not yet", "nothing tried", "no lab"]
SIGNS: dict[State, str] = {"done": "[x]", "not yet": "[/]", "nothing tried": "[ ]", "no lab": "[!]"}
TRIES_BEFORE_SOLUTION = 2

_DIRECTIVE = re.compile(r"^#[ \t]*(done|hint|click):[ \t]*(.+?)[ \t]*$", re.MULTILINE)
_RELEASED_GAP = "# your lines here"  # in copies made by 0.1.0
_ONLY_LOOKS = ("%%natslab check", "%natslab picture")
_STREAM_NAME = re.compile(r"\b[A-Z][A-Z0-9_]{2,}\b")  # by convention, in capitals


@dataclass
class Task:
    """A task's check code, success message (`done`) and hints, and the learner's attempts so far."""

    id: str
    code: ast.Module
    done: str = ""
    hints: list[str] = field(default_factory=list)
    tries: int = 0
    hints_shown: int = 0  # how many hints the learner has opened
    saw_solution: bool = False  # the learner looked at the solution before solving it
    state: State = "nothing tried"
    click: str = ""  # how to solve it in a view; "" if it needs code

    @property
    def allows_solution(self) -> bool:
        """Whether the learner may see the solution before solving the task: after all hints, or two tries."""
        return self.hints_shown >= len(self.hints) or self.tries >= TRIES_BEFORE_SOLUTION


@dataclass
class Verdict:
    """The result of a check: its state, a sentence, and details such as the compared values."""

    state: State
    sentence: str
    detail: str = ""
    warning: str = ""  # a possible cause that is not the learner's mistake
    is_stale: bool = False  # the check reads a stopped lab, so starting another one is not enough
    variable: str = ""  # the missing or empty variable that the sentence names


def parse_task(name: str, body: str) -> Task:
    """Return the task for a check cell's body. Raises CommandError for bad Python, or without an assert."""
    try:
        code = _parse_cell(body)
    except SyntaxError as e:
        raise CommandError(
            f"The check {name} is not valid Python: {e.msg}, line {e.lineno}.",
            "Write the check as Python assert statements.",
        ) from None
    if not any(isinstance(node, ast.Assert) for node in ast.walk(code)):
        raise CommandError(
            f"The check {name} has no assert statement.",
            'Add a statement such as `assert CONDITION, "what is missing"`.',
        )
    directives = _DIRECTIVE.findall(body)
    done = " ".join(text for kind, text in directives if kind == "done")
    hints = [text for kind, text in directives if kind == "hint"]
    return Task(name, code, done, hints, click=dict(directives).get("click", ""))


def _parse_cell(source: str) -> ast.Module:
    """Return the syntax tree of a cell's source, in which magics have become calls. Raises SyntaxError."""
    try:
        return ast.parse(source)
    except SyntaxError:
        from IPython.core.inputtransformer2 import TransformerManager

        transformer = TransformerManager()  # type: ignore[no-untyped-call]
        transformer.cleanup_transforms = []  # they would change line numbers and multi-line strings
        return ast.parse(transformer.transform_cell(source))


def run_check(task: Task, names: Mapping[str, Any], ran: Sequence[str] = ()) -> Verdict:
    """Run a task's check once on a copy of the learner's variables `names`, and return the verdict.

    `ran` is the source of the cells run so far; the last is the check. The task is not changed. An exception
    in the check becomes a verdict. If the cell above is untouched, the check does not run, unless a click can
    solve the task: then its first assert tells whether the learner has tried anything.
    """
    namespace = dict(names)
    if task.click:  # running the check again, or its picture, is no attempt
        ran = [*(cell for cell in ran[:-1] if not cell.startswith(_ONLY_LOOKS)), *ran[-1:]]
    is_untouched = len(ran) > 1 and is_empty_gap(ran[-2])
    first_assert = next((node for node in task.code.body if isinstance(node, ast.Assert)), None)
    if is_untouched and not task.click:
        return Verdict("nothing tried", "you have not written any code in the cell above yet")
    for node in task.code.body:
        try:
            exec(compile(ast.Module([node], []), f"<check {task.id}>", "exec"), namespace)
        except AssertionError as e:
            sentence = str(e) or f"{ast.unparse(_assert_condition(node))} does not hold"
            if is_untouched and node is first_assert:
                return Verdict("nothing tried", sentence)
            return Verdict("not yet", sentence, _describe_mismatch(node, namespace))
        except NameError as e:
            return Verdict("nothing tried", f"{e.name} is not defined yet", variable=e.name or "")
        except OutsideLesson as e:
            return Verdict("not yet", "your code leads outside the lesson's lab", e.hint)
        except LabError as e:
            return Verdict("no lab", "the lab is not running, so the task cannot be checked", e.hint)
        except NatslabError as e:
            return Verdict("not yet", e.what, e.hint)
        except Exception as e:
            if name := _empty_name(node, namespace):
                return Verdict("nothing tried", f"{name} is still empty", variable=name)
            if isinstance(e, TimeoutError) and not str(e):
                code = ast.unparse(node.test if isinstance(node, ast.Assert) else node)
                return Verdict("not yet", f"the check timed out in `{code.splitlines()[0]}`")
            return Verdict("not yet", f"{type(e).__name__}: {e}")
    return Verdict("done", task.done or "it is as it should be")


def rerun_warning(ran: Sequence[str], lesson: Mapping[str, Any]) -> str:
    """Return the sentence of `describe_rerun`, followed by the remedy for a task; "" if no cell ran twice."""
    cause = describe_rerun(ran, lesson)
    return (
        cause
        and f"{cause} If that is the cause, reset this task, or restart the kernel and run each cell once."
    )


def describe_rerun(ran: Sequence[str], lesson: Mapping[str, Any]) -> str:
    """Return a sentence about a cell with NATS commands that ran more often than the lesson has it, or "".

    Such a rerun spoils most counts. `%%natslab` cells and those tagged `check` are meant to be rerun, and are
    ignored. So is a cell that works on other streams than the check, which is the last of `ran`, or that ran
    in an earlier lab.
    """
    stops = [index for index, cell in enumerate(ran) if "%natslab down" in cell.splitlines()]
    ran = ran[max(stops, default=0) :]
    checked = set(_STREAM_NAME.findall(ran[-1])) if ran else set()
    expected = Counter(source_of(cell).strip() for cell in lesson.get("cells", []))
    hidden = {source_of(cell).strip() for cell in lesson.get("cells", []) if CHECK in tags_of(cell)}
    for cell, times in Counter(cell.strip() for cell in ran if cell.strip() not in hidden).items():
        commands = [
            line for line in cell.splitlines() if any(word in line for word in ("%nats ", "%js ", "await "))
        ]
        streams = set(_STREAM_NAME.findall("\n".join(commands)))
        if streams and checked and streams.isdisjoint(checked):
            continue
        if commands and times > max(1, expected[cell]) and not cell.startswith("%%natslab"):
            return f"A cell ran twice: `{commands[0].strip()}`."
    return ""


def is_empty_gap(source: str) -> bool:
    """Return whether a task's cell still has its gap, and no code."""
    if not any(gap in source for gap in (GAP, _RELEASED_GAP)):
        return False
    return not any(line.strip() and not line.lstrip().startswith("#") for line in source.splitlines())


def _empty_name(node: ast.stmt, namespace: dict[str, Any]) -> str:
    """Return the first variable in the statement that is still `...` or None; "" if there is none."""
    names = [n.id for n in ast.walk(node) if isinstance(n, ast.Name)]
    return next((name for name in names if name in namespace and namespace[name] in (None, ...)), "")


def _assert_condition(node: ast.stmt) -> ast.expr:
    """Return the condition of the first assert in a statement; the constant None if it has none."""
    statement = next((n for n in ast.walk(node) if isinstance(n, ast.Assert)), None)
    return statement.test if statement is not None else ast.Constant(None)


def _describe_mismatch(node: ast.stmt, namespace: dict[str, Any]) -> str:
    """Evaluate both sides of an `assert a == b` again, and return "expected <b>, found <a>".

    Returns "" for other asserts, for those with `await` or `:=`, and if the evaluation fails.
    """
    test = _assert_condition(node)
    if not (isinstance(test, ast.Compare) and len(test.ops) == 1 and isinstance(test.ops[0], ast.Eq)):
        return ""
    if any(isinstance(n, (ast.Await, ast.NamedExpr)) for n in ast.walk(test)):
        return ""

    def evaluate(side: ast.expr) -> Any:
        return eval(compile(ast.Expression(side), "<check>", "eval"), namespace)

    try:
        actual, expected = _short_repr(evaluate(test.left)), _short_repr(evaluate(test.comparators[0]))
    except Exception:
        return ""
    return f"expected {expected}, found {actual}"


def _short_repr(value: Any) -> str:
    """Return the repr of `value`, cut to 120 characters."""
    text = repr(value)
    return text if len(text) <= 120 else text[:119] + "…"
