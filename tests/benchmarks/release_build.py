"""The extension as users get it; an editable install has a development build."""

import contextlib
import os
import shutil
import subprocess
import tempfile
from pathlib import Path
from unittest import mock

from tests.benchmarks.measure import ROOT

BUILT = ROOT / "natslab" / "labextension" / "static"
HOME = ROOT / "labextension"


def build_release():
    """Make BUILT a release build, which has no source maps. Return an error message, or "" on success."""
    if BUILT.is_dir() and not list(BUILT.glob("*.map")):
        return ""
    node = shutil.which("node")
    if node is None or not (HOME / "node_modules").is_dir():
        return "needs node and labextension/node_modules"
    done = subprocess.run([node, "scripts/build.mjs"], cwd=HOME, capture_output=True, text=True, check=False)
    return "" if done.returncode == 0 else done.stderr[-200:]


@contextlib.contextmanager
def serve_release():
    """Make a Jupyter that starts meanwhile serve BUILT instead of the installed extension."""
    with tempfile.TemporaryDirectory() as data, mock.patch.dict(os.environ, JUPYTER_PATH=data):
        shutil.copytree(BUILT.parent, Path(data, "labextensions", "natslab"))
        yield
