"""Build Go code with a nats.go that connects only to the lab."""

from __future__ import annotations

import json
import os
import re
import shutil
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from natslab._system.files import EXECUTABLE_SUFFIX, read_stamp
from natslab.errors import CommandError
from natslab.servers.programs.launch import prepare
from natslab.tools.peers.catalogue import Found, find_project
from natslab.tools.snippets import cache
from natslab.tools.snippets.languages.go.fragments import CLIENT, FILE, complete
from natslab.tools.snippets.plan import Plan
from natslab.tools.snippets.source import Source
from natslab.tools.snippets.tools import CompileError, ToolResult, require, run_tool

_PROGRAM = f"snippet{EXECUTABLE_SUFFIX}"
_HOOK = Path(__file__).with_name("redirect.go")
_CONNECT = b"func (o Options) Connect() (*Conn, error) {"
_APPLY_OPTIONS = b"func Connect(url string, options ...Option) (*Conn, error) {"
#: This fails to compile if any other copy of the client is used.
_GUARD = f'package main\n\nimport natslab_ "{CLIENT}"\n\nvar natslabLinger = natslab_.NatslabLinger\n'
_ERROR = re.compile(rf"(?m)^.*\b{re.escape(FILE)}:(\d+)(?::\d+)?: (.*(?:\n\t.*)*)")
#: Advice that natslab gives itself, and a shortened string, in which a secret would not be recognised.
_NOISE = re.compile(r'(?s); to add it.*| "(?:[^"\\]|\\.)*\.\.\.(?=\)| of type)')
_OFFICIAL = (CLIENT, "github.com/nats-io/nats-server")
_OTHER_CLIENT = re.compile(r'"github\.com/nats-io/(?:go-nats|nats|nats\.go/v\d+)"')


@dataclass(frozen=True)
class _Project:
    """The folder and the environment in which Go finds nats.go. Only natslab changes a pinned one."""

    folder: Path
    env: dict[str, str]
    is_pinned: bool = False

    @classmethod
    def from_library(cls, library: Found) -> _Project:
        """Return the project of the peer nats.go."""
        if "GOWORK" not in library.env:
            return cls(Path(library.path).parent, library.env)
        return cls(Path(library.path).parent, {"GOWORK": "off", "GO111MODULE": "on", "GOPROXY": "off"}, True)

    def run(self, *arguments: str | Path) -> ToolResult:
        """Run a go command."""
        return run_tool("compiling Go", [require("go").path, *arguments], self.folder, self.env)


def _find_project(source: Source) -> _Project:
    require("go")
    own = find_project("go.mod", CLIENT, source.home)
    return _Project(own.parent, {}) if own else _Project.from_library(require("nats.go"))


def check(source: Source) -> None:
    """Raise CommandError if Go or nats.go is missing, or the code imports another client."""
    if other := _OTHER_CLIENT.search(source.text):
        raise _refuse_client(other[0])
    _find_project(source)


def _refuse_client(name: str) -> CommandError:
    return CommandError(
        f"The snippet was not run, because natslab cannot redirect {name}.", f'Import "{CLIENT}".'
    )


def _check_dependencies(project: _Project, file: Path) -> None:
    """Raise CommandError if a program depends on a NATS package that dials without nats.go."""
    template = "{{if .Module}}{{if not .Module.Main}}{{.ImportPath}} {{.Dir}}{{end}}{{end}}"
    for line in project.run("list", "-deps", "-f", template, file).output.splitlines():
        package, _, folder = line.partition(" ")
        if "nats" in package and not package.startswith(_OFFICIAL):
            sources = (path for path in Path(folder).glob("*.go") if not path.name.endswith("_test.go"))
            code = b"".join(path.read_bytes() for path in sources)
            if re.search(rb"\.Dial\w*\(", code) and f'"{CLIENT}"'.encode() not in code:
                raise _refuse_client(package)


def plan(source: Source, env: dict[str, str], folder: Path, arguments: Sequence[str]) -> Plan:
    """Build a program or a fragment, and return how to run it."""
    code, notes = complete(source.numbered)
    built = _build(code, _find_project(source))
    return Plan(prepare([str(built / _PROGRAM), *arguments], None, env), built / FILE, notes=notes)


def download() -> str:
    """Download and compile the pinned nats.go, and return its name and version."""
    go = require("go")

    def install(folder: Path) -> None:
        env = {"GOWORK": "off", "GO111MODULE": "on"}
        run_tool("downloading nats.go", [go.path, "mod", "download"], folder, env).check(
            "Go could not download nats.go", "Check your network, and that Go is version 1.21 or newer."
        )
        code, _ = complete("var _ jetstream.Msg\nvar _ micro.Request")
        _build(code, _Project(folder, env))

    manifest = (cache.download("go", install) / "go.mod").read_text(encoding="utf-8")
    return f"nats.go {manifest.partition(f'{CLIENT} v')[2].split()[0]}"


def _build(code: str, project: _Project) -> Path:
    """Return the folder with the built program."""

    def make(folder: Path) -> None:
        files = {FILE: code, "natslab.go": _GUARD, "overlay.json": _create_overlay(project, folder)}
        for name, text in files.items():
            (folder / name).write_text(text, encoding="utf-8")
        flags = f"-overlay={folder / 'overlay.json'}", "-ldflags=-s -w", "-o", folder / _PROGRAM
        result = project.run("build", *flags, folder / FILE, folder / "natslab.go")
        if errors := [(int(line), _NOISE.sub("", text)) for line, text in _ERROR.findall(result.output)]:
            raise CompileError("Go", errors, _advise(result.output))
        result.check("The Go code does not compile", _advise(result.output))
        if not project.is_pinned:
            _check_dependencies(project, folder / FILE)

    inputs = code, project, read_stamp(require("go").path), _HOOK.read_bytes()
    return cache.build("go", inputs, make, always=not project.is_pinned)


def _advise(output: str) -> str:
    if package := re.search(r'(?:provid\w+|cannot find) package "?([\w./~-]+)', output):
        return f"It needs your own project. To start one: go mod init app && go get {CLIENT} {package[1]}"
    if names := dict.fromkeys(re.findall(r"(?m)undefined: (\w+)$", output)):
        return f"Add the code that defines or imports {', '.join(names)}. A snippet is a single file."
    if "GOPROXY=off" in output:
        return "To download the client again, run: %natslab download go"
    return "Correct it, and run it again."


def _create_overlay(project: _Project, folder: Path) -> str:
    """Return the JSON by which Go builds with the redirection, while the project's files stay as they are."""
    output = project.run("list", "-find", "-json", CLIENT).check(
        "Go cannot find nats.go",
        "Run: %natslab download go" if project.is_pinned else f"In {project.folder}, run: go get {CLIENT}",
    )
    if "{\n" not in output:
        return "{}"  # the build then fails at _GUARD
    package = json.JSONDecoder().raw_decode(output, output.index("{\n"))[0]
    library, module, contents = Path(package["Dir"]), package.get("Module", {}), {}
    if module.get("Dir") and module.get("Replace", module).get("Version"):
        # Go refuses an overlay in its module cache.
        library = cache.build("nats.go", [library], lambda copy: _copy_module(Path(package["Dir"]), copy))
        target = json.dumps(str(library), ensure_ascii=False)
        manifest = project.folder / "go.mod"
        contents[manifest] = (
            manifest.read_bytes() + f"\nreplace {CLIENT} {module['Version']} => {target}\n".encode()
        )
    if _CONNECT not in (original := (library / "nats.go").read_bytes()):
        raise CommandError(
            "The snippet was not run, because natslab cannot redirect your project's version of nats.go.",
            "Run it outside that project.",
        )
    renamed = _CONNECT.replace(b"Connect", b"natslabOriginalConnect")
    contents[library / "nats.go"] = original.replace(
        _CONNECT, b"%b return natslabConnect(o) }; %b" % (_CONNECT, renamed)
    ).replace(_APPLY_OPTIONS, _APPLY_OPTIONS + b" options = natslabSkipMissingFiles(url, options);")
    contents[library / "natslab.go"] = _HOOK.read_bytes()
    for path, content in contents.items():
        (folder / f"{path.name}.overlay").write_bytes(content)
    return json.dumps({"Replace": {str(path): str(folder / f"{path.name}.overlay") for path in contents}})


def _copy_module(module: Path, copy: Path) -> None:
    """Copy a module without its tests, and without the read-only permissions of Go's cache."""
    for parent, _, names in os.walk(module):
        (target := copy / Path(parent).relative_to(module)).mkdir(exist_ok=True)
        for name in (name for name in names if not name.endswith("_test.go")):
            shutil.copyfile(Path(parent, name), target / name)
