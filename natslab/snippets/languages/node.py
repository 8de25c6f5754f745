"""Run JavaScript with Node.js."""

from __future__ import annotations

import os
import re
import subprocess
from collections.abc import Sequence
from pathlib import Path

from natslab._system.files import link_folder
from natslab.errors import CommandError
from natslab.peers.catalogue import Found
from natslab.servers.process import disk
from natslab.servers.programs.launch import prepare
from natslab.snippets.plan import Plan
from natslab.snippets.source import Source
from natslab.snippets.tools import require

_NODE_SUFFIXES = (".js", ".mjs", ".cjs", ".ts", ".mts", ".cts")


def check(source: Source, arguments: Sequence[str]) -> None:
    """Raise CommandError if Node.js is missing, or cannot run or redirect the code."""
    if re.search(r"""\bwsconnect\b|["'`]wss?://""", source.text):
        raise CommandError(
            "The snippet was not run, because natslab cannot redirect a WebSocket connection of Node.js.",
            'Use connect() from "@nats-io/transport-node" instead.',
        )
    _check_typescript(source, require("node"))


def _check_typescript(source: Source, node: Found) -> None:
    """Raise CommandError for a TypeScript module that this Node.js cannot load."""
    if source.path is None or source.path.suffix not in (".ts", ".mts"):
        return
    if "require(" in source.text or os.environ.get("NODE_OPTIONS"):  # plain CommonJS, or the user's loader
        return
    probe = [node.path, "-e", "process.exit(process.features.typescript ? 0 : 1)"]
    if subprocess.run(probe, stdin=subprocess.DEVNULL, capture_output=True, check=False).returncode:
        raise CommandError(
            f"Nothing was run, because {source.path.name} is TypeScript, which this Node.js cannot run.",
            "Install Node.js 22.18 or newer, or compile it to JavaScript.",
        )


def plan(source: Source, env: dict[str, str], folder: Path, arguments: Sequence[str]) -> Plan:
    """Return how to run the code."""
    node, home = require("node"), source.path.parent if source.path else Path.cwd()
    is_module = not re.search(r"\brequire\(", source.text) or re.search(r"(?m)^\s*import\b", source.text)
    is_typed = source.path is not None and source.path.suffix.endswith("ts")
    modules = next((p / "node_modules" for p in (home, *home.parents) if (p / "node_modules").is_dir()), None)
    if source.path and modules and source.is_verbatim and source.path.suffix in _NODE_SUFFIXES:
        file = source.path  # so that it finds its neighbours
    else:
        suffix = ".mts" if is_typed else ".mjs" if is_module else ".cjs"
        disk.write(file := folder / f"snippet{suffix}", source.numbered.replace("\n#!", "\n//", 1))
        link_folder(modules or require("nats.js").path, folder / "node_modules")
    return Plan(prepare([node.path, str(file), *arguments], None, env), file)
