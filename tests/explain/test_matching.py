"""Finding entries in one line, and the rules that every entry of the catalogue follows."""

import random
import re
import shlex

import pytest

from natslab.commands import parse
from natslab.course.lessons import lessons, notebook_file
from natslab.course.lessons.passages import plain_text
from natslab.course.lessons.sections import sections
from natslab.explain import catalogue, reference
from natslab.explain.catalogue import find_lesson
from natslab.explain.matching import Patterns, find_entries, make_skeleton
from tests.manual import ROOT

ENTRIES = catalogue.load_entries()


def names(line, **options):
    return [match.entry.name for match in find_entries(line, **options)]


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("nats: NO RESPONDERS", ["no-responders"]),
        ("İİİ ünïcode: stream not found", ["10059"]),
        ("upstream not found", []),
        ("stream not founded", []),
        ("nats: API error: code=404 err_code=10059 description=stream not found", ["10059"]),
        ('{"error":{"code":400,"err_code":10065}}', ["10065"]),
        ("nats: error: could not create Stream: something new (10058)", ["10058"]),
        ("nats: wrong last sequence (10164)", ["10164"]),
        ("stream name already in use, cannot restore", ["10130"]),
        ("JetStream not enabled for account", ["10039"]),
        ("stream not found, and then consumer not found", ["10059", "10014"]),
        ("nats: PERMISSIONS_VIOLATION, stream not found", ["10059"]),
        ("nats: maximum messages exceeded (10077)", ["stream-full"]),
        ("nats: Version:  2.9.16", ["old-version"]),
        ("nats: Version:  2.15.1", []),
        ("nats: 10.0.0.1:1 - rid:7 - authentication error", ["link-login-refused"]),
        ("java.lang.IllegalStateException: [SUB-90007] No matching streams.", ["no-stream-response"]),
        ("IOException: Error Publishing: 503 No Responders", ["no-stream-response"]),  # not a message
        ("io.nats.client.JetStreamApiException: something new [10058]", ["10058"]),
        ("NATS.Client.NATSConnectionClosedException: Connection is closed.", ["connection-closed"]),
        ("NATS.Client.NATSTimeoutException: Timeout occurred.", ["timeout"]),
        ("NATS.Client.Core.NatsTimeoutException: Operation timed out", ["send-timeout"]),
        ("IOException: Timeout or no response waiting for NATS JetStream server", ["jetstream-timeout"]),
        ('{"name":"NatsError","code":"503"}', ["no-responders"]),
        ('{"code": "CONNECTION_CLOSED", "name": "NatsError"}', ["connection-closed"]),
        ('{"name":"HttpError","code":"503"}', []),
        ("order (10059) was shipped", []),
        ("nats client 127.0.0.1:10059 - cid:10065 said hello", []),
        ("nats: [WinError 10055] An operation could not be performed (10055)", []),
    ],
)
def test_entries_in_a_line(line, expected):
    assert names(line) == expected


def test_text_that_other_software_prints_needs_a_context():
    line = "GET /api/users/7 returned 404 because of: account not found"
    assert names(line) == names(f"INFO nats: {line}") == names(f"level=info nats: {line}") == []
    for found in names(f"nats: {line}"), names(line, is_about_nats=True), names("account not found"):
        assert found == ["10035"]


def test_patterns_agree_with_regular_expressions():
    dice = random.Random(1)
    for _ in range(3000):
        parts = [
            " ".join(dice.choices(["a", "ab", "b"], k=dice.randint(1, 2))) for _ in range(dice.randint(1, 3))
        ]
        line = " ".join(dice.choices(["a", "ab", "b", "ba", ":"], k=6)).encode()
        found = list(Patterns([("*".join(parts), 1)]).search(line, frozenset(line.split())))
        assert bool(found) == bool(re.search(".*".join(rf"\b{part}\b" for part in parts).encode(), line))


def test_skeleton_ignores_ids_and_keeps_codes():
    assert make_skeleton("stream 'Xq81' not found") == make_skeleton("stream 'Zk27' not found")
    assert make_skeleton("nats (10059)") != make_skeleton("nats (10058)")
    assert make_skeleton("stream not found") != make_skeleton("stream Xq81 not found")


def test_names_are_unique():
    assert len(ENTRIES) == sum(len(catalogue.load_group(group)) for group in catalogue.GROUPS)


def test_every_text_finds_its_entry():
    missed = [
        (entry.name, text)
        for entry in ENTRIES.values()
        for text in (*entry.texts, *entry.common_texts)
        if entry.name not in names(text.replace("*", " x "), is_about_nats=True)
    ]
    assert missed == []


def test_every_entry_has_a_next_step():
    for entry in ENTRIES.values():
        assert entry.advice or entry.next or entry.level == "routine", entry.name
        assert entry.name.isdigit() or (entry.title and (entry.texts or entry.common_texts or entry.calls)), (
            entry.name
        )
        assert not re.search(r"\{(error|place|stream)\}", entry.means + entry.do, re.IGNORECASE), entry.name
        if entry.next.startswith("%"):
            parse(entry.next)
        shlex.split(entry.next)
        assert set(entry.narrows) <= set(ENTRIES), entry.name


def test_every_lesson_link_leads_to_a_section():
    paths, titles = lessons.catalogue(), {}
    for entry in (entry for entry in ENTRIES.values() if entry.lesson):
        file, section = find_lesson(entry.lesson, sorted(paths))
        if file not in titles:
            titles[file] = [plain_text(part.title) for part in sections(notebook_file.read(paths[file]))]
        assert section in titles[file], entry.name


def test_page_of_the_manual_is_up_to_date():
    page = (ROOT / "docs/errors.md").read_text(encoding="utf-8")
    assert page == reference.build_page(ROOT / "natslab/notebooks"), "run `make docs`"
