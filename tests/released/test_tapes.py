"""The tapes of the releases since 5f1054a open without loss, and every view draws them."""

import json

import msgspec
import pytest

import natslab
from tests.released.checks import (
    RELEASED,
    read_json,
    restricted_to,
)

COMMITS = ("5f1054a", "40e101f", "0a38ab6", "c03f565", "062f5b5")
#: For each tape, its number of events and whether each view's table has rows.
TAPES = {
    **{f"5f1054a/{name}": facts for name, facts in read_json(RELEASED / "5f1054a/facts.json").items()},
    **{
        f"{commit}/{name}": facts
        for commit in COMMITS[1:]
        for name, facts in read_json(RELEASED / commit / "facts.json")["tapes"].items()
    },
}


@pytest.mark.parametrize("name", TAPES)
def test_tape_keeps_every_event_and_field(name, tmp_path):
    recording = natslab.open(RELEASED / name)
    stored = [json.loads(line) for line in (RELEASED / name).read_bytes().splitlines()[1:-1]]
    # An event's own encoding has its kind, but omits the fields that have their default.
    fields = [msgspec.to_builtins(event) | msgspec.structs.asdict(event) for event in recording.events]
    loaded = json.loads(msgspec.json.encode(fields))
    assert len(stored) == TAPES[name]["events"]
    assert [restricted_to(new, old) for new, old in zip(loaded, stored, strict=True)] == stored
    assert natslab.open(recording.save(tmp_path / "saved-again")).events == recording.events


@pytest.mark.parametrize("name", TAPES)
def test_every_view_draws_the_tape(name):
    recording = natslab.open(RELEASED / name)
    for view, has_rows in TAPES[name]["views"].items():
        assert "<svg" in recording.view(view).svg()
        assert recording.view(view).table().rows or not has_rows, view
    if "sequence" in TAPES[name]:
        state = recording.view("sequence").state
        assert [state.programs, len(state.faults)] == TAPES[name]["sequence"]
