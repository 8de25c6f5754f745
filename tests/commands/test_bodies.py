"""A cell body is never ignored, and below a bare JetStream group it describes what should exist."""

import pytest

import natslab
from natslab.commands import parse
from natslab.commands.catalogue import load_all
from natslab.commands.common.registry import ROOTS, Group
from natslab.errors import CommandError, NatslabError
from tests.kit.wording import mentions

HANDLER = "def handle(msg): return 'zebra'"
#: For each command that takes a body: its arguments, a body with "zebra", and a command that then shows that.
#: Without one, the command's own result or error does.
USES = {
    "nats publish": ("s -J", "zebra", "stream get S --last-for s"),
    "nats request": ("echo", "zebra", None),
    "nats reply": ("zoo", HANDLER, "request zoo ''"),
    "nats service serve": ("zoo", HANDLER, "service request zoo echo ''"),
    "nats service request": ("mirror echo", "zebra", None),
    "nats apply": ("", "apiVersion: jetstream.nats.io/v1beta2\nkind: Stream\nspec: {name: zebra}", None),
    "nats stream add": ("ADDED", "description: zebra", "stream info ADDED"),
    "nats stream edit": ("S", "description: zebra", "stream info S"),
    "nats consumer add": ("S added", "description: zebra", "consumer info S added"),
    "nats consumer edit": ("S c", "description: zebra", "consumer info S c"),
    "nats kv add": ("ADDED", "description: zebra", "kv info ADDED"),
    "nats kv edit": ("K", "description: zebra", "kv info K"),
    "nats kv put": ("K put", "zebra", "kv get K put"),
    "nats kv create": ("K created", "zebra", "kv get K created"),
    "nats object add": ("ADDED", "description: zebra", "object info ADDED"),
    "nats object edit": ("O", "description: zebra", "object info O"),
    "nats object put": ("O --name a", "zebra", "object get O a"),
    "natslab reload": ("n1", "zebra: 1", None),
    "natslab conf": ("", "zebra: 1", None),
    "natslab audit": ("", "authorization {user: zebra, password: a}", None),
    "natslab explain": ("", "nats: maximum payload exceeded", None),
    "natslab snippet": ("", "import zebra", "natslab log snippet"),
    "natslab program add": ("p", "raise SystemExit('zebra')", None),
    "natslab explore": ("-- true", "import zebra", None),
    "natslab predict": ("q", "Is it a zebra?\n- yes\n- no", None),
    "natslab answer": ("asked yes", "It is a zebra.", None),
    "natslab check": ("t", "assert False, 'zebra'", None),
}
#: IPython runs their bodies, as tests/magics shows.
RUN_BY_THE_SHELL = {"natslab proves", "natslab needs"}


def list_commands(group, path):
    yield path, group
    for name, command in group.commands.items():
        if isinstance(command, Group):
            yield from list_commands(command, f"{path} {name}")
        else:
            yield f"{path} {name}", command


def test_every_command_takes_a_body_or_refuses_it():
    load_all()
    taking, refusals = set(), {}
    for path, command in (each for name, root in ROOTS.items() for each in list_commands(root, name)):
        line = path if isinstance(command, Group) else command.example[command.example.index("%") :]
        try:
            parsed = parse(line, "zebra", python=False)
        except CommandError as error:
            refusals[line] = error
        else:
            taking.add(f"{parsed._path.split()[0].replace('js', 'nats')} {parsed.verb}")
    assert [line for line, error in refusals.items() if not mentions(error, "body")] == []
    assert taking == USES.keys() | RUN_BY_THE_SHELL


@pytest.mark.slow
@pytest.mark.lab(fresh=True)
def test_every_command_that_takes_a_body_uses_it(lab, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for line in ["stream add S --subjects s --defaults", "consumer add S c --pull --defaults", "kv add K"]:
        lab.run(line)
    for line in ["object add O", "reply echo --echo", "service serve mirror"]:
        lab.run(line)
    lab.run("natslab predict asked", "Is it?\n- yes\n- no")
    unused = {}
    for path, (arguments, body, probe) in USES.items():
        try:
            shown = lab.run(f"{path} {arguments}", body)
            shown = lab.run(probe) if probe else shown
        except NatslabError as error:
            shown = error
        files = [file.read_text() for file in tmp_path.glob("a")]
        sign = "max_payload" if path == "natslab explain" else "zebra"  # it quotes nothing
        if sign not in f"{shown}{files if path.endswith('object put') else ''}":
            unused[path] = str(shown)
    assert not unused, unused


def test_help_says_that_it_left_the_body_out():
    assert mentions(parse("js stream --help", "name: A").run().notes, "body")
    assert not parse("js stream --help").run().notes


def test_a_flags_value_is_not_taken_for_a_command():
    assert parse("js stream --discard new", "name: A").verb == "stream add"


def test_a_described_stream_is_created_and_then_made_to_match(lab):
    created = lab.run("js stream --storage memory", "name: ORDERS\nsubjects: [orders.>]\nmax_msgs: 5")
    assert "\n" not in repr(created) and created.config.storage == "memory"
    changed = lab.run("js stream --storage memory", "name: ORDERS\nsubjects: [orders.>]")
    assert changed.diff == {"max_msgs": (5, -1)}
    assert mentions(lab.run("js stream NAMED", "subjects: [named]"), "named")  # as it was released
    for name in "ORDERS", "NAMED":
        lab.run(f"stream rm {name} -f")


def test_a_described_consumer_finds_its_stream(lab, tmp_path):
    for name in "A", "B":
        lab.run(f"stream add {name} --subjects {name} --defaults")
    lab.run("js consumer", "stream: B\nname: c\nmax_deliver: 3")
    assert lab.run("js consumer B", "durable_name: c\nmax_deliver: 4").diff == {"max_deliver": (3, 4)}
    exported = repr(lab.run("consumer info B c --json"))
    assert lab.run("js consumer", exported).diff == {}
    assert lab.run("js consumer A", exported).stream_name == "A"
    (file := tmp_path / "c.json").write_text('{"stream_name": "B", "name": "c", "max_deliver": 5}', "utf-8")
    assert lab.run(f"consumer add --config '{file}'").diff == {"max_deliver": (4, 5)}
    assert lab.run(f"consumer edit A c --config '{file}' -f").diff == {"max_deliver": (4, 5)}
    for line, body in ("js consumer A", "stream: B\nname: d"), ("js consumer", "name: d"):
        with pytest.raises(CommandError, match=r"(?s)\bA\b.*\bB\b"):
            lab.run(line, body)
    for name in "A", "B":
        lab.run(f"stream rm {name} -f")


@pytest.mark.parametrize("group", ["kv", "object"])
def test_a_described_bucket_is_created_and_then_made_to_match(lab, group):
    lab.run(f"js {group}", "name: FILES\nttl: 1h")
    assert lab.run(f"js {group}", "bucket: FILES\nttl: 1h").diff == {}
    assert lab.run(f"js {group}", "name: FILES").diff == {"ttl": (3600 * 10**9, 0)}
    for line, body in (f"js {group} OTHER", "name: FILES"), (f"js {group}", "ttl: 1h"):
        with pytest.raises(CommandError, match="name"):
            lab.run(line, body)
    lab.run(f"{group} del FILES -f")


def test_a_description_removes_values_only_with_force(lab):
    lab.run("js kv --history 4 K", "ttl: 1h")
    lab.run("stream edit KV_K --max-msgs 100 -f")
    assert lab.run("js kv K", "history: 5").diff.keys() == {"history", "ttl"}
    assert lab.run("stream info KV_K").config.max_msgs == 100  # no setting of a bucket
    for value in "ab":
        lab.run(f"kv put K k {value}")
    with pytest.raises(CommandError, match="-f"):
        lab.run("js kv", "name: K")
    assert lab.run("kv info K").values == 2
    lab.run("js kv -f", "name: K")
    assert lab.run("kv info K").values == 1
    lab.run("kv del K -f")


@pytest.mark.slow
def test_on_an_attached_system_force_does_not_also_remove_values():
    with natslab.Lab.start() as other:
        for line in "kv add K --history 4", "kv put K k a", "kv put K k b":
            other.run(line)
        attached = natslab.attach(other.url)
        try:
            with pytest.raises(CommandError, match="kv edit K"):
                parse("js kv K -f", "description: x").run()
            assert parse("js kv K -f", "description: x\nhistory: 4").run().diff.keys() == {"description"}
        finally:
            attached.detach()
        assert other.run("kv info K").values == 2
