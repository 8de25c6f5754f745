"""Give each run its own copy of the files that a program's arguments name, and of those around its script."""

from __future__ import annotations

import contextlib
import dataclasses
import os
import re
import shutil
import zlib
from collections.abc import Iterator
from pathlib import Path
from typing import Literal

from natslab._system.files import EXECUTABLE_SUFFIX, link_folder
from natslab._system.temp_folders import MARKER
from natslab._util.files import MB
from natslab._util.text import join_names
from natslab.errors import CommandError
from natslab.servers.programs.launch import Launch
from natslab.tools.explorer.includes import find_includes
from natslab.tools.explorer.project_copy import PACKAGES, ProjectCopy, find_root

MAX_SIZE, MAX_FILES = 1024 * MB, 20_000  # for one argument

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
_SQLITE_JOURNALS = ("-wal", "-journal")
_COMPILED_SUFFIXES = (".go", ".java", ".jar", ".dll")  # such code does not know where its source is
_BUILD_FILE = re.compile(r"Cargo\.toml|pom\.xml|.+\.csproj")  # its tool finds the sources beside it
_MODULE = re.compile(r"([A-Za-z_]\w*)[\w.]*(?::\w+)?")  # as in `python -m shop.worker` or `uvicorn main:app`
_IN_PLACE = "To let it use and change your own files instead, pass --cwd to explore."

_Use = Literal["code", "likely code", "copied", "omitted"]
_NOTES = {
    "likely code": "{} is taken to be the program's code, not its data.",
    "copied": "Each run gets its own copy of {}, unless the scenario creates it.",
    "omitted": "Each run starts without your {}, unless the scenario creates it.",
    "linked": "{} is too large to copy, so the program can change it through its script's path.",
}


@dataclasses.dataclass(frozen=True)
class _Argument:
    """A command's argument at `index`, which is `option` followed by the `path` of an existing file."""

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
    oversized = (folder for copy in _plan_copies(launch) for folder in copy.oversized)
    notes += [_NOTES["linked"].format(folder) for folder in oversized]
    return list(dict.fromkeys(map(launch.secrets.mask_names, notes)))


def isolate(launch: Launch, folder: Path) -> Launch:
    """Copy the files that the arguments name into `folder`, and return the launch that runs there.

    What is already in `folder` is kept. Its parent must be temporary too, and gets a copy of the project
    around the program's script. Raises CommandError if a file cannot be copied.
    """
    argv, arguments = list(launch.argv), list(_classify(launch))
    places = {arg: _choose_place(arg.path) for arg in arguments}
    created = {place for place in places.values() if place != "." and os.path.lexists(folder / place)}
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
            _make_parents(folder, place)
            if arg.use == "copied":
                _copy(source, folder / place)
                _link_packages(launch.cwd / PACKAGES, folder.parent / PACKAGES)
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
    if program.is_relative_to(launch.cwd) and program.parent.name not in ("bin", ".bin", "Scripts"):
        named.append((0, "", str(program.relative_to(launch.cwd))))
    return [] if program.stem == "go" else [each for each in named if _is_script(launch.cwd / each[2])]


def _is_script(path: Path) -> bool:
    """Return whether code is interpreted, so that it can find files by its own path."""
    if path.suffix in _COMPILED_SUFFIXES or (_INTERPRETER.fullmatch(path.stem) and not path.suffix):
        return False
    if _BUILD_FILE.fullmatch(path.name):
        return False
    if {PACKAGES, "site-packages"} & {*path.resolve().parts} or os.path.exists(
        path.parent.parent / "pyvenv.cfg"
    ):
        return False  # an installed tool
    with contextlib.suppress(OSError), path.open("rb") as file:
        return b"\0" not in file.read(512)
    return path.is_dir()


def _plan_copies(launch: Launch) -> list[ProjectCopy]:
    """Return a copy of each project that has one of the program's scripts or modules."""
    code = [Path(path) for _, _, path in _list_scripts(launch)]
    modules = (match[1] for word in launch.argv[1:] if not code and (match := _MODULE.fullmatch(word)))
    files = [Path(path) for name in modules for path in (f"{name}.py", name)]
    code += [
        p for p in files if (launch.cwd / p).exists() and (p.suffix or any((launch.cwd / p).glob("*.py")))
    ]
    scripts: dict[Path, list[Path]] = {}
    for path in code:
        scripts.setdefault(find_root(path, launch.cwd), []).append((launch.cwd / path).resolve())
    return [ProjectCopy.plan(root, paths) for root, paths in scripts.items()]


def _copy_projects(launch: Launch, parent: Path) -> dict[Path, Path]:
    """Copy the program's projects below `parent`, and return each one's copy. Raises CommandError."""
    copies = {}
    for copy in _plan_copies(launch):
        copies[copy.root] = target = (
            parent / f"{zlib.crc32(os.fsencode(copy.root)):x}" / (copy.root.name or "root")
        )
        try:
            if copy.size > MAX_SIZE or len(copy.files) > MAX_FILES:
                raise OSError(f"it has more than {MAX_SIZE // MB:,} MB or {MAX_FILES:,} files")
            parent.mkdir(exist_ok=True)
            if not target.exists():  # another of the run's programs may have made it
                target.parent.mkdir(exist_ok=True)
                copy.write(target)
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
    """Yield the arguments that name existing files or folders, with their use."""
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
        expects_script = is_interpreter or is_switch


def _is_code(path: Path) -> bool:
    """Return whether a file is a script or an executable. Some file systems mark every file as the latter."""
    if not (os.path.isfile(path) and os.access(path, os.R_OK)):
        return False
    with path.open("rb") as file:
        return path.suffix in SCRIPT_SUFFIXES or file.read(4).startswith((b"#!", b"\x7fELF", b"\xcf\xfa\xed"))


def _copy(source: Path, target: Path) -> None:
    """Copy a file or folder, and what its links lead to, without replacing anything. Raises OSError."""
    pairs, size = [], 0
    for suffix in ("", *_SQLITE_JOURNALS) if source.is_file() else ("",):
        for original, copy in _walk(Path(f"{source}{suffix}"), Path(f"{target}{suffix}"), ()):
            pairs.append((original, copy))
            size += original.stat().st_size
            if size > MAX_SIZE or len(pairs) > MAX_FILES:
                raise OSError(f"it has more than {MAX_SIZE // MB:,} MB or {MAX_FILES:,} files")
    for original, copy in pairs:
        if original.name == PACKAGES:
            _link_packages(original, copy)
        elif original.is_dir():
            copy.mkdir(exist_ok=True)
        elif not os.path.lexists(copy):
            shutil.copy2(original, copy)


def _walk(source: Path, target: Path, ancestors: tuple[Path, ...]) -> Iterator[tuple[Path, Path]]:
    """Yield each file and folder with its copy's path, except for Git's, virtual environments and labs'."""
    if source.is_file() or source.name == PACKAGES:
        yield source, target
    elif source.is_dir() and (real := source.resolve()) not in ancestors:
        names = os.listdir(source)
        if not ancestors or (source.name != ".git" and {"pyvenv.cfg", MARKER}.isdisjoint(names)):
            yield source, target
            for name in names:
                yield from _walk(source / name, target / name, (*ancestors, real))


def _link_packages(packages: Path, link: Path) -> None:
    """Let copied JavaScript find the installed packages, which are too many to copy."""
    if packages.is_dir() and not os.path.lexists(link):
        link_folder(packages, link)
