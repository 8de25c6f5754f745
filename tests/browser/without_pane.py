"""Checks of a lesson's pictures that every front end without the live pane must pass."""

from urllib.parse import unquote

from playwright.sync_api import expect

from natslab.course.lessons.editions import learner_edition
from tests.kit.waiting import wait_until

NAME = "00-no-pane.ipynb"  # lesson 00 gets no cell for review questions
TRACE = "s trace"  # only the detailed level of the routing view has it
MARKUP = """outputs => outputs.map(output => {
  const src = output.src ?? output.querySelector('img')?.src ?? '';
  return src.includes(';base64,') ? atob(src.split(',')[1]) : src || output.textContent;
})"""
CELLS = [
    "%load_ext natslab\n%natslab up\ninbox = %nats sub 'orders.>' --as billing",
    "%%natslab predict copies\nHow many copies?\n- 1\n- 5",
    "%nats pub orders.first hello\n%nats pub orders.second hello\ninbox.wait(count=2)",
    "%natslab picture routing",
    "%%natslab answer copies 5\nIt was {}.",
    "%nats pub orders.third hello",
    "%natslab picture routing",
    "%%writefile saved.txt\ncontent",
    "%natslab view routing",
]
METADATA = {6: {"tags": ["more-detail"]}, 7: {"natslab": {"label": "Save a file"}}}


def build_lesson():
    """Return a learner's copy of a lesson with CELLS."""
    cells = [
        {"cell_type": "code", "id": f"00-{i}", "source": source, "metadata": METADATA.get(i, {})}
        for i, source in enumerate(CELLS)
    ]
    metadata = {
        "kernelspec": {"name": "python3", "display_name": "Python 3", "language": "python"},
        "natslab": {"lesson": NAME},
    }
    return learner_edition({"cells": cells, "metadata": metadata, "nbformat": 4, "nbformat_minor": 5})


def check_pictures(run, cell, folder):
    """Go through the lesson; `run` starts the cell with an index, and `cell` returns its locator."""

    def expect_level(index, *, is_detailed):
        def has_level():
            images = cell(index).locator("img[src^='data:image/svg'], .output_svg")
            return [TRACE in unquote(html) for html in images.evaluate_all(MARKUP)] == [is_detailed]

        wait_until(has_level)

    def button(index, name):
        return cell(index).get_by_role("button", name=name)

    for index in range(len(CELLS)):
        run(index)
    present = cell(8).locator(".nl")
    expect(present).to_have_attribute("data-mode", "live")
    assert (folder / "saved.txt").read_text(encoding="utf-8").strip() == "content"
    expect(cell(4).locator(".nl-card")).to_contain_text("5")
    expect_level(3, is_detailed=False)
    expect_level(6, is_detailed=True)

    # The replay is that of its own picture, although more has happened since.
    button(3, "↻ Replay").click()
    replay = cell(3).locator(".nl-in-cell")
    sentence, steps = replay.locator("[data-key='sentence']"), replay.locator(".nl-steps li button")
    expect(button(3, "Next step")).to_be_in_viewport()
    expect(steps.nth(1).locator("..")).to_have_attribute("aria-current", "step")
    expect(sentence).not_to_contain_text("orders.second")
    steps.last.click()
    expect(sentence).to_contain_text("orders.second")
    expect(replay).not_to_contain_text(TRACE)

    button(6, "↻ Replay").click()
    expect(replay).to_have_count(0)
    expect(cell(6).locator(".nl-in-cell .nl-steps li").first).to_be_visible()
    expect(present).to_have_attribute("data-mode", "paused")
    run(7)
    expect(cell(6).locator(".nl-in-cell")).to_have_count(0)
    expect(present).to_have_attribute("data-mode", "live")

    # The learner's choice applies to this picture and to later ones.
    button(3, "More detail").click()
    expect_level(3, is_detailed=True)
    run(3)
    expect(button(3, "More detail")).to_have_attribute("aria-pressed", "true")
    expect_level(3, is_detailed=True)
    button(3, "More detail").click()
    expect_level(3, is_detailed=False)
