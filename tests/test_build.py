"""The inputs and outputs of the frontend build."""

from __future__ import annotations

import email
import json
import os
import re
import shutil
import subprocess
import tarfile
import zipfile
from pathlib import Path

import pytest
from hatchling.builders.sdist import SdistBuilder
from hatchling.builders.wheel import WheelBuilder

import hatch_build
from tests.plugins.missing_programs import require

ROOT = Path(__file__).parents[1]
HOME = ROOT / "labextension"
STAGE = ROOT / "natslab" / "drawing" / "static" / "stage.js"


def lock() -> dict[str, object]:
    data: dict[str, object] = json.loads((HOME / "package-lock.json").read_text(encoding="utf-8"))
    return data


def test_lockfile_has_hashes_and_no_registry_urls():
    text = (HOME / "package-lock.json").read_text(encoding="utf-8")
    assert '"resolved"' not in text
    packages = lock()["packages"]
    assert isinstance(packages, dict)
    missing = [name for name, entry in packages.items() if name and not entry.get("integrity")]
    assert missing == [], "every package is pinned by its hash"


def test_lockfile_matches_the_manifest():
    package = json.loads((HOME / "package.json").read_text(encoding="utf-8"))
    assert lock()["packages"][""]["dependencies"] == package["dependencies"]  # type: ignore[index]


@pytest.fixture
def stage() -> str:
    if not STAGE.is_file():
        pytest.skip("The stage is not built: cd labextension && npm ci && node scripts/build.mjs")
    return STAGE.read_text(encoding="utf-8")


def test_renderer_bundle_is_small_and_self_contained(stage):
    assert len(stage.encode()) < 120_000
    assert re.search(r"export\s*\{\s*\w+ as default\s*\}", stage)
    assert not re.search(r"\bimport\s*[({\"'*]", stage), "it needs nothing else"


def test_renderer_bundle_has_no_unsafe_dom_calls_or_urls(stage):
    for name in (
        "innerHTML",
        "outerHTML",
        "insertAdjacentHTML",
        "document.write",
        "eval(",
        "Function(",
        "DOMParser",
    ):
        assert name not in stage, name
    assert not re.search(r"https?://(?!www\.w3\.org/)", stage), "it loads nothing"


def test_stylesheets_load_no_external_resources():
    for name in ("stage.css", "chrome.css"):
        css = (STAGE.parent / name).read_text(encoding="utf-8")
        assert "@import" not in css
        assert re.findall(r"url\((?!#)", css) == []


def test_chrome_css_defines_no_colours():
    css = (STAGE.parent / "chrome.css").read_text(encoding="utf-8")
    assert re.findall(r"#[0-9a-fA-F]{3,8}\b", css) == [], "colours live in stage.css"
    assert set(re.findall(r"rgb\([^)]*\)", css)) <= {"rgb(0 0 0 / .06)", "rgb(0 0 0 / .14)"}, (
        "but for shadows"
    )


@pytest.mark.slow
def test_typescript_has_no_type_errors():
    """An installation without node_modules does not check the types."""
    command = [require("typescript"), "node_modules/typescript/lib/tsc.js", "--noEmit", "--isolatedModules"]
    subprocess.run(command, cwd=HOME, check=True)


def write_files(folder, *names):
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text('{"version": "0"}')


@pytest.fixture
def project(tmp_path, monkeypatch):
    """A tiny checkout that has been built, on a machine without Node.js."""
    monkeypatch.setenv("PATH", str(tmp_path / "bin"))
    monkeypatch.delenv("NATSLAB_SKIP_JS", raising=False)
    write_files(tmp_path, "labextension/install.json", "labextension/server-extension.json")
    write_files(tmp_path, *hatch_build.BUNDLES, f"{hatch_build.EXTENSION}/package.json")
    for name in ("pyproject.toml", "hatch_build.py", "README.md", "LICENSE", "natslab/__init__.py"):
        shutil.copy(ROOT / name, tmp_path / name)
    shutil.copytree(ROOT / "website", tmp_path / "website")
    return tmp_path


def downloads_node(project):
    return any("nodejs" in name for name in WheelBuilder(str(project)).config.dependencies)


@pytest.mark.parametrize("source", ["labextension/src/panel/new.ts", "natslab/drawing/static/card.css"])
def test_changed_source_is_rebuilt_without_node_modules_except_in_an_sdist(project, source):
    os.utime(project / hatch_build.BUNDLES[0], (0, 0))
    assert not downloads_node(project)
    write_files(project, source)
    assert downloads_node(project)
    (project / "PKG-INFO").write_text("Metadata-Version: 2.4\nName: natslab\nVersion: 1\n")
    assert not downloads_node(project)


@pytest.mark.slow
def test_node_that_cannot_require_es_modules_is_not_used(monkeypatch):
    monkeypatch.setenv("PATH", os.path.dirname(require("typescript")), prepend=os.pathsep)
    assert hatch_build._find_system_node()
    monkeypatch.setenv("NODE_OPTIONS", "--no-experimental-require-module")  # like Node.js 18
    assert not hatch_build._find_system_node()


def test_files_that_lessons_write_are_not_packaged(project):
    course = {"00-first.ipynb", "course.toml", "sanitize.cfg"}
    write_files(
        project / "natslab/notebooks",
        *course,
        "lesson-30/app.creds",
        "natslab-progress.jsonl",
        "Untitled.ipynb",
    )
    (wheel,) = WheelBuilder(str(project)).build(versions=["standard"])
    (sdist,) = SdistBuilder(str(project)).build()
    with zipfile.ZipFile(wheel) as zipped, tarfile.open(sdist) as tarred:
        for names in zipped.namelist(), tarred.getnames():
            assert {name.partition("/notebooks/")[2] for name in names} - {""} == course


def build_metadata(project, monkeypatch, repository, site):
    """Return the metadata of a wheel that is built from the sdist, as `make build` does it."""
    with monkeypatch.context() as patch:
        patch.setenv("NATSLAB_REPOSITORY", repository)
        patch.setenv("NATSLAB_SITE_URL", site)
        (sdist,) = SdistBuilder(str(project)).build()
    with tarfile.open(sdist) as tarred:
        tarred.extractall(project / "unpacked", filter="data")
    (wheel,) = WheelBuilder(str(next((project / "unpacked").iterdir()))).build(versions=["standard"])
    with zipfile.ZipFile(wheel) as zipped:
        (name,) = (name for name in zipped.namelist() if name.endswith("/METADATA"))
        return email.message_from_string(zipped.read(name).decode())


REPOSITORY, SITE = "https://github.com/owner/name", "https://owner.test/"


@pytest.mark.parametrize(
    ("repository", "site", "quick_start", "labels"),
    [
        ("", "", "", set()),
        ("https://git.test/name", "", "", {"Source"}),
        (REPOSITORY, "", f"{REPOSITORY}/blob/HEAD/docs/quick-start.md", {"Source", "Issues"}),
        ("", "https://me:hunter2@owner.test", f"{SITE}docs/quick-start.html", {"Homepage", "Documentation"}),
        (REPOSITORY, SITE, f"{SITE}docs/quick-start.html", {"Source", "Issues", "Homepage", "Documentation"}),
    ],
)
def test_the_description_links_only_to_the_given_addresses(
    project, monkeypatch, repository, site, quick_start, labels
):
    metadata = build_metadata(project, monkeypatch, repository, site)
    text = metadata.get_payload()
    links = re.findall(r'(?:\]\(|src=")([^)"]+)', text)
    known = (*filter(None, [repository]), *[SITE] * bool(site))
    assert [link for link in links if not link.startswith(known)] == []
    assert [link for link in links if "quick-start" in link][:1] == [quick_start] * bool(quick_start)
    assert {url.partition(",")[0] for url in metadata.get_all("Project-URL", [])} == labels
    assert ("play/index.html" in text, "## Documentation" in text) == (bool(site), bool(quick_start))
    assert "%nats pub" in text and "<!--" not in text and "hunter2" not in str(metadata.items()) + text


def test_the_description_links_other_files_than_pages_to_the_repository(project, monkeypatch):
    (project / "README.md").write_text("# natslab\n\n[Licence](LICENSE)\n")
    text = build_metadata(project, monkeypatch, REPOSITORY, SITE).get_payload()
    assert f"({REPOSITORY}/blob/HEAD/LICENSE)" in text


def test_a_bad_address_stops_the_build(project, monkeypatch):
    with pytest.raises(SystemExit, match="REPOSITORY=https://"):
        build_metadata(project, monkeypatch, "owner/name", "")
