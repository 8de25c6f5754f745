"""Find the imports of JavaScript or TypeScript, and the names that natslab must supply."""

from __future__ import annotations

import json
import re
from dataclasses import dataclass, field
from pathlib import Path

from natslab._util.text import join_names
from natslab.errors import CommandError
from natslab.tools.snippets import cache
from natslab.tools.snippets.literals import blank_literals
from natslab.tools.snippets.tools import require, run_tool

_TRANSPORT, _OLDER_CLIENT = "@nats-io/transport-node", "nats"
_PACKAGES = (_TRANSPORT, "@nats-io/jetstream", "@nats-io/kv", "@nats-io/obj", "@nats-io/services")
#: Substitutions that turn Deno's name for a package into npm's. JavaScript applies them too.
ALIASES = {
    r"^https://deno\.land/x/nats(@[^/]+)?/src/mod\.ts$": _OLDER_CLIENT,
    r"^npm:|^jsr:(?=@nats-io/)": "",
    r"(?<=\w)@[~^]?\d[^/]*": "",
    r"^@nats-io/(transport|nats)-deno$": _TRANSPORT,
}
_OLDER_CALLS = re.compile(
    # The current API has jsm.jetstream() and js.jetstreamManager() too.
    r"(?<!\bjsm)(?<!\bjs)\.jetstream(?:Manager)?\(\s*[){]"
    r"|\bnc\.services\b|\bjs\.(?:views|subscribe|pullSubscribe|fetch|pull)\b"
)
_DENO_MEMBERS = {"args", "env", "exit", "readFile", "readTextFile"}
#: The NATS documentation's examples come from tests, and use these members of their test object and server.
_TEST_MEMBERS = {"t": {"log", "is"}, "ns": {"port"}}
_CODECS = {"sc": "StringCodec", "jc": "JSONCodec"}
_COMMONJS_NAMES = ("module", "exports", "__dirname", "__filename")
_SCRIPTS = [Path(__file__).with_name(name) for name in ("analyse.cjs", "types.cjs")]


@dataclass
class Analysis:
    """A snippet's `code` without types. `exports` has the `undeclared` names that each NATS package has."""

    code: str
    error: str = ""
    error_line: int = 0
    is_module: bool = False
    imports: list[str] = field(default_factory=list)
    undeclared: list[str] = field(default_factory=list)
    assigned: list[str] = field(default_factory=list)
    exports: dict[str, list[str]] = field(default_factory=dict)


@dataclass
class Supply:
    """The globals that a snippet gets: `imports` by package, `values` such as nc, and empty `variables`.

    natslab has nothing for the `missing` names.
    """

    client: str
    imports: dict[str, list[str]]
    values: list[str]
    variables: list[str]
    missing: list[str]
    is_fragment: bool

    def describe(self) -> list[str]:
        """Return notes on the supplied names."""
        is_older = self.client == _OLDER_CLIENT
        expressions = {
            "nc": "nc = await connect({ servers: process.env.NATS_URL })",
            "js": "js = nc.jetstream()" if is_older else "js = jetstream(nc)",
            "jsm": "jsm = await nc.jetstreamManager()" if is_older else "jsm = await jetstreamManager(nc)",
            "Deno": "a stand-in for Deno",
            "subj": 'subj = "example"',
            "t": "a stand-in for the test object t",
            "ns": "ns = { port: 4222 }",
            **{name: f"{name} = {codec}() of nats.js 2" for name, codec in _CODECS.items()},
        }
        notes = []
        if self.values:
            notes.append(f"natslab supplied {join_names([expressions.get(n, n) for n in self.values])}.")
        if lists := [f'{{ {", ".join(names)} }} from "{package}"' for package, names in self.imports.items()]:
            notes.append(f"natslab imported {join_names(lists)}.")
        if is_older and self.is_fragment:
            notes.append('The code uses the older API, so it ran with nats.js 2, the package "nats".')
        if self.missing and self.is_fragment:
            notes.append(f"The code uses {join_names(self.missing)}, which it does not declare or import.")
        return notes


def analyse(code: str, language: str, download: Path) -> Analysis:
    """Parse code with the libraries in the `download` folder. The result is cached."""

    def make(folder: Path) -> None:
        (folder / "snippet.txt").write_bytes(code.encode(errors="replace"))
        arguments = _SCRIPTS[0], download, language, *_PACKAGES, _OLDER_CLIENT
        run_tool("reading the code", [require("node").path, *arguments], folder, {"NODE_OPTIONS": ""}).check(
            "Node.js could not read the code", "With Node.js 20 or newer, run: %natslab download typescript"
        )

    folder = cache.build("node", [code, language, download, *map(Path.read_bytes, _SCRIPTS)], make)
    return Analysis(**json.loads((folder / "analysis.json").read_bytes()))


def translate_import(specifier: str) -> str:
    """Return npm's name for a module, which may be given by Deno's."""
    for pattern, replacement in ALIASES.items():
        specifier = re.sub(pattern, replacement, specifier, count=1)
    return specifier


def choose_supply(analysis: Analysis) -> Supply:
    """Return the globals that the code relies on. Raises CommandError if it needs Deno itself."""
    bare = blank_literals(analysis.code, "javascript")
    handled = re.findall(r"\b(?:typeof +|global(?:This)?\.)([\w$]+)(?![\w$.])", bare)
    needed = {*analysis.undeclared} - {*analysis.assigned, *handled}
    if "Deno" in needed and (members := _list_members("Deno", bare) - _DENO_MEMBERS - {""}):
        raise CommandError(
            f"Nothing was run, because the code uses Deno.{min(members)}, and natslab runs it with Node.js.",
            "Replace that with its equivalent in Node.js.",
        )
    is_older, imports = _uses_older_client(analysis, bare), {}
    for package in [_OLDER_CLIENT] if is_older else _PACKAGES:
        if names := [name for name in analysis.exports.get(package, []) if name in needed]:
            imports[package] = names
            needed -= {*names}
    if needed & {"js", "jsm"}:
        needed.add("nc")
    if not analysis.is_module:
        needed.discard("require")
    available = ["nc", "js", "jsm", "subj", "require", "Deno", *_CODECS]
    # A use inside a template literal is blanked, so it shows no member.
    available += [name for name, known in _TEST_MEMBERS.items() if set() < _list_members(name, bare) <= known]
    values = [name for name in available if name in needed]
    client = _OLDER_CLIENT if is_older else _TRANSPORT
    missing = sorted(needed - {*values, *_COMMONJS_NAMES})
    return Supply(client, imports, values, analysis.assigned, missing, bool(imports) or "nc" in values)


def _list_members(name: str, bare: str) -> set[str]:
    """Return the members that code reads from a variable, and "" if it also uses that in another way."""
    return {*re.findall(rf"(?<![\w$.]){name}\b(?:\.(\w+))?", bare)}


def _uses_older_client(analysis: Analysis, bare: str) -> bool:
    required = re.findall(r"""\brequire\(["']([^"']+)""", analysis.code)
    if clients := {*map(translate_import, analysis.imports), *required} & {_OLDER_CLIENT, *_PACKAGES}:
        return _OLDER_CLIENT in clients
    current = {name for package in _PACKAGES for name in analysis.exports.get(package, [])}
    older = {*analysis.exports.get(_OLDER_CLIENT, [])}
    return not current - older and bool(older - current or _OLDER_CALLS.search(bare))
