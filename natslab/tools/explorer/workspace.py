"""Give each run its own copy of the files that a program's arguments name, and of those around its script."""

from __future__ import annotations

import contextlib
import dataclasses
import os
import re
import zlib
from collections.abc import Iterator
from pathlib import Path
from typing import Literal

from natslab._system.files import EXECUTABLE_SUFFIX
from natslab._util.files import MB
from natslab._util.text import join_names
from natslab.errors import CommandError
from natslab.servers.programs.launch import Launch
from natslab.tools.explorer.includes import find_includes
from natslab.tools.explorer.project_copy import (
    ENVIRONMENT_MARKERS,
    PACKAGES,
    SHARED_LIMIT,
    TreeCopy,
    find_root,
    is_shared,
    link_if_missing,
)

SCRIPT_SUFFIXES = (
    ".py", ".pyz", ".js", ".mjs", ".cjs", ".ts", ".mts", ".cts", ".go", ".rb", ".sh", ".php", ".pl", ".exs",
    ".java", ".jar", ".dll",
)  # fmt: skip
_INTERPRETER = re.compile(
    r"(python|pypy|node|nodejs|deno|bun|tsx|ruby|perl|php|java|dotnet|(ba|da|z)?sh)[\d.]*"
)
_SWITCHES = re.compile(r"-[uBOIEsSexv]+|--.+=.*|-X.+|-jar|run")  # between an interpreter and its script
_PRELOAD_FLAGS = ("-r", "--require", "--import", "--loader", "-cp", "-classpath")
_OPTION = re.compile(r"-[\w.-]+=")
_STATE_SUFFIXES = (".db", ".sqlite", ".sqlite3", ".log")  # every run begins without these
_SOCKET_SUFFIXES = (".sock", ".socket")  # the workload must find these
_SQLITE_JOURNALS = ("-wal", "-journal")
_COMPILED_SUFFIXES = (".go", ".java", ".jar", ".dll")  # such code does not know where its source is
_BUILD_FILE = re.compile(r"Cargo\.toml|pom\.xml|.+\.csproj")  # its tool finds the sources beside it
_MODULE = re.compile(r"([A-Za-z_]\w*)[\w.]*(?::\w+)?")  # as in `python -m shop.worker` or `uvicorn main:app`
_IN_PLACE = "To let it use and change your own files instead, pass --cwd to explore."

_Use = Literal["code", "likely code", "copied", "omitted", "new"]
_NOTES = {
    "likely code": "{} is taken to be the program's code, not its data.",
    "copied": "Each run gets its own copy of {}, unless the scenario creates it.",
    "omitted": "Each run starts without your {}, unless the scenario creates it.",
    "new": "Each run gets a temporary path in place of {}. To use that path itself, pass --cwd to explore.",
    "oversized": "{} is too large to copy, so the program cannot open it. If it must, pass --cwd to explore.",
    "shared": (
        "{} is not a project's folder, so each run gets no hidden files from it, and at most "
        f"{SHARED_LIMIT.size // MB} MB of the others. If the program needs more, give it its own folder."
    ),
}


@dataclasses.dataclass(frozen=True)
class _Argument:
    """A command's argument at `index`, which is `option` followed by the `path` of a file or folder."""

    index: int
    option: str
    path: str
    use: _Use
    includes: tuple[str, ...] = ()  # the files that it refers to, which are copied with it


def describe_files(launch: Launch) -> list[str]:
    """Return a sentence on what `isolate` does with each argument that may name the user's data."""
    notes = [
        _NOTES[arg.use].format(f"{arg.path} (with {join_names(arg.includes)})" if arg.includes else arg.path)
        for arg in _classify(launch)
        if arg.use in _NOTES
    ]
    for copy in _plan_copies(launch):
        is_incomplete = bool(copy.oversized) or any(copy.root.glob(".*"))
        notes += [_NOTES["shared"].format(copy.root)] if is_incomplete and is_shared(copy.root) else []
        notes += [_NOTES["oversized"].format(path) for path in copy.oversized if not is_shared(path.parent)]
    return list(dict.fromkeys(map(launch.secrets.mask_names, notes)))


def isolate(launch: Launch, folder: Path) -> Launch:
    """Copy the files that the arguments name into `folder`, and return the launch that runs there.

    What is already in `folder` is kept. Its parent must be temporary too, and gets a copy of the project
    around the program's script. Raises CommandError if a file cannot be copied.
    """
    argv, arguments = list(launch.argv), list(_classify(launch))
    places = {arg: _choose_place(arg.path) for arg in arguments}
    # Only another program's copy can be at a place that has been renamed.
    own_places = {place for arg, place in places.items() if Path(place) == Path(arg.path) and place != "."}
    created = {place for place in own_places if os.path.lexists(folder / place)}
    projects = _copy_projects(launch, folder.with_name(f"{folder.name}-code"))

    def relocate(path: Path) -> Path:
        real = path.resolve()
        copies = (
            copy / real.relative_to(root) for root, copy in projects.items() if real.is_relative_to(root)
        )
        return next(copies, path)

    for index, option, path in _list_scripts(launch):
        if _choose_place(path) not in created:
            argv[index] = f"{option}{relocate(launch.cwd / path)}"
    for arg, place in places.items():
        source = launch.cwd / arg.path
        if place in created or argv[arg.index] != launch.argv[arg.index]:
            continue
        if arg.use in ("code", "likely code"):
            argv[arg.index] = f"{arg.option}{source}"
            continue
        if Path(arg.path).anchor:
            argv[arg.index] = f"{arg.option}{folder / place}"
        elif ".." in Path(arg.path).parts:
            argv[arg.index] = arg.option + place
        try:
            # The program finds as many of a new path's folders as really exist.
            missing = [parent for parent in source.parents if not os.path.isdir(parent)]
            _make_parents(folder, _choose_place(str(missing[-1])) if missing else place)
            if arg.use == "copied":
                _copy(source, folder / place)
                link_if_missing(launch.cwd / PACKAGES, folder.parent / PACKAGES)
            for path in arg.includes:
                _make_parents(folder, _choose_place(path))
                _copy(launch.cwd / path, folder / _choose_place(path))
        except OSError as e:
            raise CommandError(
                f"{e.filename or arg.path} cannot be copied for each run: {e.strerror or e}.",
                f"Name only what the program needs. {_IN_PLACE}",
            ) from None
    python_path = os.pathsep.join(filter(None, (str(relocate(launch.cwd)), launch.env.get("PYTHONPATH"))))
    env = {**launch.env, "PYTHONPATH": python_path, "PWD": str(folder)}
    return dataclasses.replace(launch, argv=argv, cwd=folder, env=env)


def _list_scripts(launch: Launch) -> list[tuple[int, str, str]]:
    """Return the index, the option and the path of each argument that is the user's interpreted code."""
    named = [(a.index, a.option, a.path) for a in _classify(launch) if a.use in ("code", "likely code")]
    program = Path(launch.argv[0])
    if program.is_absolute():
        path = program.relative_to(launch.cwd) if program.is_relative_to(launch.cwd) else program
        named.append((0, "", str(path)))
    scripts = (each for each in named if not _is_installed(launch.cwd / each[2], launch))
    return [] if program.stem == "go" else [each for each in scripts if _is_script(launch.cwd / each[2])]


def _is_installed(path: Path, launch: Launch) -> bool:
    """Return whether code belongs to a package or an environment, or is on PATH and outside the project."""
    real = path.resolve()
    is_entry_point = path.parent.name in ("bin", "Scripts") and any(
        os.path.exists(path.parent.parent / marker) for marker in ENVIRONMENT_MARKERS
    )
    if is_entry_point or {PACKAGES, "site-packages"} & {*real.parts}:
        return True
    cwd = launch.cwd.resolve()
    if real.parent == cwd or (real.is_relative_to(cwd) and not is_shared(cwd)):
        return False
    on_path = {Path(folder).resolve() for folder in os.get_exec_path(launch.env) if os.path.isabs(folder)}
    return not on_path.isdisjoint((real.parent, path.parent.resolve()))


def _is_script(path: Path) -> bool:
    """Return whether code is interpreted, so that it can find files by its own path."""
    if path.suffix in _COMPILED_SUFFIXES or (_INTERPRETER.fullmatch(path.stem) and not path.suffix):
        return False
    if _BUILD_FILE.fullmatch(path.name):
        return False
    with contextlib.suppress(OSError), path.open("rb") as file:
        return b"\0" not in file.read(512)
    return path.is_dir()


def _plan_copies(launch: Launch) -> list[TreeCopy]:
    """Return a copy of each project that has one of the program's scripts or modules."""
    named = _list_scripts(launch)
    code, has_script = [Path(path) for _, _, path in named], any(index for index, _, _ in named)
    modules = (match[1] for word in launch.argv[1:] if not has_script and (match := _MODULE.fullmatch(word)))
    files = [Path(path) for name in modules for path in (f"{name}.py", name)]
    code += [
        p for p in files if (launch.cwd / p).exists() and (p.suffix or any((launch.cwd / p).glob("*.py")))
    ]
    scripts: dict[Path, list[Path]] = {}
    for path in code:
        scripts.setdefault(find_root(path, launch.cwd), []).append((launch.cwd / path).resolve())
    return [TreeCopy.plan_project(root, paths) for root, paths in scripts.items()]


def _copy_projects(launch: Launch, parent: Path) -> dict[Path, Path]:
    """Copy the program's projects below `parent`, and return each one's copy. Raises CommandError."""
    copies = {}
    for copy in _plan_copies(launch):
        key = zlib.crc32(os.fsencode(copy.root))
        copies[copy.root] = target = parent / f"{key:x}" / (copy.root.name or "root")
        try:
            copy.check_size()
            parent.mkdir(exist_ok=True)
            if target.exists():  # another of the run's programs has made it, and they share its files
                copy.replace_placeholders(target)
            else:
                target.parent.mkdir(exist_ok=True)
                copy.write(target)
                for above in copy.root.parents:  # the nearest wins
                    link_if_missing(above / PACKAGES, target.parent / PACKAGES)
        except OSError as e:
            raise CommandError(
                f"The program's folder {copy.root} cannot be copied for each run: {e.strerror or e}.",
                f"Move the program to a folder of its own. {_IN_PLACE}",
            ) from None
    return copies


def _make_parents(folder: Path, place: str) -> None:
    """Create the folders that lead to `place`, but never `folder` itself, which may have been removed."""
    for parent in reversed(Path(place).parents[:-1]):
        (folder / parent).mkdir(exist_ok=True)


def _choose_place(path: str) -> str:
    """Return where in a run's folder the copy of a path belongs."""
    names = {"..": "_parent", Path(path).anchor: "_absolute"}
    return str(Path(*(names.get(part, part) for part in Path(path).parts)))


def _classify(launch: Launch) -> Iterator[_Argument]:
    """Yield the arguments that name existing files or folders, or new absolute paths, with their use."""
    expects_script = has_script = is_wrapped = False
    for index, word in enumerate(launch.argv):
        option = match[0] if (match := _OPTION.match(word)) else ""
        path, previous = word.removeprefix(option), option[:-1] or launch.argv[max(0, index - 1)]
        source = launch.cwd / path
        is_file, is_folder = os.path.isfile(source), bool(path) and os.path.isdir(source)
        name = os.path.normcase(source.name).removesuffix(EXECUTABLE_SUFFIX)
        is_interpreter = bool(_INTERPRETER.fullmatch(name)) and not (option or has_script)
        is_wrapped |= is_interpreter and index > 0  # or it is a mere word, as in `shop node orders.dat`
        is_switch = expects_script and bool(_SWITCHES.fullmatch(word))
        is_switch |= expects_script and (word in _PRELOAD_FLAGS or previous in _PRELOAD_FLAGS)
        is_module = previous == "-m" and not has_script
        has_script |= expects_script and word in ("-c", "--eval")
        if index and (is_file or (is_folder and not is_module and not (is_switch and word == "run"))):
            use: _Use
            is_tool = is_file and (is_interpreter or _BUILD_FILE.fullmatch(source.name))
            if is_tool or (previous in _PRELOAD_FLAGS and _is_code(source)):
                use = "code"
            elif expects_script and not is_switch and (not is_wrapped or _is_code(source)):
                use, has_script = "code", source.suffix not in (".sh", ".go")  # more code may follow these
            elif not has_script and _is_code(source):
                use, has_script = "code" if previous == "run" else "likely code", source.suffix != ".go"
            elif Path(path).anchor:
                use = "copied"
            elif source.suffix in _STATE_SUFFIXES or (
                is_folder and not os.path.dirname(path) and path != "."
            ):
                use = "omitted"
            else:
                use = "copied"
            includes = find_includes(launch.cwd, path) if use == "copied" else ()
            yield _Argument(index, option, path, use, tuple(includes))
        elif index and (is_switch or not expects_script) and _is_new_path(path):
            yield _Argument(index, option, path, "new")
        expects_script = is_interpreter or is_switch


def _is_new_path(word: str) -> bool:
    """Return whether a word is the absolute path of a file or folder that the program may create."""
    path = Path(word)
    if not path.is_absolute() or os.path.exists(path) or path.suffix in _SOCKET_SUFFIXES or "*" in word:
        return False
    if os.path.exists(word.split(os.pathsep)[0]) or os.path.isfile(word.split()[0]):
        return False  # a list of paths, or a shell command
    # Unless its first folder exists, it looks like the path of a URL, such as /api/orders.
    return bool(path.drive) or os.path.isdir(Path(*path.parts[:2])) or path.suffix in _STATE_SUFFIXES


def _is_code(path: Path) -> bool:
    """Return whether a file is a script or an executable. Some file systems mark every file as the latter."""
    if not (os.path.isfile(path) and os.access(path, os.R_OK)):
        return False
    with path.open("rb") as file:
        return path.suffix in SCRIPT_SUFFIXES or file.read(4).startswith((b"#!", b"\x7fELF", b"\xcf\xfa\xed"))


def _copy(source: Path, target: Path) -> None:
    """Copy a file or folder, and what its links lead to, without replacing anything. Raises OSError."""
    copy = TreeCopy.plan_data(source)
    copy.check_size()
    copy.write(target)
    for suffix in _SQLITE_JOURNALS:
        if source.is_file() and os.path.isfile(journal := Path(f"{source}{suffix}")):
            _copy(journal, Path(f"{target}{suffix}"))
