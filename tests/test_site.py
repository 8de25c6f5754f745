"""`make site` on a small repository with one real lesson; tests/browser/test_site.py has the whole site."""

from __future__ import annotations

import base64
import gzip
import inspect
import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from bs4 import BeautifulSoup
from markdown_it import MarkdownIt

from natslab.course.authoring.skeleton import write_skeleton
from natslab.course.book.files import read_illustrated
from natslab.course.lessons import notebook_file
from natslab.course.lessons.lessons import catalogue, shipped
from natslab.course.lessons.search import Index, read_lesson, split_excerpt
from natslab.errors import CommandError
from tests.course.lessons.test_search import ODD_QUESTIONS, QUESTIONS
from tests.manual import ROOT
from tests.plugins.missing_programs import require
from website import api, links, recordings, search, sources
from website.lesson_page import LessonPage

README = "# Home\n\n| part | pages |\n|---|---|\n| Start | [Guide](docs/guide.md) |\n"
GUIDE = "# Guide\n\n[task](../notebooks/80-news.ipynb#your-turn-only-sport) [home](../README.md)\n"
WITHOUT_API = "from website import __main__, api; api.build_pages = dict; __main__.main()"


def build(root: Path, *options: str, with_api: bool = False) -> subprocess.CompletedProcess[str]:
    """Run the site's command; by default without the API reference, which takes most of the time."""
    program = ["-m", "website"] if with_api else ["-c", WITHOUT_API]
    command = [sys.executable, *program, "--root", str(root), *options]
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True)


def read_page(root: Path, name: str) -> BeautifulSoup:
    return BeautifulSoup((root / "build/site" / name).read_text(encoding="utf-8"), "html.parser")


@pytest.fixture(scope="module")
def built(tmp_path_factory: pytest.TempPathFactory) -> Path:
    root = tmp_path_factory.mktemp("repository")
    (root / "docs").mkdir()
    (root / "natslab/notebooks").mkdir(parents=True)
    (root / "README.md").write_text(README)
    (root / "docs/guide.md").write_text(GUIDE)
    write_skeleton(root / "natslab/notebooks/80-news")
    done = build(root, with_api=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return root


@pytest.fixture
def root(built: Path, tmp_path: Path) -> Path:
    """A copy of the built repository that a test may change."""
    return shutil.copytree(built, tmp_path / "repository")


@pytest.mark.slow
def test_lesson_has_its_recording_and_folds_what_gives_results_away(built: Path) -> None:
    article = read_page(built, "notebooks/80-news.html").article
    script = (
        built / "build/site/notebooks" / article.select_one("[data-page-scenes]")["data-page-scenes"]
    ).read_text()
    scenes = json.loads(gzip.decompress(base64.b64decode(script.split('"')[1])))
    assert len(scenes[article.select_one(".natslab-place")["data-reel"]]["frames"]) > 1
    folded = " ".join(details.extract().text for details in article.select("details:not(details *)"))
    for spoiler in ("2 copies", "sub sport", "ann.count"):
        assert spoiler in folded
        assert spoiler not in article.text
    assert folded.count("pub sport goal") == 1, "the wrong solution is left out"
    assert "sub news" in article.text


@pytest.mark.slow
def test_links_lead_to_pages_and_the_reference_has_the_public_names(built: Path) -> None:
    hrefs = {link["href"] for link in read_page(built, "docs/guide.html").select("article p a")}
    assert hrefs == {"../notebooks/80-news.html#your-turn-only-sport", "../index.html"}
    reference = "".join(path.read_text(encoding="utf-8") for path in built.glob("build/site/api/*.html"))
    entries = [entry for page in api.list_entries().values() for entry in page]
    # Sphinx drops a leading underscore from an id.
    names = {entry.name.lstrip("_") for entry in entries if not inspect.ismodule(entry.target)}
    for name, target, members in entries:
        names |= {f"{target.__name__ if inspect.ismodule(target) else name}.{member}" for member in members}
    assert {"natslab.Lab.cut", "natslab.events.Pub"} <= names
    assert sorted(name for name in names if f'id="{name}"' not in reference) == []
    assert 'id="natslab.Lab.catch_up"' not in reference


@pytest.mark.slow
def test_reference_shows_no_internal_module_or_attribute(built: Path) -> None:
    def signature(page: str, name: str) -> str:
        return read_page(built, f"api/{page}.html").find(id=name).text

    assert "natslab.servers" not in signature("security", "natslab.servers.config.server.User")
    assert "natslab.events.Pub" in signature("events", "natslab.events.Pub")
    assert "factory" not in signature("events", "natslab.events.Pub")
    assert "natslab.tools.peers.redis.start_redis" in signature(
        "checks", "natslab.tools.peers.redis.start_redis"
    )
    assert "stopped_labs" not in read_page(built, "api/lab.html").article.text


def search_in_node(folder: Path, index_script: str, questions: list[str]) -> list[list[dict]]:
    """Return the site's five best hits for each question."""
    program = f"""{index_script}{(ROOT / "website/static/ranking.js").read_text(encoding="utf-8")}
        const find = createLessonSearch(lessonIndex, new PorterStemmer());
        console.log(JSON.stringify({json.dumps(questions)}.map(question => find(question, 5))));"""
    (folder / "search.cjs").write_text(program, encoding="utf-8")
    return json.loads(subprocess.check_output([require("typescript"), folder / "search.cjs"]))


@pytest.mark.slow
def test_search_links_to_a_section_and_sphinx_does_not_index_solutions(built: Path, tmp_path: Path) -> None:
    script = (built / "build/site" / search.INDEX_FILE).read_text(encoding="utf-8")
    ((hit,),) = search_in_node(tmp_path, script, ["only sport"])
    assert hit["url"] == "notebooks/80-news.html#your-turn-only-sport"
    assert "sub sport" not in script
    assert '"sport"' not in (built / "build/site/searchindex.js").read_text(encoding="utf-8")


@pytest.mark.slow
def test_site_ranks_as_python_does(tmp_path: Path) -> None:
    index = Index({name: read_lesson(name, notebook_file.read(path)) for name, path in catalogue().items()})
    questions = [*QUESTIONS, *ODD_QUESTIONS, "It doesn't reconnect, and throttling workers can't help"]
    results = search_in_node(tmp_path, search.format_script(index.export()), questions)
    for question, hits in zip(questions, results, strict=True):
        expected = [
            (hit.file, hit.section, split_excerpt(hit), pytest.approx(hit.score, abs=0.001))
            for hit in index.search(question, 5)
        ]
        assert [(h["file"], h["section"], h["pieces"], h["score"]) for h in hits] == expected, question[:80]


@pytest.mark.slow
@pytest.mark.parametrize(
    "link",
    [
        "[x](../notebooks/80-news.ipynb#nowhere)",
        pytest.param('<a href="nowhere.html">x</a>', marks=pytest.mark.soak),
        pytest.param("[x](nowhere.md)", marks=pytest.mark.soak),
    ],
)
def test_broken_link_fails_the_build_and_keeps_the_previous_site(root: Path, link: str) -> None:
    (root / "docs/guide.md").write_text(f"{GUIDE}\n{link}\n")
    done = build(root, "--reuse")
    assert done.returncode == 1
    assert "nowhere" in done.stderr and "Traceback" not in done.stderr
    assert "80-news" not in done.stdout, "the lesson did not run again"
    assert len(read_page(root, "docs/guide.html").select("article p a")) == 2


@pytest.mark.parametrize(
    ("markup", "problems"),
    [
        ('<a href="../b.html#here"></a><a href="https://example.org"></a><img src="data:,">', 0),
        ('<a href="b.html"></a>', 1),
        ('<a href="../b.html#gone"></a><a href="#here"></a>', 2),
        ('<a href="/b.html"></a>', 1),
        ('<script src="//example.org/a.js"></script><link href="https://example.org/a.css">', 2),
    ],
)
def test_link_check(tmp_path: Path, markup: str, problems: int) -> None:
    (tmp_path / "docs").mkdir()
    (tmp_path / "docs/a.html").write_text(markup)
    (tmp_path / "b.html").write_text('<p id="here">')
    assert len(list(links.find_problems(tmp_path))) == problems
    (tmp_path / "a.css").write_text('@import "https://example.org/font.css"; a { fill: url(#pattern) }')
    assert len(list(links.find_problems(tmp_path))) == problems + 1


@pytest.mark.slow
def test_page_missing_from_the_readme_is_refused(root: Path, tmp_path: Path) -> None:
    (root / "docs/unlisted.md").write_text("# Unlisted\n")
    with pytest.raises(CommandError, match=r"docs/unlisted\.md"):
        sources.write_project(root, tmp_path / "project", recordings.RecordingCache(tmp_path))


@pytest.mark.slow
def test_recording_lasts_until_code_changes(root: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    folder, lesson = root / "build/site-cache", root / "natslab/notebooks/80-news.ipynb"
    strict, reusing = recordings.RecordingCache(folder), recordings.RecordingCache(folder, reuse=True)
    digest = json.loads((folder / "80-news.json").read_bytes())["code_digest"]
    monkeypatch.setattr(recordings, "code_digest", lambda: digest)
    lesson.write_text(lesson.read_text().replace("Describe here", "Other prose"))
    assert strict.load(lesson)
    digest = "another version"
    assert strict.load(lesson) is None and reusing.load(lesson)
    lesson.write_text(lesson.read_text().replace("news hello", "news bye"))
    assert reusing.load(lesson) is None
    (folder / "80-news.json").write_text("{")
    assert reusing.load(lesson) is None


@pytest.mark.soak
def test_failing_lesson_fails_the_build(root: Path) -> None:
    lesson = root / "natslab/notebooks/80-news.ipynb"
    lesson.write_text(lesson.read_text().replace("(1, 1)", "(1, 2)"))
    done = build(root)
    assert done.returncode == 1 and lesson.name in done.stderr


@pytest.mark.soak
def test_what_if_question_without_an_answer_fails_the_build(root: Path) -> None:
    lesson = root / "natslab/notebooks/80-news.ipynb"
    notebook = notebook_file.read(lesson)
    source = "**What if** ben is away?\n\n```diff\n- news --as ben\n+ other --as ben\n```\n\n"
    source += "<!--\nassert ben.count == 7\n# result: Ben got nothing.\n-->"
    question = {"cell_type": "markdown", "id": "80-if", "metadata": {"tags": ["what-if"]}, "source": source}
    notebook["cells"].insert(6, question)
    lesson.write_text(json.dumps(notebook))
    done = build(root)
    assert done.returncode == 1 and "ben is away" in done.stdout
    lesson.write_text(json.dumps(notebook).replace("== 7", "== 0"))
    assert build(root).returncode == 0
    answer = read_page(root, "notebooks/80-news.html").select_one(".lesson-change")
    assert "Ben got nothing" in answer.text and answer.select(".natslab-place")
    assert (root / "build/site/notebooks" / answer["data-scenes"]).is_file()


def test_unrecorded_lesson_shows_its_stored_pictures() -> None:
    name = "03-request-reply.ipynb"
    page = LessonPage(name, read_illustrated(shipped() / name, ROOT / "notebooks"), None)
    assert page.files and all(path.endswith(".svg") and path in page.text for path in page.files)


def test_output_stays_text_and_cannot_close_its_block() -> None:
    output = {"output_type": "stream", "text": "<script>\n```\n# printed"}
    cells = [
        {"cell_type": "markdown", "source": "# Title", "metadata": {}},
        {"cell_type": "code", "source": "print(text)", "metadata": {}, "outputs": [output]},
    ]
    block = MarkdownIt().parse(LessonPage("80-a.ipynb", {"cells": cells}, None).text)[-1]
    assert BeautifulSoup(block.content, "html.parser").pre.text == output["text"]


def test_new_section_needs_a_new_recording() -> None:
    prose, section = ({"cells": [{"cell_type": "markdown", "source": text}]} for text in ("a", "## a"))
    assert recordings.lesson_digest(prose) != recordings.lesson_digest(section)
