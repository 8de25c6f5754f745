"""Build Java code with a nats.java that connects only to the lab.

The client creates every connection in `NatsImpl`. A copy of that class, which comes first on the class path,
creates a `NatslabConnection` instead. Other sockets are not affected.
"""

from __future__ import annotations

import contextlib
import json
import os
import re
import zipfile
from collections.abc import Iterable, Sequence
from pathlib import Path

from natslab._system.files import EXECUTABLE_SUFFIX, read_stamp
from natslab.errors import CommandError
from natslab.servers.programs.confinement.children import VARIABLE
from natslab.servers.programs.launch import prepare
from natslab.tools.snippets import cache
from natslab.tools.snippets.languages.java.fragments import FILE, Program, complete
from natslab.tools.snippets.languages.java.projects import Project, find_pom, run_maven, uses_gradle
from natslab.tools.snippets.literals import blank_literals
from natslab.tools.snippets.plan import Plan
from natslab.tools.snippets.source import Source
from natslab.tools.snippets.tools import CompileError, ToolResult, require, run_tool

_HOOK = Path(__file__).with_name("NatslabConnection.java")
_INTERNAL = "io/nats/client/impl"
_FACTORY = f"{_INTERNAL}/NatsImpl.class"
_JVM_OPTIONS = (
    "-XX:-UsePerfData",  # a killed JVM would leave that file behind
    *(f"-D{name}.encoding=UTF-8" for name in ("file", "stdout", "stderr")),
)
_COMPILER_JVM_OPTIONS = (*_JVM_OPTIONS, "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Duser.language=en")
#: After the message come the line of code, a caret, and indented details.
_ERROR = re.compile(r"(?m)^(.+\.java):(\d+): error: (.*)\n.*\n.*\^((?:\n  .*)*)")
_RUN_WITH_GRADLE = "connect it to NATS_URL, and run: %natslab program add NAME -- ./gradlew run"


def check(source: Source) -> None:
    """Raise CommandError if a tool or nats.java is missing, or the code could bypass the redirection."""
    bare = blank_literals(source.text, "java")
    if re.search(r"\bpackage\s+io\.nats\.client\.impl\s*;", bare):
        raise CommandError(
            "The snippet was not run, because natslab cannot redirect code in the client's own package.",
            "Remove its package line.",
        )
    require("javac")
    require("mvn" if find_pom(source.home) else "nats.java")


def plan(source: Source, env: dict[str, str], folder: Path, arguments: Sequence[str]) -> Plan:
    """Build a program or a fragment, and return how to run it."""
    pom = find_pom(source.home)
    project = Project.from_pom(pom) if pom else Project.from_download(Path(require("nats.java").path))
    hook = _build_hook(project)
    program = complete(source.numbered, (hook / "packages").read_text(encoding="utf-8").split())
    classes = _build(program, source, project, hook)
    lab = json.loads(env[VARIABLE])
    variables = {
        "CLASSPATH": _join_paths([hook, classes, *project.classpath]),
        "NATSLAB_JAVA_URLS": "\n".join([lab["url"], *(f"nats://127.0.0.1:{port}" for port in lab["ports"])]),
        "NATSLAB_JAVA_USERS": "\n".join(lab["users"]),
    }
    command = [str(_find_java()), *_JVM_OPTIONS, program.main_class, *arguments]
    result = Plan(prepare(command, None, env | variables), Path(FILE), notes=program.notes)
    if not pom and uses_gradle(source.home):
        result.notes.append(
            f"It ran with natslab's nats.java. To use your Gradle project, {_RUN_WITH_GRADLE}"
        )
    return result


def download() -> str:
    """Download the pinned nats.java, prepare its redirection, and return its name and version."""
    require("javac")

    def install(folder: Path) -> None:
        options = "--strict-checksums", "-DoutputDirectory=lib", "-DoverWriteReleases"
        run_maven("downloading nats.java", folder, "copy-dependencies", *options).check(
            "Maven could not download nats.java", "Check your network, and Maven's settings."
        )
        _build_hook(Project.from_download(folder))

    client = Project.from_download(cache.download("java", install)).jars[0]
    return f"nats.java {client.stem.partition('-')[2]}"


def _find_java() -> Path:
    """Return the JVM that belongs to the compiler. The one on PATH may be older."""
    javac, name = Path(require("javac").path), f"java{EXECUTABLE_SUFFIX}"
    java = javac.resolve().with_name(name)
    return java if java.exists() else javac.with_name(name)  # a version manager's shim leads elsewhere


def _identify_compiler() -> list[object]:
    return [_find_java(), read_stamp(require("javac").path), os.environ.get("JAVA_HOME")]


def _join_paths(paths: Iterable[Path]) -> str:
    return os.pathsep.join(map(str, paths))


def _compile(folder: Path, classpath: Iterable[Path], *arguments: str | Path) -> ToolResult:
    command = [require("javac").path, *(f"-J{option}" for option in _COMPILER_JVM_OPTIONS)]
    # Inline concatenation starts faster.
    command += ["-g", "-nowarn", "-encoding", "UTF-8", "-XDstringConcat=inline"]
    return run_tool("compiling Java", [*command, *arguments], folder, {"CLASSPATH": _join_paths(classpath)})


def _replace_constant(bytecode: bytes, old: str, new: str) -> bytes:
    """Return a class file with another text in its constant pool, which nothing refers to by offset."""
    before, after = (b"\1" + len(text).to_bytes(2) + text for text in (old.encode(), new.encode()))
    return bytecode.replace(before, after, 1)


def _read_client(project: Project) -> tuple[bytes, list[str]]:
    """Return the class that creates connections, and the names of the files beside it in its jar."""
    for path in project.jars:
        with contextlib.suppress(KeyError, zipfile.BadZipFile), zipfile.ZipFile(path) as jar:
            return jar.read(_FACTORY), jar.namelist()
    if project.folder:
        raise CommandError(
            f"The snippet was not run, because the project in {project.folder} has no nats.java 2.",
            "Add io.nats:jnats to its dependencies, or run the snippet outside it.",
        )
    raise CommandError("The downloaded nats.java is damaged.", "Run: %natslab download java")


def _build_hook(project: Project) -> Path:
    """Return the folder with the classes that redirect a project's client, and a list of its `packages`."""

    def make(folder: Path) -> None:
        failure = "natslab cannot redirect this version of nats.java with this compiler"
        hint = "Use JDK 17 or newer" + ", and run the snippet outside your project" * bool(project.folder)
        original, names = _read_client(project)
        redirected = _replace_constant(original, f"{_INTERNAL}/NatsConnection", f"{_INTERNAL}/{_HOOK.stem}")
        if redirected == original:
            raise CommandError(f"{failure}.", f"{hint}.")
        _compile(folder, project.jars, "-proc:none", "-d", ".", _HOOK).check(failure, f"{hint}.")
        (folder / _FACTORY).write_bytes(redirected)
        packages = {name.rpartition("/")[0].replace("/", ".") for name in names}
        (folder / "packages").write_text("\n".join(packages), encoding="utf-8")

    inputs = project.jars, *map(read_stamp, project.jars), _identify_compiler(), _HOOK.read_bytes()
    return cache.build("nats.java", inputs, make)


def _build(program: Program, source: Source, project: Project, hook: Path) -> Path:
    """Return the folder with a program's classes, and those that it needs from the project's sources."""

    def make(folder: Path) -> None:
        for name, text in program.files.items():
            (folder / name).parent.mkdir(exist_ok=True)
            (folder / name).write_text(text, encoding="utf-8")
        options = ["-d", "classes", "-Xprefer:source", "-sourcepath", _join_paths(project.sources or [hook])]
        options += [] if project.folder else ["-proc:none"]
        result = _compile(folder, [hook, *project.classpath], *options, *program.files)
        if errors := _list_errors(result.output, source):
            raise CompileError("Java", errors, _advise(errors, source, project))
        result.check("The Java code does not compile", "Correct it, and run it again.")
        # Stack traces get a file name that no library has, which the output then shows as the cell.
        if f'"{(name := next(iter(program.files)))}"' not in source.text:
            package = folder.joinpath("classes", *program.main_class.split(".")[:-1])
            for path in package.glob("*.class"):
                path.write_bytes(_replace_constant(path.read_bytes(), name, FILE))

    return cache.build("java", [program, hook, project.list_stamps()], make) / "classes"


def _list_errors(output: str, source: Source) -> list[tuple[int, str]]:
    """Return each of the compiler's errors in the snippet once, at its first line."""
    errors: dict[str, int] = {}
    last = source.numbered.rstrip().count("\n") + 1
    for file, line, message, details in _ERROR.findall(output.replace("\r", "")):
        if not os.path.isabs(file):  # the project's files are
            lines = [text for text in details.split("\n") if "location: class" not in text]
            text = " ".join("; ".join([message, *filter(None, lines)]).split())
            errors.setdefault(text.replace("symbol; symbol:", "symbol:"), min(int(line), last))
    return sorted((line, text) for text, line in errors.items())


def _advise(errors: Sequence[tuple[int, str]], source: Source, project: Project) -> str:
    messages = "\n".join(text for _, text in errors)
    if package := re.search(r"package ([a-z]\w*\.[\w.]+) does not exist", messages):
        if project.folder:
            return f"Add the library with {package[1]} to {project.folder / 'pom.xml'}."
        if uses_gradle(source.home):
            return f"natslab does not read Gradle projects. Add the code to yours, {_RUN_WITH_GRADLE}"
        return f"Run it in a Maven project whose pom.xml has io.nats:jnats and the library with {package[1]}."
    missing = re.findall(r"(?m)(?:symbol: \w+|^package) ([\w$]+)(?!.*location: variable)\b", messages)
    if missing:
        return f"Add the code that defines or imports {', '.join(dict.fromkeys(missing))}."
    if re.search(r"(?m)(?:^|[(,={;]) *(?:\.\.\.|…)", blank_literals(source.text, "java")):
        return 'Replace each "..." with the code that it stands for.'
    return "Correct it, and run it again."
