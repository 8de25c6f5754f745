"""Workshop plans: read a teacher's TOML file, check it against the lessons, and give it to a folder."""

from __future__ import annotations

import re
import tomllib
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Annotated, Any

import msgspec

from natslab._util.files import MB, decode_text, explaining_read_errors, read_bytes, read_json, write_atomic
from natslab._util.text import available_hint, closest, join_names
from natslab.course.lessons import course, editions, lessons, outline
from natslab.course.lessons.lesson_cells import role_of
from natslab.course.lessons.rewinding import ONLY_STOPS
from natslab.course.lessons.sections import Section, needed_cells, sections
from natslab.errors import CommandError

SHIPPED = Path(__file__).with_name("plans")

_EXAMPLE = 'A plan has lessons = ["00", "03"], and may have a title, playground = MINUTES and a table [skip].'


class _PlanFile(msgspec.Struct, forbid_unknown_fields=True):
    """A plan as its author wrote it, with lessons given by number or name."""

    lessons: Annotated[list[str | int], msgspec.Meta(min_length=1)]
    title: str = ""
    playground: Annotated[int, msgspec.Meta(ge=0, le=600)] = 0
    skip: dict[str, list[str]] = {}


def list_shipped() -> dict[str, Path]:
    """Return the files of the plans that come with natslab, by name."""
    return {path.stem: path for path in sorted(SHIPPED.glob("*.toml"))}


def load_plan(name: str, folder: Path, added: Mapping[str, dict[str, Any]]) -> tuple[list[str], course.Plan]:
    """Return the file names of a plan's lessons, and the plan. Raises CommandError if it cannot be taught.

    `name` is that of a shipped plan, or a file's path. The plan may use the lessons of `folder`, and the
    authors' editions in `added`, by file name.
    """
    written = _read_file(list_shipped().get(name, Path(name).expanduser()))
    names = sorted({*lessons.catalogue(folder), *added})
    try:
        chosen = [match for word in written.lessons for match in lessons.match_lessons(str(word), names)]
        skip: dict[str, list[str]] = {}
        for word, titles in written.skip.items():
            skip.setdefault(_match_chosen(word, chosen, names), []).extend(titles)
        for file, titles in skip.items():
            notebook = added.get(file) or lessons.read_author_edition(file, folder)
            if notebook is None:
                raise CommandError(f"{file} cannot be read.", "Add that lesson again with --add.")
            check_cuts(file, editions.learner_edition(notebook), titles)
    except CommandError as e:
        raise CommandError(f"{name}: {e.what}", e.hint) from None
    return lessons.in_course_order(set(chosen)), course.Plan(written.title, written.playground, skip)


def _read_file(path: Path) -> _PlanFile:
    """Return the plan in a TOML file. Raises CommandError."""
    hint = f"Specify a TOML file, or a plan of natslab's: {join_names(list_shipped())}."
    with explaining_read_errors(f"The plan {path}", hint):
        text = decode_text(read_bytes(path, MB))
    try:
        return msgspec.convert(tomllib.loads(_remove_pasted_markup(text)), _PlanFile)
    except (ValueError, RecursionError, msgspec.ValidationError) as e:
        raise CommandError(f"{path} is not a valid plan: {str(e).replace('`$.', '`')}.", _EXAMPLE) from None


def _remove_pasted_markup(text: str) -> str:
    """Return a plan without a Markdown fence around it, CR line ends or unusual spaces, on the same lines."""
    text = re.sub(r"[^\S\n\t]", " ", re.sub(r"\r\n?", "\n", text))
    return re.sub(r"(?s)\A(\s*)(```+|~~~+)[^\n]*(.*\n) *\2\s*\Z", r"\1\3", text)


def _match_chosen(word: str, chosen: list[str], names: list[str]) -> str:
    """Return the one lesson of `chosen` that a key of [skip] means. Raises CommandError."""
    matches = [name for name in lessons.match_lessons(word, names) if name in chosen]
    if not matches:
        raise CommandError(f"Lesson {word} is under [skip], but not in the plan.", "Add it to `lessons`.")
    if len(matches) > 1:
        stems = " or ".join(name.removesuffix(".ipynb") for name in matches)
        raise CommandError(f"More than one lesson name begins with {word}.", f"Under [skip], write {stems}.")
    return matches[0]


def check_cuts(name: str, notebook: dict[str, Any], titles: list[str]) -> None:
    """Raise CommandError unless the learner's edition of `name` has these sections and can lose them."""
    parts = sections(notebook)
    known = [part.title for part in parts[1:]]
    for title in titles:
        if any(part.is_among([title]) for part in parts[1:]):
            continue
        if parts and title == parts[0].title:
            raise CommandError(f"“{title}” begins {name}, so it cannot be skipped.", "Keep that section.")
        similar = closest(title, known)
        hint = f"Did you mean “{similar}”?" if similar else available_hint(map("“{}”".format, known), 99)
        raise CommandError(f"{name} has no section “{title}”.", hint)

    def is_cut(part: Section) -> bool:
        return part is not parts[0] and part.is_among(titles)

    for needed, dependent in _find_dependencies(notebook, parts, is_cut):
        raise CommandError(
            f"“{needed.title}” cannot be cut from {name}, because “{dependent.title}” needs its cells.",
            "Keep it, or skip both sections.",
        )


def _find_dependencies(
    notebook: dict[str, Any], parts: list[Section], is_cut: Callable[[Section], bool]
) -> Iterator[tuple[Section, Section]]:
    """Yield each section that is cut, with a kept one that needs it."""
    cells = notebook["cells"]

    def changes_lab(index: int) -> bool:
        source = editions.source_of(cells[index])
        return role_of(cells[index]) != "passive" and not ONLY_STOPS.fullmatch(source)

    def list_needed(part: Section) -> list[Section]:
        indexes = set(needed_cells(notebook, part.code[0]))
        return [other for other in parts if other is not part and not indexes.isdisjoint(other.code)]

    active = [part for part in parts if any(map(changes_lab, part.code))]
    for position, part in enumerate(active):
        if not is_cut(part):
            yield from ((other, part) for other in list_needed(part) if is_cut(other))
            continue
        # A cell below a task's check tidies up, also after the sections that the task builds on.
        has_task = any(role_of(cells[index]) == "solution" for index in part.code)
        tidies_up = has_task and role_of(cells[part.code[-1]]) == "experiment" and changes_lab(part.code[-1])
        following = next((other for other in active[position:] if not is_cut(other)), None)
        if tidies_up and following:
            untidy = [other for other in list_needed(part) if other not in list_needed(following)]
            yield from ((part, other) for other in untidy if not is_cut(other))


def set_plan(folder: Path, plan: course.Plan | None) -> list[str]:
    """Replace or remove a folder's plan, and update its copies as `lay_out` does. Raises OSError."""
    write_atomic(folder / course.FILE, course.format_course(lessons.selection(folder), plan))
    return lessons.lay_out(lessons.shipped(), folder)


def describe_plan(folder: Path) -> list[str]:
    """Return the lines of the timetable of a folder whose copies are up to date; [] if it has no plan."""
    described = msgspec.convert(read_json(folder / outline.FILE), outline.Outline)
    if (plan := described.plan) is None:
        return []
    rows = [(plan.playground, "Playground")] if plan.playground else []
    rows += [(lesson.minutes, f"{lesson.file[:2]} {lesson.title}") for lesson in described.lessons]
    total = sum(minutes for minutes, _ in rows), "in all (an estimate)"
    return [f"{plan.title or 'Plan'}:", *(f"{minutes:5} min  {title}" for minutes, title in [*rows, total])]
