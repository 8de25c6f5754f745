"""The sequence view shows what a real server made of acknowledgements, prefixed writes and requests."""

import random

import nats
import pytest

from natslab import Lab
from natslab._util.jetstream_protocol import ack_verb, strip_api_prefix, strip_domain
from natslab.sources.stored_subjects import StreamInput, find_stored_subjects
from tests.kit.waiting import wait_until

CONFIG = """
jetstream { domain: hub }
accounts {
  SHOP { jetstream: on, exports: [{service: "$JS.API.>", response_type: stream}, {service: "$KV.>"}] }
  TILL {
    users: [{user: till, password: longenough}]
    imports: [
      {service: {account: SHOP, subject: "$JS.API.>"}, to: "shop.API.>"}
      {service: {account: SHOP, subject: "$KV.>"}, to: "shop.kv.$KV.>"}
    ]
  }
}
"""
BODIES = [b"", b"+ACK", b"+OK", b"+NXT", b"+TERM why", b"done", b"+ACK\n", b"+ack", b"+TER", b"+WPI 1"]
both_kinds_of_client = pytest.mark.parametrize("kind", ["program", "client"])


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    path = tmp_path_factory.mktemp("hub") / "hub.conf"
    path.write_text(CONFIG)
    with Lab.start(files=[path]) as lab:
        yield lab


def labels_of(lab, kind, name, *lines, user="app"):
    """Run lines that use the connection `nc`, in a program or a lab client, and return the steps' labels."""
    name = f"{name}-{kind}"
    body = [*lines, "await nc.publish('finished')", "await nc.flush()", "await nc.close()"]
    source = "async def main(nc):" + "".join(f"\n    {line}" for line in body)
    if kind == "program":
        start = "\nimport nats, os\nawait main(await nats.connect(os.environ['NATS_URL']))"
        lab.program(name, source=source + start, user=user)
    else:
        exec(source, scope := {"nats": nats})
        lab.run_coroutine(scope["main"](lab.run_coroutine(lab.connect(name, user=user))))

    def labels():
        return [step.label for step in lab.view("sequence", name).state.messages]

    wait_until(lambda: "publish finished" in labels(), pause=0.1)
    return [label for label in labels() if label != "publish finished"]


@pytest.mark.slow
@both_kinds_of_client
def test_only_replies_that_settle_a_message_are_drawn_as_settling_it(lab, kind):
    lab.run(f"stream add {kind} --subjects {kind} --retention work --defaults")
    lab.run(f"consumer add {kind} work --pull --defaults")
    lab.run(f"pub {kind} x -J --count {len(BODIES)}")
    labels = labels_of(
        lab, kind, "acks",
        f"jobs = await nc.jetstream().pull_subscribe_bind('work', '{kind}')",
        f"for body in {BODIES}: await (await jobs.fetch(1))[0].respond(body)",
    )  # fmt: skip
    wait_until(lambda: lab.run(f"stream info {kind}").state.first_seq == 6)
    assert lab.run(f"consumer info {kind} work").num_ack_pending == 5
    verbs = {int(label.partition("#")[2]): label.split()[0] for label in labels if "attempt" not in label}
    assert [verbs[seq] for seq in range(1, 11)] == ["ack"] * 4 + ["term"] + ["ignored"] * 5


@pytest.mark.slow
@both_kinds_of_client
def test_write_through_a_domain_is_drawn_under_its_key(lab, kind):
    lab.run(f"kv add {kind}")
    labels = labels_of(
        lab, kind, "domain",
        f"bucket = await nc.jetstream(domain='hub').key_value('{kind}')",
        "await bucket.put('tea', b'5')",
        "await bucket.delete('tea')",
    )  # fmt: skip
    assert labels == [f"put {kind}.tea", f"PubAck KV_{kind} #1", f"delete {kind}.tea", f"PubAck KV_{kind} #2"]
    assert list(lab.view("kv").state.buckets[kind].keys) == ["tea"]
    assert len(lab.view("sequence", f"$KV.{kind}.>").state.messages) == 4
    assert f"KV_{kind}" in lab.view("routing", f"$KV.{kind}.>").state.burst.streams


@pytest.mark.slow
@both_kinds_of_client
def test_write_through_an_import_goes_to_the_exporters_bucket(lab, kind):
    lab.run(f"kv add shared-{kind}")
    write = f"await nc.jetstream().publish('shop.kv.$KV.shared-{kind}.tea', b'5')"
    labels = labels_of(lab, kind, "import", write, user="till")
    assert labels == [f"put shared-{kind}.tea", f"PubAck KV_shared-{kind} #1"]
    assert not any("@" in name for name in lab.view("kv").state.buckets)


@pytest.mark.slow
@pytest.mark.parametrize(("subject", "flag", "user"), [("audited", "--no-ack", "app"), ("apart", "", "till")])
def test_request_is_no_stream_publish_unless_a_stream_responds(lab, subject, flag, user):
    lab.run(f"stream add {subject} --subjects {subject} {flag} --defaults")
    lab.run(f"reply {subject} 5 --user {user}")
    lab.refresh()
    labels = labels_of(lab, "program", subject, f"await nc.request('{subject}', timeout=30)", user=user)
    assert labels == [f"request {subject}", f"reply from {subject}"]
    assert lab.view("requests", subject).state.outcomes == {"answered": 1}


@pytest.mark.slow
def test_responses_of_both_a_stream_and_a_service_are_drawn(lab):
    lab.run("stream add BOTH --subjects both --defaults")
    lab.run("reply both 5")
    labels = labels_of(
        lab, "program", "both",
        "inbox = await nc.subscribe('mine.1')",
        "await nc.publish('both', reply='mine.1')",
        "for _ in range(2): await inbox.next_msg(30)",
    )  # fmt: skip
    assert sorted(labels) == ["PubAck BOTH #1", "publish both", "reply from both"]


def test_key_value_label_follows_the_operation_and_needs_a_path_to_a_bucket(lab):
    lab.run("kv add OPS")
    lab.run("stream add COPY --subjects 'copy.>' --defaults")
    labels = labels_of(
        lab, "client", "operations",
        "for op in ('PURGE', 'del'): await nc.jetstream().publish('$KV.OPS.k', headers={'KV-Operation': op})",
        "await nc.jetstream().publish('copy.$KV.OPS.k')",
    )  # fmt: skip
    assert labels[::2] == ["purge OPS.k", "put OPS.k", "publish copy.$KV.OPS.k"]
    assert len(lab.view("sequence", "$KV.OPS.>").state.messages) == 4


def test_imports_and_mappings_lead_into_a_stream():
    streams = [StreamInput("SHOP", "ORDERS", ["orders.*"], acks=True)]
    sharing = {
        "TILL": {"imports": [["service", "SHOP", "orders.*", "shop.$1"], ["service", "SHOP", "x", "y"]]}
    }
    stored = find_stored_subjects(streams, (), sharing, [("old.*", "orders.$1"), ("a", "b")])
    assert stored == {"orders.*": ["SHOP"], "shop.*": ["TILL"], "old.*": ["SHOP"]}


@pytest.mark.slow
def test_programs_pub_ack_tells_namesakes_in_two_domains_apart(tmp_path):
    for name, link in {"hub": "port: 7422", "edge": 'remotes: [{url: "nats://hub:7422"}]'}.items():
        (tmp_path / f"{name}.conf").write_text(f"jetstream {{domain: {name}}}\nleafnodes {{{link}}}")
    with Lab.start(files=sorted(tmp_path.glob("*.conf"))) as lab:
        for name in ("hub", "edge"):
            lab.run(f"stream add S --subjects {name} --defaults --on {name}")
            lab.refresh()
        labels = labels_of(lab, "program", "far", "await nc.jetstream().publish('edge')")
        assert labels == ["publish edge", "PubAck S@edge #1"]


def test_nak_and_progress_are_recognised():
    assert [ack_verb(body) for body in (b"-NAK", b"-NAK 1s", b"+WPI", b"-NA")] == ["nak", "nak", "wpi", None]


def test_prefix_is_stripped_whatever_the_names_are():
    dice = random.Random(1)
    for _ in range(200):
        a, b = dice.choices(["API", "ACK", "KV_x", "STREAM", "CONSUMER", "tea"], k=2)
        key, pull = f"$KV.{a}.{b}", f"CONSUMER.MSG.NEXT.{a}.{b}"
        for prefix in ("$JS.hub.API", "shop", "JS.shop.API"):
            assert strip_api_prefix(f"{prefix}.{key}") == key
            assert strip_api_prefix(f"{prefix}.{pull}") == f"$JS.API.{pull}"
        for plain in (key, f"$JS.API.DIRECT.GET.KV_{a}.{key}", f"$JS.ACK.{a}.{b}.1.1.1.1.0", f"x.{a}.{b}"):
            assert strip_api_prefix(plain) == strip_domain(plain) == plain
