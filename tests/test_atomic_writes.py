"""The package writes files only through `natslab._util.files`, which makes the writes atomic."""

from __future__ import annotations

import ast
import re

import pytest

from tests.test_layers import FILES

#: The modules that may write directly.
EXEMPT = {
    "natslab._util.files",
    "natslab._util.varying",  # appends to the temporary file of a notebook test
    "natslab.course.authoring.masks",  # creates that file
    "natslab.course.authoring.nbval_plugin",  # copies into the temporary folder of a notebook test
    "natslab.tools.explorer.project_copy",  # copies into the temporary folder of a run
    "natslab.course.fence.preload.sitecustomize",  # appends to a log in the lab's temporary folder
    "natslab.course.rewind.lesson_files",  # exclusive creation, so that a backup never replaces a file
    "natslab.servers.process.supervisor_child",  # exclusive creation
    "natslab.servers.programs.confinement.children",  # exclusive creation, in a temporary folder
    "natslab.servers.programs.hooks",  # empties those files
    "natslab.tape.journal",  # anonymous temporary files, which are removed when the process exits
    "natslab.playback.spill",  # likewise
    # These fill locked folders in the cache, which count only once they are marked as complete.
    "natslab.tools.snippets.cache",
    *(
        f"natslab.tools.snippets.languages.{name}"
        for name in ("csharp", "go", "java", "node.analysis", "rust", "rust.patching", "rust.projects")
    ),
}
_WRITER = re.compile(
    r"(?!formatter\.).*\.write_(text|bytes)|shutil\.(copy\w*|move)|os\.(replace|rename)"
    r"|(tempfile\.)?(mkstemp|\w*TemporaryFile)|nbformat\.write|.*\.extractall"
)
_OPENER = re.compile(r"(.*\.)?(open|fdopen|ZipFile|GzipFile|FileIO)")
#: Matches at least the calls that those two match.
_CANDIDATE = re.compile(r"write_|shutil\.|os\.re|mkstemp|nbformat\.write|extractall|open\(|File\(|FileIO")
_WRITE_MODE = re.compile(r"[bt]?([wax]|r[bt]?\+)[bt+]*(:\w*)?")
_WRITE_FLAG = re.compile(r"\bO_(WRONLY|RDWR|CREAT)\b")


def direct_writes(source: str) -> list[str]:
    """The calls in the source that write a file without the helper."""
    if not _CANDIDATE.search(source):  # parsing every module takes seconds
        return []
    nodes = list(ast.walk(ast.parse(source)))
    atomic_streams = {
        ast.unparse(item.optional_vars)
        for item in nodes
        if isinstance(item, ast.withitem)
        and item.optional_vars is not None
        and ast.unparse(item.context_expr).startswith("rewriting(")
    }
    writes = []
    for call in (node for node in nodes if isinstance(node, ast.Call)):
        name = ast.unparse(call.func)
        values = [*call.args, *(keyword.value for keyword in call.keywords)]
        modes = [v.value for v in values if isinstance(v, ast.Constant) and isinstance(v.value, str)]
        opens_to_write = _OPENER.fullmatch(name) and (
            any(map(_WRITE_MODE.fullmatch, modes)) or _WRITE_FLAG.search(ast.unparse(call))
        )
        wraps_helper = call.args and ast.unparse(call.args[0]) in atomic_streams
        in_memory = call.args and ast.unparse(call.args[0]).endswith(":= io.BytesIO())")
        if _WRITER.fullmatch(name) or (opens_to_write and not wraps_helper and not in_memory):
            writes.append(ast.unparse(call))
    return writes


def test_no_module_bypasses_the_atomic_write_helper() -> None:
    writes = {module: direct_writes(path.read_text(encoding="utf-8")) for module, path in FILES.items()}
    assert {
        module: calls
        for module, calls in writes.items()
        if calls and module not in EXEMPT and "._system." not in module
    } == {}
    assert all(writes[module] for module in EXEMPT)


@pytest.mark.parametrize(
    "line",
    [
        "(a / 'b').write_text('')",
        "open(p, 'w')",
        "p.open(mode='ab')",
        "p.open('r+b')",
        "os.open(p, os.O_WRONLY)",
        "shutil.copy2(a, b)",
        "zipfile.ZipFile(p, 'w')",
    ],
)
def test_direct_write_is_detected(line: str) -> None:
    assert direct_writes(line)
