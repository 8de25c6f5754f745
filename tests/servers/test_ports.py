"""The choice of ports for servers."""

import subprocess
import sys
from functools import partial

import psutil
import pytest

from natslab import Lab
from natslab.servers.process import ports
from natslab.servers.process.ports import free_port


def test_ports_that_are_not_bound_yet_are_not_returned_twice():
    assert len({free_port() for _ in range(500)}) == 500


@pytest.mark.slow
def test_another_process_avoids_ports_that_are_not_bound_yet():
    mine = {free_port() for _ in range(400)}
    code = f"from {ports.__name__} import free_port; print(*(free_port() for _ in range(5000)))"
    assert mine.isdisjoint(map(int, subprocess.check_output([sys.executable, "-c", code]).split()))


def test_port_is_found_when_all_blocks_are_claimed(monkeypatch):
    free_port()
    claimed = ports._claims[-1].getsockname()[1]
    block = range(claimed, claimed + ports._BLOCK_SIZE)
    monkeypatch.setattr(ports, "_PORTS", block)
    monkeypatch.setattr(ports, "_unused", [])
    assert {free_port() for _ in range(200)} <= set(block[1:])


def listening_ports():
    processes = [psutil.Process(), *psutil.Process().children(recursive=True)]
    return {
        c.laddr.port for p in processes for c in p.net_connections("tcp") if c.status == psutil.CONN_LISTEN
    }


@pytest.mark.slow
@pytest.mark.parametrize("start", [partial(Lab.supercluster, {"east": 2, "west": 1}), Lab.leafnodes])
def test_lab_listens_on_no_port_that_a_starting_kernel_may_have_picked(start):
    before = listening_ports()
    with start(http=True, websocket=True) as lab:
        lab.metrics()
        lab.program("elsewhere")
        assert max(listening_ports() - before) < 32_768
