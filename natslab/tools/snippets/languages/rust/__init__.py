"""Build Rust code with an async-nats that connects only to the lab."""

from __future__ import annotations

import re
import shutil
import tomllib
from collections.abc import Sequence
from pathlib import Path

from natslab._system.files import EXECUTABLE_SUFFIX
from natslab.servers.programs.launch import prepare
from natslab.tools.peers.catalogue import find_project
from natslab.tools.snippets import cache
from natslab.tools.snippets.languages.rust.fragments import complete, find_import
from natslab.tools.snippets.languages.rust.patching import read_patch, refuse_client
from natslab.tools.snippets.languages.rust.projects import (
    CLIENT,
    PACKAGE,
    Package,
    Project,
    get_target_folder,
)
from natslab.tools.snippets.literals import blank_literals
from natslab.tools.snippets.plan import Plan
from natslab.tools.snippets.source import Source
from natslab.tools.snippets.tools import CompileError, ToolError, require

_FILE, _PROGRAM = Path("natslab-snippet.rs"), f"{PACKAGE}{EXECUTABLE_SUFFIX}"
_NEIGHBOURS = re.compile(r"\bmod \w+;|\binclude(?:_str|_bytes)?!")
_MISSING_CRATE = re.compile(r"(?:unlinked crate|undeclared crate or module|no external crate) `(\w+)`")
_MISSING_NAME = re.compile(r"(?:cannot find [a-z ,]+|undeclared type|expected value, found module) `(\w+)`")


def _find_project(source: Source) -> Project:
    require("cargo")
    if own := find_project("Cargo.toml", CLIENT, source.home):
        return Project(own.parent)
    if lock := find_project("Cargo.lock", f'"{CLIENT}"', source.home):  # a framework brings the client
        return Project((find_project("Cargo.toml", "", source.home) or lock).parent)
    return Project(Path(require("nats.rs").path), is_pinned=True)


def check(source: Source) -> None:
    """Raise CommandError if Rust or async-nats is missing, or the code uses another client."""
    bare = blank_literals(source.text, "rust")
    if re.search(r"(?<![\w:])nats::(?:connect|Options|asynk)", bare) and not re.search(r"\w nats\b", bare):
        raise refuse_client("the older crate nats")
    _find_project(source)


def plan(source: Source, env: dict[str, str], folder: Path, arguments: Sequence[str]) -> Plan:
    """Build a program or a fragment, and return how to run it."""
    package = Package.from_project(_find_project(source))
    crates = [*package.manifest["dependencies"], *package.manifest.get("dev-dependencies", ())]
    code, notes = complete(source.numbered, {name.replace("-", "_") for name in crates})
    bare = blank_literals(code, "rust")
    is_in_place = source.is_verbatim and code == source.text and _NEIGHBOURS.search(bare)
    file = source.path if source.path and is_in_place else _FILE
    program = _build(code, package, file, source.numbered.rstrip().count("\n") + 1)
    return Plan(prepare([str(program), *arguments], None, env), file, notes=notes)


def download() -> str:
    """Download and compile the pinned async-nats, and return its name and version."""
    require("cargo")

    def install(folder: Path) -> None:
        project = Project(folder, is_pinned=True)
        host = project.find_host()
        registry = project.read_metadata("--no-deps")["packages"][0]["dependencies"][0]["source"]
        lock = (folder / "Cargo.lock.in").read_bytes().replace(b"REGISTRY", registry.encode())
        (folder / "Cargo.lock").write_bytes(lock)
        project.run("fetch", "--locked", "--target", host, activity=f"downloading {CLIENT}").check(
            f"Cargo could not download {CLIENT}",
            "Check your network, and that Rust is version 1.89 or newer.",
        )
        _build("fn main() {}", Package.from_project(project), _FILE, 1)

    manifest = tomllib.loads((cache.download("rust", install) / "Cargo.toml").read_text(encoding="utf-8"))
    return f"{CLIENT} {manifest['dependencies'][CLIENT].lstrip('=')}"


def _build(code: str, package: Package, file: Path, last_line: int) -> Path:
    """Return the built program. The compiler reads `file`, which is _FILE or the user's own."""

    def make(folder: Path) -> None:
        # Snippets take turns in one package, so that the target folder does not grow with each edit.
        with cache.locked(target := get_target_folder()):
            home = package.prepare(file)
            if not (home / _FILE).exists() or (home / _FILE).read_bytes() != content:
                (home / _FILE).write_bytes(content)
            options = "--offline", "--examples", "--message-format=short"
            result = package.project.run("build", *options, "--manifest-path", home / "Cargo.toml")
            if result.exit_code:
                raise _explain(result.output, package.project, file, last_line)
            # A project that configures its platform gets a subfolder.
            paths = [
                path for start in ("", "*/") for path in target.glob(f"{start}debug/examples/{_PROGRAM}")
            ]
            (folder / _PROGRAM).unlink(missing_ok=True)
            shutil.copy(max(paths, key=lambda path: path.stat().st_ctime), folder / _PROGRAM)
            for path in paths:
                path.unlink()

    content, can_change = code.encode(errors="replace"), package.has_local_code or file != _FILE
    return cache.build("rust", [code, package, file, read_patch()], make, always=can_change) / _PROGRAM


def _explain(output: str, project: Project, file: Path, last_line: int) -> ToolError:
    """Return the error for a failed build. Lines after `last_line` are natslab's."""
    output = output.replace(": not found in this scope", "")  # it repeats the message
    crate = _MISSING_CRATE.search(output)
    if crate and (path := find_import(crate[1])):
        hint = f"Add this line: use {path};"
    elif crate:
        start = f"cargo init --name app && cargo add {CLIENT} futures tokio -F tokio/full && "
        hint = (
            f"If {crate[1]} is a module, add its `use` line. If it is a crate, run: "
            f"{start * project.is_pinned}cargo add {crate[1]} && cargo fetch"
        )
    elif names := dict.fromkeys(_MISSING_NAME.findall(output)):
        hint = f"Add the code that defines or imports {', '.join(names)}."
    elif "--offline" in output:
        hint = project.download_hint
    elif "requires rustc" in output:
        hint = "Run: rustup update"
    elif re.search(r"linker `.*` not found|failed to find tool", output):
        hint = "Rust needs a C compiler: apt install gcc, xcode-select --install, or Visual Studio's tools."
    elif "num_alive_tasks" in output or "rt-multi-thread" in output:
        hint = f"In {project.folder}, run: cargo add tokio -F full && cargo update tokio && cargo fetch"
    else:
        hint = "Correct it, and run it again."
    if errors := re.findall(rf"(?m)^{re.escape(str(file))}:(\d+):\d+: error(?:\[\w+\])?: (.*)", output):
        return CompileError(
            "Rust", sorted({(min(int(line), last_line), text) for line, text in errors}), hint
        )
    first = re.search(r"(?m)^(?:.*:\d+: )?error\b", output)
    return ToolError(
        "The Rust code does not compile.", hint, output[first.start() if first else 0 :].splitlines()
    )
