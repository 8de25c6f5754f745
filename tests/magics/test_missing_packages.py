"""A failure for lack of a package is answered with its name, not with a restart."""

import sys

import pytest

from natslab._util.missing_packages import suggest_installation
from natslab.course.commands.proof import Proof
from natslab.errors import NotProved
from natslab.magics import asserts


@pytest.fixture(autouse=True)
def without_faststream(monkeypatch):
    monkeypatch.setitem(sys.modules, "faststream", None)
    monkeypatch.setattr(sys, "last_value", None, raising=False)


def test_a_proof_names_the_package():
    with pytest.raises(NotProved) as error, Proof("It is installed."):
        __import__("absent_package")
    assert "absent_package" in error.value.hint and "kernel" not in error.value.hint


def test_an_assert_names_the_package_of_the_previous_error(monkeypatch):
    with pytest.raises(ImportError) as error:
        __import__("absent_package")
    monkeypatch.setattr(sys, "last_value", error.value)
    assert "absent_package" in asserts.why("x") and "kernel" not in asserts.why("x")


def test_packages_of_child_processes_are_named_only_if_missing():
    cells = ['run([sys.executable, "-m", "pytest"])', "%%writefile a.py\nfrom faststream import FastStream"]
    assert suggest_installation("", cells[:1]) == ""
    assert "faststream" in suggest_installation("", cells)
