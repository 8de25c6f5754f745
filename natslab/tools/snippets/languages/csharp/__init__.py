"""Build C# code against the user's own project, with a NATS.Net that connects only to the lab.

The snippet gets a project in the cache that refers to the user's. All output of both goes there.
"""

from __future__ import annotations

import re
import shutil
from collections.abc import Sequence
from pathlib import Path

from natslab._util.text import join_names
from natslab.errors import CommandError
from natslab.servers.programs.launch import prepare
from natslab.tools.peers.catalogue import find_project
from natslab.tools.snippets import cache
from natslab.tools.snippets.literals import blank_literals
from natslab.tools.snippets.plan import Plan
from natslab.tools.snippets.source import Source
from natslab.tools.snippets.tools import CompileError, ToolResult, run_tool

_HOOK = Path(__file__).with_name("Redirect.cs")
_NAME, _CLIENT = "NatslabSnippet", "NATS.Client.Core.dll"
_PROJECT = """<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup>
    <OutputType>Exe</OutputType>
    <TargetFramework>net$(BundledNETCoreAppTargetFrameworkVersion)</TargetFramework>
    <ImplicitUsings>enable</ImplicitUsings>
    <UseAppHost>false</UseAppHost>
  </PropertyGroup>
  <ItemGroup><ProjectReference Include="$([MSBuild]::Escape($(NATSLAB_PROJECT)))" /></ItemGroup>
</Project>
"""
_NAMESPACES = (
    "System.Diagnostics System.Text System.Text.Json NATS.Net NATS.Client.Core NATS.Client.JetStream "
    "NATS.Client.JetStream.Models NATS.Client.KeyValueStore NATS.Client.ObjectStore NATS.Client.Services"
)
_SUPPLIED = {
    "nc": ("NatsClient", 'new NatsClient(Environment.GetEnvironmentVariable("NATS_URL"))'),
    "js": ("INatsJSContext", "nc.CreateJetStreamContext()"),
}
_ERROR = re.compile(rf"{_NAME}\.cs\((\d+),\d+\): error \w+: (.*)")
_RUN_IT_YOURSELF = "Connect it to NATS_URL, and run it with: %natslab program add NAME -- dotnet run"


def check(source: Source) -> None:
    """Raise CommandError if .NET or a project is missing."""
    _find_project(source)
    _find_dotnet()


def plan(source: Source, env: dict[str, str], folder: Path, arguments: Sequence[str]) -> Plan:
    """Build a program or a fragment, and return how to run it."""
    project, output, bare = _find_project(source), folder / "dotnet", blank_literals(source.text, "csharp")
    additions, notes = _create_additions(bare)
    files = {
        f"{_NAME}.csproj": _PROJECT,
        f"{_NAME}.cs": source.numbered,
        "NatslabAdditions.cs": additions,
        f"Natslab{_HOOK.name}": _HOOK.read_text(encoding="utf-8"),
    }

    def make(workspace: Path) -> None:
        for name, text in files.items():
            path = workspace / name
            if not path.exists() or path.read_bytes() != text.encode():  # MSBuild compares file times
                path.write_bytes(text.encode())
        _check_build(_run_build(workspace, project), project)
        # The next snippet is built in the same place, while this one may still be running.
        shutil.copytree(workspace / "artifacts" / "bin" / _NAME / "debug", output)

    workspace = cache.build("csharp", [project], make, always=True)
    _check_assemblies(output)
    command = [_find_dotnet(), str(output / f"{_NAME}.dll"), *arguments]
    launch = prepare(command, None, env | {"DOTNET_EnableDiagnostics": "0"})  # a kill would leave its pipes
    return Plan(launch, workspace / f"{_NAME}.cs", notes=notes)


def _refuse(reason: str) -> CommandError:
    return CommandError(f"The snippet was not run, because {reason}.", _RUN_IT_YOURSELF)


def _find_project(source: Source) -> Path:
    if project := find_project("*.csproj", "NATS.", source.home):
        return project
    raise CommandError(
        "Nothing was run, because C# needs your own project with NATS.Net, in this folder or above it.",
        "To start one: dotnet new console && dotnet add package NATS.Net",
    )


def _find_dotnet() -> str:
    if path := shutil.which("dotnet") or shutil.which("dotnet", path=Path.home() / ".dotnet"):
        return path
    raise CommandError(
        "This needs the .NET SDK, which was not found.", "Install version 8 or newer from https://dot.net"
    )


def _create_additions(bare: str) -> tuple[str, list[str]]:
    """Return a file with the usings and the variables that a fragment relies on, and notes about them."""
    declaration = r"(?:\b(?!await|return|in\b)\w+[>?]* +{0}\b|\b{0}\)? *=>)"
    used = [name for name in _SUPPLIED if re.search(rf"(?<![\w.]){name}\b", bare)]
    needed = [name for name in used if not re.search(declaration.format(name), bare)]
    if not needed and re.search(r"\busing NATS\.", bare):
        return "", []
    usings = "".join(f"global using {name};\n" for name in _NAMESPACES.split())
    if not needed:
        return usings, []
    supplied = {name: _SUPPLIED[name] for name in ("nc", *needed)}
    fields = "".join(f"internal static {kind} {name} = {value};" for name, (kind, value) in supplied.items())
    constructor = "static NatslabVariables() => NatslabFactory.FlushAtExit(nc);"
    text = f"{usings}global using static NatslabVariables;\nclass NatslabVariables {{{fields}{constructor}}}"
    assignments = [f"{name} = {value}" for name, (_, value) in supplied.items()]
    return text, [f"natslab supplied {join_names(assignments)}."]


def _run_build(workspace: Path, project: Path) -> ToolResult:
    """Build the snippet. If that reports errors, the output has each of them once, and nothing else."""
    options = ["--disable-build-servers", "-maxcpucount:1", "--verbosity=quiet"]
    options += ["--artifacts-path", str(workspace / "artifacts")]
    env = {"NATSLAB_PROJECT": str(project), "DOTNET_NOLOGO": "1", "DOTNET_CLI_UI_LANGUAGE": "en"}
    result = run_tool("compiling C#", [_find_dotnet(), "build", *options], workspace, env)
    errors = re.findall(r"(?m)^(.*: error .*?)(?: \[[^\[]*proj[^\[\n]*\])?\r?$", result.output)
    return result._replace(output="\n".join(dict.fromkeys(errors)) or result.output)


def _check_build(result: ToolResult, project: Path) -> None:
    if f"Natslab{_HOOK.name}(" in result.output:
        raise _refuse(f"natslab can redirect only a current NATS.Net, which {project.name} does not have")
    if "NatslabAdditions.cs(" in result.output:
        raise CommandError(
            f"natslab cannot supply nc and js with the packages of {project.name}.",
            "Declare them in the snippet, or run: dotnet add package NATS.Net",
        )
    if errors := sorted((int(line), text) for line, text in _ERROR.findall(result.output)):
        raise CompileError("C#", errors, f"Correct it. It can use the public types of {project.name}.")
    if "error CS5001" in result.output:
        raise CommandError(
            "Nothing was run, because this C# code has only declarations.",
            "Above them, add a line that calls a method.",
        )
    result.check(f"{project} does not build", "Check it with `dotnet build`, of .NET 8 or newer.")


def _check_assemblies(folder: Path) -> None:
    """Raise CommandError if the snippet or one of its libraries could connect without the hook."""
    for path in sorted(folder.glob("*.dll")):
        if path.name == "NATS.Client.dll":
            raise _refuse("natslab cannot redirect the older client NATS.Client, which the project includes")
        if path.name != _CLIENT and b"set_SocketConnectionFactory\0" in path.read_bytes():
            culprit = "it" if path.stem == _NAME else path.stem
            raise _refuse(f"{culprit} sets a SocketConnectionFactory, which natslab cannot redirect")
