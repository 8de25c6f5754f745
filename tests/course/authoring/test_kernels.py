"""Kernels that natslab starts use Unix sockets, so a nats-server cannot take their ports."""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

import nbformat
import pytest
from nbformat.v4 import new_code_cell, new_notebook

pytestmark = pytest.mark.slow


def run_with_transport_check(command, folder, temporary, transport):
    cell = (
        f"import ipykernel\nassert ipykernel.get_connection_info(unpack=True)['transport'] == {transport!r}"
    )
    nbformat.write(new_notebook(cells=[new_code_cell(cell)]), folder / "my.ipynb")
    arguments = [sys.executable, "-m", "natslab", command, "my.ipynb"]
    environment = {**os.environ, "TMPDIR": str(temporary)}
    done = subprocess.run(arguments, cwd=folder, env=environment, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    assert list(Path(temporary).glob("kernel-*")) == []


@pytest.mark.parametrize("command", ["run", "store", "test"])
def test_kernel_uses_unix_sockets_and_removes_them(command, tmp_path):
    with tempfile.TemporaryDirectory() as short_path:
        run_with_transport_check(command, tmp_path, short_path, "ipc")


def test_kernel_uses_tcp_if_a_socket_path_would_be_too_long(tmp_path):
    (long_path := tmp_path / ("x" * 90)).mkdir()
    run_with_transport_check("store", tmp_path, long_path, "tcp")
