"""natslab computes the same subject mappings as a real server."""

from __future__ import annotations

import json
import random
import re

import nats
import pytest

from natslab.commands import parse
from natslab.commands.server.mapping import Mapping
from natslab.errors import CommandError, ServerError
from natslab.loop import run
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config.topology import single
from tests.kit.refusals import all_refused
from tests.kit.waiting import TIMEOUT

# Destinations for the source m<i>.*.* (or m<i>.*.>), covering every deterministic mapping function.
TWO = [
    "out.{{wildcard(2)}}.{{wildcard(1)}}",
    "out.$2.$1",
    "out.{{wildcard(1)}}.x",
    "out.{{partition(3,1)}}.{{wildcard(1)}}",
    "out.{{partition(5,1,2)}}",
    "out.{{partition(10,2)}}.a",
    "out.{{partition(7)}}.{{wildcard(1)}}",
    "out.{{split(1,-)}}",
    "out.{{split(2,-)}}.{{wildcard(1)}}",
    "out.{{splitFromLeft(1,2)}}",
    "out.{{splitFromRight(1,2)}}",
    "out.{{SplitFromLeft(2,3)}}",
    "out.{{sliceFromLeft(1,2)}}",
    "out.{{sliceFromRight(1,2)}}",
    "out.{{SliceFromRight(2,3)}}",
    "out.{{left(1,3)}}",
    "out.{{right(1,3)}}",
    "out.{{ wildcard( 1 ) }}.z",
    "out.fixed",
]
REST = ["out.{{wildcard(1)}}.>", "out.q.$1.>"]
WORDS = ["a", "ab", "abc", "abcd", "abcde", "ab-cd-ef", "x-", "-y", "zurich", "7", "customer-17"]


@pytest.mark.slow
def test_agrees_with_the_server_on_300_subjects() -> None:
    chance = random.Random(7)
    sources = {f"m{i}.*.*": dest for i, dest in enumerate(TWO)}
    sources |= {f"r{i}.*.>": dest for i, dest in enumerate(REST)}
    subjects: dict[str, str] = {}
    for _ in range(300):
        source = chance.choice(list(sources))
        head = source.split(".")[0]
        tail = [chance.choice(WORDS) for _ in range(chance.randint(1, 3) if head[0] == "r" else 1)]
        subjects[".".join([head, chance.choice(WORDS), *tail])] = source

    async def ask(fleet: Fleet) -> dict[str, str]:
        client = await nats.connect(**fleet.login())
        got: dict[str, str] = {}
        sub = await client.subscribe("out.>")
        await client.flush()
        await client.flush()
        for subject in subjects:
            await client.publish(subject, subject.encode())
        for _ in subjects:
            msg = await sub.next_msg(TIMEOUT)
            got[msg.data.decode()] = msg.subject
        await client.close()
        return got

    fleet = run(Fleet.start(single(mappings=sources)))
    try:
        server = run(ask(fleet))
    finally:
        run(fleet.stop())
    ours = {subject: Mapping(source, sources[source]).apply(subject) for subject, source in subjects.items()}
    assert ours == server


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "dest"),
    [
        ("a.*", "b.{{wildcard(2)}}"),
        ("a.*", "b.$2"),
        ("a.>", "b.c"),
        ("a.b", "c.>"),
        ("a.*.*", "b.*"),
        ("a.*", "b.*"),
        ("a.*", "b.{{nonsense(1)}}"),
        ("a.*", "b.{{partition(x,1)}}"),
        ("a.*", "b.{{wildcard(x)}}"),
        ("a.*", "b.{{split(1)}}"),
        ("a.*", "b.{{splitFromLeft(3,1)}}"),
        ("a..b", "c"),
        ("a", "c..d"),
        (">.a", "b"),
    ],
)
def test_refuses_what_the_server_refuses(source: str, dest: str) -> None:
    with pytest.raises(CommandError):
        Mapping(source, dest)
    with pytest.raises(ServerError):
        run(Fleet.start(single(mappings={source: dest})))


def test_tokens_are_sliced_by_bytes() -> None:
    assert Mapping("a.*", "b.{{left(1,2)}}").apply("a.éa") == "b.é"
    assert Mapping("a.*", "b.{{splitFromRight(1,1)}}").apply("a.éa") == "b.é.a"


def test_non_matching_subject_is_not_mapped() -> None:
    assert Mapping("a.*", "b.$1").apply("a.b.c") is None
    assert Mapping("a.*", "b.$1").apply("a") is None
    assert Mapping("a.*.>", "b.$1.>").apply("a.x") is None
    assert Mapping("a.b", "c").apply("a.b") == "c"


def test_random_stays_in_its_bounds() -> None:
    mapping = Mapping("a.*", "b.{{random(3)}}")
    assert {mapping.apply("a.x") for _ in range(200)} == {"b.0", "b.1", "b.2"}


def test_mapping_command_needs_no_lab(snapshot) -> None:
    line = 'server mapping "neworders.*" "neworders.{{wildcard(1)}}.{{partition(3,1)}}" neworders.customerid1'
    result = parse(line).run()
    assert repr(result) == "neworders.customerid1.0"
    assert result.json()["to"] == "neworders.customerid1.0"
    assert parse("server mapping foo bar").run().json() == {"source": "foo", "dest": "bar"}
    table = {"foo.* bar other.x": "other.x foo.*", "": ""}
    assert all_refused(CommandError, table, "server mapping {}") == snapshot


NAMES = ["wildcard", "partition", "split", "left", "right", "splitFromLeft", "SplitfromRight"]
NAMES += ["sliceFromLeft", "slicefromright", "Split", "SPLIT"]
ARGUMENTS = [
    *"111222330",
    "-1",
    "+2",
    " 1",
    "2 ",
    "-",
    "--",
    "ab",
    "",
    "é",
    "x y",
    "4294967296",
    "-4294967295",
]
LITERALS = ["x", "$1", "$2", "$0", "$9", "$x", "$", "a*", "*", "{{}}", "x{{wildcard(1)}}", "{{x}}", ""]


def random_token(rng: random.Random) -> str:
    if rng.random() < 0.2:
        return rng.choice(LITERALS)
    name = rng.choice(NAMES)
    count = rng.randint(0, 3) if name == "partition" or rng.random() < 0.1 else 1 + (name != "wildcard")
    arguments = [rng.choice(ARGUMENTS if n or rng.random() < 0.3 else "12") for n in range(count)]
    if name.lower() == "split" and count == 2 and rng.random() < 0.7:
        arguments[1] = "-"
    space = rng.choice(["", "", " "])
    return "{{" + space + name + space + "(" + f",{space}".join(arguments) + ")" + space + "}}"


@pytest.mark.parametrize("count", [400, pytest.param(20_000, marks=pytest.mark.soak)])
def test_random_mappings_agree_with_a_streams_transform(fleet: Fleet, count: int) -> None:
    """A stream also stores the subjects that no subscription could receive."""
    rng = random.Random(count)

    async def compare() -> int:
        compared = 0
        async with await nats.connect(**fleet.login()) as client:

            async def api(subject: str, **body: object) -> dict:
                return json.loads(
                    (await client.request(f"$JS.API.{subject}", json.dumps(body).encode(), 20)).data
                )

            config = {"name": "S", "subjects": ["a.>"], "storage": "memory"}
            await api("STREAM.CREATE.S", **config)
            for _ in range(count):
                source = rng.choice(["a.*.*", "a.*.*", "a.*.*.>", "a.*", "a.>", "a.b"])
                tokens = ["out", *(random_token(rng) for _ in range(rng.randint(1, 2)))]
                dest = ".".join(tokens + [">"] * (source.endswith(">") != (rng.random() < 0.03)))
                answer = await api(
                    "STREAM.UPDATE.S", **config, subject_transform={"src": source, "dest": dest}
                )
                try:
                    mapping = Mapping(source, dest)
                except CommandError:
                    assert "error" in answer, (source, dest)
                    continue
                assert "error" not in answer, (source, dest)
                for _ in range(3):
                    subject = re.sub(
                        "[*>]", lambda _: "".join(rng.choices("ab--é", k=rng.randint(1, 7))), source
                    )
                    sequence = json.loads((await client.request(subject, b"", 20)).data)["seq"]
                    stored = (await api("STREAM.MSG.GET.S", seq=sequence))["message"]["subject"]
                    assert mapping.apply(subject) == stored, (source, dest, subject)
                compared += 1
        return compared

    assert count / 5 < run(compare()) < count * 0.9


def test_mapping_command_warns_of_an_empty_token() -> None:
    result = parse("server mapping 'a.*' 'b.{{split(1,-)}}' a.--x").run()
    assert result.json()["to"] == "b..x"
    assert result.notes
