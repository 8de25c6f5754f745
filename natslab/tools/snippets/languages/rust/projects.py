"""Give a snippet the dependencies of a Cargo project.

A patch changes Cargo.lock, so the snippet gets a package of its own in the cache, with a copy of that file.
"""

from __future__ import annotations

import json
import tomllib
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl

from natslab._util.files import decode_text
from natslab._util.xdg import xdg_home
from natslab.tools.peers.catalogue import environment
from natslab.tools.snippets import cache
from natslab.tools.snippets.languages.rust.patching import patch_crate, read_patch, refuse_client
from natslab.tools.snippets.tools import ToolResult, require, run_tool

CLIENT, PACKAGE = "async-nats", "natslab-snippet"
_OTHER_CLIENTS = {"nats", "nats-aflowt", "natsclient", "nitox", "rants", "ratsio", "watermelon"}
Table = dict[str, Any]


def get_target_folder() -> Path:
    """Return the folder with the compiled dependencies, which all snippets and projects share."""
    return xdg_home("CACHE").absolute() / "natslab" / "builds" / "cargo"


@dataclass(frozen=True)
class Project:
    """A folder with a Cargo.toml. Only natslab changes a pinned one."""

    folder: Path
    is_pinned: bool = False

    @property
    def download_hint(self) -> str:
        """The remedy for a missing dependency."""
        return "Run: %natslab download rust" if self.is_pinned else f"In {self.folder}, run: cargo fetch"

    def run(self, *arguments: str | Path, activity: str = "compiling Rust") -> ToolResult:
        """Run a cargo command, with the project's toolchain and configuration."""
        env = {"CARGO_TARGET_DIR": str(get_target_folder()), "CARGO_TERM_COLOR": "never"}
        return run_tool(
            activity, [require("cargo").path, *arguments], self.folder, env | environment("cargo")
        )

    def find_host(self) -> str:
        """Return Rust's name for this platform."""
        output = self.run("-vV").check("Cargo does not start", "Run: rustup default stable")
        return output.partition("host:")[2].split()[0]

    def read_metadata(self, *options: str | Path) -> Table:
        """Return the result of `cargo metadata`."""
        result = self.run("metadata", "--offline", "--format-version=1", *options)
        output = result.check("Cargo cannot load the project", self.download_hint)
        return dict(json.JSONDecoder().raw_decode(output, output.index('{"packages"'))[0])


@dataclass(frozen=True)
class Package:
    """The `manifest` and the `lock` file with which a project's snippets are built."""

    project: Project
    manifest: Table
    lock: bytes

    @classmethod
    def from_project(cls, project: Project) -> Package:
        """Return a package with the project's dependencies, its library and its patches."""
        metadata = project.read_metadata("--no-deps")
        root, members = Path(metadata["workspace_root"]), metadata["packages"]
        settings = tomllib.loads(decode_text((root / "Cargo.toml").read_bytes()))
        own = [member for member in members if project.folder.samefile(Path(member["manifest_path"]).parent)]
        members = own or members  # at the root of a workspace, all count
        edition = max((member["edition"] for member in members), default="2021")
        manifest: Table = {
            "package": {"name": PACKAGE, "version": "0.0.0", "edition": edition},
            "workspace": {},
            "profile": {"dev": {"debug": False, "incremental": False}},
            "dependencies": {},
            "patch": settings.get("patch", {}),
        }
        for patch in (patch for patches in manifest["patch"].values() for patch in patches.values()):
            if "path" in patch:
                patch["path"] = str(root / patch["path"])
        for member in members:
            _add_member(manifest, member)
        lock = root / "Cargo.lock"
        return cls(project, manifest, lock.read_bytes() if lock.is_file() else b"")

    @property
    def has_local_code(self) -> bool:
        """Whether a dependency is a folder, which can change at any time."""
        return '"path" = ' in _format_toml(self.manifest)

    def prepare(self, main: Path) -> Path:
        """Return the package's folder, in which async-nats is redirected. `main` is the program's file."""
        manifest: Table = self.manifest | {"example": [{"name": PACKAGE, "path": str(main)}]}

        def make(folder: Path) -> None:
            host = f"--filter-platform={self.project.find_host()}"

            def list_clients(tables: Table) -> list[Table]:
                lines = (f"{name} = {_format_toml(table)}\n" for name, table in tables.items())
                (folder / "Cargo.toml").write_text("".join(lines), encoding="utf-8")
                crates = self.project.read_metadata("--manifest-path", folder / "Cargo.toml", host)[
                    "packages"
                ]
                return [crate for crate in crates if crate["name"] in {CLIENT, *_OTHER_CLIENTS}]

            (folder / "Cargo.lock").write_bytes(self.lock)
            patches = {f"natslab-{n}": _patch(crate) for n, crate in enumerate(list_clients(manifest))}
            patches |= manifest["patch"].get("crates-io", {})
            for crate in list_clients(manifest | {"patch": manifest["patch"] | {"crates-io": patches}}):
                if crate["source"]:  # Cargo only warns if it does not use a patch
                    raise refuse_client(f"your project's {crate['name']} {crate['version']}")

        # A folder's dependencies are not in the key, so they are checked each time.
        inputs = self, main, read_patch()
        return cache.build("cargo-packages", inputs, make, always=self.has_local_code)


def _patch(crate: Table) -> Table:
    is_current = [*map(int, crate["version"].split(".")[:2])] >= [0, 33]
    if not (crate["name"] == CLIENT and is_current and str(crate["source"]).startswith("registry+")):
        raise refuse_client(f"your project's {crate['name']} {crate['version']}")
    return {"package": CLIENT, "path": str(patch_crate(Path(crate["manifest_path"]).parent))}


def _add_member(manifest: Table, member: Table) -> None:
    """Add the dependencies that an example in a workspace's member would have, and its features."""
    manifest.setdefault("features", {}).update(member["features"])
    for dependency in (each for each in member["dependencies"] if each["kind"] != "build"):
        platform = dependency["target"]
        parent = manifest.setdefault("target", {}).setdefault(platform, {}) if platform else manifest
        table = parent.setdefault("dev-dependencies" if dependency["kind"] else "dependencies", {})
        entry = table.setdefault(dependency["rename"] or dependency["name"], _describe(dependency))
        entry["features"] = sorted({*entry.get("features", []), *dependency["features"]})
    if any({"lib", "rlib"} & {*target["kind"]} for target in member["targets"]):
        manifest["dependencies"].setdefault(
            member["name"], {"path": str(Path(member["manifest_path"]).parent)}
        )


def _describe(dependency: Table) -> Table:
    """Return a manifest's entry for a dependency in Cargo's metadata."""
    entry = {"default-features": dependency["uses_default_features"], "optional": dependency["optional"]}
    if dependency["rename"]:
        entry["package"] = dependency["name"]
    if "path" in dependency:
        return entry | {"path": dependency["path"]}
    if dependency["source"].startswith("git+"):
        url, _, query = dependency["source"].removeprefix("git+").partition("?")
        return entry | {"git": url} | dict(parse_qsl(query))
    if dependency["registry"]:
        entry["registry-index"] = dependency["registry"]
    return entry | {"version": dependency["req"]}


def _format_toml(value: object) -> str:
    if isinstance(value, dict):
        return "{" + ", ".join(f"{_format_toml(k)} = {_format_toml(v)}" for k, v in value.items()) + "}"
    if isinstance(value, list):
        return f"[{', '.join(map(_format_toml, value))}]"
    return json.dumps(value, ensure_ascii=False)
