"""The options of `up` also apply to superclusters and leafnodes."""

from __future__ import annotations

import socket
import time
from pathlib import Path

import pytest

import natslab
from natslab.errors import CommandError, LabError, NatslabError
from natslab.runtime.session import current_session
from natslab.servers.process.ports import free_port
from tests.kit.refusals import refused
from tests.kit.streams import go


@pytest.mark.slow
@pytest.mark.parametrize("shape", ["super EAST=1 WEST=1", "leaf hub edge1"])
def test_options_reach_the_servers_and_streams_are_kept(shape: str, tmp_path: Path) -> None:
    port = free_port()
    flags = f"--store {tmp_path / 'kept'} --port {port} --http --no-watch --no-wires --max-payload 64k"
    try:
        go(f"natslab {shape} {flags}")
        lab = natslab.current()
        first, second = lab.servers
        assert lab.fleet.servers[first].port == port != lab.fleet.servers[second].port
        for name in (first, second):
            said = lab.server(name).report("varz")
            assert said["max_payload"] == 64 * 1024
            with socket.create_connection(("127.0.0.1", lab.fleet.servers[name].http or 0), 2):
                pass
            assert Path(said["jetstream"]["config"]["store_dir"]).is_relative_to(tmp_path / "kept" / name)
        assert not lab.fleet.links
        go(f"natslab {shape} {flags}")
        refused(f"natslab {shape}", LabError, "Lab.start")
        assert natslab.current() is lab
        go("pub a b")
        assert not [e for e in lab.tape.between(0, lab.tape.head) if type(e).__name__ != "Mark"]

        domain = f"--js-domain {second}" if "leaf" in shape else ""
        go(f"js stream add KEPT --subjects kept --defaults {domain or '--cluster WEST'}")
        go(f"pub kept x -J --on {second}")
        go("natslab down")
        go(f"natslab {shape} --store {tmp_path / 'kept'}")
        end = time.monotonic() + 30
        while True:  # until the servers have elected a leader
            try:
                assert go(f"js stream info KEPT {domain} --timeout 2s").state.messages == 1
                return
            except NatslabError:
                assert time.monotonic() < end
                time.sleep(0.1)
    finally:
        go("natslab down")


@pytest.mark.parametrize("shape", ["up", "super EAST=1 WEST=1", "leaf hub edge1"])
def test_invalid_options_are_refused(shape: str) -> None:
    refused(f"natslab {shape} --port 99999", CommandError, 99999)
    refused(f"natslab {shape} --max-payload 1G", CommandError, "--max-payload")
    assert current_session().lab is None
