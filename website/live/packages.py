"""Choose the Python files that the playground needs, compile them, and pack them."""

from __future__ import annotations

import io
import json
import shutil
import struct
import zipfile
from collections.abc import Iterator
from pathlib import Path

import natslab
from website.live import tools

PACKAGE = Path(natslab.__file__).parent

#: Parts of natslab that no command imports. Commands import much that they rarely use, so the rest is kept.
_LEFT_OUT = """
    cli/ labextension/ magics/ notebooks/ testing/ course/challenges/builtin/ course/crash_tests/ course/book/
    course/lessons/programs/
"""
_KINDS = (".py", ".json", ".toml", ".so")
#: **Code** and **Open as a notebook** show their source.
_SHOWN = ("natslab/course/playground/apps.py", "natslab/course/playground/sale_apps.py")
_LEFT_OUT_OF_WHEELS = "pygments/lexers/ pygments/styles/ pygments/formatters/ nats/benchmark/ yaml/_yaml"
_KEPT_OF_WHEELS = "pygments/lexers/__init__.py pygments/lexers/_mapping.py pygments/lexers/python.py"
_LEFT_OUT_OF_STDLIB = """
    _pydatetime.py _pyio.py _pylong.py _pyrepl/ argparse.py bdb.py cProfile.py cmd.py compileall.py
    concurrent/interpreters/ concurrent/futures/interpreter.py concurrent/futures/process.py configparser.py
    ctypes/ dbm/ doctest.py encodings/ ftplib.py http/cookiejar.py http/server.py imaplib.py logging/config.py
    logging/handlers.py mailbox.py modulefinder.py multiprocessing/ optparse.py pdb.py pickletools.py
    plistlib.py poplib.py profile.py pstats.py pydoc.py smtplib.py socketserver.py tarfile.py trace.py
    unittest/ wave.py wsgiref/ xml/ xmlrpc/ asyncio/windows_ email/mime/ email/_header_value_parser.py
    email/headerregistry.py html/parser.py
"""
_KEPT_OF_STDLIB = """
    encodings/__init__.py encodings/aliases.py encodings/ascii.py encodings/cp437.py encodings/idna.py
    encodings/latin_1.py encodings/punycode.py encodings/raw_unicode_escape.py encodings/unicode_escape.py
    encodings/utf_
"""


def _select(folder: Path, left_out: str, kept: str = "") -> Iterator[Path]:
    """Yield a folder's files, except those that begin with a word of `left_out` and with none of `kept`."""
    for path in sorted(folder.rglob("*")):
        name = path.relative_to(folder).as_posix()
        is_wanted = name.startswith(tuple(kept.split())) or not name.startswith(tuple(left_out.split()))
        if is_wanted and path.suffix in _KINDS:
            yield path


def _copy(files: list[Path], source: Path, target: Path) -> None:
    for file in files:
        (copy := target / file.relative_to(source)).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(file, copy)


def _read_compiled(folder: Path) -> dict[str, bytes]:
    """Return the files to pack by name: byte code in place of source, except for source that is shown."""
    paths = {
        path.relative_to(folder).as_posix(): path for path in sorted(folder.rglob("*")) if path.is_file()
    }
    return {
        name: path.read_bytes()
        for name, path in paths.items()
        if name in _SHOWN or not (name.endswith(".py") or name.removesuffix("c") in _SHOWN)
    }


def build_archives(cache: Path, node: Path, wheels: Path) -> dict[str, bytes]:
    """Return stdlib.zip and packages.bin, neither of them compressed."""
    recipe = Path(__file__), node / ".inputs"

    def build_libraries(folder: Path) -> None:
        with zipfile.ZipFile(node / "node_modules/pyodide/python_stdlib.zip") as archive:
            archive.extractall(whole := folder / "whole")
        _copy(list(_select(whole, _LEFT_OUT_OF_STDLIB, _KEPT_OF_STDLIB)), whole, folder / "lib")
        shutil.rmtree(whole)
        _copy(list(_select(wheels, _LEFT_OUT_OF_WHEELS, _KEPT_OF_WHEELS)), wheels, folder / "app")
        tools.run_in_pyodide(node, "compile", folder)

    def build_own(folder: Path) -> None:
        _copy(own_files, PACKAGE, folder / "app/natslab")
        tools.run_in_pyodide(node, "compile", folder)

    own_files = list(_select(PACKAGE, _LEFT_OUT))
    libraries = tools.build_once(cache / "libraries", [*recipe, wheels / ".inputs"], build_libraries)
    own = tools.build_once(cache / "natslab", [*recipe, *own_files], build_own)
    with zipfile.ZipFile(stdlib := io.BytesIO(), "w") as archive:
        for name, content in _read_compiled(libraries / "lib").items():
            archive.writestr(zipfile.ZipInfo(name), content)
    # The worker reads this format without Python, which is quicker; see python-worker.ts.
    files = _read_compiled(libraries / "app") | _read_compiled(own / "app")
    index = json.dumps([(name, len(content)) for name, content in files.items()]).encode()
    packed = b"".join([struct.pack("<I", len(index)), index, *files.values()])
    return {"stdlib.zip": stdlib.getvalue(), "packages.bin": packed}
