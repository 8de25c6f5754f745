// Usage: node python.mjs compile|compress FOLDER
// Runs these steps of the build in Pyodide itself, so that no Python of its version has to be installed.
import { loadPyodide } from 'pyodide';

const STEPS = {
  // Puts byte code beside each Python file.
  compile: `
import py_compile
for path in Path("/files").rglob("*.py"):
    name = path.relative_to("/files")
    level = 0 if name.parts[1] == "natslab" else 2  # its docstrings are the help of its commands
    py_compile.compile(path, f"{path}c", f"/{name}", True, level, py_compile.PycInvalidationMode.UNCHECKED_HASH)
`,
  // Replaces each file with its Zstandard frame.
  compress: `
from compression import zstd
for path in Path("/files").iterdir():
    path.write_bytes(zstd.compress(path.read_bytes(), 17))
`
};

const [step, folder] = process.argv.slice(2);
const python = await loadPyodide({ env: { PYTHONNODEBUGRANGES: '1' } }); // columns are a sixth of the byte code
python.mountNodeFS('/files', folder);
python.runPython(`from pathlib import Path\n${STEPS[step]}`);
