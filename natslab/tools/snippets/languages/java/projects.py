"""Find nats.java and the other libraries of a snippet: in the user's Maven project, or in the download."""

from __future__ import annotations

import os
from dataclasses import dataclass
from pathlib import Path

from natslab._system.files import read_stamp
from natslab.tools.peers.catalogue import find_project
from natslab.tools.snippets import cache
from natslab.tools.snippets.tools import ToolResult, require, run_tool

_PLUGIN = "org.apache.maven.plugins:maven-dependency-plugin:3.8.1"


@dataclass(frozen=True)
class Project:
    """The `jars` that code may use, and the `folder` of the user's project if they are from there."""

    jars: list[Path]
    folder: Path | None = None

    @classmethod
    def from_download(cls, folder: Path) -> Project:
        """Return the pinned project."""
        # The client comes first, and its cryptography library, which is slow to open, last.
        return cls(
            sorted(
                folder.glob("lib/*.jar"), key=lambda jar: ("jnats" not in jar.name, "bcprov" in jar.name, jar)
            )
        )

    @classmethod
    def from_pom(cls, pom: Path) -> Project:
        """Return the user's project. Maven runs only after a change, and writes nothing there."""

        def make(folder: Path) -> None:
            options = f"-Dmdep.outputFile={folder / 'classpath'}", "-DoutputEncoding=UTF-8"
            run_maven("reading your Maven project", pom.parent, "build-classpath", "-q", *options).check(
                f"Maven could not resolve the dependencies of {pom}",
                "Run `mvn install` in that project, or run the snippet outside it.",
            )

        def resolve(*, always: bool) -> list[Path]:
            poms = filter(os.path.isfile, (folder / pom.name for folder in pom.parents))
            folder = cache.build("maven", [pom, *map(read_stamp, poms)], make, always=always)
            entries = (folder / "classpath").read_text(encoding="utf-8").split(os.pathsep)
            return [Path(entry) for entry in entries if entry.endswith(".jar")]

        jars = resolve(always=False)
        return cls(jars if all(map(os.path.exists, jars)) else resolve(always=True), pom.parent)

    @property
    def sources(self) -> list[Path]:
        """The folders of the project's own code."""
        return [self.folder / "src/main/java"] if self.folder else []

    @property
    def classpath(self) -> list[Path]:
        """The jars, the resources, and the last build for its generated classes."""
        names = "src/main/resources", "target/classes"
        return [*(self.folder / name for name in names if self.folder), *self.jars]

    def list_stamps(self) -> list[object]:
        """Return values that change whenever a library or the project's code does."""
        folders = filter(os.path.isdir, [*self.sources, *self.classpath])
        files = sorted(path for folder in folders for path in folder.rglob("*") if os.path.isfile(path))
        return [(path, read_stamp(path)) for path in [*self.jars, *files]]


def find_pom(home: Path) -> Path | None:
    """Return the nearest Maven project that depends on NATS."""
    return find_project("pom.xml", ">io.nats<", home)


def uses_gradle(home: Path) -> bool:
    """Return whether a folder is in a Gradle project that depends on NATS."""
    return find_project("build.gradle*", "nats", home) is not None


def run_maven(activity: str, folder: Path, goal: str, *options: str) -> ToolResult:
    """Run Maven's dependency plugin. If it reports errors, the output is only their beginning."""
    command = [require("mvn").path, "--batch-mode", "--non-recursive", f"{_PLUGIN}:{goal}", *options]
    result = run_tool(activity, command, folder)
    errors = [line.partition("[ERROR] ")[2] for line in result.output.splitlines()]
    return result._replace(output="\n".join([*filter(str.strip, errors)][:2]) or result.output)
