"""`Burst.streams` of the routing view was a list of names in one release and a dict in the next."""

import copy

import msgspec
import pytest

from tests.kit.streams import go


@pytest.fixture(scope="module", params=["live", "decoded", "copied"])
def streams(request, burst):
    if request.param == "decoded":
        return msgspec.msgpack.decode(msgspec.msgpack.encode(burst), type=type(burst)).streams
    return copy.deepcopy(burst).streams if request.param == "copied" else burst.streams


@pytest.fixture(scope="module")
def burst(shared):
    go("js stream add ORDERS --subjects 'orders.>'")
    view = shared.view("routing")
    go("pub orders.new x --count 2000")
    shared.settle()
    return view.state.burst


def test_streams_read_as_a_list(streams):
    assert streams == ["ORDERS"]
    assert ["ORDERS"] == streams  # noqa: SIM300
    assert streams != ["OTHER"]
    assert not streams != ["ORDERS"]  # noqa: SIM202
    assert (streams[0], streams[-1], streams[:1]) == ("ORDERS", "ORDERS", ["ORDERS"])
    assert (streams.index("ORDERS"), streams.count("ORDERS"), streams.count("OTHER")) == (0, 1, 0)
    assert streams + ["A"] == ["ORDERS", "A"]  # noqa: RUF005
    assert ["A"] + streams == ["A", "ORDERS"]  # noqa: RUF005
    with pytest.raises(IndexError):
        streams[1]


def test_streams_read_as_a_dict(streams):
    before, now = streams["ORDERS"]
    assert 0 <= before < now == 2000
    assert streams == {"ORDERS": (before, now)} == dict(streams.items())
    assert streams != {"ORDERS": (0, 0)}
    with pytest.raises(KeyError):
        streams["OTHER"]


def test_burst_accepts_a_list_or_a_dict(burst):
    assert type(burst)(streams=["A"]).stored == {"A": 0}
    assert type(burst)(streams={"A": (2, 5)}).stored == {"A": 3}
