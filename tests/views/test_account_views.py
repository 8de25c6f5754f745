"""The JetStream views follow every account of a lab, and keep streams of the same name apart."""

import pytest

from natslab import Lab
from natslab.errors import CommandError
from natslab.tape.event import Ack, Drop, Store
from tests.kit.deployment_files import start, write  # noqa: F401

# ruff: noqa: F811  (the fixtures)

pytestmark = pytest.mark.slow


def events(lab, kind):
    lab.refresh()
    lab.settle(5)
    return [event for event in lab.tape.between(0, lab.tape.head) if isinstance(event, kind)]


@pytest.fixture(params=["imported", "added", "jwt"])
def shop(request, write, start):
    """A lab with the user clerk in the account BILLING, beside the default account."""
    if request.param == "imported":
        accounts = "SHOP { jetstream: on }, BILLING { jetstream: on, users: [{user: clerk, password: x}] }"
        yield start(write("nats.conf", f"jetstream {{}}\naccounts {{ {accounts} }}"))
        return
    with Lab.start(auth="jwt" if request.param == "jwt" else None) as lab:
        lab.add_account("BILLING")
        lab.add_user("clerk", "BILLING")
        yield lab


def test_same_stream_name_in_two_accounts(shop):
    # While one consumer is throttled, the lab subscribes to the acks of each other one.
    subject, _ = shop._acks._list_ack_subjects(("ORDERS@BILLING", "worker"))
    own_acks = shop.run(f"sub '{subject}' --user watcher")
    for user, verb in (("app", "--ack"), ("clerk", "--term")):
        shop.run(f"stream add ORDERS --subjects 'orders.>' --storage file --defaults --user {user}")
        shop.run(f"consumer add ORDERS worker --pull --defaults --user {user}")
        shop.run(f"pub orders.{user} x -J --user {user}")
        shop.run(f"consumer next ORDERS worker {verb} --user {user}")
    read_from_files = {
        (event.stream, event.subject) for event in events(shop, Store) if event.source == "streams"
    }
    assert read_from_files == {("ORDERS", "orders.app"), ("ORDERS@BILLING", "orders.clerk")}
    assert {(ack.stream, ack.verb) for ack in events(shop, Ack)} == {
        ("ORDERS", "ack"),
        ("ORDERS@BILLING", "term"),
    }
    assert len(own_acks.wait(count=1).messages) == 1
    assert "orders.clerk" not in shop.view("stream", "ORDERS").text()

    shop.run("stream add COPY --mirror ORDERS --defaults --user clerk")
    shop.run("stream add ALL --source ORDERS --defaults --user clerk")
    shop.refresh()
    assert {link.origin for link in shop.view("mirrors").state.links} == {"ORDERS@BILLING"}
    for name in ("COPY", "ALL"):
        shop.run(f"stream rm {name}@BILLING -f")

    shop.run("stream purge ORDERS@BILLING -f")
    assert shop.run("stream info ORDERS").state.messages == 1
    assert [(drop.stream, drop.how) for drop in events(shop, Drop)] == [("ORDERS@BILLING", "observed")]
    with pytest.raises(CommandError, match="clerk"):
        shop.run("stream purge ORDERS@BILLING -f --user app")

    shop.run("kv add prices --user clerk")
    shop.run("kv put prices tea 3 --user clerk")
    assert "tea" in shop.view("kv", "prices").text(), "a name that only one account has needs no suffix"


def test_raft_view_and_leader_follow_another_account():
    with Lab.start(3) as lab:
        lab.add_account("BILLING")
        lab.add_user("clerk", "BILLING")
        lab.run("stream add BILLS --subjects bills --replicas 3 --defaults --user clerk")
        leader = lab.run("stream info BILLS@BILLING").cluster.leader
        assert lab.leader("BILLS") == leader
        state = lab.view("raft", "BILLS").state
        assert state.led_by[state.raft_of["BILLS@BILLING"]] == leader


def test_default_account_needs_no_suffix(write, start):
    lab = start(write("nats.conf", "accounts { SHOP { users: [{user: ann, password: x}] } }"))
    lab.run("sub jobs --queue workers")
    lab.run("sub jobs --queue workers --user ann")
    state = lab.view("queue").state
    assert list(state.groups) == ["workers"] and not state.client_accounts


def test_routing_view_omits_the_mappings_of_a_jetstream_domain(write, start):
    lab = start(write("nats.conf", "jetstream { domain: hub }\nmappings { old: new }"))
    assert [list(rules) for rules in lab.view("routing").state.rules.values()] == [["old"]]


def test_buttons_never_act_on_the_default_accounts_stream_of_the_same_name():
    with Lab.start() as lab:
        lab.add_account("BILLING")
        lab.add_user("clerk", "BILLING")
        for user in ("app", "clerk"):
            lab.run(f"stream add ORDERS --subjects orders --defaults --user {user}")
            lab.run(f"pub orders x -J --user {user}")
        lab.run("consumer add ORDERS worker --pull --defaults")
        lab.run("consumer next ORDERS worker --hold")
        assert lab.view("stream", "ORDERS").scene().controls
        assert not lab.view("stream", "ORDERS@BILLING").scene().controls
        with pytest.raises(CommandError):
            lab.run("natslab ack ORDERS@BILLING worker 1")
