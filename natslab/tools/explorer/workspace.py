"""Give each run its own copy of the files that a program's arguments name. Only code stays where it is."""

from __future__ import annotations

import dataclasses
import os
import re
import shutil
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
_PACKAGES = "node_modules"

_Use = Literal["code", "likely code", "copied", "omitted", "shared"]
_NOTES = {
    "likely code": "{} is taken to be the program's code, so every run uses your own file.",
    "copied": "Each run gets its own copy of {}, unless the scenario creates it.",
    "omitted": "Each run starts without your {}, unless the scenario creates it.",
    "shared": "{} is an absolute path, so every run uses the original and can change it. To protect it, "
    "use a relative path.",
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
    notes = (
        _NOTES[arg.use].format(f"{arg.path} (with {join_names(arg.includes)})" if arg.includes else arg.path)
        for arg in _classify(launch)
        if arg.use in _NOTES
    )
    return list(dict.fromkeys(map(launch.secrets.mask_names, notes)))


def isolate(launch: Launch, folder: Path) -> Launch:
    """Copy the files that the arguments name into `folder`, and return the launch that runs there.

    What is already in `folder` is kept. Its parent must be temporary too. Python still finds the modules in
    the original folder, and Node.js the packages. Raises CommandError if a file cannot be copied.
    """
    argv, arguments = list(launch.argv), list(_classify(launch))
    places = {arg: _choose_place(arg.path) for arg in arguments}
    created = {place for place in places.values() if place != "." and os.path.lexists(folder / place)}
    for arg, place in places.items():
        source = launch.cwd / arg.path
        if arg.use == "shared" or Path(arg.path).anchor or place in created:
            continue
        if arg.use in ("code", "likely code"):
            argv[arg.index] = f"{arg.option}{source}"
            continue
        if ".." in Path(arg.path).parts:
            argv[arg.index] = arg.option + place
        try:
            _make_parents(folder, place)
            if arg.use == "copied":
                _copy(source, folder / place)
                _link_packages(launch.cwd / _PACKAGES, folder.parent / _PACKAGES)
            for path in arg.includes:
                _make_parents(folder, _choose_place(path))
                _copy(launch.cwd / path, folder / _choose_place(path))
        except OSError as e:
            raise CommandError(
                f"{e.filename or arg.path} cannot be copied for each run: {e.strerror or e}.",
                "Name only what the program needs. If it only reads it, you can pass its absolute path.",
            ) from None
    python_path = os.pathsep.join(filter(None, (str(launch.cwd), launch.env.get("PYTHONPATH"))))
    env = {**launch.env, "PYTHONPATH": python_path, "PWD": str(folder)}
    return dataclasses.replace(launch, argv=argv, cwd=folder, env=env)


def _make_parents(folder: Path, place: str) -> None:
    """Create the folders that lead to `place`, but never `folder` itself, which may have been removed."""
    for parent in reversed(Path(place).parents[:-1]):
        (folder / parent).mkdir(exist_ok=True)


def _choose_place(path: str) -> str:
    """Return where in a run's folder the copy of a relative path belongs."""
    return str(Path(*("_parent" if part == ".." else part for part in Path(path).parts)))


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
            if (is_interpreter and is_file) or (previous in _PRELOAD_FLAGS and _is_code(source)):
                use = "code"
            elif expects_script and not is_switch and (not is_wrapped or _is_code(source)):
                use, has_script = "code", source.suffix not in (".sh", ".go")  # more code may follow these
            elif not has_script and _is_code(source):
                use, has_script = "code" if previous == "run" else "likely code", source.suffix != ".go"
            elif Path(path).anchor:  # also \data and C:data, which no copy could replace
                use = "shared"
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
        if original.name == _PACKAGES:
            _link_packages(original, copy)
        elif original.is_dir():
            copy.mkdir(exist_ok=True)
        elif not os.path.lexists(copy):
            shutil.copy2(original, copy)


def _walk(source: Path, target: Path, ancestors: tuple[Path, ...]) -> Iterator[tuple[Path, Path]]:
    """Yield each file and folder with its copy's path, except for Git's, virtual environments and labs'."""
    if source.is_file() or source.name == _PACKAGES:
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
