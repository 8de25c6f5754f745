"""The examples of docs/extending.md, and mistakes in them, in a real kernel."""

import json

import pytest

from tests import manual
from tests.extend.examples import CELLS, COMMAND, RULE, VIEW

pytestmark = pytest.mark.slow

LATER = {
    "open": "import natslab\nview = natslab.current().view('subjects')\nprint(view.state.counts)",
    "redefine": VIEW.replace("+ messages", "+ 10 * messages"),
    "cached": "print(view.state.counts)",
    "complete": """from IPython.core.completer import provisionalcompleter
with provisionalcompleter():
    for line in ("%natslab view sub", "%natslab back"):
        print([c.text for c in get_ipython().Completer.completions(line, len(line))], end=" ")""",
    "break": COMMAND.replace('consumer["name"]', 'consumer["nmae"]'),
    "failure": "%natslab backlog",
    "list": "%natslab plugins --json",
    "down": "%natslab down",
}


@pytest.fixture(scope="module")
def cells(tmp_path_factory):
    return manual.run([*CELLS, *LATER.values()], tmp_path_factory.mktemp("page"), allow_errors=True).cells


def text_of(cell):
    parts = (
        o.get("text") or o.get("data", {}).get("text/plain") or o.get("evalue", "") for o in cell.outputs
    )
    return "".join(parts)  # printed text may arrive in pieces


def after(cells, source):
    return cells[CELLS.index(source) + 1]


def later(cells, name):
    return cells[len(CELLS) + list(LATER).index(name)]


def test_the_page_runs_and_its_view_is_short(cells):
    assert [o for cell in cells[: len(CELLS)] for o in cell.outputs if o.output_type == "error"] == []
    assert len(VIEW.splitlines()) < 60


def test_the_view_has_a_picture_and_a_live_widget(cells):
    picture, live = (output.data for output in after(cells, VIEW).outputs)
    rows = [line.split() for line in picture["text/plain"].splitlines()[-2:]]
    assert rows == [["orders.new", "5"], ["ordres.new", "2"]]
    assert picture["image/svg+xml"].count("no subscriber</tspan>") == 1
    assert ">2, no subscriber<" in picture["image/svg+xml"]
    assert live["application/vnd.natslab.view+json"] == {"view": "subjects", "of": ["orders.>"]}


def test_the_command_lists_the_backlog(cells):
    assert text_of(after(cells, COMMAND)).splitlines()[-1].split() == ["ORDERS", "billing", "5"]


def test_the_rule_appears_in_the_doctor_and_in_the_filtered_overview(cells):
    doctor, overview = (output.data["text/plain"] for output in after(cells, RULE).outputs)
    assert "retention policy" in doctor and "--max-age" in doctor
    assert "retention policy" in overview


def test_running_the_cell_again_replaces_the_view_that_is_open(cells):
    assert text_of(later(cells, "open")).strip() == str({"orders.new": 5, "ordres.new": 2})
    assert text_of(later(cells, "cached")).strip() == str({"orders.new": 50, "ordres.new": 20})


def test_ipython_completes_added_names(cells):
    assert text_of(later(cells, "complete")).strip() == "['subjects'] ['backlog']"


def test_a_failure_names_the_cell_and_keeps_the_traceback(cells):
    (error,) = later(cells, "failure").outputs
    place = f"In[{later(cells, 'break').execution_count}], line 11"
    assert len(error.traceback) == 2 and place in error.traceback[0] and "nmae" in error.traceback[0]
    listed = {entry["name"]: entry for entry in json.loads(text_of(later(cells, "list")))}
    assert 'consumer["nmae"]' in listed["backlog"]["traceback"]
    assert not listed["subjects"]["error"] and not listed["retention"]["error"]
