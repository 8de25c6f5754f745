"""natslab's pytest plugin: the fixture `nats_lab`, and sanitize rules for `pytest --nbval notebooks/`.

The rules mask what NATS randomises. They apply only to notebooks that mention natslab in their code, beside
the user's own rules. Every pytest run loads this module, so it must import nothing slow.
"""

from __future__ import annotations

import contextlib
import os
import sys
from collections.abc import Generator, Iterator
from typing import TYPE_CHECKING, Any

import pytest

from natslab.errors import NatslabError

if TYPE_CHECKING:
    from natslab.lab import Lab
    from natslab.testing.fixture import Evidence

_RUNNING: pytest.StashKey[tuple[Lab, pytest.TempPathFactory]] = pytest.StashKey()
_STOPPED: pytest.StashKey[tuple[Evidence, pytest.TempPathFactory]] = pytest.StashKey()
_PACKAGE = os.path.dirname(os.path.dirname(__file__)) + os.sep

# pytest would rewrite the asserts of this whole package, because it has a plugin. That compiles each module
# again, and on Python 3.11 it can raise SystemError while two threads import. There is no public switch.
for _finder in sys.meta_path:
    getattr(_finder, "_must_rewrite", set()).discard("natslab")


def pytest_collectstart(collector: Any) -> None:
    """Add natslab's sanitize rules and ignored MIME types to an nbval collector; ignore other collectors."""
    user_files = getattr(collector, "get_sanitize_files", None)
    if user_files is not None:
        collector.get_sanitize_files = lambda: [*_sanitize_files(collector.nb), *user_files()]
        # Ignore the MIME entries beside the widget of a view or card, as nbval ignores the widget itself.
        mime_types = (f"application/vnd.natslab.{kind}+json" for kind in ("view", "card"))
        collector.skip_compare = (*collector.skip_compare, *mime_types)


def _sanitize_files(notebook: Any) -> list[str]:
    """Return [path of natslab's sanitize.cfg] if the notebook's code mentions natslab, else []."""
    from natslab.learning.lessons import shipped

    rules = shipped() / "sanitize.cfg"
    uses_natslab = any("natslab" in cell.source for cell in notebook.cells if cell.cell_type == "code")
    return [str(rules)] if uses_natslab and rules.is_file() else []


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the option that chooses where a failed test's files are kept."""
    parser.getgroup("natslab").addoption(
        "--natslab-artifacts",
        metavar="DIR",
        help="folder for the recording, logs and HTML page of each failed test that uses nats_lab "
        "(default: pytest's temporary folder). Write it with =, or pytest takes DIR for a test path",
    )


def pytest_configure(config: pytest.Config) -> None:
    """Register the marker."""
    config.addinivalue_line(
        "markers", "natslab(servers=1, **options): the options of natslab.Lab.start for the fixture nats_lab"
    )


@pytest.fixture
def nats_lab(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    """A new natslab.Lab with real NATS servers, which is stopped after the test.

    Shape it with a marker, such as `@pytest.mark.natslab(servers=3)`. If the test fails, the lab's recording,
    its logs and an HTML page are kept.
    """
    from natslab.testing import fixture

    with fixture.start_lab(request.node) as lab:
        request.node.stash[_RUNNING] = lab, tmp_path_factory
        yield lab
        del request.node.stash[_RUNNING]
        # pytest reports a failed teardown only after this fixture has ended too.
        with contextlib.suppress(NatslabError):  # the test has stopped the lab itself
            request.node.stash[_STOPPED] = fixture.collect_evidence(lab), tmp_path_factory


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any, None]:
    """Keep the files of a failed test's lab, and name their folder in the report."""
    report = (yield).get_result()
    if report.failed:
        _hide_values(report)
    running, stopped = item.stash.get(_RUNNING, None), item.stash.get(_STOPPED, None)
    if kept := running or stopped:
        from natslab.testing import fixture

        if report.failed:
            fixture.report_failure(item, report, *kept)
        if stopped:
            del item.stash[_STOPPED]
            fixture.discard(stopped[0])


def _hide_values(report: pytest.TestReport) -> None:
    """Remove the arguments and locals of natslab's own frames from a traceback: they include `env`."""
    for traceback, _, _ in getattr(report.longrepr, "chain", ()):
        for entry in traceback.reprentries:
            place = getattr(entry, "reprfileloc", None)
            if place is not None and os.path.abspath(place.path).startswith(_PACKAGE):
                entry.reprfuncargs = entry.reprlocals = None
