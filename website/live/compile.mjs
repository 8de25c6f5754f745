// Usage: node compile.mjs FOLDER
// Puts byte code beside each Python file in a folder, with Pyodide itself, so that no Python of its version is needed.
import { loadPyodide } from 'pyodide';

const python = await loadPyodide();
python.mountNodeFS('/files', process.argv[2]);
python.runPython(`
import py_compile
from pathlib import Path

for path in Path("/files").rglob("*.py"):
    place, _, name = str(path.relative_to("/files")).partition("/")
    # Only click's commands need their docstrings.
    level = 0 if name.startswith("natslab/") else 2
    py_compile.compile(
        path, f"{path}c", f"/{place}/{name}", True, level, py_compile.PycInvalidationMode.UNCHECKED_HASH
    )
`);
