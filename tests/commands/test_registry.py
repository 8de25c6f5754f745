"""The command tree checked against the nats CLI's interface, and the errors for unparsable commands."""

from __future__ import annotations

import importlib
import json
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path
from typing import Any

import click
import pytest

from natslab.commands import parse
from natslab.commands.catalogue import build_index, load_all
from natslab.commands.common import registry
from natslab.commands.common.command_index import INDEX_FILE
from natslab.commands.common.flags import parse_seconds
from natslab.commands.run import Command
from natslab.errors import CommandError, NatslabError
from tests.kit.refusals import assert_message, cases, raises
from tests.kit.waiting import wait_until
from tests.kit.wording import mentions

DATA = Path(__file__).parents[1] / "data"
SURFACE = json.loads((DATA / "commands.json").read_text(encoding="utf-8"))
DOCUMENTED = (DATA / "documented-commands.txt").read_text(encoding="utf-8").splitlines()

#: Deliberate differences from the CLI, with their reasons.
LEFT_OUT = {
    ("*", "env"),  # the notebook's lab is the target, whatever the kernel's environment says
    ("server list", "sort", "default"),  # by name: an order by round trip differs from run to run
    ("*", "connection-name", "default"),  # the CLI's name and version
    ("*", "no-no-context"),  # the flag is itself the negation
}
#: These commands omit fields that were not given, so the server's defaults apply.
UNSAID = ("stream add", "stream edit", "stream copy")

load_all()
VERBS = {" ".join(path): verb for path, verb in registry.NATS.walk()}
#: `cheat` is built into the CLI, but absent from its recorded interface. `apply` is natslab's own.
MINE = sorted({*VERBS} - {"cheat", "apply"})
GROUPS = sorted({path.rpartition(" ")[0] for path in MINE} - {""})


def options(verb: click.Command) -> dict[str, click.Option]:
    return {
        o.removeprefix("--"): p
        for p in verb.params
        if isinstance(p, click.Option)
        for o in p.opts
        if o.startswith("--")
    }


def assert_flag_matches(option: click.Option, flag: dict[str, Any], path: str) -> None:
    name = flag["name"]
    assert option.is_flag == bool(flag.get("boolean")), f"{path} --{name}"
    assert option.multiple == bool(flag.get("cumulative")), f"{path} --{name}"
    if "short" in flag:
        assert f"-{flag['short']}" in option.opts, f"{path} --{name}"
    if flag.get("boolean") and name != "no-context":
        assert f"--no-{name}" in option.secondary_opts, f"{path} --{name}"
    if "enum" in flag:
        assert isinstance(option.type, click.Choice)
        assert set(option.type.choices) == set(flag["enum"]), f"{path} --{name}"
    unsaid = path in UNSAID and not isinstance(option.default, (str, int))
    if "default" in flag and not {(path, name, "default"), ("*", name, "default")} & LEFT_OUT and not unsaid:
        want = flag["default"]
        if flag.get("boolean"):
            assert option.default == (want == "true"), f"{path} --{name}"
        elif option.multiple:
            assert list(option.default) == want, f"{path} --{name}"
        else:
            ctx = click.Context(click.Command("x"))
            convert = option.type.convert
            assert convert(option.default, option, ctx) == convert(want, option, ctx), f"{path} --{name}"


def test_every_cli_command_exists_or_has_a_reason() -> None:
    known = {name for names in registry.LEFT_OUT.values() for some in names for name in some}
    for path, said in SURFACE["commands"].items():
        if path in VERBS or said.get("group"):
            continue
        with pytest.raises(CommandError) as caught:
            parse(path)
        assert mentions(caught.value.what, f"nats {path.split()[0]}", caught.value.word), path
        assert caught.value.hint, path
        known -= {*path.split(), *said["aliases"]}
    # from an older CLI version
    assert known == {"restore"}, "these are there now, or never were"


@pytest.mark.parametrize("path", MINE)
def test_command_signature_matches_the_cli(path: str) -> None:
    said, verb = SURFACE["commands"][path], VERBS[path]
    assert list(verb.aliases) == said["aliases"]
    arguments = [p for p in verb.params if isinstance(p, click.Argument)]
    assert [a.name for a in arguments] == [a["name"].replace("-", "_") for a in said["args"]]
    for argument, want in zip(arguments, said["args"], strict=True):
        assert argument.required == bool(want["required"])
        assert (argument.nargs == -1) == bool(want.get("cumulative"))
        if "default" in want:
            assert str(argument.default) == want["default"]
    have = options(verb)
    for flag in said["flags"]:
        assert flag["name"] in have, f"{path} has no --{flag['name']}"
        assert_flag_matches(have[flag["name"]], flag, path)
    letters = [
        o for p in verb.params if isinstance(p, click.Option) for o in p.opts if not o.startswith("--")
    ]
    assert len(letters) == len(set(letters)), f"{path} uses a letter twice"


@pytest.mark.parametrize("group", GROUPS)
def test_group_aliases_match_the_cli(group: str) -> None:
    found: registry.Verb | registry.Group | None = registry.NATS
    for name in group.split():
        assert isinstance(found, registry.Group)
        found = found.find(name)
    assert isinstance(found, registry.Group)
    assert list(found.aliases) == SURFACE["commands"][group]["aliases"]


@pytest.mark.parametrize("flag", SURFACE["global_flags"], ids=lambda f: f["name"])
def test_global_flags_match_the_cli(flag: dict[str, Any]) -> None:
    for command in (registry.NATS, *VERBS.values()):
        have = options(command)
        assert flag["name"] in have, f"{command.name} has no --{flag['name']}"
        assert_flag_matches(have[flag["name"]], flag, command.name or "")


def refusal(line: str) -> str:
    """Return the error message with which the command is refused, or "" if it parses."""
    try:
        parse(line)
    except CommandError as e:
        return e.what
    return ""


def test_every_documented_command_parses() -> None:
    assert len(DOCUMENTED) > 400
    said = {line: refusal(line) for line in DOCUMENTED if line.strip() != "nats publish"}
    assert {line: what for line, what in said.items() if what} == {}


@pytest.mark.parametrize(
    "line",
    [
        "--server nats://x:1 pub a b --count 3 --timeout 2s",
        "pub a b --count 3 -s nats://x:1 --timeout 2s",
        "pub --timeout=2s --count=3 -snats://x:1 a b",
        "nats --timeout 9s --server nats://x:1 pub a b --timeout 2s --count 3",
        "%nats pub a b --count 3 -s nats://x:1 --timeout 2s   # a comment",
    ],
)
def test_global_flags_are_accepted_anywhere(line: str) -> None:
    command = parse(line)
    assert isinstance(command, Command)
    assert command.verb == "publish"
    assert command.values["count"] == 3
    assert command.values["subject"] == "a"
    assert command._parsed.common["timeout"] == 2.0
    assert command._parsed.common["server_url"] == "nats://x:1"


@pytest.mark.parametrize(
    ("line", "verb"),
    [
        ("pub a", "publish"),
        ("req a", "request"),
        ("sub a", "subscribe"),
        ("event", "events"),
        ("e", "events"),
        ("srv ls", "server list"),
        ("sys mapping a b", "server mappings"),
        ("a nfo", "account info"),
        ("natslab pause", "freeze"),
        ("natslab resume n1", "thaw"),
        ("natslab lame-duck", "ldm"),
    ],
)
def test_aliases_resolve_to_their_command(line: str, verb: str) -> None:
    command = parse(line)
    assert isinstance(command, Command)
    assert command.verb == verb


@cases(
    "line, facts",
    [
        ("publsh a b", "publsh", "publish"),
        ("strem ls", "strem", "stream"),
        ("contxt ls", "contxt", "context"),
        ("js strem ls", "strem", "js", "stream"),
        ("js pub a b", "pub", "js", "%nats pub"),
        ("stream ad X", "ad", "add"),
        ("jobs", "jobs", "%natslab jobs"),
        ("natslab upp", "upp", "up"),
        ("natslab pub x", "pub", "%nats pub"),
        ("pub a b --cuont 3", "--cuont", "--count"),
        ("pub a b --frobnicate", "--frobnicate"),
        ("pub a -5", "-5"),
        ("pub", "%nats pub"),
        ("pub a b c", "c"),
        ("pub a {order_id: 7}", "7}"),
        ("pub a b --count", "--count"),
        ("pub a b --count ten", "--count", "ten"),
        ("pub a b --count 0", "--count", 0, 1),
        ("pub a b --sleep soon", "soon"),
        ("pub a b --send-on never", "--send-on"),
        ("pub a b | wc", "|"),
        ("pub a b > f", ">"),
        ("pub a b && pub c d", "&&"),
        ("pub a b --jetstream=yes", "--jetstream"),
        "pub 'a",
        ("sub a --wait 1x", "1x"),
        ("server list many", "many"),
        ("natslab kill n1 n2", "n2"),
        "rtt {=x}",
    ],
)
def test_parse_error_messages(line: str, facts, snapshot) -> None:
    with pytest.raises(CommandError) as caught:
        parse(line)
    assert_message(caught.value, snapshot, *facts)
    assert "\n" not in caught.value.what


@pytest.mark.parametrize("path", [*MINE, *GROUPS, ""])
def test_every_nats_command_has_help(path: str) -> None:
    texts = {repr(parse(line).run()) for line in (f"{path} --help", f"help {path}", f"{path} -h")}
    assert len(texts) == 1
    text = texts.pop()
    assert text.startswith(f"Usage: %nats {path}".rstrip())
    assert "Traceback" not in text
    assert all(len(line) <= 100 for line in text.splitlines())


@pytest.mark.parametrize("path", [" ".join(p) for p, _ in registry.NATSLAB.walk()])
def test_every_natslab_command_has_help(path: str) -> None:
    assert repr(parse(f"natslab {path} --help").run()).startswith(f"Usage: %natslab {path}")


@pytest.mark.parametrize("line", ["help", "--help", "", "server", "natslab", "natslab help"])
def test_group_help_lists_its_commands(line: str) -> None:
    shown = parse(line).run()
    assert "Commands:" in repr(shown)
    assert shown.exit_status == int(line == "server")  # a script that omits the subcommand must fail


@pytest.mark.parametrize(
    ("text", "want"),
    [
        ("100ms", 0.1),
        ("2s", 2.0),
        ("1m30s", 90.0),
        ("10", 10.0),
        ("1.5s", 1.5),
        ("1h", 3600.0),
        ("1d", 86400.0),
        ("250us", 0.00025),
        ("", None),
        ("s", None),
        ("5 s", 5.0),
        ("5 5s", None),
        ("-1s", None),
        ("1e3", None),
        ("9" * 30, None),
    ],
)
def test_duration_parsing(text: str, want: float | None) -> None:
    assert parse_seconds(text) == want


def test_unexpected_body_is_refused(snapshot) -> None:
    for line in ("sub x", "rtt", "server list", "natslab status", "trace x"):
        with raises(CommandError, snapshot):
            parse(line, "text")


def test_empty_body_is_refused(snapshot) -> None:
    with raises(CommandError, snapshot):
        parse("pub x", "")


def test_button_commands_do_not_evaluate_python() -> None:
    command = parse("pub '{=1+1}' x", python=False)
    assert isinstance(command, Command)
    assert command.values["subject"] == "{=1+1}"


def test_non_string_input_raises_natslab_error() -> None:
    for wrong in (None, 3, b"pub x"):
        with pytest.raises(NatslabError):
            parse(wrong)  # type: ignore[arg-type]


@cases(
    "line, facts",
    [
        ("js stream info O --ttl 3", "%js stream info --help"),
        ("js stream edit O --storage memory", "%js stream add --help"),
        ("js stream edit O --max-msg 3", "--max-msgs"),
        ("js stream nope", "%nats stream --help"),
        ("natslab close", "%natslab --help"),
        ("stream cluster nope", "%nats stream cluster --help"),
        ("pub o.a x -j", "-J"),
        ("natslab term O c 1 'bad order'", "--reason 'bad order'"),
        ("js kv put C k", "%%js kv put C k"),
    ],
)
def test_hints_suggest_a_close_alternative(line: str, facts, snapshot) -> None:
    with raises(CommandError, snapshot) as caught:
        parse(line).run()
    assert mentions(caught.value.hint, *facts)


def test_explain_uses_the_command_declaration(monkeypatch: pytest.MonkeyPatch, snapshot) -> None:
    monkeypatch.setattr(registry.NATS, "commands", dict(registry.NATS.commands))

    @registry.NATS.verb("greet", why="It says hello.", wire=lambda line: [f"PUB {line.values['who']} 5"])
    @click.argument("who")
    def greet(context: Any, who: str) -> None:
        """Greet somebody."""

    registry.NATS.verb("wave")(lambda context: None)
    registry.NATS.commands["wave"].help = "Wave to everybody."
    assert_message(repr(parse("greet sue --explain").run()), snapshot)
    assert repr(parse("wave --explain").run()) == "Wave to everybody."
    assert parse("wave --explain").run().json() == {"verb": "wave", "why": "Wave to everybody."}


@pytest.mark.slow
@pytest.mark.parametrize("line", ["auth operator ls", "service ls", "account report statistics"])
def test_new_process_loads_commands_from_packages(line: str) -> None:
    program = "import sys; from natslab.commands import parse; parse(sys.argv[1])"
    subprocess.run([sys.executable, "-c", program, line], check=True)


@pytest.mark.slow
def test_building_the_index_finds_the_commands_of_every_package() -> None:
    """In a new process, because earlier tests have imported the modules that the index lists."""
    code = "from natslab.commands.catalogue import build_index; print(build_index(), end='')"
    built = subprocess.check_output([sys.executable, "-c", code], text=True)
    assert built == INDEX_FILE.read_text(encoding="utf-8")


def test_the_command_index_is_up_to_date() -> None:
    assert INDEX_FILE.read_text() == build_index(), "Run: make docs"


@cases(
    "line, body, facts",
    [
        ("rtt 999999999999", None, "999999999999", "100,000"),
        ("js stream add S --max-msg-size 5GB", None, "--max-msg-size", "5GB", "2,147,483,647"),
        ("js kv add B --max-value-size 5GB", None, "--max-value-size", "5GB"),
        ("js consumer add S c --sample 101", None, "--sample", 101, 100),
        ("js stream S", "max_msg_size: 5GB", "max_msg_size", "5GB"),
        ("js kv B", "max_value_size: 5GB", "max_value_size", "5GB"),
        ("pub a b --atomic --count 999999999999", None, "999,999,999,999"),
    ],
)
def test_out_of_range_values_are_refused(line: str, body: str | None, facts, snapshot) -> None:
    with pytest.raises(CommandError) as caught:
        parse(line, body).run()
    assert_message(caught.value, snapshot, *facts)
    assert caught.value.hint


HALF_IMPORTED = """
from threading import Event
from natslab.commands.common.registry import Group

group, resume = Group("test"), Event()

@group.verb("early")
def early(context):
    return late

resume.wait()
late = 42
"""


@pytest.mark.slow
def test_command_is_not_run_while_another_thread_imports_its_module(tmp_path, monkeypatch):
    (tmp_path / "half_imported.py").write_text(HALF_IMPORTED)
    monkeypatch.syspath_prepend(tmp_path)
    with ThreadPoolExecutor() as pool:
        pool.submit(importlib.import_module, "half_imported")
        wait_until(lambda: hasattr(sys.modules["half_imported"], "early"))
        module = sys.modules["half_imported"]
        result = pool.submit(lambda: module.group.find("early").run(None))
        wait([result], timeout=0.2)
        module.resume.set()
    del sys.modules["half_imported"]
    assert result.result() == 42
