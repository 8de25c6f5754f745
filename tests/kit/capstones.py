"""The solutions of the built-in challenges.

The reference is the `%%writefile` cell of the capstone's notebook.
`tests/course/challenges/solutions/FOLDER.toml` has the wrong ones, each as edits of the reference or of a
`file`, and names further correct ones in `tests/data/challenges`:

    [[wrong]]
    title = "acks first"
    stage = "crashes"
    guarantee = "No lost jobs"
    edits = [["old text", "new text"]]

    [[right]]
    title = "in Node"
    file = "work_queue/worker.mjs"
"""

import shlex
import tomllib
from dataclasses import dataclass
from pathlib import Path

import nbformat

from natslab.course.challenges.definition import BUILTIN, Challenge, list_challenges
from natslab.course.challenges.grader import check_challenge
from natslab.course.lessons.lessons import shipped

CHALLENGES = list_challenges(BUILTIN, [])
SOLUTIONS = Path(__file__).parents[1] / "course" / "challenges" / "solutions"
DATA = Path(__file__).parents[1] / "data" / "challenges"


def read_capstone(challenge):
    (path,) = shipped().glob(f"{challenge.number}-*.ipynb")
    return nbformat.read(path, as_version=4)


def read_reference(challenge):
    """Return the file name and the text, with its solution markers, of a capstone's reference solution."""
    (source,) = (
        cell.source for cell in read_capstone(challenge).cells if cell.source.startswith("%%writefile")
    )
    line, _, text = source.partition("\n")
    return Path(line.split()[1]).name, text + "\n"


@dataclass(frozen=True)
class Solution:
    challenge: Challenge
    title: str
    stage: str = ""  # at which it must fail
    guarantee: str = ""  # that it breaks; alternatives are separated by "|"
    edits: tuple = ()
    file: str = ""
    quick: bool = False  # whether `make gate` runs its stage
    only: str | None = None  # the schedule with which it does so

    def __str__(self):
        return f"{self.challenge.name}: {self.title}"

    def write(self, folder):
        """Save it in `folder`, and return the command that runs it."""
        name, text = read_reference(self.challenge)
        if self.file:
            name, text = Path(self.file).name, (DATA / self.file).read_text(encoding="utf-8")
        for old, new in self.edits:
            assert text.count(old) == 1, f"{self}: the reference has {text.count(old)} times {old!r}"
            text = text.replace(old, new)
        (folder / name).write_text(text, encoding="utf-8")
        starters = self.challenge.starters.values()
        command = next(starter.command for starter in starters if starter.command.endswith(Path(name).suffix))
        return [*shlex.split(command)[:-1], str(folder / name)]

    def grade(self, folder, **options):
        return check_challenge(self.challenge.name, self.write(folder), **options)


def solutions_of(challenge, kind):
    """Return a challenge's "wrong" solutions, or its "right" ones apart from the reference."""
    listed = tomllib.loads((SOLUTIONS / f"{challenge.folder.name}.toml").read_text(encoding="utf-8"))
    return [Solution(challenge, **fields) for fields in listed.get(kind, [])]
