"""The README and the pages under docs/ are accurate: commands parse, examples run and links resolve."""

from __future__ import annotations

import json
import re
import shlex
import shutil
import subprocess
import sys
import tomllib
from collections import Counter
from pathlib import Path

import click
import pytest

from natslab import cli
from natslab._util import plugins
from natslab.cli import nats_command
from natslab.commands import parse, reference
from natslab.commands.run import Command, Script
from natslab.course.lessons import reference as course_reference
from natslab.course.lessons.editions import AUTHOR_TAGS
from natslab.errors import CommandError
from natslab.views import _contract as views
from tests import manual, soak_parts
from tests.extend import examples
from tests.manual import ROOT, blocks

PAGES = [ROOT / "README.md", ROOT / "CONTRIBUTING.md", *sorted((ROOT / "docs").glob("*.md"))]
each_page = pytest.mark.parametrize("page", PAGES, ids=lambda p: p.stem)

_CODE = re.compile(r"^```.*?^```$", re.MULTILINE | re.DOTALL)
_INLINE = re.compile(r"(?<!`)`([^`\n]+)`(?!`)")
_MAGIC = re.compile(r"(?:\w+ = )?(%{1,2}(?:nats|js|natslab) .*)")
_LINK = re.compile(r"\]\(([^)\s]+)\)|<img src=\"([^\"]+)\"")


def text_of(page: Path) -> str:
    return page.read_text(encoding="utf-8")


def assert_parses(line: str, body: str | None = None) -> None:
    names = dict.fromkeys(re.findall(r"{=(\w+)}", line), 0)
    assert isinstance(parse(line, body, names=names), Command | Script)


@each_page
def test_every_documented_command_parses(page: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    if page == examples.PAGE:
        monkeypatch.setattr(plugins.COMMANDS, "registered", {})
        examples.define(examples.COMMAND)
    inline = _INLINE.findall(_CODE.sub("", text_of(page)))
    forms = page.name == "commands.md"  # its inline code is syntax summaries, not commands
    for block in [*blocks(page), *(line for line in inline if not forms and not line.startswith("%%"))]:
        if block.startswith("%%"):
            first, _, body = block.lstrip("%").partition("\n")
            assert_parses(first, body or "pub a b")
            continue
        for line in block.splitlines():
            if found := _MAGIC.fullmatch(line):
                assert_parses(found[1])
            elif line.startswith("natslab "):
                parse_cli_arguments(shlex.split(line, comments=True)[1:])


def parse_cli_arguments(words: list[str]) -> None:
    """Parse the arguments of a terminal command as the `natslab` program does, without running it."""
    if words[0] == "nats":
        assert_parses(shlex.join(words))
    else:
        command = cli.main.get_command(click.Context(cli.main), words[0])
        assert command is not None, words
        command.make_context(words[0], words[1:])


@each_page
def test_every_link_resolves(page: Path) -> None:
    for link in filter(None, (a or b for a, b in _LINK.findall(_CODE.sub("", text_of(page))))):
        if link.startswith("https://"):
            continue
        path, _, anchor = link.partition("#")
        target = (page.parent / path).resolve() if path else page
        assert target.exists(), link
        if anchor:
            heads = re.findall(r"^#+ (.*)$", text_of(target), re.MULTILINE)
            assert anchor in {re.sub(r"[^\w\- ]", "", h).lower().replace(" ", "-") for h in heads}, link


@each_page
def test_documented_make_targets_exist(page: Path) -> None:
    targets = set(re.findall(r"^([\w-]+):", text_of(ROOT / "Makefile"), re.MULTILINE))
    targets |= {f"soak-{name}" for name in soak_parts.PARTS | soak_parts.OWN_TARGETS}
    assert set(re.findall(r"(?:`|^)make ([\w-]+)", text_of(page), re.MULTILINE)) <= targets


@each_page
def test_documented_source_files_exist(page: Path) -> None:
    paths = re.findall(r"[`=]((?:natslab|tests|labextension/src|website)/[\w/.-]*)`", text_of(page))
    to_be_written = re.compile("[A-Z]{2}|hello")
    assert [path for path in paths if not (to_be_written.search(path) or (ROOT / path).exists())] == []


def test_readme_lists_every_page() -> None:
    readme = text_of(ROOT / "README.md")
    assert [p.name for p in (ROOT / "docs").glob("*.md") if f"(docs/{p.name})" not in readme] == []


def test_nothing_installs_natslab_from_a_package_index() -> None:
    # The name is not ours there, so anyone could publish a package under it.
    by_name = re.compile(r"(pip install|uv add|tool install|uvx) ([-\w]+ )*['\"]?natslab(?![-\w]|\S* @ )")
    patterns = (
        "*.md",
        "docs/*.md",
        "notebooks/*.ipynb",
        "natslab/notebooks/*.ipynb",
        "natslab/**/*.py",
        "labextension/src/**/*.ts*",
    )
    paths = [path for pattern in patterns for path in ROOT.glob(pattern)]
    assert not [path for path in paths if by_name.search(path.read_text(encoding="utf-8"))]


def test_every_lesson_is_listed() -> None:
    lessons = text_of(ROOT / "docs" / "lessons.md")
    assert [
        p.name for p in (ROOT / "natslab/notebooks").glob("*.ipynb") if f"notebooks/{p.name}" not in lessons
    ] == []


def test_every_capability_cites_a_checked_lesson_cell() -> None:
    page = text_of(ROOT / "docs" / "capabilities.md")
    rows = re.findall(r"^\| .+ \| \[.+\]\(\.\./notebooks/(.+)\) \| `(.+)` \|$", page, re.MULTILINE)
    assert len(rows) == page.count("../notebooks/"), "a row has a capability, a lesson and a cell"
    proofs = {
        (path.name, cell["id"])
        for path in (ROOT / "natslab/notebooks").glob("*.ipynb")
        for cell in json.loads(text_of(path))["cells"]
        if "check" in cell["metadata"].get("tags", [])
        or "".join(cell["source"]).startswith(
            ("%%natslab answer ", "%%natslab check ", "%natslab challenge check ")
        )
    }
    assert set(rows) <= proofs, set(rows) - proofs
    of_lesson = Counter(name for name, _ in rows)
    assert [
        name for name in {name for name, _ in proofs} if of_lesson[name] < (3 if "capstone" in name else 4)
    ] == []


def regenerate_capabilities(folder: Path, new_row: str) -> str:
    """Return capabilities.md as `make docs` writes it after `new_row` was added at its end."""
    for name in ("lessons.md", "glossary.md"):
        shutil.copy(ROOT / "docs" / name, folder)
    page = folder / "capabilities.md"
    original = text_of(ROOT / "docs" / page.name)
    page.write_text(original.replace("<!-- end -->", f"{new_row}\n<!-- end -->"), encoding="utf-8")
    return course_reference.build_pages(folder)[page]


def test_capabilities_are_grouped_by_the_chapters_of_the_course(tmp_path: Path) -> None:
    new_row = "| Log in | [30 Authentication](../notebooks/30-authentication.ipynb) | `30-01` |"
    page = regenerate_capabilities(tmp_path, new_row)
    sections = dict(section.split("\n", 1) for section in page.split("\n## ")[1:])
    listed = [
        (title, list(dict.fromkeys(re.findall(r"notebooks/(.+?)\.ipynb", rows))))
        for title, rows in sections.items()
    ]
    chapters = tomllib.loads(text_of(ROOT / "natslab/notebooks" / "course.toml"))["chapters"]
    assert listed == [(chapter["title"], list(chapter["lessons"])) for chapter in chapters]
    assert new_row in sections["Security"]
    assert page.count(".ipynb)") == text_of(ROOT / "docs" / "capabilities.md").count(".ipynb)") + 1


@pytest.mark.parametrize("line", ["| Fly | [99 Wings](../notebooks/99-wings.ipynb) | `99-01` |", "A remark."])
def test_capability_without_a_lesson_is_refused_instead_of_dropped(line: str, tmp_path: Path) -> None:
    with pytest.raises(CommandError, match=re.escape(line)):
        regenerate_capabilities(tmp_path, line)


def test_command_reference_is_up_to_date() -> None:
    assert text_of(ROOT / "docs" / "commands.md") == reference.build_page(), "run `make docs`"


def test_command_reference_fences_preformatted_help() -> None:
    page = text_of(ROOT / "docs" / "commands.md")
    prose = "".join(page.split("```")[::2])
    assert "\b" not in page
    assert re.findall("^# .*", prose, re.MULTILINE) == ["# Commands"]


def test_lessons_glossary_and_capabilities_are_up_to_date() -> None:
    for page, text in course_reference.build_pages(ROOT / "docs").items():
        assert text_of(page) == text, "run `make docs`"


@pytest.mark.slow
@pytest.mark.parametrize(("number", "output"), [(0, "nobody\n"), (1, "b'hello'\n")], ids=["one lab", "two"])
def test_python_examples_run(number: int, output: str, tmp_path: Path) -> None:
    script = tmp_path / "example.py"
    script.write_text(blocks(ROOT / "docs" / "python.md", "python")[number], encoding="utf-8")
    done = subprocess.run([sys.executable, script], capture_output=True, text=True, timeout=60, cwd=ROOT)
    assert (done.stdout, done.returncode) == (output, 0), done.stderr


def test_environment_variables_are_documented() -> None:
    listed = text_of(ROOT / "docs" / "credentials.md").partition("## Environment")[2]
    assert [name for name in nats_command.ENVIRONMENT.values() if f"`{name}`" not in listed] == []


@pytest.mark.slow
def test_contributing_example_adds_a_command() -> None:
    (verb,) = blocks(ROOT / "CONTRIBUTING.md", "python")
    asked = "from natslab.commands import parse; print(parse('natslab hello --help').run())"
    done = subprocess.run(
        [sys.executable, "-c", f"{verb}\n{asked}"], capture_output=True, text=True, timeout=60, cwd=ROOT
    )
    assert "%natslab hello n1" in done.stdout, done.stderr


@pytest.mark.slow
@pytest.mark.parametrize("page", ["README.md", "docs/quick-start.md", "docs/concepts.md", "docs/security.md"])
def test_documented_cells_run_in_order(page: str, tmp_path: Path) -> None:
    manual.run([text for text in blocks(ROOT / page) if "%" in text], tmp_path)


@pytest.mark.slow
def test_documented_metrics_are_written(tmp_path: Path) -> None:
    (cell,) = [text for text in blocks(ROOT / "docs" / "operations.md") if "%natslab metrics" in text]
    manual.run([cell], tmp_path)
    assert (tmp_path / "monitoring" / "nats-rules.yml").is_file()


def test_every_view_has_a_documented_image() -> None:
    drawn = [path for path, _ in manual.pictures()]
    assert set(views.list_views()) <= {path.stem for path in drawn}
    assert [path.name for path in drawn if not path.is_file()] == [], "`make pictures` draws them"


@pytest.mark.slow
def test_documented_images_match_their_commands(tmp_path: Path) -> None:
    quick = [(path, cells) for path, cells in manual.pictures() if "sleep(14)" not in "".join(cells)]
    for path, svg in manual.stills(quick, tmp_path).items():
        view = path.stem.partition("-")[0]  # additional images of a view are VIEW-DETAIL.svg
        assert f'data-view="{view}"' in svg and f'data-view="{view}"' in text_of(path)


def test_the_nbgrader_recipe_removes_every_cell_that_learners_do_not_get():
    page = (ROOT / "docs/formats.md").read_text(encoding="utf-8")
    assert set(re.findall(r'"(.+?)"', re.search(r"remove_cell_tags = .*", page)[0])) == AUTHOR_TAGS
