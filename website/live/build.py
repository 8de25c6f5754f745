"""Write the folder of the live playground, which works under any path of any static web server."""

from __future__ import annotations

import contextlib
import hashlib
import json
import tempfile
from html import escape
from pathlib import Path
from string import Template

from docutils.nodes import make_id

from natslab.course.lessons.lessons import match_lessons
from natslab.course.playground.levels import LEVELS
from natslab.course.playground.page import load_stylesheets
from natslab.errors import CommandError
from website.live import licences, packages, tools

FOLDER = "play"  # in the site
SCRIPTS = tools.HERE.parent.parent / "labextension/src/site"


def build_files(cache: Path) -> dict[str, bytes]:
    """Return the files of the folder by name, except for its page. Raises CommandError."""
    node, wheels = tools.install_node_packages(cache), tools.install_wheels(cache)
    server, pyodide = tools.build_server(cache), node / "node_modules/pyodide"
    scripts, lock = _bundle(node), json.loads((pyodide / "pyodide-lock.json").read_bytes())
    loaded = {
        "server.wasm": (server / "server.wasm").read_bytes(),
        "server-worker.js": (server / "wasm_exec.js").read_bytes() + scripts["server-worker"],
        "python.wasm": (pyodide / "pyodide.asm.wasm").read_bytes(),
        "python-worker.js": scripts["python-worker"],
        **{name: (pyodide / name).read_bytes() for name in ("pyodide.mjs", "pyodide.asm.mjs")},
        "pyodide-lock.json": json.dumps(lock | {"packages": {}}).encode(),
        **packages.build_archives(cache, node, wheels),
    }
    files = {
        "playground.js": scripts["index"],
        "front.js": scripts["front"],
        "playground.css": (load_stylesheets() + (tools.HERE / "page.css").read_text("utf-8")).encode(),
        "licences.txt": licences.collect(server, node, wheels).encode(),
    }
    entries = {}
    for name, (stored, content) in zip(loaded, _compress(cache / "zstd", node, loaded).items(), strict=True):
        files[url := f"files/{stored}"] = content
        entries[name] = {"url": url, "size": len(content), "fullSize": len(loaded[name])}
    manifest = {"serverVersion": tools.read_server_version(), "files": entries}
    return files | {"manifest.json": json.dumps(manifest).encode()}


def _compress(folder: Path, node: Path, files: dict[str, bytes]) -> dict[str, bytes]:
    """Return the compressed files in order, under names with their hashes. `folder` keeps them."""
    named = {f"{hashlib.sha256(data).hexdigest()[:12]}-{name}.zst": data for name, data in files.items()}
    folder.mkdir(exist_ok=True)
    for path in (each for each in folder.iterdir() if each.name not in named and each.is_file()):
        path.unlink()
    if new := [name for name in named if not (folder / name).is_file()]:
        with tempfile.TemporaryDirectory(dir=folder) as work:
            for name in new:
                Path(work, name).write_bytes(named[name])
            tools.run_in_pyodide(node, "compress", Path(work))
            for name in new:
                Path(work, name).rename(folder / name)
    return {name: (folder / name).read_bytes() for name in named}


def _bundle(node: Path) -> dict[str, bytes]:
    """Return the page's scripts and those of the workers, by name."""
    names = "index", "front", "python-worker", "server-worker"
    with tempfile.TemporaryDirectory() as folder:
        tools.run(
            "node", node / "node_modules/esbuild/bin/esbuild", *(SCRIPTS / f"{name}.ts" for name in names),
            "--bundle", "--minify", "--target=es2022", "--charset=utf8", f"--outdir={folder}",
            NODE_PATH=str(node / "node_modules"),
        )  # fmt: skip
        return {name: Path(folder, f"{name}.js").read_bytes() for name in names}


def _link_lessons(lessons: list[str]) -> dict[str, str]:
    """Return the URL of each goal's section among these lessons' files, and under "" that of the course."""
    urls = {"": "../docs/lessons.html#tracks"}  # the page begins with how to run lessons in JupyterLab
    for rule in (rule for level in LEVELS for rule in level.rules):
        prefix, _, heading = rule.lesson.partition("#")
        with contextlib.suppress(CommandError):  # a site with other lessons links to their list
            name = match_lessons(prefix, lessons)[0]
            urls[rule.lesson] = f"../notebooks/{Path(name).stem}.html#{make_id(heading)}"
    return urls


def write_folder(site: Path, files: dict[str, bytes], lessons: list[str], recording: str = "") -> None:
    """Write the files into a site, with a page that shows the HTML `recording` while it cannot run."""
    page = _build_page(files, _link_lessons(lessons), recording)
    for name, content in (files | {"index.html": page.encode()}).items():
        (path := site / FOLDER / name).parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)


def _build_page(files: dict[str, bytes], lessons: dict[str, str], recording: str) -> str:
    links = (
        f'<a href="{escape(url)}" target="_blank" data-lesson="{escape(lesson)}"></a>'
        for lesson, url in lessons.items()
    )
    # A cached script must not meet the files of another build.
    version = hashlib.sha256(files["playground.js"] + files["playground.css"]).hexdigest()[:12]
    return Template((tools.HERE / "page.html").read_text("utf-8")).substitute(
        manifest=files["manifest.json"].decode(), lessons="".join(links), recording=recording, version=version
    )
