"""A kernel recognises VS Code and Voila by the variables that they set, and adapts its output."""

import json

import pytest

from natslab._util.cell_titles import PICTURE, add_title
from natslab.course.lessons import progress
from tests.course.rewind.test_rewind import NAME, author_edition
from tests.kit.waiting import TIMEOUT
from tests.magics.test_cell_titles import build_copy
from tests.magics.test_obstacles import LOAD, start_kernel

pytestmark = pytest.mark.slow

WIDGET = "application/vnd.jupyter.widget-view+json"


@pytest.fixture(scope="module")
def kernel():
    with start_kernel("pass") as started:
        yield started


def list_bundles(kernel, code, *, allow_stdin=True):
    messages = []
    reply = kernel.client.execute_interactive(
        code, allow_stdin=allow_stdin, output_hook=messages.append, timeout=TIMEOUT
    )
    assert reply["content"]["status"] == "ok", reply["content"]
    shown = [message for message in messages if message["msg_type"] in ("display_data", "execute_result")]
    return [message["content"]["data"] for message in shown]


def count_remarks(bundles):
    return sum("notebooks/" in bundle["text/plain"] for bundle in bundles)


@pytest.mark.parametrize("kind", ["copy", "author's edition", "damaged", "missing"])
def test_vs_code_gets_a_remark_in_the_first_cell_of_a_learners_copy(kernel, tmp_path, kind):
    path = tmp_path / NAME
    if kind != "missing":
        notebook = {"copy": build_copy(), "author's edition": author_edition(), "damaged": {"cells": 1}}[kind]
        path.write_text(json.dumps(notebook))
    bundles = list_bundles(kernel, f"__vsc_ipynb_file__ = {str(path)!r}\n%reload_ext natslab")
    assert count_remarks(bundles) == (kind == "copy")
    if kind == "copy":
        assert "natslab lab" in bundles[0]["text/plain"]
        list_bundles(
            kernel, "import natslab.magics.panel.comm_targets as c; c._CONNECT_TIME = -1\n%natslab up"
        )
        assert count_remarks(list_bundles(kernel, add_title("%natslab picture topology", PICTURE))) == 0


@pytest.mark.parametrize("is_local", [True, False])
def test_progress_is_saved_beside_a_lesson_in_vs_code(kernel, tmp_path, is_local):
    path = tmp_path / NAME
    if is_local:
        path.write_text(json.dumps(build_copy()))
    list_bundles(kernel, f"__vsc_ipynb_file__ = {str(path)!r}\n{LOAD}\n%natslab up")
    list_bundles(kernel, "%%natslab check sum\nassert 1 + 1 == 2")
    assert [record.id for record in progress.read_records(tmp_path)] == ["sum"] * is_local


def test_voila_gets_a_live_card_although_it_allows_no_input(kernel):
    def has_card():
        return WIDGET in list_bundles(kernel, "%nats sub orders", allow_stdin=False)[-1]

    list_bundles(kernel, f"{LOAD}\n%natslab up")
    assert not has_card()
    list_bundles(kernel, "import os; os.environ['VOILA_PREHEAT'] = 'False'")
    assert has_card()
