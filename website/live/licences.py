"""Collect the licences of everything that the live playground bundles."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path

from website.live import tools

#: What Pyodide's WebAssembly contains, with its licence and source. Its package has none of their texts.
_IN_PYODIDE = {
    "Pyodide": ("MPL-2.0", "https://github.com/pyodide/pyodide"),
    "CPython, copyright Python Software Foundation": ("Python-2.0", "https://github.com/python/cpython"),
    "Emscripten and musl, copyright their authors": ("MIT", "https://github.com/emscripten-core/emscripten"),
    "Expat, HACL* and libffi, copyright their authors": ("MIT", "https://docs.python.org/3/license.html"),
    "mpdecimal, copyright Stefan Krah": ("BSD-2-Clause", "https://www.bytereef.org/mpdecimal/"),
    "zlib": ("Zlib", "https://zlib.net"),
    "bzip2": ("bzip2-1.0.6", "https://sourceware.org/bzip2/"),
    "liblzma": ("0BSD", "https://tukaani.org/xz/"),
    "SQLite": ("blessing", "https://sqlite.org"),
    "Zstandard, copyright Meta Platforms": ("BSD-3-Clause", "https://github.com/facebook/zstd"),
}


def _list_texts(server: Path, node: Path, wheels: Path) -> Iterator[tuple[str, str]]:
    modules = node / "node_modules"
    yield "natslab", tools.read_licences(tools.HERE.parent.parent)
    yield from json.loads((server / "licences.json").read_bytes()).items()
    for info in sorted(wheels.glob("*.dist-info")):
        yield info.stem, tools.read_licences(info / "licenses" if (info / "licenses").is_dir() else info)
    yield "fzstd", tools.read_licences(modules / "fzstd")
    for name, (licence, source) in _IN_PYODIDE.items():
        text = json.loads((modules / f"spdx-license-list/licenses/{licence}.json").read_bytes())[
            "licenseText"
        ]
        yield name, f"Its source, with its own notices, is at {source}. Its licence is {licence}:\n\n{text}"


def collect(server: Path, node: Path, wheels: Path) -> str:
    """Return the text of licences.txt, from the folders that `tools` has built."""
    texts = _list_texts(server, node, wheels)
    return "\n\n\n".join(f"{name}\n{'=' * len(name)}\n\n{text}" for name, text in texts)
