"""Run JavaScript and TypeScript with Node.js. Without natslab's download, Node.js gets the code as it is."""

from __future__ import annotations

import dataclasses
import json
import os
import re
import shutil
from collections.abc import Sequence
from pathlib import Path
from urllib.parse import quote

from natslab._system.files import link_folder
from natslab._util.redaction import redact
from natslab.errors import CommandError
from natslab.servers.process import disk
from natslab.servers.programs.launch import prepare
from natslab.tools.peers.catalogue import environment
from natslab.tools.peers.downloads import find_download
from natslab.tools.snippets import cache
from natslab.tools.snippets.file_calls import PAGE_REMEDY
from natslab.tools.snippets.languages.node.analysis import ALIASES, analyse, choose_supply, translate_import
from natslab.tools.snippets.languages.node.documentation import omit_documentation_imports
from natslab.tools.snippets.literals import blank_literals
from natslab.tools.snippets.plan import Plan
from natslab.tools.snippets.source import Source
from natslab.tools.snippets.tools import CompileError, require, run_tool

_NODE_SUFFIXES = (".js", ".mjs", ".cjs", ".ts", ".mts", ".cts")
_FILE_GUARD = Path(__file__).with_name("file_guard.cjs")
_HOOKS, _SUPPLIER = Path(__file__).with_name("hooks.mjs"), Path(__file__).with_name("supply.mjs")
_LOADER = re.compile(r"(?<!\S)(?:-r|--require|--import|--(?:experimental-)?(?:loader|transform-types))\b")
_SIGNATURE = re.compile(r"\s*(?:static )?(?:async )?\w+\([^()]*\): \w")
_NAMESPACE = re.compile(
    r"(?m)^(?:export )?namespace [\w.]+ *\{(?:.|\n(?!\}))*?\bexport (?:const|let|function|async|class|enum)\b"
)


def check(source: Source) -> None:
    """Raise CommandError if Node.js is missing, or cannot run the code."""
    node = require("node")
    if source.language != "typescript" or find_download("node") or _has_own_loader(source):
        return
    if source.path and ("require(" in source.text or source.path.suffix == ".cts"):
        return  # it may be plain CommonJS
    probe = [node.path, "-e", "process.exit(process.features.typescript ? 0 : 1)"]
    if run_tool("starting Node.js", probe, source.home).exit_code:
        raise CommandError(
            "Nothing was run, because this Node.js cannot run TypeScript by itself.",
            "Run: %natslab download typescript",
        )


def _has_own_loader(source: Source) -> bool:
    return bool(source.path and _LOADER.search(os.environ.get("NODE_OPTIONS", "")))


def plan(source: Source, env: dict[str, str], folder: Path, arguments: Sequence[str]) -> Plan:
    """Return how to run a program or a fragment."""
    node, pinned, is_typed = require("node").path, find_download("node"), source.language == "typescript"
    code = re.sub(r"\A(\s*)#!", r"\1//", source.numbered)
    is_module = not re.search(r"\brequire\(", code) or bool(re.search(r"(?m)^\s*import\b", code))
    command = [node, *["--require", str(_FILE_GUARD)] * source.is_page]
    env = env | {"NATSLAB_PAGE_REMEDY": PAGE_REMEDY} if source.is_page else env
    if pinned is None or _has_own_loader(source):
        file = _place(source, code, folder, ".mts" if is_typed else ".mjs" if is_module else ".cjs")
        result = Plan(prepare([*command, str(file), *arguments], None, env), file)
        if pinned is None and not re.search(r"\b(?:import|require)\b", code):
            result.notes.append("For natslab to complete a fragment, run: %natslab download typescript")
        return result
    code, omissions = omit_documentation_imports(code, source.home)
    analysis = analyse(code, source.language, pinned)
    is_signature = _SIGNATURE.match(blank_literals(code, "javascript"))
    if analysis.error and (is_typed or is_signature):
        errors = [(analysis.error_line, analysis.error)]
        hint = "It begins with a method's signature. Paste code that calls the method."
        raise CompileError("TypeScript", errors, hint if is_signature else "Correct it, and run it again.")
    if is_typed and _NAMESPACE.search(blank_literals(code, "javascript")):  # it would vanish with the types
        raise CommandError(
            "Nothing was run, because natslab cannot run a TypeScript namespace that contains code.",
            "Move that code out of the namespace.",
        )
    if omissions:
        source = dataclasses.replace(source, is_verbatim=False)
    file = _place(source, analysis.code, folder, ".mjs" if is_module or analysis.is_module else ".cjs")
    supply = choose_supply(analysis)
    notes = [note for name in analysis.imports if (note := _check_import(name, file, pinned))]
    if is_typed or notes or (file != source.path and any(n.startswith(".") for n in analysis.imports)):
        settings = {"download": pinned, "aliases": ALIASES, "file": file, "home": source.home.as_uri()}
        command.append(f"--import={_HOOKS.as_uri()}?settings={quote(json.dumps(settings, default=str))}")
    if supply.imports or supply.values:
        command += [str(_SUPPLIER), json.dumps(dataclasses.asdict(supply))]
    # `require` looks there last.
    paths = os.pathsep.join(filter(None, [os.environ.get("NODE_PATH"), str(pinned / "node_modules")]))
    launch = prepare([*command, str(file), *arguments], None, env | {"NODE_PATH": paths})
    return Plan(launch, file, notes=[*omissions, *dict.fromkeys(notes), *supply.describe()])


def _place(source: Source, code: str, folder: Path, suffix: str) -> Path:
    """Return the file to run: the user's own if it is in a project, or else a new one with the `code`."""
    candidates = (parent / "node_modules" for parent in (source.home, *source.home.parents))
    modules = next(filter(Path.is_dir, candidates), None)
    if source.path and modules and source.is_verbatim and source.path.suffix in _NODE_SUFFIXES:
        return source.path  # so that it finds its neighbours
    disk.write(file := folder / f"snippet{suffix}", code)
    link_folder(modules or require("nats.js").path, folder / "node_modules")
    return file


def _check_import(specifier: str, file: Path, pinned: Path) -> str:
    """Return a note if natslab must resolve an import of `file`. Raises CommandError if nothing can."""
    if specifier.startswith((".", "/", "#", "file:", "data:", "node:")):
        return ""
    name = translate_import(specifier)
    package = "/".join(name.split("/")[: 2 if name.startswith("@") else 1])
    note = f'natslab imported "{name}" in place of Deno\'s "{specifier}".' if name != specifier else ""
    folders = file.resolve().parents
    if any(os.path.exists(parent / "node_modules" / package) for parent in folders):
        return note
    if re.fullmatch(r"nats|@nats-io/.+", package) and os.path.isdir(pinned / "node_modules" / package):
        return note or f'"{package}" is not among your packages, so natslab used its own copy.'
    if ":" in name or name.startswith("@std/"):
        raise CommandError(
            f'Nothing was run, because Node.js cannot import "{redact(specifier)[:100]}".',
            "Replace it with a module of Node.js, or with a package from npm.",
        )
    if any(os.path.isfile(parent / "package.json") for parent in folders):
        return note  # a project may import itself by name
    raise CommandError(
        f'Nothing was run, because the package "{package[:100]}" is not installed.',
        f"In the folder of your notebook or file, run: npm install {package[:100]}",
    )


def download() -> str:
    """Download the pinned nats.js and the libraries that read TypeScript, and return its name and version."""
    npm = shutil.which("npm", path=os.path.dirname(require("node").path)) or shutil.which("npm")
    if npm is None:
        raise CommandError("This needs npm, which was not found.", "Install Node.js 20 or newer, with npm.")

    def install(folder: Path) -> None:
        # `npm ci` would first delete the packages, which a snippet may be using.
        command = [npm, "install", "--no-save", "--ignore-scripts", "--no-audit", "--no-fund"]
        run_tool("downloading nats.js", command, folder, environment("node")).check(
            "npm could not download nats.js", "Check your network, and run it again."
        )

    manifest = json.loads((cache.download("node", install) / "package.json").read_bytes())
    return f"nats.js {manifest['dependencies']['@nats-io/transport-node']}"
