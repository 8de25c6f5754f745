"""`explain` on logs as people have them, and on pasted text."""

import bz2
import gc
import gzip
import io
import json
import lzma
import random
import tracemalloc

import pytest
from click.testing import CliRunner

from natslab import cli
from natslab.commands import parse
from natslab.errors import CommandError
from natslab.explain import log_servers, log_summary
from natslab.explain.catalogue import load_group
from natslab.explain.log_summary import LogSummary
from natslab.explain.reading import UnreadableError, read_lines

LOG = [
    "[7] 2026/03/01 10:00:00.000001 [INF] Server is ready",
    "[7] 2026/03/01 10:00:05.000001 [WRN] Mirror 'SHOP > COPY' failed: stream not found",
    "[7] 2026/03/01 10:00:06.000001 [WRN] Flux capacitor 'a b' of \"Zoë\" is at 88 mph",
    '[7] 2026/03/01 10:00:07.000001 [TRC] 10.0.0.1:1 - cid:5 - <<- MSG_PAYLOAD: ["consumer not found"]',
    "[7] 2026/03/01 10:00:08.000001 [WRN] Flux capacitor 'c' of \"Ann\" is at 91 mph",
    "[7] 2026/03/02 11:30:00.000001 [WRN] Mirror 'SHOP > BACKUP' failed: stream not found",
]
TEXT = "\n".join(LOG) + "\n"


@pytest.fixture(autouse=True)
def in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def natslab(*words, stdin=b""):
    return CliRunner().invoke(cli.main, ["explain", *words], input=stdin, catch_exceptions=False)


def report(content):
    done = natslab("-", "--json", stdin=content)
    assert done.exit_code == 0, done.output
    return json.loads(done.stdout)


def each(form):
    return "".join(f"{form(line)}\n" for line in LOG)


def docker_json(line):
    record = {"log": f"{line}\n", "stream": "stderr", "time": "2026-03-01T09:00:00Z"}
    return json.dumps(record, separators=(",", ":"), ensure_ascii=False).replace(">", "\\u003e")


def coloured(escape):
    return TEXT.replace("[WRN]", f"[{escape}[0;93mWRN{escape}[0m]")


FORMS = {
    "plain": (TEXT, []),
    "no final line end": (TEXT.strip(), []),
    "CRLF": (TEXT.replace("\n", "\r\n"), []),
    "CR": (TEXT.replace("\n", "\r"), []),
    "colours": (coloured("\x1b"), []),
    "colours in syslog": (coloured("#033"), []),
    "colours without escapes": (coloured(""), []),
    "Compose": (each(lambda line: f"\x1b[36mnats-1  | \x1b[0m{line}"), ["nats-1"]),
    "kubectl": (each(lambda line: f"[pod/nats-0/nats] 2026-03-01T09:00:00.5Z {line}"), ["nats-0"]),
    "stern": (each(lambda line: f"nats-2 nats {line}"), ["nats-2"]),
    "journald": (each(lambda line: f"Mar 01 09:00:00 vm3 nats-server[7]: {line}"), ["vm3"]),
    "containerd": (each(lambda line: f"2026-03-01T09:00:00.5Z stderr F {line}"), []),
    "Docker's JSON": (each(docker_json), []),
    "mixed": (
        each(lambda line: f"db | [ERR] FATAL: account not found for user 7 in table users\n{line}"),
        [],
    ),
    "named": (f"[7] 2026/03/01 09:00:00.0 [INF]   Name:     east\n{TEXT}", ["east"]),
    "named by its ID": (f"[7] 2026/03/01 09:00:00.0 [INF]   Name:     N{'A' * 55}\n{TEXT}", []),
    "no-break spaces": (TEXT.replace(" ", "\xa0"), []),
    "cut": (TEXT[20:] + LOG[0][:25], []),
    "truncated while open": ("\0" * 9000 + TEXT, []),
    "an endless line": ("x" * 600_000 + "\n" + TEXT, []),
    "UTF-8 with a mark": (TEXT.encode("utf-8-sig"), []),
    "UTF-16": (TEXT.encode("utf-16"), []),
    "gzip in two parts": (gzip.compress(TEXT[:99].encode()) + gzip.compress(TEXT[99:].encode()), []),
    "bzip2": (bz2.compress(TEXT.encode()), []),
    "xz of UTF-16": (lzma.compress(TEXT.encode("utf-16")), []),
}


@pytest.mark.parametrize(("content", "servers"), FORMS.values(), ids=FORMS)
def test_every_form_gives_the_same_report(content, servers):
    found = report(content)
    (problem,), (unknown,) = found["problems"], found["unrecognised"]
    assert [entry["name"] for entry in problem["entries"]] == ["10059"]
    assert (problem["first"], problem["last"]) == ("2026-03-01 10:00:05", "2026-03-02 11:30:00")
    assert (problem["count"], problem["streams"], problem["servers"]) == (2, ["BACKUP", "COPY"], servers)
    assert (unknown["count"], unknown["example"]) == (2, LOG[2].partition("[WRN] ")[2])


def test_server_without_timestamps_takes_the_journals():
    (problem,) = report("Mar  1 09:00:00 vm3 nats-server[7]: [7] [ERR] stream not found")["problems"]
    assert (problem["first"], problem["servers"]) == ("Mar  1 09:00:00", ["vm3"])


def test_files_name_their_servers_in_any_order(tmp_path):
    (tmp_path / "b.log").write_text(LOG[5])
    (tmp_path / "a.log.gz").write_bytes(gzip.compress(LOG[1].encode()))
    result = parse("natslab explain b.log a.log.gz b.log").run()
    (problem,) = result.problems
    assert (problem.first[:10], problem.last[:10], problem.count) == ("2026-03-01", "2026-03-02", 2)
    assert set(problem.servers) == {"a.log.gz", "b.log"}


@pytest.mark.parametrize(
    "content",
    [None, b"", b"PK\x03\x04" + TEXT.encode(), random.Random(1).randbytes(5000), b"\x1f\x8b nonsense"],
    ids=["missing", "empty", "zip", "binary", "damaged"],
)
def test_unreadable_file_is_named_and_costs_no_other(tmp_path, content):
    if content is not None:
        (tmp_path / "bad.log").write_bytes(content)
    (tmp_path / "good.log").write_text(TEXT)
    alone, both = natslab("bad.log"), natslab("bad.log", "good.log")
    assert (alone.exit_code, both.exit_code) == (1, 1)
    assert "bad.log" in alone.stderr and not alone.stdout
    assert "bad.log" in both.stderr and "BACKUP" in both.stdout


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be", "utf-32"])
def test_log_in_another_encoding_is_refused(encoding):
    done = natslab("-", stdin=TEXT.encode(encoding))
    assert done.exit_code == 1 and not done.stdout and "line 1 " in done.stderr and "UTF-8" in done.stderr


def test_line_that_is_not_text_is_skipped_and_reported():
    done = natslab("-", stdin=TEXT.encode("cp1252"))
    assert done.exit_code == 1 and "line 3 " in done.stderr and "UTF-8" in done.stderr
    assert "BACKUP" in done.stdout and "Zo" not in done.stdout


def test_binary_file_is_refused_although_it_contains_a_log():
    done = natslab("-", stdin=b"\xf8" * 1000 + b"\n" + TEXT.encode())
    assert done.exit_code == 1 and not done.stdout and "line 1 " in done.stderr


@pytest.mark.parametrize(("content", "is_empty"), [(b"", True), ("café\n".encode("latin-1"), False)])
def test_only_an_empty_log_gets_the_advice_to_redirect(content, is_empty):
    done = natslab("-", stdin=content)
    assert done.exit_code == 1 and ("2>&1" in done.stderr) == is_empty


def test_cut_gzip_is_read_as_far_as_it_goes():
    done = natslab("-", stdin=gzip.compress(TEXT.encode())[:-8])
    assert done.exit_code == 1 and "BACKUP" in done.stdout and done.stderr


def test_log_of_something_else_fails():
    assert (
        natslab("-", stdin=b"GET / 200\nGET /a 404 account not found in the table of customers\n").exit_code
        == 1
    )
    assert natslab("-", stdin=LOG[0]).exit_code == 0


@pytest.mark.parametrize(
    "message",
    [
        "route nats://ann:hunter2x@10.0.0.1:6222 failed",
        "route nats://ann:a/b,hunter2x@10.0.0.1:6222 failed",
        "route nats://hunter2x@10.0.0.1:6222 failed",
        "route nats://ann:hunter2x",
        'CONNECT {"user":"ann","pass":"a \\" hunter2x"}',
        'CONNECT {\\"auth_token\\":\\"a hunter2x\\"}',
        'authentication error - Token "hunter2x"',
        "NATS_PASSWORD=hunter2x was used",
        "password: hunter2x",
        "started with --pass hunter2x",
        "Authorization: Bearer hunter2x",
        "hash $2a$11$hunter2x",
        "nats.conf:3:1: variable reference for 'hunter2x' on line 3 can not be found",
        "cut eyJ0eXAiOiJKV1Qhunter2x",
        "Client parser ERROR, state=0, i=0: proto='\"hunter2x\"...'",
    ],
)
@pytest.mark.parametrize("form", ["[7] [WRN] {}", "[7] [ERR] stream not found: {}", "app: nats: odd: {}"])
def test_no_secret_is_printed(message, form):
    for flags in [], ["--json"]:
        done = natslab("-", *flags, stdin=form.format(message))
        assert done.exit_code == 0 and "hunter2x" not in done.output


@pytest.mark.parametrize(("others", "part"), [(2, "problems"), (30, "notes")])
def test_bare_error_in_a_long_log_is_only_a_note(others, part):
    assert len(report("video | frame\n" * others + "video | Error: stream not found")[part]) == 1


def test_unparsed_bytes_are_reduced_to_their_protocol():
    line = "[1] [ERR] Client parser ERROR, state=0, i=0: proto='\"GET /?key=hunter2 HTTP/1.1\"...'"
    (note,) = report(line)["notes"]
    assert "HTTP" in note["example"] and "hunter2" not in note["example"]


def test_only_the_error_of_another_programs_line_is_quoted():
    (problem,) = report("2026-03-01T09:00:00Z card 4111 nats: stream not found, pin 1234")["problems"]
    assert "4111" not in problem["example"] and "1234" not in problem["example"]
    assert problem["first"] == "2026-03-01 09:00:00"


def test_text_from_a_log_stays_text():
    body = "[7] [WRN] <img src=x> \x1b]0;title\x07 %nats $a$ stream not found 'A > <b'"
    body += "\n[7] [ERR] <script> {=1/0}"
    bundle = parse("natslab explain", body).run()._repr_mimebundle_()
    assert not any(text in bundle["text/html"] for text in ("<img", "<script", "<b"))
    assert "\x1b" not in bundle["text/plain"] and "{=1/0}" in bundle["text/plain"]
    assert "%nats $a$" in natslab("-", stdin=body).stdout


def test_pasted_lines_are_a_log_even_without_their_line_ends():
    assert json.loads(natslab(" ".join(LOG), "--json").stdout) == report(TEXT)


@pytest.mark.parametrize(
    "words", [["10059"], ["stream", "not", "found"], ["-ERR 'stream not found'"], ["nats: x (10059)"]]
)
def test_message_is_explained_in_a_terminal_and_a_cell(words):
    assert json.loads(natslab(*words, "--json").stdout)["code"] == 10059
    result = parse("natslab explain " + " ".join(f'"{word}"' for word in words)).run()
    assert result.code == result["code"] == 10059 and result.means and result.do


def test_traceback_gives_each_error_once_and_lists_unknown_ones():
    body = "raise NoRespondersError\nnats.errors.NoRespondersError: nats: no responders\nnats: flux is low"
    found = parse("natslab explain", body).run().json()
    assert [entry["name"] for entry in found["entries"]] == ["no-responders"]
    assert len(found["unrecognised"]) == 1


def test_general_phrase_in_a_pasted_line_is_explained_with_a_caveat():
    line = "could not load the list of customers for the report: account not found"
    vague, certain = (parse(f"natslab explain '{text}'").run() for text in (line, f"nats: {line}"))
    assert vague.code == certain.code == 10035
    assert vague.caveat and vague.caveat in vague.text() and not certain.caveat


def test_advice_that_needs_a_lab_is_left_out():
    result = parse("natslab explain 10008").run()
    assert "%natslab status" in result.do and "%natslab status" not in result.text()


def test_entry_links_to_its_lesson_if_the_folder_has_it(tmp_path):
    command = parse("natslab explain no-responders")
    assert "href" not in command.run()._repr_mimebundle_()["text/html"]
    (tmp_path / "03-request-reply.ipynb").touch()
    assert 'href="03-request-reply.ipynb#No-responders"' in command.run()._repr_mimebundle_()["text/html"]


def test_unknown_text_is_searched_and_not_guessed():
    done = natslab("my key does not expire", "--json")
    found = json.loads(done.stdout)
    assert done.exit_code == 1 and found["entries"] == []
    assert "19" in [hit["lesson"] for hit in found["search"]]


def test_unknown_error_of_a_program_gets_no_lessons():
    done = natslab("com.shop.CartException: my key does not expire", "--json")
    assert done.exit_code == 1 and json.loads(done.stdout) == {"entries": [], "search": []}


@pytest.mark.parametrize(
    "text",
    ["nats: Server Shutdown", "10059", "could not load the customers for the report: account not found"],
)
def test_piped_message_is_explained_like_an_argument(text):
    piped = report(f"{text}\n")
    assert piped["entries"] == json.loads(natslab(text, "--json").stdout)["entries"] != []
    assert piped["lines"] == 1


@pytest.mark.parametrize(("line", "body"), [("", None), ("99999", None), ("x", "y"), ("missing.log", None)])
def test_bad_input_is_refused(line, body):
    with pytest.raises(CommandError):
        parse(f"natslab explain {line}", body).run()


def test_mistyped_flag_is_not_explained():
    assert natslab("10059", "--jsno").exit_code == 2


def test_memory_is_bounded_and_every_warning_is_counted(monkeypatch):
    monkeypatch.setattr(log_summary, "_MAX_CACHED", 50)
    monkeypatch.setattr(log_summary, "MAX_NAMES", 1)
    monkeypatch.setattr(log_servers, "MAX_PROCESSES", 1)
    dice, summary, sizes = random.Random(1), LogSummary(), []
    words = "zebra stream consumer quux sequence yak message mirror".split()
    summary.add(LOG[1:2])
    tracemalloc.start()
    for _ in range(4):
        for _ in range(1000):
            text, name = " ".join(dice.choices(words, k=7)), dice.randrange(10**9)
            summary.add(
                [f"p{name} | [1] [WRN] {text}", f"p{name} | [1] [WRN] 'A > S{name}' stream not found"]
            )
        gc.collect()  # also empties the free lists
        sizes.append(tracemalloc.get_traced_memory()[0])
    tracemalloc.stop()
    assert sizes[-1] < 1.2 * sizes[0]
    assert sum(group.count for group in (*summary.groups, *summary.unrecognised)) + summary.unlisted == 8001


def test_damaged_logs_never_raise_anything_else():
    dice = random.Random(2)
    samples = [
        content if isinstance(content, bytes) else content[-3000:].encode() for content, _ in FORMS.values()
    ]
    for _ in range(400):
        content = bytearray(dice.choice(samples))
        for _ in range(dice.randint(1, 6)):
            at = dice.randrange(len(content) + 1)
            content[at : at + dice.randrange(30)] = dice.randbytes(dice.randrange(3))
        summary = LogSummary()
        try:
            for lines in read_lines(io.BytesIO(content)):
                summary.add(lines)
        except UnreadableError:
            continue
        assert sum(group.count for group in (*summary.groups, *summary.unrecognised)) <= summary.lines


def level_of(*lines):
    """Return the level of the first group in lines of the form "SERVER MINUTE MESSAGE"."""
    summary = LogSummary()
    for server, minute, message in (line.split(" ", 2) for line in lines):
        clock = "{:02}:{:02}:00.0".format(*divmod(int(minute), 60))
        summary.add([f"{server} | [1] 2026/03/01 {clock} [INF] {message}"])
    return summary.groups[0].level


def stalls(server="a", stream="S", minute=0):
    return f"{server} {minute} JetStream cluster stream 'A > {stream}' has NO quorum, stalled"


def elects(server="a", stream="S"):
    return f"{server} 0 JetStream cluster new stream leader for 'A > {stream}'"


@pytest.mark.parametrize(
    ("lines", "level"),
    [
        ([stalls(), elects()], "note"),
        ([elects(), stalls(minute=1)], "problem"),
        ([elects("b"), stalls()], "note"),
        ([stalls(), elects(stream="OTHER")], "problem"),
        ([stalls(), stalls("b", minute=1), elects()], "problem"),
        ([stalls(), stalls("b"), elects("b"), elects()], "note"),
        ([stalls(), elects()] * 4, "note"),
        ([stalls(), elects()] * 5, "problem"),
    ],
)
def test_problem_that_has_ended_is_a_note_unless_it_recurs(lines, level):
    assert level_of(*lines) == level


def test_only_lines_since_the_last_end_make_a_problem():
    fails = "a 0 Error trying to connect to route (attempt 1)"  # not a message
    connects = "a 0 Route connection created"
    assert level_of(*[fails, connects] * 9, fails) == "note"
    assert level_of(connects, *[fails] * 9) == "problem"


def test_routine_line_is_a_problem_only_if_one_server_logs_it_often_in_an_hour():
    assert level_of(*(f"a {70 * n} Starting nats-server" for n in range(15))) == "routine"
    assert level_of(*(f"n{n} 5 Starting nats-server" for n in range(15))) == "routine"
    assert level_of(*(f"a {n} Starting nats-server" for n in [*range(15), 600])) == "problem"


def test_note_becomes_a_problem_if_the_log_goes_on_without_its_end():
    fails = "a 0 Error trying to connect to route (attempt 1)"  # not a message
    assert level_of(fails, "a 0 Server is ready") == "note"
    assert level_of(fails, "a 1 Server is ready") == "problem"
    assert (
        level_of(fails, "a 1 Server is ready", "a 2 Route connection created", fails.replace("0", "2"))
        == "note"
    )


def test_only_the_first_problems_and_no_ordinary_notes_are_explained_without_all():
    entries = [entry for entry in load_group("storage").values() if entry.level == "problem" and entry.texts]
    lines = [*(entry.texts[0].replace("*", "x") for entry in entries[:7]), "Starting nats-server"]
    log = "".join(f"[1] [WRN] {line}\n" for line in lines)
    short, complete = (parse(f"natslab explain {flag}", log).run().lines() for flag in ("", "--all"))
    assert [[line.kind for line in found].count("command") for found in (short, complete)] == [5, 8]
    assert [[line.kind for line in found].count("quote") for found in (short, complete)] == [7, 8]


def test_paste_that_mentions_nats_is_the_context_of_all_its_lines():
    line = "could not load the list of customers for the report: account not found"
    assert parse("natslab explain", f"using nats\n{line}").run().code == 10035
    assert parse("natslab explain", f"using SQL\n{line}").run().entries == []
    assert parse("natslab explain", f"nats | {LOG[0]}\n{LOG[2]}\n{line}").run().problems == []


def test_endless_line_is_not_kept():
    assert max(len(line) for lines in read_lines(io.BytesIO(b"x" * 3_000_000)) for line in lines) < 300_000
