"""Start the tests' thousands of Python processes without slow optional imports, and with less collection.

This does not apply to the browser tests' Jupyter servers and kernels, which get kernel_site instead.
"""

import os
from pathlib import Path

import pytest

SITE = str(Path(__file__).with_name("child_site"))


@pytest.fixture(scope="session", autouse=True)
def quick_children():
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PYTHONPATH", SITE, prepend=os.pathsep)
        yield


@pytest.fixture
def plain_children(monkeypatch):
    """Let the test's child processes import everything that is installed."""
    monkeypatch.setenv("PYTHONPATH", os.environ["PYTHONPATH"].removeprefix(SITE).lstrip(os.pathsep))
