"""The playground's own signs on the timeline."""

from natslab.course.playground.score import LOSS_GAP
from natslab.tape.event import Mark
from tests.course.playground.test_score import Game


def test_only_a_setting_that_was_accepted_has_a_sign():
    game = Game(2)
    for text in ("natslab shop set --rate 3", "natslab kill packer-1", "natslab shop set --rate x"):
        game.feed(Mark(what="run", text=text))
    game.feed(Mark(what="run", text="natslab shop set --rate x", ok=False))
    game.feed(Mark(what="run", text="natslab shop edit packer-1 --time 6s"))
    game.feed(Mark(what="run", text="nats consumer edit ORDERS packers -f --wait 2s"))
    assert [sign.name for sign in game.score.signs] == ["rate 3", "packer-1 time 6s", "wait 2s"]


def test_a_run_of_losses_has_one_sign():
    game = Game(2)
    for number, gap in enumerate((0, 0.6, 0.6, 1.1), 1):
        game.t += gap * LOSS_GAP
        game.publish(number)
    assert [sign.name.split()[1] for sign in game.score.signs] == ["1", "4"]


def test_level_1_marks_no_loss_because_it_begins_with_them():
    game = Game(1)
    game.publish(1)
    assert game.counts == {"lost": 1} and not game.score.signs
