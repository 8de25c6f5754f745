"""The replays of faults, logins, alerts and maintenance, from events that are fed to a tape."""

import asyncio

import msgspec
import pytest

from natslab._util.user_secrets import Secrets
from natslab.operations.metrics.scraping.rules import RULES
from natslab.playback.player import Player
from natslab.playback.steps import MAX_STEPS, _condense, find_steps
from natslab.servers.programs.output import Output
from natslab.tape.event import Conn, Leader, Link, Mark, Pub, Server, Snap, Sub
from natslab.tape.observations.faults import SEVERED
from natslab.tape.overview import Evidence, Finding, Node, Overview
from natslab.tape.tape import Tape
from natslab.views.alerts.summary import MEASURES
from tests.kit.systems import posix_only
from tests.kit.wording import mentions

SERVERS = ("n1", "n2", "n3")


def snap(what, **data):
    return Snap(what=what, place="n1", data=msgspec.to_builtins(data))


def replay(view, *events):
    """Return the headline and the note of each step after the opening, and then of the result."""
    tape, (name, *filters) = Tape(), view.split()
    for i, event in enumerate([*(Server(name=each, state="up") for each in SERVERS), *events]):
        event.t = 1 + i / 100
        tape.append(event)
    player = Player(tape, name, tuple(filters))
    positions = [*(step.n for step in find_steps(player, tape.head)[1:]), tape.head]
    scenes = [player.scene(n, detail=False) for n in positions]
    tape.close()
    return [["".join(text for text, _ in runs) for runs in (s.sentence, s.note)] for s in scenes]


def has_steps(captions, *facts):
    """Return whether there is a caption for each tuple of facts, in this order."""
    rest = iter(captions)
    return all(any(mentions(" ".join(caption), *each) for caption in rest) for each in facts)


def login(user, account, answer="", **fields):
    return snap("login", id=user, user=user, account=account, method="JWT", answer=answer, **fields)


def test_trust_names_the_operator_and_each_revoked_user_once():
    def trust(**revoked):
        accounts = [{"id": "A1", "name": "SHOP", "revoked": revoked}]
        return snap("trust", server="n1", operator={"id": "O1", "name": "acme"}, accounts=accounts)

    *captions, _ = replay("trust SHOP", trust(), trust(U1="web"), trust(U1="web", U2="till"))
    assert len(captions) == 3 and has_steps(captions, ("acme",), ("SHOP", "web"), ("SHOP", "till"))


def test_events_include_a_drain_without_pending_messages():
    captions = replay("events web", Conn(client="web"), snap("drain", client="web", pending_msgs=0))
    assert has_steps(captions, ("web", "drain"))


def test_a_command_that_fails_in_an_outage_is_a_step():
    failure = Mark(what="run", text="nats stream restore backup", ok=False)
    assert has_steps(replay("topology", Server(name="n2", state="down"), failure), ("restore", "n2"))
    assert not has_steps(replay("topology", failure), ("restore",))


def test_trust_shows_refusal_push_and_login_of_its_account():
    captions = replay(
        "trust SHOP",
        login("till", "SHOP", "Violation", fault={"label": "x", "why": "unheard-of", "fix": ""}),
        Mark(what="run", text="nats auth account push SHOP -q"),
        login("eve", "OTHER"),
        login("till", "SHOP"),
    )
    assert has_steps(captions, ("till", "unheard-of"), ("pushed", "SHOP"), ("till", "SHOP"))
    assert not has_steps(captions, ("eve",))


def test_accounts_shows_an_import_once_and_its_removal():
    def accounts(*imports):
        shop = {"exports": [["service", "tax"]], "imports": []}
        return snap("accounts", SHOP=shop, BANK={"exports": [], "imports": list(imports)})

    vat = ["service", "SHOP", "tax", "vat"]
    captions = replay("accounts", accounts(), accounts(vat), accounts(vat), accounts())
    added, removed = (headline for headline, _ in captions if "vat" in headline)
    assert added != removed


def test_events_of_a_client_include_the_freeze_and_the_reasons():
    captions = replay(
        "events probe",
        Conn(client="probe", place="n2"),
        Server(name="n2", state="frozen"),
        Conn(client="probe", place="n2", state="lost", why="stale connection"),
        Conn(client="probe", place="n3"),
        Conn(client="probe", place="n3", state="closed", why="Protocol Violation"),
    )
    assert has_steps(captions, ("n2", "frozen"), ("probe", "stale"), ("n3",), ("Protocol Violation",))


def test_a_server_dies_before_its_clients_notice_and_one_stays_away():
    captions = replay(
        "sequence",
        Conn(client="billing", place="n1", state="lost"),
        Pub(id="c/1/1", client="shop", subject="a"),
        Server(name="n1", state="down", why="killed"),
        Server(name="n1", state="up"),
    )
    assert "killed" in next(caption for caption in captions if "billing" in str(caption))[0]
    assert "billing" in captions[-1][0]


def test_a_kill_is_a_headline_in_a_crowded_replay():
    events = []
    for i in range(5):
        events += [
            Sub(client="a", sid=i, subject=f"s{i}"),
            Conn(client="w" * (9 - i), state="closed", why=SEVERED),
        ]
    assert not any("killed" in note for _, note in replay("topology", *events))


def test_a_crash_names_its_error():
    crash = snap("program", client="billing", state="exited", code=1, error="KeyError")
    assert has_steps(replay("sequence", crash), ("billing", "KeyError"), ("billing", "KeyError"))


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("KeyError: 'a'\n  raise X\njson.decoder.JSONDecodeError: hunter2\n", "JSONDecodeError"),
        ("TypeError [ERR_X]: hunter2\n    at main (a.js:1)\n", "TypeError"),
        ("panic: hunter2\n", "panic"),
        ("error: cannot log in with hunter2\n", ""),
    ],
)
@posix_only
def test_only_the_type_of_the_latest_error_leaves_the_output(tmp_path, text, expected):
    async def find():
        output = Output(tmp_path / "pipe", Secrets())
        output.path.write_text("OSError: of the previous process\n")
        output.mark_start()
        output.path.write_text(text)
        output.close()
        return output.find_error_type()

    assert asyncio.run(find()) == expected


def test_a_rolling_restart_shows_every_server():
    events = [snap("group", group="S", type="stream", stream="ORDERS", peers=SERVERS, by="monitoring")]
    for term, name in enumerate(SERVERS, 1):
        events += [
            Server(name=name, state="lame duck"),
            Leader(group="S", leader=SERVERS[term % 3], term=term),
            Server(name=name, state="down", why="lame duck"),
            Server(name=name, state="up"),
        ]
    headlines = [caption[:1] for caption in replay("raft ORDERS", *events)]
    assert has_steps(headlines, *(facts for name in SERVERS for facts in ((name, "lame"), (name, "up"))))


def test_an_alert_has_its_value_and_those_of_the_other_chosen_rules():
    readings = [["acks-stalled", 0, "", 1, 17, ["billing"]], ["unprocessed", 100, "", 1, 23, []]]
    captions = replay("alerts acks-stalled unprocessed", snap("alerts", speed=1, readings=readings))
    assert mentions(captions[-1][1], "17", "23")
    assert MEASURES.keys() == {rule.name for rule in RULES}


def test_overview_names_the_cause_and_what_has_ended():
    finding = Finding("full", "EXPORTS", "stream", "It overflows.", "nats stream ls", Evidence("1", "x"))
    reports = (msgspec.to_builtins(Overview([Node("n1")], findings)) for findings in ([finding], []))
    captions = replay("overview", *(snap("overview", **report) for report in reports))
    assert has_steps(captions, ("overflows",), ("EXPORTS",))


def test_a_login_names_the_callout_only_if_it_was_asked():
    ann, ben, _ = replay("trust", login("ann", "A", callout="granted"), login("ben", "A"))
    assert "callout" in ann[1] and "callout" not in ben[1]


def test_a_server_starts_once_and_before_its_link_connects():
    starting, up = (Server(name="n4", state=state, cluster="C") for state in ("starting", "up"))
    *_, started, linked, _ = replay("topology", starting, Link(a="n1", b="n4", connected=True), up)
    assert mentions(started[0], "n4", "C") and "n1–n4" in linked[0]


@pytest.mark.parametrize("view", ["latency", "servers"])
def test_charts_have_faults_as_steps(view):
    assert has_steps(replay(view, Link(a="n1", b="n2", state="delayed", delay=0.025))[:-1], ("n1", "n2", 25))


def test_a_failed_run_ends_with_its_verdict():
    verdict = snap("comparison", name="", steps=[], verdict="order 7 was\ncharged twice")
    *_, last, _ = replay("sequence shop", Pub(id="1", client="shop", subject="a"), verdict)
    assert "was charged twice" in last[0]


def test_a_long_replay_begins_at_its_faults_and_keeps_its_end():
    tape, words = Tape(), ["setup", "n2 is frozen", "n3 is frozen", *"abcdefgh"]
    for each in words:
        tape.append(Server(name=each[:2], state="frozen") if "frozen" in each else Mark(what="run"))
    _, runs = _condense(tape, [(each, range(n, n + 1)) for n, each in enumerate(words, 1)])
    assert [each for each, _ in runs] == [*words[1:MAX_STEPS], "h"]
    tape.close()
