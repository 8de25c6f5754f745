"""A program's variables and imported passwords are masked in logs, tapes, reports and replay commands."""

import base64
import json
import random
import shlex
import string
from pathlib import Path
from urllib.parse import quote

import pytest

import natslab
from natslab import CommandError
from natslab._util.redaction import generate_password, redact, redact_display
from natslab._util.secret_detection import SecretValue, find_in_arguments
from natslab._util.user_secrets import Secrets
from natslab.cli import exploring
from natslab.commands.common import shell_words
from natslab.commands.lab.programs import parse_variables
from natslab.playback.view import View
from natslab.servers.programs.messages import Fault
from natslab.tape.event import Ack, End, Pub, Snap, Sub
from natslab.tape.tape import Tape
from natslab.tools.explorer import replay
from natslab.tools.explorer.replay import Replay, fill_in
from natslab.tools.explorer.schedules import format_schedule, parse_schedule
from tests.kit.sample_programs import command, source
from tests.testing.test_fixture import run_pytest


def test_password_of_any_shape_is_masked_however_it_is_printed():
    rng = random.Random(1)
    for _ in range(300):
        password = "p" + "".join(rng.choices(string.printable[:94] + "äé€", k=rng.randrange(20)))
        secrets = Secrets()
        secrets.add(password)
        for text in (password, json.dumps(password), repr(password), quote(password, "")):
            assert secrets.mask(f" {text} ").strip(" '\"") == "****", text


@pytest.mark.parametrize("password", ["hunter2", "p>?~ä/word", "x7Gq92kd-and-more"])
def test_password_is_masked_in_base64_wherever_it_begins(password):
    secrets, data = Secrets(), password.encode()
    secrets.add(password)
    for encode in (base64.b64encode, base64.urlsafe_b64encode):
        assert secrets.mask(encode(data).decode()) == "****"
        for user in (b"ann:", b"anna:", b"annie:"):
            masked = secrets.mask(encode(user + data + b"@host").decode())
            assert "****" in masked and len(masked) <= len(encode(user + b"@host")) + 8
    assert secrets.mask(data.hex()) == "****"


def test_generated_password_is_masked_in_base64_and_an_encoded_one_as_text():
    header = base64.b64encode(f"app:{generate_password()}".encode()).decode()
    assert len(redact(header)) < 20
    secrets = Secrets()
    secrets.add_variable("AUTH_TOKEN", base64.b64encode(b"ann:hunter2").decode())
    assert secrets.mask("ann has hunter2") == "ann has <$AUTH_TOKEN>"


@pytest.mark.parametrize(
    ("line", "passwords"),
    [
        ("./worker ann x7Gq92kd Tr0ub4dor!", "x7Gq92kd Tr0ub4dor!"),
        ("rabbitmqctl add_user ann lion", "lion"),
        ("htpasswd -c -b users ann lion", "lion"),
        ("redis-cli -h db AUTH lion", "lion"),
        ("nats kv put CONFIG db.password lion", "lion"),
        ("./worker OrdersV2 Worker2Eu orders.new 4222 ./Data2x/In --id x7Gq92kd", ""),
        (f"git checkout {'3fa9c' * 8}", ""),
    ],
)
def test_positional_password_is_found(line, passwords):
    assert [password for _, password in find_in_arguments(shlex.split(line))] == passwords.split()


def test_password_of_plain_words_is_masked_in_a_subject_unless_they_are_ordinary():
    tape = Tape()
    tape.secrets.add("swordfish", "hunter2", "lion", "orders", "messages")
    subjects = subscribe(tape, "to.swordfish", "hunter2.new", "a.lion", "a.million", "orders.messages")
    assert subjects[3:] == ["a.million", "orders.messages"] and len(set(subjects)) == 5
    assert not any(word in str(subjects[:3]) for word in ("swordfish", "hunter", "lion"))


def test_ordinary_text_stays_readable():
    secrets = Secrets()
    secrets.add("app", "orders", "")
    for name, value in {"ACK_WAIT": "1", "DEBUG": "true", "DB_PASSWORD": "42", "MODE": "MODE"}.items():
        secrets.add_variable(name, value)
    assert secrets.mask(secrets.mask("apple 1 true app 42 MODE")) == "apple 1 true **** <$DB_PASSWORD> MODE"
    assert secrets.mask_names("orders.new app") == "orders.new app"


@pytest.mark.parametrize(
    ("line", "passwords"),
    [
        ("--db-password a --token=b --bypass c --token-file d --pass --other", "a b"),
        (
            "postgres://u:p/w@rd@db/x redis://:a%21@h nats://tok@h ssh://git@h http://h:80/x",
            "p/w@rd a%21 a! tok",
        ),
        ("nats://u:a@h,nats://u:b@h 'user=u password=c' API_KEY=d", "a b c d"),
    ],
)
def test_passwords_are_found_in_arguments(line, passwords):
    assert [password for _, password in find_in_arguments(shlex.split(line))] == passwords.split()


def test_tape_masks_a_secret_at_the_cut_of_a_long_term():
    tape = Tape()
    tape.secrets.add("Marker7391")
    reason = "Marker7".rjust(256, ".")
    tape.append(Ack(stream="S", consumer="c", seq=1, verb="term", reason="why", wire=reason))
    tape.append(Snap(what="announced", data={"stream": "S", "terms": [[1, 1, reason]]}))
    ack, announced = tape.between(0, 2)
    assert "Marker" not in ack.wire and "Marker" not in announced.data["terms"][0][2]


def test_tape_masks_content_but_keeps_names():
    tape = Tape()
    tape.secrets.add("orders", "Marker7391")
    headers, data = [("Key", "orders"), ("Nats-Expected-Stream", "orders")], {"a": [{"Marker7391": 1}]}
    tape.append(
        Pub(id="", client="", subject="orders", payload=b"\xff orders Marke", size=999, headers=headers)
    )
    tape.append(Pub(id="", client="", subject="$JS.API.INFO", payload=b'{"name":"orders"}'))
    tape.append(End(of="request", id="", outcome="error", error="orders"))
    tape.append(Ack(stream="orders", consumer="", seq=1, verb="term", reason="orders", wire="+TERM orders"))
    tape.append(Snap(what="connz", data=data))
    tape.append(Snap(what="announced", data={"stream": "orders", "terms": [[1, 1, "orders"]]}))
    pub, api, end, ack, snap, announced = tape.between(0, 6)
    assert announced.data == {"stream": "orders", "terms": [[1, 1, "****"]]}
    assert (pub.subject, pub.payload, pub.headers) == (
        "orders",
        b"\xff **** ****",
        [("Key", "****"), headers[1]],
    )
    assert (api.payload, end.error, ack.stream, ack.wire) == (
        b'{"name":"orders"}',
        "****",
        "orders",
        "+TERM ****",
    )
    assert (snap.data, data) == ({"a": [{"****": 1}]}, {"a": [{"Marker7391": 1}]})


@pytest.mark.slow
@pytest.mark.parametrize("password", ["qz", "swordfish", "Mar/ker 7391"])
def test_imported_password_is_masked(tmp_path, password):
    conf = tmp_path / "n1.conf"
    conf.write_text(f'trace: true\naccounts {{ SHOP {{ users: [{{user: app, password: "{password}"}}] }} }}')
    with natslab.Lab.start(files=[conf]) as lab:
        body = 'print(p := os.environ["NATS_PASSWORD"]); await nc.publish("a", p.encode())'
        program = lab.program("worker", command(f"{body}; await nc.drain(); return"))
        program.wait()
        lab.settle()
        assert program.log() == "****\n"
        assert [e.payload for e in lab.tape.between(0, lab.tape.head) if isinstance(e, Pub)] == [b"****"]
        assert lab.server("n1").log(grep="****") and not lab.server("n1").log(grep=f'{password}"]')
        assert ":****@" in redact_display(lab.url) and redact_display(repr(lab.login["password"])) == "'****'"
    assert redact_display(repr(password)) == repr(password)


def test_configured_password_and_inherited_url_are_masked(nats_lab, monkeypatch):
    monkeypatch.setenv("DATABASE_URL", "postgres://shop:tiger@db/shop")
    nats_lab.configure("accounts { SHOP { users: [{user: till, password: lion}] } }")
    program = nats_lab.program("worker", "echo lion tiger bear", wait=False)
    program.wait()
    assert program.log() == "**** **** bear\n"


@pytest.mark.slow
def test_replay_works_without_showing_a_secret(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    Path("worker.py").write_text(
        source("""
        print(token := os.environ["SHOP_KEY"], sys.argv)
        open("starts", "a").write(token + sys.argv[1] + " ")
        async for _ in (await nc.subscribe("go")).messages:
            await nc.publish("to." + token + ".{=1/0}", token.encode(), headers={"Key": token})
        """)
    )
    Path("scenario.py").write_text(
        "FAULTS = ['kill']\n"
        "async def setup(nc, folder): pass\n"
        "async def workload(nc, folder): await nc.publish('go')\n"
        "async def invariant(nc, folder): assert len(s := (folder / 'starts').read_text().split()) == 1, s\n"
    )
    url, only = "postgres://u:Marker2@db", "kill after publish to.Marker7391.{=1/0} 1"
    words = ["scenario.py", "--env", "SHOP_KEY=Marker7391", "--only", only, "--", "python", "worker.py", url]
    assert exploring.main("explore", ["--out", "out", *words]) == 1
    printed = "".join(capsys.readouterr())
    kept = [Path("out/output.log").read_text(), str(natslab.open("out/run.tape").events)]
    assert all("Marker" not in text and "<$SHOP_KEY>" in text for text in (printed, *kept))

    again = ["--out", "out", *shlex.split(printed.partition("natslab explore ")[2].splitlines()[0])]
    assert exploring.main("explore", again) == 2
    assert "ARG2" in capsys.readouterr().err
    monkeypatch.setenv("SHOP_KEY", "Marker7391")
    monkeypatch.setenv("ARG2", url)
    assert exploring.main("explore", again) == 1


def test_replay_never_names_a_variable_that_has_another_value(monkeypatch):
    monkeypatch.setenv("DB", "production")
    options = ["--secret", "DB=test-database", "--env", "RETRIES=3"]
    first = Replay("x", options, ["w"])
    assert first.command == "x --secret 'DB=<$DB_2>' --env RETRIES=3 -- w" and "DB_2" in first.notes[0]
    monkeypatch.setenv("TEST_DB", "test-database")
    assert "'DB=<$TEST_DB>'" in Replay("x", options, ["w"]).command
    monkeypatch.setenv("DB", "db")
    last = Replay("x", ["--secret", "DB=db"], ["w"])
    assert (last.command, last.notes) == ("x --secret DB -- w", [])


def test_kernel_remembers_the_secrets_of_each_replay_and_evaluates_nothing(monkeypatch):
    monkeypatch.setattr(replay, "_kernel_values", {})
    argv = ["{=1/0}", "it's", "--token", "hush"]
    commands = {v: Replay("%x", ["--secret", f"SHOP_KEY={v}"], argv).command for v in ("first", "second")}
    monkeypatch.setenv("SHOP_KEY", "later")
    assert parse_variables(("SHOP_KEY",)) == {"SHOP_KEY": "later"}
    for value, text in commands.items():
        words = [shell_words.interpolate(word, {}) for word in shell_words.split(text)]
        assert value not in text and "hush" not in text
        assert (parse_variables((words[2],)), list(map(fill_in, words[4:]))) == ({"SHOP_KEY": value}, argv)


def test_schedule_with_any_subject_is_inert_text_that_reads_back():
    rng = random.Random(2)
    pieces = ["a", ".", "{=", "}", "\\", "u007b", "\x1b", "\xa0", "\u202e", "'", "$", "é", "1", ",", ";"]
    for _ in range(500):
        schedule = (Fault("drop", "publish", "".join(rng.choices(pieces, k=5)), 1),) * 2
        text = format_schedule(schedule)
        assert text.isprintable() and "{" not in text and parse_schedule(text) == schedule


@pytest.mark.parametrize(
    "words", ["--env =Marker1 -- true", "--env Marker1 -- true", "-- KEY=Marker1 true", "--env 'KEY=Marker1"]
)
def test_mistyped_variable_is_not_quoted(nats_lab, words):
    with pytest.raises(CommandError) as raised:
        nats_lab.run(f"natslab program add a {words}")
    assert "Marker" not in f"{raised.value} {nats_lab.tape.between(0, nats_lab.tape.head)}"


def test_recorded_command_has_no_secret(nats_lab):
    nats_lab.run(
        """natslab program add a --no-wait --secret A="x lion" --env=PW=lion -- true db://u:a/lion@h"""
    )
    events = str(nats_lab.tape.between(0, nats_lab.tape.head))
    assert "PW=****" in events and "lion" not in events


@pytest.mark.slow
def test_traceback_in_pytest_shows_no_variable(tmp_path):
    test = "def test(nats_lab): nats_lab.program('a', 'no-such-program', env={'KEY': 'Marker' + '7391'})"
    (tmp_path / "test_mine.py").write_text(test)
    output = run_pytest(tmp_path, "--tb=long", "--showlocals", "--junitxml=junit.xml")
    assert "1 failed" in output and "Marker7391" not in output + (tmp_path / "junit.xml").read_text()


@pytest.mark.parametrize("secret", ["lion", 'lion"\\7', "lion" + "7x" * 300, "lion7" + "€" * 200])
def test_message_that_a_report_quotes_is_masked(secret):
    tape = Tape()
    tape.secrets.add(secret)
    for body in (secret.encode(), json.dumps(secret).encode()):
        text = body[:256].decode(errors="replace")
        tape.append(Snap(what="fault", data={"payload": text, "headers": ["Key"]}))
        tape.append(Snap(what="reply ignored", data={"payload": text, "size": len(body)}))
        tape.append(Snap(what="frame", data={"text": f"PUB a 1\r\n{text}", "size": len(body) + 11}))
    tape.append(Snap(what="services", data={"instances": [{"endpoints": [{"last_error": secret}]}]}))
    assert tape.head == 7 and "lion" not in str(tape.between(0, 7))


def test_parts_of_a_variable_and_the_escapes_of_go_and_javascript_are_masked():
    secrets = Secrets()
    secrets.add_variable("A", '{"type": "account", "private_key": "li\\non"}')
    secrets.add_variable("B", SecretValue("a&b!"))
    secrets.add_variable("C", "db://ann:tiger@host/shop")
    assert secrets.mask("account li\non a\\u0026b! a%26b!") == "account **** <$B> <$B>"
    assert secrets.mask("at db://ann:tiger@ho", is_cut=True) == "at <$C>"


def test_token_of_plain_words_is_masked_in_subjects_and_arguments():
    secrets = Secrets()
    secrets.add_variable("API_TOKEN", "correct-horse")
    secrets.add_variable("SUBJECT", "orders.created")
    assert secrets.mask_names("orders.created.correct-horse") == "orders.created.<$API_TOKEN>"
    assert "lion" not in Replay("x", ["--env", "DB_PASSWORD=lion"], ["w", "-p", "lion"]).command


def subscribe(tape, *subjects):
    """Append a subscription for each subject, and return all subjects as the tape has them."""
    for subject in subjects:
        tape.append(Sub(client="a", sid=tape.head, subject=subject, state="open"))
    return [event.subject for event in tape.between(0, tape.head)]


def test_secrets_in_names_stay_distinct_and_keep_their_tokens():
    tape = Tape()
    tape.secrets.add("Marker7391", "Marker7392", "Marker.x7391y")
    subjects = subscribe(tape, "to.Marker7391", "to.Marker7392", "to.Marker.x7391y")
    assert len(set(subjects)) == 3 and "Marker" not in str(subjects)
    assert [subject.count(".") for subject in subjects] == [1, 1, 2]
    tape.secrets.add("Marker7390")
    assert subscribe(tape, "to.Marker7392")[-1] == subjects[1]
    for shown in tape, tape.part(0, tape.head):
        assert View(shown, "routing", ("to.Marker7392",)).player.filters == (subjects[1],)


def test_password_renames_nothing_that_the_tape_has_or_that_is_an_ordinary_name():
    tape = Tape()
    subscribe(tape, "shop_x7f3a9")
    names = ["shop_x7f3a9", "order-service", "E2E_ORDERS"]
    for password in (*names, "12345678"):
        tape.secrets.add_variable("DB_PASSWORD", password)
    names.append("$JS.ACK.A.b.1.1.1.1791234567800.0")
    assert subscribe(tape, *names)[1:] == names


def test_declared_and_inherited_secrets_are_masked_but_settings_are_not(nats_lab, monkeypatch):
    monkeypatch.setenv("CI_TOKEN", "Marker7391")
    flags = "--no-wait --env PORT=8000 --env DOOR=lion --secret DOOR --secret=GATE=tiger"
    nats_lab.run(f"natslab program add a {flags} -- sh -c 'echo $PORT lion $GATE $CI_TOKEN'")
    nats_lab.programs["a"].wait()
    assert nats_lab.programs["a"].log() == "8000 <$DOOR> <$GATE> ****\n"
    events = str(nats_lab.tape.between(0, nats_lab.tape.head))
    assert "PORT=8000" in events and "lion" not in events and "tiger" not in events
    with pytest.raises(CommandError):
        nats_lab.program("b", "true", secrets=["DOOR"])


def test_replay_hides_a_declared_secret_wherever_it_is_repeated():
    options = ["--workload", "open lion", "--env", "OPTS=-c lion", "--secret", "DOOR=lion"]
    assert "lion" not in Replay("x", options, ["w", "--code=lion"]).command


def test_each_of_many_passwords_is_masked():
    rng, secrets = random.Random(3), Secrets()
    passwords = ["".join(rng.choices(string.ascii_letters, k=rng.randint(1, 12))) for _ in range(1000)]
    secrets.add(*passwords)
    assert {secrets.mask(f"1 {password}") for password in passwords} == {"1 ****"}
