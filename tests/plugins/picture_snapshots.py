"""Compare everything that `tests.views.pictures.check` drew during a test with the test's snapshot.

The snapshot is named `[pictures]`, and that of `check_simple` is named `[simple]`; `tests/views/outline.py`
describes their format. Pictures that differ from run to run are not compared: those of hypothesis tests, of
tests that use one of LIVE_FIXTURES, and of tests marked `live_pictures` because they start servers
themselves. Values passed to `snapshotted` are always compared, with the snapshot named `[texts]`.
"""

import re
from pathlib import Path

import pytest

from tests.views.outline import drawn_frames, outline, recorded_texts, simple_frames

LIVE_FIXTURES = {"lab", "fleet", "desk", "shop", "three"}
REQUEST = pytest.StashKey[pytest.FixtureRequest]()
COLOUR = re.compile(r"\x1b\[[\d;]*m")
HINT = """\
If the change is intended or the test is new, run it with --snapshot-update and read the diff.
If it draws what a real server reports, mark it with @pytest.mark.live_pictures."""


def pytest_addoption(parser):
    parser.addoption("--draw", metavar="DIR", help="write the pictures that view tests draw to DIR as SVG")


def pytest_configure(config):
    config.addinivalue_line("markers", "live_pictures: depends on real servers; no snapshot")


@pytest.fixture(autouse=True)
def _collect_frames(request):
    request.node.stash[REQUEST] = request
    yield
    drawn_frames.clear()
    simple_frames.clear()
    recorded_texts.clear()


@pytest.hookimpl(wrapper=True)
def pytest_pyfunc_call(pyfuncitem):
    """Compare as part of the call, so that a difference is a failure and not an error at teardown."""
    __tracebackhide__ = True
    try:
        result = yield
    finally:
        if folder := pyfuncitem.config.getoption("--draw"):
            write_svgs(Path(folder, pyfuncitem.path.stem, re.sub(r"[^\w.-]+", "_", pyfuncitem.name)[:120]))
    actual = {"texts": list(recorded_texts)}
    if is_repeatable(pyfuncitem):
        actual["pictures"] = outline(drawn_frames)
        actual["simple"] = outline(simple_frames)
    differences = []
    for name, value in actual.items():
        if value:
            snapshot = pyfuncitem.stash[REQUEST].getfixturevalue("snapshot")
            if snapshot(name=name) != value:
                differences += [f"The snapshot [{name}] differs.", *snapshot.get_assert_diff()[:200]]
    if differences:
        pytest.fail(COLOUR.sub("", "\n".join([*differences, HINT])), pytrace=False)
    return result


def is_repeatable(item):
    return not (
        getattr(item.function, "is_hypothesis_test", False)
        or LIVE_FIXTURES & set(item.fixturenames)
        or item.get_closest_marker("live_pictures")
    )


def write_svgs(folder):
    for number, frame in enumerate(drawn_frames, 1):
        folder.mkdir(parents=True, exist_ok=True)
        (folder / f"{number:03}.svg").write_text(frame.svg, encoding="utf-8")
        if frame.narrow_svg:
            (folder / f"{number:03}-narrow.svg").write_text(frame.narrow_svg, encoding="utf-8")
    for number, frame in enumerate(simple_frames, 1):
        folder.mkdir(parents=True, exist_ok=True)
        (folder / f"{number:03}-simple.svg").write_text(frame.svg, encoding="utf-8")
