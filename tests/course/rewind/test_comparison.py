"""The card of an edited run in a real kernel: its answer, its output and the facts of its picture."""

import pytest
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook

from natslab.course.lessons import editions
from tests.course.rewind.test_rewind import NAME, opened

pytestmark = pytest.mark.slow
CELLS = {
    "up": """%load_ext natslab
%natslab up
%js stream add J --subjects j --defaults
%js consumer add J c --pull --wait 1h --defaults
%nats pub j x --count 3 -J
%js consumer next J c --count 3 --hold
import natslab""",
    "ack": "%natslab ack J c 2",
    "picture": "%natslab picture acks J c",
    "bet": "%%natslab predict total\nWhat do two cost?",
    "price": "price = 35\ncount = 2\nprices = [price] * count\nprint('price:', price)",
    "measure": "total = sum(prices)\nassert price < 100",
    "answer": "%%natslab answer total {=total}\nThey cost {}.",
    "proof": "%%natslab proves A pair is sold.\nassert count == 2",
    "route": "%nats sub a --as ann\n%nats sub b --as bob --queue q\n%nats pub a x\n%nats pub b x",
    "routing": "%natslab picture routing",
    "unread": """%natslab instrument
import asyncio, nats
nc = await nats.connect(natslab.current().url)
sub = await nc.subscribe("u")
for _ in range(5):
    await nc.publish("u")
while sub.pending_msgs < 5:
    await asyncio.sleep(0.01)
await asyncio.sleep(0.06)  # from 50 ms on, it counts as a backlog
await nc.close()
natslab.current().settle()""",
    "load": "%natslab picture servers",
    "file": "%%writefile price.py\nPRICE = 1",
}


@pytest.fixture(scope="module")
def learner(tmp_path_factory):
    cells = [
        new_code_cell(source, id=f"70-{name}", metadata={"tags": ["check"] * (name == "measure")})
        for name, source in CELLS.items()
    ]
    copy = editions.learner_edition(new_notebook(cells=[new_markdown_cell("# Shop"), *cells]))
    copy["metadata"]["natslab"]["lesson"] = NAME
    with opened(tmp_path_factory.mktemp("lesson"), copy) as learner:
        learner.go(*CELLS)
        yield learner


def read_card(*replies):
    return [text for reply in replies for text in reply.texts if text.startswith("Your run")][-1]


def change_price(learner, old, new):
    return read_card(learner.run("price", old, new), learner.run("measure"), learner.run("answer"))


def test_the_answer_and_the_printed_value_are_compared(learner):
    card = change_price(learner, "35", "41")
    assert "82" in card.splitlines()[0] and "70" in card and "price: 41 (original: 35)" in card


def test_a_measurement_whose_assumption_fails_gives_no_answer(learner):
    assert "246" not in change_price(learner, "35", "123")


def test_the_answer_is_about_the_edited_run_and_a_false_proof_gives_no_verdict(learner):
    replies = (
        learner.run("price", "count = 2", "count = 3"),
        *map(learner.run, ("measure", "answer", "proof")),
    )
    card = read_card(*replies)
    assert "105" in card.splitlines()[0] and "A pair is sold" not in card


def test_an_empty_result_is_no_answer(learner):
    assert "They cost" not in change_price(learner, "print('price:', price)", "print(1); sum = lambda _: []")
    learner.own("del sum")


def test_an_added_step_is_compared_by_its_log_and_gets_no_answer(learner):
    card = change_price(learner, "35", "41\nimport logging; logging.warning('dear')")
    assert "dear" in card and "82" not in card


def test_a_random_value_is_marked(learner):
    assert "*" in change_price(learner, "price = 35", "import random; price = random.randint(40, 50)")


def test_a_printed_password_stays_out_of_the_card(learner):
    card = change_price(learner, ", price)", ", 'nats://ann:sesame@shop')")
    assert "@shop" in card and "sesame" not in card


def test_without_an_answer_the_headline_is_the_panes(learner):
    learner.go("price", "route", "routing")
    headline = learner.run("route", "pub b", "pub a").your_run["headline"]
    pane = learner.front_end.call("print(natslab.current().view('routing').player.headline(None))")
    assert "ann" in headline and headline == "".join(pane.texts).strip()


def test_a_sentence_of_the_pane_that_the_run_has_not_changed_is_left_out(learner):
    reply = learner.run("ack", "%natslab ack J c 2", "%nats pub other x")
    del learner.front_end.sources["70-ack"]
    assert "other" in reply.your_run["headline"]


def test_an_earlier_cells_event_is_no_headline_although_the_panes_note_has_changed(learner):
    page = learner.front_end.sources
    again = "%natslab nak J c 1 --delay 1ms\n%js consumer next J c --hold\nimport natslab"
    learner.run("up", "import natslab", again)
    card = read_card(learner.run("ack", "ack J c 2", "nak J c 2"))
    del page["70-up"], page["70-ack"]
    assert "message 2" in card.splitlines()[0] and "1ms" not in card


def test_an_earlier_cells_event_is_no_headline_when_the_pane_returns_to_it(learner):
    page = learner.front_end.sources
    learner.run("up", "import natslab", "%natslab term J c 1\n%natslab freeze n1\nimport natslab")
    card = read_card(learner.run("ack", "ack J c 2", "thaw n1"))
    del page["70-up"], page["70-ack"]
    assert "n1" in card.splitlines()[0] and "terminated" not in card.splitlines()[0]


def test_the_deliveries_of_a_second_consumer_are_counted(learner):
    read_twice = """for name in "de":
    %js consumer add J {=name} --pull --defaults
    %js consumer next J {=name} --count 3 --as app"""
    counts = learner.run("ack", "%natslab ack J c 2", read_twice).your_run["counts"]
    del learner.front_end.sources["70-ack"]
    assert counts["deliveries"][1] == counts["acks"][1] == "6"


def test_a_cell_that_writes_a_file_has_no_card(learner):
    reply = learner.run("file", "1", "2")
    del learner.front_end.sources["70-file"]
    assert "70-file" in reply.edited_cells and not any("Your run" in text for text in reply.texts)


def test_a_timeout_names_the_client_that_has_not_reconnected(learner):
    wait = """await nats.connect(natslab.current().url, name="shop", allow_reconnect=False)
%natslab kill n1
%natslab restart n1
await asyncio.sleep(0.2)
await asyncio.wait_for(asyncio.Event().wait(), 0.1)
nc ="""
    reply = learner.run("unread", "nc =", wait)
    del learner.front_end.sources["70-unread"]
    assert "shop" in reply.error and "shop" in reply.your_run["headline"]


def test_what_only_a_poll_finds_is_not_compared(learner):
    learner.go("route", "unread", "load")
    reply = learner.run("unread", "0.06", "0.07")
    assert "picture" not in read_card(reply) and "load" not in read_card(reply)
    assert not any("unhandled" in label for label in reply.your_run["counts"])


def test_the_figure_of_the_picture_is_compared_and_equal_ones_are_left_out(learner):
    reply = learner.run("ack", "2", "1")
    del learner.front_end.sources["70-ack"]
    card = read_card(reply)
    assert "ack floor of c: sequence 1 (original: sequence 0)" in card
    assert (
        "pending count" not in card and "acks:" not in card and reply.your_run["counts"]["acks"] == ["1", "1"]
    )
