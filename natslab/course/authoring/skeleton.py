"""The template of a new lesson: one cell of each kind, which passes its test unchanged."""

from __future__ import annotations

from pathlib import Path
from string import Template
from typing import Any

from natslab._util.generated import check_outputs
from natslab.course.authoring import outputs, rules
from natslab.course.lessons.editions import BEGIN, CHECK, END, WRONG

_PREDICTION = """%%natslab predict $name-bet
Two clients subscribe to news, and one message is published. How many copies arrive?
- 1
- 2"""
_RUN = """ann = %nats sub news --as ann
ben = %nats sub news --as ben
%nats pub news hello
lab.settle()
%natslab picture routing"""
_ANSWER = """%%natslab answer $name-bet '{=ann.count + ben.count}'
{} copies arrived.
1: One message leaves the publisher, and the server sends a copy to each subscriber."""
_PROOF = """%%natslab proves Each subscriber receives its own copy.
assert (ann.count, ben.count) == (1, 1)"""
_TASK = """## Your turn: only sport

Subscribe as `fan` to the subject `sport`, then publish one message there."""
_CHECK = """%%natslab check $name-task
assert fan.count > 0, "fan has not received a message"
# done: a message reaches the clients that are subscribed when it is published
# hint: Was fan subscribed when the message was published?
# hint: Subscribe first: `fan = %nats sub sport --as fan`"""

#: Id, type, tags and source.
_CELLS = [
    ("title", "markdown", [], "# $title\n\nDescribe here which question this lesson answers."),
    ("up", "code", [], "%load_ext natslab\n%natslab up\nimport natslab\n\nlab = natslab.current()"),
    ("bet", "code", [], _PREDICTION),
    ("run", "code", [], _RUN),
    ("answer", "code", [], _ANSWER),
    ("proof", "code", [CHECK], _PROOF),
    ("task", "markdown", [], _TASK),
    ("solution", "code", [], f"{BEGIN}\nfan = %nats sub sport --as fan\n%nats pub sport goal\n{END}"),
    ("wrong", "raw", [WRONG], "%nats pub sport goal\nfan = %nats sub sport --as fan"),
    ("check", "code", [], _CHECK),
    ("down", "code", [], "%natslab down"),
]


def write_skeleton(name: Path, force: bool = False) -> Path:
    """Write a lesson from the template; return its path. Raises CommandError for a bad or used name."""
    import nbformat

    path = name.parent / f"{name.name.removesuffix('.ipynb')}.ipynb"
    rules.check_name(path.name)
    check_outputs(path, force=force, follow_link=False)
    number, _, slug = path.stem.partition("-")
    values = {"name": slug, "title": slug.replace("-", " ").capitalize()}
    v4: Any = nbformat.v4
    factories = {"markdown": v4.new_markdown_cell, "code": v4.new_code_cell, "raw": v4.new_raw_cell}
    cells = [
        factories[kind](Template(text).substitute(values), id=f"{number}-{part}", metadata={"tags": tags})
        for part, kind, tags, text in _CELLS
    ]
    outputs.write_notebook(path, v4.new_notebook(cells=cells, metadata=outputs.KERNEL_METADATA))
    return path
