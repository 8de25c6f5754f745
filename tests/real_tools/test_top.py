"""`%nats top` shows the same connections as nats-top, and as the command in lesson 38's table."""

import csv
import shlex
import subprocess

import nats
import pytest

from tests.kit.waiting import TIMEOUT
from tests.plugins.missing_programs import require
from tests.real_cli.setting import home_variables
from tests.real_tools.lessons import find_quoted

pytestmark = [pytest.mark.soak, pytest.mark.lab(servers=2, http=True)]
#: The columns that do not change by themselves.
COLUMNS = "HOST CID NAME SUBS PENDING MSGS_TO MSGS_FROM BYTES_TO BYTES_FROM LANG VERSION".split()


@pytest.fixture
def clients(lab):
    """On n1, the importer has sent 7 messages of 3 bytes to web. Another client is on n2."""

    async def connect():
        places = {"importer": "n1", "web": "n1", "elsewhere": "n2"}
        importer, web, elsewhere = [
            await nats.connect(lab.server(server).url, name=name) for name, server in places.items()
        ]
        orders = await web.subscribe("orders")
        for _ in range(2):  # the first PING overtakes the buffered SUB
            await web.flush()
        for _ in range(7):
            await importer.publish("orders", b"tea")
            await orders.next_msg(TIMEOUT)
        return importer, web, elsewhere

    connected = lab.run_coroutine(connect())
    yield
    for client in connected:
        lab.run_coroutine(client.close())


def read_table(path):
    """Return the rows of the test's clients from a CSV file, which may have lines above its headings."""
    text = path.read_text(encoding="utf-8")
    rows = csv.DictReader(text[text.index("HOST,") :].splitlines())
    names = ("importer", "web", "elsewhere")
    return {row["NAME"]: {name: row[name] for name in COLUMNS} for row in rows if row["NAME"] in names}


@pytest.mark.parametrize("program", ["nats-top", "nats-cli"])
def test_connections_of_one_server_are_the_same(program, lab, clients, tmp_path):
    if program == "nats-top":
        port = lab.server("n1").report("varz")["http_port"]
        arguments = ["-s", "127.0.0.1", "-m", str(port), "-l", ","]
    else:
        (line,) = find_quoted("38-47", "nats top")
        login = lab.fleet.login("sys")
        arguments = [*shlex.split(line)[1:], "--delimiter", ",", "--server", login["servers"][0]]
        arguments += ["--user", login["user"], "--password", login["password"]]
    command = [require(program), *arguments, "-b", "-o", tmp_path / "real.csv"]
    subprocess.run(command, env=home_variables(tmp_path), check=True, timeout=TIMEOUT)
    lab.run(f"top n1 -b --delimiter , -o {tmp_path / 'natslab.csv'}")
    real = read_table(tmp_path / "real.csv")
    assert read_table(tmp_path / "natslab.csv") == real
    assert {name: row["MSGS_FROM"] for name, row in real.items()} == {"importer": "7", "web": "0"}
