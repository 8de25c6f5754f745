"""Run the playground's build tools: Go, Node.js and pip. Their results are kept in a cache folder."""

from __future__ import annotations

import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterable
from pathlib import Path

from natslab.errors import CommandError

HERE = Path(__file__).parent
SERVER = HERE / "server"
#: That of the Pyodide in package.json comes first. PyYAML has no such wheel, but works without its C part.
_WHEELS = "--python-version 3.14 --platform pyemscripten_2026_0_wasm32 --platform manylinux2014_x86_64"
_GO_FLAGS = "-mod=readonly -buildvcs=false"  # git refuses to describe a checkout that belongs to another user
_GO_ENVIRONMENT = {"GOOS": "js", "GOARCH": "wasm", "GOTOOLCHAIN": "local", "GOFLAGS": _GO_FLAGS}
_REFUSAL_OF_SYNC = "openmode&O_SYNC != 0"


def _read_module(pattern: str) -> str:
    match = re.search(pattern, (SERVER / "go.mod").read_text(encoding="utf-8"), re.MULTILINE)
    assert match
    return match[1]


def read_server_version() -> str:
    """Return the version of nats-server that is pinned."""
    return _read_module(r"nats-server/v2 v(\S+)")


def list_missing() -> list[str]:
    """Return the build tools that this machine lacks."""
    needed = _read_module(r"^go (\d+\.\d+)")
    found = re.search(r"go(\d+)\.(\d+)", run("go", "version")) if shutil.which("go") else None
    has_go = found and [*map(int, found.groups())] >= [*map(int, needed.split("."))]
    return [f"Go {needed} or newer"] * (not has_go) + ["Node.js with npm"] * (not shutil.which("npm"))


def run(program: str, *arguments: str | Path, cwd: Path = HERE, **variables: str) -> str:
    """Run a tool, and return its output. Raises CommandError."""
    environment = {**os.environ, **_GO_ENVIRONMENT, **variables}
    done = subprocess.run(
        [shutil.which(program) or program, *arguments],
        cwd=cwd, env=environment, capture_output=True, encoding="utf-8", errors="replace",
    )  # fmt: skip
    if done.returncode:
        raise CommandError(
            f"{Path(program).name} failed while it built the playground:\n{done.stdout}{done.stderr}".strip(),
            "Fix that, or build the site with only the recording: make site PLAYGROUND=0",
        )
    return done.stdout


def build_once(folder: Path, inputs: Iterable[Path | str], build: Callable[[Path], object]) -> Path:
    """Return `folder`, and first rebuild it with `build` if these files or texts have changed."""
    digest = hashlib.sha256()
    for each in inputs:
        digest.update(f"{each}\0".encode() + (each.read_bytes() if isinstance(each, Path) else b""))
    stamp = folder / ".inputs"
    if not stamp.is_file() or stamp.read_text(encoding="utf-8") != digest.hexdigest():
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        build(folder)
        stamp.write_text(digest.hexdigest(), encoding="utf-8")
    return folder


def install_node_packages(cache: Path) -> Path:
    """Return the folder that has python.mjs, and the packages of package.json in node_modules."""
    files = [HERE / name for name in ("package.json", "package-lock.json", "python.mjs")]

    def install(folder: Path) -> None:
        for file in files:
            shutil.copy(file, folder)
        run("npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", cwd=folder)

    return build_once(cache / "node", files, install)


def run_in_pyodide(node: Path, step: str, folder: Path) -> None:
    """Run a step of python.mjs on a folder."""
    run("node", node / "python.mjs", step, folder)


def install_wheels(cache: Path) -> Path:
    """Return the folder into which the packages of requirements.txt are installed, for Pyodide."""
    requirements = HERE / "requirements.txt"

    def install(folder: Path) -> None:
        options = f"--no-compile --no-deps --only-binary :all: {_WHEELS}"
        run(sys.executable, "-m", "pip", "install", *options.split(), "--target", folder, "-r", requirements)

    return build_once(cache / "wheels", [requirements, _WHEELS], install)


def build_server(cache: Path) -> Path:
    """Return the folder with server.wasm, Go's wasm_exec.js, and the licences of all that they contain."""
    root, version = run("go", "env", "GOROOT", "GOVERSION").splitlines()

    def build(folder: Path) -> None:
        # Go refuses O_SYNC here, which RAFT's files use. Memory needs no sync.
        original, patched = Path(root, "src/syscall/fs_js.go"), folder / "fs_js.txt"
        patched.write_text(original.read_text("utf-8").replace(_REFUSAL_OF_SYNC, "false"), "utf-8")
        overlay = folder / "overlay.json"
        overlay.write_text(json.dumps({"Replace": {str(original): str(patched)}}), "utf-8")
        options = "-trimpath", "-ldflags=-s -w"
        run("go", "build", "-overlay", overlay, *options, "-o", folder / "server.wasm", cwd=SERVER)
        shutil.copyfile(Path(root, "lib/wasm/wasm_exec.js"), folder / "wasm_exec.js")
        template = "{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}}\t{{.Dir}}{{end}}{{end}}"
        modules = run("go", "list", "-deps", "-f", template, cwd=SERVER).splitlines()
        places = {f"Go {version}": root} | dict(line.split("\t") for line in sorted(set(modules)) if line)
        licences = {name: read_licences(Path(place)) for name, place in places.items()}
        (folder / "licences.json").write_text(json.dumps(licences), "utf-8")

    return build_once(cache / "server", [*sorted(SERVER.iterdir()), version], build)


def read_licences(folder: Path) -> str:
    """Return the text of the licence and notice files in a folder; "" if it has none."""
    files = (p for p in sorted(folder.iterdir()) if re.match(r"LICEN[CS]E|NOTICE", p.name) and p.is_file())
    return "\n\n".join(path.read_text("utf-8", "replace").strip() for path in files)
