"""The site's front page, and the links that come from the repository's address."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest
from bs4 import BeautifulSoup
from click.testing import CliRunner

from tests.kit.front_page import build_front_page
from tests.manual import ROOT
from tests.test_site import read_page
from website import playground_recording
from website.__main__ import main
from website.addresses import Repository
from website.line_breaks import add_line_breaks
from website.playground_recording import load_story

BINDER = "https://mybinder.org/v2/"


@pytest.fixture(scope="module")
def root(tmp_path_factory: pytest.TempPathFactory) -> Path:
    root = tmp_path_factory.mktemp("front")
    repository, site = (
        f"https://someone:hunter2@{x}" for x in ("github.com/owner/name.git", "owner.test/name")
    )
    done = build_front_page(root, "--repository", repository, "--site", site)
    assert "hunter2" not in done.stdout + done.stderr
    return root


@pytest.mark.slow
def test_captions_agree_with_the_flow_view(root: Path) -> None:
    """The captions come from the playground's order book, and the scenes from the view's own fold."""
    story = load_story(root / "build/site-cache/playground.json", reuse=True)
    victim, number = re.search(r"(packer-\d).*order\s(\d+)", story.steps[1].headline).groups()
    (rescuer,) = re.findall(r"packer-\d", story.steps[2].headline)
    for frames in (story.wide, story.narrow):
        scenes = [frame for frame in frames if "scene" in frame]
        assert [frame["t"] for frame in scenes] == [step.t for step in story.steps]
        before, crash, again, end = (
            {mark["key"]: json.dumps(mark) for mark in frame["scene"]["marks"]} for frame in scenes
        )
        assert "killed" not in before[f"client/{victim}"] + crash[f"client/{rescuer}"]
        assert "killed" in crash[f"client/{victim}"]
        assert f"ORDERS {number}" in crash[f"in/client/{victim}"]
        assert f"ORDERS {number}" in again[f"in/client/{rescuer}"]
        assert "is acked" in end[f"msg/consumer/ORDERS/packers/{number}"]
        for scene in (frame["scene"] for frame in scenes):
            (server,) = (mark for mark in scene["marks"] if mark["key"] == "servers")
            box = next(mark for mark in server["marks"] if mark["key"].endswith("box"))
            assert scene["top"] <= box["y"] <= scene["height"] - box["h"], "the server is cut off"
        assert any(frame.get("flights") for frame in frames)


@pytest.mark.slow
def test_recording_lasts_until_code_changes(root: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = root / "build/site-cache/playground.json"
    monkeypatch.setattr(playground_recording, "code_digest", lambda: "another version")
    assert load_story(path) is None and load_story(path, reuse=True)


@pytest.mark.slow
def test_sidebar_follows_the_rows_of_the_readme(root: Path) -> None:
    parts = {
        caption.text: [link.text for link in caption.find_next("ul").select(".toctree-l1 > a")]
        for caption in read_page(root, "index.html").select(".sidebar-tree .caption")
    }
    assert list(parts.items()) == [
        ("Start", ["installation"]),
        ("Learn", ["lessons", "guide", "Other lessons"]),
        ("Reference", ["glossary"]),
    ]


@pytest.mark.slow
def test_links_to_the_repository_exist_only_with_its_address(root: Path) -> None:
    def read_all() -> str:
        return "".join(path.read_text(encoding="utf-8") for path in root.glob("build/site/**/*.html"))

    def list_buttons() -> list[str]:
        return [link["href"] for link in read_page(root, "index.html").select(".front-links a")]

    def read_preview() -> dict[str, str]:
        tags = read_page(root, "index.html").select("meta[property]")
        return {tag["property"]: tag["content"] for tag in tags}

    tagline = read_page(root, "index.html").select_one("article p").text
    assert read_preview()["og:description"] == tagline
    assert read_preview()["og:image"] == "https://owner.test/name/_images/playground.png"
    local = ["notebooks/80-news.html", "docs/installation.html"]
    assert list_buttons() == [f"{BINDER}gh/owner/name/HEAD", *local]
    article = read_page(root, "index.html").article
    assert article.pre.text.startswith("git clone --depth 1 https://github.com/owner/name\ncd name\nmake lab")
    assert article.img is None, "the recording replaces the GIF"
    assert not article.select("ul"), "the buttons replace the list of ways to start"
    lesson = read_page(root, "notebooks/80-news.html").select_one(".lesson-note a")
    assert lesson["href"] == f"{BINDER}gh/owner/name/HEAD?urlpath=lab/tree/notebooks/80-news.ipynb"
    assert not re.search("someone|hunter2", read_all())

    recording = (root / "build/site-cache/playground.json").read_bytes()
    assert "REPOSITORY=" in build_front_page(root, "--reuse").stdout
    assert list_buttons() == local and "og:image" not in read_preview()
    assert not re.search("mybinder|owner/name", read_all())
    assert (root / "build/site-cache/playground.json").read_bytes() == recording


@pytest.mark.parametrize(
    ("address", "spec"),
    [
        ("https://www.GitHub.com/owner/name/", "gh/owner/name"),
        ("https://token@gitlab.com/group/team/name.git", "gl/group%2Fteam%2Fname"),
        (
            "https://a:b@c@git.example.org:8443/name.git",
            "git/https%3A%2F%2Fgit.example.org%3A8443%2Fname.git",
        ),
    ],
)
def test_binder_link(address: str, spec: str) -> None:
    assert Repository.parse(address).build_binder_url() == f"{BINDER}{spec}/HEAD"


@pytest.mark.parametrize(
    "address",
    [
        "owner/name",
        "git@github.com:owner/name.git",
        "http://example.org/name",
        "https://github.com/owner",
        "https://github.com/owner/name/tree/main",
        "https://gitlab.com/owner/name/-/tree/main",
        "https://example.org/name?token=hunter2",
        "https://someone:12/hunter2@example.org/name",
        "https://example.org/name)`id`",
        "https://example.org/owner/..",
    ],
)
def test_bad_address_is_refused_before_any_work(address: str, tmp_path: Path) -> None:
    result = CliRunner().invoke(main, ["--root", str(tmp_path), "--repository", address])
    assert result.exit_code == 1 and "REPOSITORY=https://" in result.output
    assert "hunter2" not in result.output and not list(tmp_path.iterdir())


@pytest.mark.parametrize(
    "address", ["example.org", "https://example.org/index.html", "https://a.org/?x=hunter2"]
)
def test_bad_address_of_the_site_is_refused(address: str, tmp_path: Path) -> None:
    result = CliRunner().invoke(main, ["--root", str(tmp_path), "--site", address])
    assert result.exit_code == 1 and "SITE=https://" in result.output and "hunter2" not in result.output


def test_installation_commands_are_complete_with_an_address() -> None:
    page = (ROOT / "docs/installation.md").read_text(encoding="utf-8")
    text = Repository("example.org", "name").complete_commands(page)
    assert text.split("```")[1] == "\ngit clone --depth 1 https://example.org/name\ncd name\nmake lab\n"
    assert "SOURCE" not in text
    assert text.count('@ git+https://example.org/name"') == page.count("@ $SOURCE") > 0


def test_clone_command_follows_a_sentence_without_a_code_block() -> None:
    code = "\n\nThen:\n\n```\n# In a clone\n```\n"
    text = Repository("example.org", "name").complete_commands(f"In a\nclone, run `make lab`.{code}")
    url = "https://example.org/name"
    assert text == f"In a [clone]({url}) (`git clone --depth 1 {url}`), run `make lab`.{code}"


def test_long_names_get_line_breaks_only_in_their_text() -> None:
    script = "<script>natslab.servers.config.server.User</script>"
    call = '<a href="a/b.html">natslab.servers</a>.config(&quot;n1&quot;)'
    body = f"{call} <p>short.name</p><p>another.short.name</p>{script}"
    result = add_line_breaks(body)
    assert result.replace("<wbr>", "") == body
    assert script in result and "<p>short.name</p>" in result
    assert list(BeautifulSoup(result, "html.parser").strings)[:4] == ["natslab.", "servers", ".", "config("]
    assert 'href="a/b.html"' in result
    assert BeautifulSoup(add_line_breaks("what-if --max-age=1s"), "html.parser").span.text == "--max-age"
