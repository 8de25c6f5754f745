"""Where a user has no live pane, the cell that starts the first lab shows the flow view."""

import pytest

from natslab.frontend import PANE_KEY
from natslab.playback.view import MIME
from tests.kit.waiting import TIMEOUT
from tests.magics.test_obstacles import LOAD, start_kernel

pytestmark = pytest.mark.slow

PUBLISH = "%nats pub a b\n%nats pub a c"


@pytest.fixture(scope="module")
def shared_kernel():
    with start_kernel(LOAD) as kernel:
        yield kernel


@pytest.fixture
def list_views(shared_kernel):
    """Run a cell in a kernel that has had no lab before the test, and return the names of its views."""
    client = shared_kernel.client

    def run(code, cell="first", *, is_watched=True, has_pane=False):
        content = {"code": code, "silent": False, "allow_stdin": is_watched}
        request = client.session.msg(
            "execute_request", content, metadata={"cellId": cell, PANE_KEY: has_pane}
        )
        client.shell_channel.send(request)
        views = []
        while True:
            message = client.get_iopub_msg(timeout=TIMEOUT)
            if message["parent_header"].get("msg_id") != request["header"]["msg_id"]:
                continue
            assert message["msg_type"] != "error", message["content"]
            if message["content"].get("execution_state") == "idle":
                return views
            views += [data[MIME]["view"]] if MIME in (data := message["content"].get("data", {})) else []

    yield run
    run(
        "%natslab down\nfrom natslab.runtime import session\nsession.DEFAULT_SESSION.has_had_lab = False",
        "end",
    )


def test_the_view_is_shown_once_and_again_when_it_is_cleared_or_outdated(list_views):
    assert list_views(PUBLISH) == ["flow"]
    assert list_views(PUBLISH, "second") == []
    assert list_views(PUBLISH) == ["flow"]
    assert list_views("%natslab up --http", "third") == ["flow"]
    assert list_views(PUBLISH) == []


@pytest.mark.parametrize("page", [{"has_pane": True}, {"is_watched": False}], ids=["pane", "test runner"])
def test_no_view_is_added_beside_the_pane_or_for_a_test_runner(list_views, page):
    assert list_views(PUBLISH, **page) == []


def test_a_cell_with_its_own_view_gets_no_other(list_views):
    assert list_views(f"{PUBLISH}\n%natslab view routing") == ["routing"]
