"""Assemble the Sphinx project. Pages keep their paths in the repository, so their relative links work."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Iterable, Iterator
from itertools import groupby
from pathlib import Path

from natslab.course.book.files import read_illustrated
from natslab.course.lessons.outline import Lesson, build_outline
from natslab.errors import CommandError
from natslab.playback import html_page
from website import api, front_page
from website.addresses import Repository, replace_blocks
from website.lesson_page import LessonPage
from website.playground_recording import Story
from website.recordings import RecordingCache

LESSONS = "natslab/notebooks"  # their sources; the book in notebooks/ has their pictures
COPIED = "_copied"  # the project's folder of files that go into the site unchanged
_COURSE_PAGE = "docs/lessons.md"
_INSTALLATION_PAGE = "docs/installation.md"
_NOT_IN_SPHINX_SEARCH = "---\nnosearch: true\n---\n\n"  # it would find solutions; see website/search.py

_PAGE_LINK = re.compile(r"\]\(([\w/.-]+\.md)(?:#[^)]*)?\)")
_PART = re.compile(r"^\| ([^][|\n]+) \| (\[.*)", re.MULTILINE)  # a table's row: a name, then links
#: Code, in which nothing is a link; or a relative link to a lesson or to the README.
_CODE_OR_RENAMED_LINK = re.compile(
    r"^ *(?P<fence>`{3,})[^`\n]*\n.*?^ *(?P=fence)$|`[^`\n]+`"
    r"|(?<=\]\()(?P<target>[\w/.-]+\.ipynb|(?:\.\./)?README\.md)(?=[#)])",
    re.DOTALL | re.MULTILINE,
)


def write_project(
    root: Path,
    folder: Path,
    recordings: RecordingCache,
    story: Story | None = None,
    repository: Repository | None = None,
    *,
    is_live: bool = False,
) -> None:
    """Write the Sphinx project for the checkout `root` into the empty `folder`.

    The front page plays the `story`, and leads to the playground if that `is_live`. With a `repository`,
    pages link to it and to Binder. Raises CommandError if the README has no link to a page of the manual.
    """
    for name, content in _project_files(root, recordings, story, repository, is_live):
        if isinstance(content, str):
            content = (_rename_links(content) if name.endswith(".md") else content).encode()
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content)


def _project_files(
    root: Path, recordings: RecordingCache, story: Story | None, repository: Repository | None, is_live: bool
) -> Iterator[tuple[str, str | bytes]]:
    """Yield the path and content of each file of the project."""

    def read_page(name: str) -> str:
        text = (root / name).read_text(encoding="utf-8")
        return repository.complete_commands(text) if repository else text

    readme = read_page("README.md")
    manual = _list_manual(root, readme)
    readme = replace_blocks(readme, "only in the repository")
    for name in manual:
        yield name, read_page(name)
    for image in root.glob("*/images/*"):
        yield image.relative_to(root).as_posix(), image.read_bytes()

    paths = sorted((root / LESSONS).glob("*.ipynb"))
    notebooks = {path.name: read_illustrated(path, root / "notebooks") for path in paths}
    for path in paths:
        binder_url = repository.build_binder_url(f"notebooks/{path.name}") if repository else ""
        page = LessonPage(path.name, notebooks[path.name], recordings.load(path), binder_url=binder_url)
        yield f"notebooks/{path.stem}.md", _NOT_IN_SPHINX_SEARCH + page.text
        yield from ((f"{COPIED}/notebooks/{name}", content) for name, content in page.files.items())
    yield f"{COPIED}/_static/player.js", html_page.renderer_script()
    yield f"{COPIED}/_static/player.css", html_page.stylesheet()
    yield f"{COPIED}/_static/lesson.css", html_page.lesson_stylesheet()

    lessons = build_outline(root / LESSONS, notebooks).lessons
    chapters = dict(_chapter_pages(lessons))
    reference = api.build_pages()
    yield from (chapters | reference).items()
    if story:
        binder_url = repository.build_binder_url() if repository else ""
        links = {
            "Play in your browser": front_page.PLAYGROUND if is_live else "",
            "Try it live": "" if is_live else binder_url,
            "Read the book": f"notebooks/{lessons[0].file}" if lessons else "",
            "Install": _INSTALLATION_PAGE if _INSTALLATION_PAGE in manual else "",
            "Open in Binder": binder_url if is_live else "",
        }
        readme = front_page.build_page(readme, story, {text: url for text, url in links.items() if url})
        yield f"{COPIED}/{front_page.SCRIPT}", front_page.build_script(story)
    captions = manual | dict.fromkeys(chapters, manual.get(_COURSE_PAGE, "Course"))
    captions |= dict.fromkeys(reference, "Python API")
    navigation = (
        _toctree((name for name in captions if captions[name] == caption), caption)
        for caption in dict.fromkeys(captions.values())
    )
    yield "index.md", "\n".join([readme, *navigation])


def _list_manual(root: Path, readme: str) -> dict[str, str]:
    """Return the sidebar's caption for each of the manual's pages, by its path.

    The pages in the README's table come first, under the name of their row, and then its other links.
    Raises CommandError if that omits a page in docs/.
    """
    pages: dict[str, str] = {}
    for part, text in [*_PART.findall(readme), ("Other pages", readme)]:
        for name in map(posixpath.normpath, _PAGE_LINK.findall(text)):
            if name != "README.md" and (root / name).is_file():
                pages.setdefault(name, part)
    if unlisted := sorted({f"docs/{path.name}" for path in root.glob("docs/*.md")} - set(pages)):
        raise CommandError(
            f"The site's navigation comes from README.md, which does not list {', '.join(unlisted)}.",
            "Add a link to its table of pages.",
        )
    return pages


def _chapter_pages(lessons: list[Lesson]) -> Iterator[tuple[str, str]]:
    """Yield the path and text of a page for each chapter, which lists its lessons."""
    for chapter, group in groupby(lessons, lambda lesson: lesson.chapter or "Other lessons"):
        members = list(group)
        entries = [
            f"[{lesson.file[:2]} {lesson.title}]({lesson.file})\n: {lesson.about} ({lesson.minutes} minutes)"
            for lesson in members
        ]
        toctree = _toctree(Path(lesson.file).stem for lesson in members)
        slug = re.sub(r"\W+", "-", chapter.lower())
        yield f"notebooks/chapter-{slug}.md", "\n\n".join([f"# {chapter}", *entries, toctree])


def _toctree(pages: Iterable[str], caption: str = "") -> str:
    """Return the MyST directive that puts `pages` into the sidebar and the order of previous and next."""
    options = ":hidden:\n" + (f":caption: {caption}\n" if caption else "")
    return "\n".join([f"```{{toctree}}\n{options}", *pages, "```\n"])


def _rename_links(text: str) -> str:
    """Return Markdown whose links to lessons and to the README lead to their pages in the project."""

    def rename(match: re.Match[str]) -> str:
        """Return a link's new target, or code unchanged."""
        if not match["target"]:
            return match[0]
        return match["target"].replace("README.md", "index.md").replace(".ipynb", ".md")

    return _CODE_OR_RENAMED_LINK.sub(rename, text)
