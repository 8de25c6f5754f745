"""Random tokens in subjects become wildcards in suggested permissions."""

import pytest

from natslab.sources.permissions.patterns import generalize, inbox_pattern
from natslab.tape.permissions import Permissions, Right

FEW_CAPITALS = "b4sehnwTtxdkwiabohVrlp"  # about one NUID in 7,000 has this few capitals and digits


def test_inbox_id_that_looks_like_a_word_becomes_a_wildcard():
    assert inbox_pattern(f"_INBOX.{FEW_CAPITALS}.*") == "_INBOX.>"
    assert generalize(f"_INBOX_joe.{FEW_CAPITALS}.{FEW_CAPITALS}1a2b") == "_INBOX_joe.*.*"


def test_long_word_outside_an_inbox_is_kept():
    assert generalize("orders.customerAddressChanged") == "orders.customerAddressChanged"


def test_ack_subjects_are_not_covered_by_a_single_wildcard():
    before = Permissions.parse({"publish": {"allow": ["$JS.ACK.PARCELS.packer.*"]}})
    acks = Right("publish", generalize("$JS.ACK.PARCELS.packer.1.1.1.1798282800000000000.99"))
    assert not before.covers(acks)
    assert before.with_right(acks).publish.allow[-1] == "$JS.ACK.PARCELS.packer.>"


@pytest.mark.parametrize("prefix", ["$JS.ACK", "$JS.ACK._.szMpdrwD"])
def test_a_consumer_that_the_server_named_becomes_a_wildcard_in_either_ack_subject(prefix):
    ack = f"{prefix}.PARCELS.x7Kq2LmZ.1.1.1.1798282800000000000.0"
    assert generalize(ack, ["$JS.API.CONSUMER.CREATE.PARCELS"]) == f"{prefix}.PARCELS.*.>"
