"""Only text that natslab has produced is masked."""

from xml.etree import ElementTree

import nbformat
import pytest
from nbformat.v4 import new_code_cell, new_notebook, new_output

from natslab._util.varying import mark_varying
from natslab.course.authoring.masks import open_masks

SVG = '<svg class="natslab" data-view="raft"><svg></svg>{}</svg>'
TABLE = '<table class="natslab" data-view="raft">{}</table>'


@pytest.fixture
def passes(monkeypatch):
    def compare(fresh, stored, mime="stdout", **cell):
        outputs = (
            [
                new_output("stream", text=text)
                if mime == "stdout"
                else new_output("display_data", {mime: text})
            ]
            for text in (fresh, stored)
        )
        new, old = masks.mask_outputs(new_code_cell(**cell), *outputs)
        return new == old

    with open_masks() as masks:
        monkeypatch.setenv(*masks.environment.popitem())
        yield compare


@pytest.mark.parametrize("mime", ["stdout", "text/plain"])
@pytest.mark.parametrize(
    ("kind", "fresh", "stored"),
    [
        ("view", "[queue] 3 messages\n\nw1  3", "[queue] 4 messages\n\nw1  2\nw2  2"),
        ("elected server", "n2, the leader of X, is down.", "n1, the leader of X, is down."),
        ("measured", "measured: 3", "measured: 4"),
        ("exploration", "All held.", "All held.\nMargin of a: 1\nMargin of b: 2"),
        ("close reason", "shop  Read Error", "shop  Client Closed"),
        ("close reason", "shop  Client Closed", "shop  Read Error"),
    ],
)
def test_text_is_masked_only_if_natslab_produced_it(passes, kind, fresh, stored, mime):
    mark_varying(kind, "[queue] other text")
    assert not passes(fresh, stored, mime)
    mark_varying(kind, fresh)
    assert passes(fresh, stored, mime)
    assert passes(f"a\n{fresh}\nb\n{fresh}\n", f"a\n{stored}\nb\n{stored}\n", mime)
    assert not passes(f"{fresh}\nmeasured: 0\n", f"{stored}\nmeasured: 20\n", mime)
    assert not passes(f"0\n{fresh}", f"20\n{stored}", mime)


def test_tagged_cell_may_print_measurements(passes):
    cell = {"metadata": {"tags": ["measured"]}}
    assert passes("measured: 3\nok", "measured: 4\nok", **cell)
    assert not passes("measured: 3\nok", "measured: 4\nlost", **cell)


@pytest.mark.parametrize("saved", [{}, {"text/plain": "[kv] the live view, later:\n2", "image/svg+xml": SVG}])
def test_live_view_equals_a_released_and_a_saved_one(saved, monkeypatch):
    released = {"application/vnd.natslab.view+json": {}, "text/plain": "[kv] the live view"}
    with open_masks() as masks:
        monkeypatch.setenv(*next(iter(masks.environment.items())))
        fresh = released | {"text/plain": mark_varying("view", "[kv] the live view, now:\n1\n\nkey")}
        outputs = ([new_output("display_data", data)] for data in (fresh, released | saved))
        new, old = masks.mask_outputs(new_code_cell(), *outputs)
    assert new == old


@pytest.mark.parametrize("markup", [SVG, TABLE])
def test_html_between_two_views_is_compared(passes, markup):
    page = markup + "<p>{}</p>" + markup
    assert passes(page.format(1, "same", 2), page.format(3, "same", 4), "text/html")
    assert not passes(page.format(1, "new", 2), page.format(1, "old", 2), "text/html")


@pytest.mark.parametrize("is_windows", [False, True])
def test_only_on_windows_a_path_may_have_other_separators(passes, monkeypatch, is_windows):
    monkeypatch.setattr("natslab._system.paths._IS_WINDOWS", is_windows)
    assert passes("a\\b", "a/b") == is_windows
    assert not passes("a\\c", "a/b")


def test_note_about_this_system_is_not_compared(passes):
    assert not passes("held\nNote: other", "held")
    mark_varying("system note", "other")
    assert passes("held\nNote: other", "held") and not passes("failed\nNote: other", "held")


@pytest.mark.slow
def test_skipped_proof_is_neither_ticked_nor_passed(typed, tmp_path):
    proof = "%%natslab proves It holds.\nraise unittest.SkipTest('Not here.')\nassert False"
    ticked = [new_output("stream", text="✓ It holds.\n")]
    cells = [
        new_code_cell("%load_ext natslab\nimport unittest", execution_count=1),
        new_code_cell(proof, outputs=ticked, execution_count=2),
    ]
    nbformat.write(new_notebook(cells=cells), tmp_path / "a.ipynb")
    typed("natslab test a.ipynb --junit result.xml")
    (skipped,) = ElementTree.parse(tmp_path / "result.xml").iter("skipped")
    assert skipped.get("message").endswith("It holds. Not here.") and "✓" not in skipped.get("message")


def test_a_grade_is_compared_by_its_plain_text():
    def display(sign, verdict):
        line = f"Stage 1 of 6 (deliver) {verdict}."
        bundle = {"text/plain": f"[x] {line}", "text/html": f'<pre style="margin:0">{sign} {line}</pre>'}
        return [new_output("display_data", bundle)]

    with open_masks() as masks:
        new, old = masks.mask_outputs(new_code_cell(), display("✓", "passed"), display("[x]", "passed"))
        assert new == old
        new, old = masks.mask_outputs(new_code_cell(), display("✓", "passed"), display("✓", "failed"))
        assert new != old
