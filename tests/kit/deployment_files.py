"""Fixtures that write a deployment's files, read them, and start a lab from them."""

import contextlib
import textwrap

import pytest

from natslab import Lab
from natslab.operations.deployment.importing.importer import import_files
from natslab.servers.config.topology import single


@pytest.fixture
def write(tmp_path, monkeypatch):
    """`write(name, text)` creates a file in the test's working directory, and returns its name."""
    monkeypatch.chdir(tmp_path)

    def create(name, text):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(textwrap.dedent(text))
        return name

    return create


@pytest.fixture
def start():
    """`start(*files, **options)` starts a lab that stops after the test."""
    with contextlib.ExitStack() as labs:
        yield lambda *files, **options: labs.enter_context(Lab.start(files=files, **options))


@pytest.fixture
def read():
    """`read(*files)` returns the files' topology without starting a server."""
    return lambda *files, **options: import_files(files, single(), **options)
