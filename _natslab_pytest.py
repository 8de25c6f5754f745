"""natslab's pytest plugin: its fixtures, and its support for `pytest --nbval notebooks/`.

Every pytest run loads this module. It is outside the package, and imports that only for a test or a
notebook that uses natslab, so that all other runs stay as they are.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Generator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

if TYPE_CHECKING:
    from natslab.runtime.lab import Lab
    from natslab.testing.fixture import Labs

OWN, SESSION = "nats_lab", "nats_lab_session"
URL_TAG = "_natslab_url"  # the fixture that tells our `nats_url` from a project's own fixture of that name

_LABS: pytest.StashKey[Labs] = pytest.StashKey()
_ITEM: pytest.StashKey[pytest.Item] = pytest.StashKey()  # the current test
_HAS_MARKERS: pytest.StashKey[bool] = pytest.StashKey()  # a collector has got those of conftest.py


def list_fixtures(item: pytest.Item) -> Sequence[str]:
    """Return the names of the fixtures that a test uses, also indirectly."""
    return getattr(item, "fixturenames", ())


def uses_url(item: pytest.Item) -> bool:
    """Return whether a test uses natslab's `nats_url`, also indirectly."""
    return URL_TAG in list_fixtures(item)


def pytest_collectstart(collector: Any) -> None:
    """Give a collector's folder its markers."""
    parent = collector.parent
    if pytest.version_tuple >= (8,) and isinstance(parent, pytest.Collector) and parent.path.is_dir():
        _add_conftest_markers(parent, [parent.path])


@pytest.hookimpl(tryfirst=True)
def pytest_pycollect_makeitem(collector: pytest.Collector) -> None:
    """Give a test module the markers of its folders, which are no collectors before pytest 8."""
    if pytest.version_tuple < (8,) and isinstance(collector, pytest.Module):
        _add_conftest_markers(collector, collector.path.parents)


def _add_conftest_markers(collector: pytest.Collector, folders: Sequence[Path]) -> None:
    """Add the `pytestmark` of each folder's conftest.py if it has the marker natslab; pytest ignores it."""
    if _HAS_MARKERS in collector.stash:
        return
    collector.stash[_HAS_MARKERS] = True
    for folder in folders:
        conftest = collector.config.pluginmanager.get_plugin(str(folder / "conftest.py"))
        marks = getattr(conftest, "pytestmark", [])
        marks = marks if isinstance(marks, list | tuple) else [marks]
        if any(getattr(mark, "name", "") == "natslab" for mark in marks):
            for mark in marks:
                if mark.name in ("natslab", "usefixtures"):
                    collector.add_marker(mark)


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """If nbval is to run notebooks, ignore the folder that a shipped lesson has left beside itself."""
    is_nbval = config.getoption("nbval", False) or config.getoption("nbval_lax", False)
    if not is_nbval or not collection_path.name.startswith("lesson-"):
        return None
    from natslab.course.authoring import nbval_plugin

    return nbval_plugin.is_lesson_folder(collection_path) or None


def pytest_itemcollected(item: Any) -> None:
    """Adapt nbval to a notebook's cell if the notebook's code or its sanitize file mentions natslab."""
    if type(item).__module__ != "nbval.plugin":
        return
    files = [path for path in map(Path, item.parent.get_sanitize_files()) if path.is_file()]
    is_mentioned = any("natslab" in cell.source for cell in item.parent.nb.cells if cell.cell_type == "code")
    if is_mentioned or any(b"natslab" in path.read_bytes() for path in files):
        from natslab.course.authoring import nbval_plugin

        nbval_plugin.adapt_cell(item)


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the option that chooses where a failed test's files are kept."""
    parser.getgroup("natslab").addoption(
        "--natslab-artifacts",
        metavar="DIR",
        help="folder for the recording, logs and HTML page of each failed test that uses a lab "
        "(default: pytest's temporary folder). Write it with =, or pytest takes DIR for a test path",
    )


def pytest_configure(config: pytest.Config) -> None:
    """Register the marker."""
    config.addinivalue_line(
        "markers", "natslab(servers=1, **options): the options of natslab.Lab.start for the test's lab"
    )


@pytest.fixture
def nats_lab(request: pytest.FixtureRequest) -> Lab:
    """A new natslab.Lab with real NATS servers, which is stopped after the test.

    Shape it with a marker, such as `@pytest.mark.natslab(servers=3)`. If the test fails, the lab's recording,
    its logs and an HTML page are kept. In a test that also uses `nats_url`, it is the lab at that address.
    """
    return _get_labs(request.config).open_test_lab(request)


@pytest.fixture(scope="session")
def nats_lab_session(request: pytest.FixtureRequest) -> Lab:
    """One natslab.Lab for the whole session, or for each worker of pytest-xdist. Nothing in it is reset.

    It has the options of the `natslab` markers of the tests that use it, which must not disagree; write
    `pytestmark = pytest.mark.natslab(servers=3)` in conftest.py. A failed test keeps its own part of the
    recording.
    """
    return _get_labs(request.config).open_session_lab(request)


@pytest.fixture(scope="session")
def nats_url(request: pytest.FixtureRequest, _natslab_url: None) -> str:
    """A lab's address, at which this OS user needs no credentials, and whose traffic a failure's page shows.

    `pytest.mark.natslab(port=4222)` chooses its port. It leads to the test's `nats_lab` or
    `nats_lab_session`, or else to a new lab for each test. Fixtures of any scope may use it: if one that
    outlives the test asks for it, or connects during its setup, the lab lasts as long as that fixture.
    """
    return _get_labs(request.config).open_url()


@pytest.fixture(scope="session")
def _natslab_url() -> None:
    """Nothing. It marks the tests that use natslab's `nats_url`, rather than their project's own."""


def _get_labs(config: pytest.Config) -> Labs:
    """Return the labs of this pytest run; the first call imports natslab."""
    if _LABS not in config.stash:
        from natslab.testing.fixture import Labs

        config.stash[_LABS] = Labs(config.stash[_ITEM])
        config.add_cleanup(config.stash[_LABS].close)
    return config.stash[_LABS]


def pytest_runtest_setup(item: pytest.Item) -> None:
    """Open a test's `nats_url` before its fixtures, because any of them may connect to a fixed port."""
    item.config.stash[_ITEM] = item
    if (_LABS in item.config.stash or uses_url(item)) and not item.config.getoption("setupplan", False):
        _get_labs(item.config).begin_test(item)


@pytest.hookimpl(hookwrapper=True)
def pytest_fixture_setup(fixturedef: pytest.FixtureDef[Any], request: Any) -> Generator[None, Any, None]:
    """Keep a lab running for a fixture that uses it and outlives the test."""
    stash = request.config.stash
    head = stash[_LABS].head if _LABS in stash else None
    yield
    if _LABS in stash and request.scope != "function":
        stash[_LABS].note_setup(fixturedef, request, head)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_teardown(item: pytest.Item) -> Generator[None, Any, None]:
    """Stop the labs that no fixture needs after this test."""
    yield
    if labs := item.config.stash.get(_LABS, None):
        labs.end_test()


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item, call: pytest.CallInfo[None]) -> Generator[None, Any, None]:
    """Keep the files of a failed test's lab, and name their folder in the report."""
    report = (yield).get_result()
    if report.failed and "natslab" in sys.modules:
        _hide_values(report)
    if labs := item.config.stash.get(_LABS, None):
        labs.report(item, call, report)


def _hide_values(report: pytest.TestReport) -> None:
    """Remove the arguments and locals of natslab's own frames from a traceback: they include `env`."""
    package = os.path.join(os.path.dirname(__file__), "natslab", "")
    for traceback, _, _ in getattr(report.longrepr, "chain", ()):
        for entry in traceback.reprentries:
            place = getattr(entry, "reprfileloc", None)
            if place is not None and os.path.abspath(place.path).startswith(package):
                entry.reprfuncargs = entry.reprlocals = None
