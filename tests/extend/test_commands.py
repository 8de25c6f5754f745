"""Added commands, in a lab and on an attached NATS."""

import json
import sys

import click
import pytest

import natslab
from natslab import extend
from natslab.commands import parse
from natslab.commands.completion import complete
from natslab.magics.editor import lines
from tests.extend.examples import COMMAND, SETUP, define

pytestmark = pytest.mark.lab(fresh=True)


def run(line):
    return parse(f"natslab {line}").run()


def test_help_completion_and_editor_know_the_command():
    define(COMMAND)
    assert "backlog" in run("--help").text() and "--over" in run("help backlog").text()
    assert [word for word, _ in complete("natslab", "backlog --ov")[0]] == ["--over"]
    assert lines.check("%natslab backlog --over 3") == []
    (error,) = lines.check("%natslab backlog --ovre 3")
    assert (error["from"], error["to"]) == (17, 23) and "--over" in error["hint"]
    assert lines.explain("%natslab backlog", 0, 11)["example"] == "%natslab backlog --over 100"
    with pytest.raises(natslab.CommandError, match="backlog"):
        run("backlgo")


def test_example_has_flags_json_and_a_trace(lab):
    for line in SETUP:
        lab.run(line)
    define(COMMAND)
    assert json.loads(repr(run("backlog --json"))) == [
        {"Stream": "ORDERS", "Consumer": "billing", "Pending": 5}
    ]
    assert "billing" not in run("backlog --over 5").text()
    assert "$JS.API.CONSUMER.LIST.ORDERS" in repr(run("backlog --trace"))


def test_attached_nats_is_changed_only_with_force(lab):
    @extend.command("drop")
    @click.argument("user")  # also the name of a common flag
    def drop(context, user):
        return context.run("stream rm", user)

    name = "it's{=1}"
    lab.run(f'stream add "{name}" --subjects a --defaults')
    with natslab.attach(lab.url):
        with pytest.raises(natslab.CommandError, match="external"):
            parse(f'natslab drop "{name}"', python=False).run()
        assert lab.run("stream ls --names").json() == [name]
        parse(f'natslab drop "{name}" -f', python=False).run()
    assert lab.run("stream ls --names").json() == []


def test_connection_flags_are_not_passed_to_another_server(lab):
    extend.command("own")(lambda context: context.run("stream ls"))
    extend.command("other")(lambda context: context.run(f"stream ls --server {lab.url}"))
    with pytest.raises(natslab.NatslabError, match=r"missing\.pem"):
        run(f"own --server {lab.url} --tlsca missing.pem")
    assert run("other --tlsca missing.pem").json() == []


@pytest.mark.parametrize(
    ("body", "cause"),
    [(lambda: 1 / 0, "ZeroDivisionError"), (lambda: sys.exit(0), "SystemExit"), (lambda: {1}, "set")],
)
def test_failure_names_the_command_and_its_origin(body, cause):
    extend.command("oops")(lambda context: body())
    with pytest.raises(natslab.NatslabError) as raised:
        run("oops")
    assert all(word in raised.value.message for word in ("oops", __name__, cause))
    assert cause in run("plugins").text().partition("Traceback")[2]
    extend.command("oops")(lambda context: "repaired")
    assert run("oops").text() == "repaired" and run("plugins").exit_status == 0


def test_bad_input_is_no_failure_of_the_plugin():
    @extend.command("half")
    @click.argument("number", callback=lambda context, param, text: 12 // int(text))
    def half(context, number):
        raise click.BadParameter("too odd") if number % 2 else natslab.CommandError("too even")

    for line, message in (("half 4", "too odd"), ("half 3", "too even")):
        with pytest.raises(natslab.CommandError, match=message):
            run(line)
    assert run("plugins").exit_status == 0
    assert lines.check("%natslab half 0") == []  # the callback's bug must not break the editor
    with pytest.raises(natslab.NatslabError, match="ZeroDivisionError"):
        run("half 0")
