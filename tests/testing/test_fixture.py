"""The fixture `nats_lab` in someone else's project."""

import subprocess
import sys

import nbformat
import pytest

import natslab

pytestmark = pytest.mark.slow

TESTS = """
import nats, pytest

def test_sync(nats_lab):
    nats_lab.run("stream add A --subjects a --defaults")

def test_next_lab_is_clean(nats_lab):
    assert not nats_lab.run("stream ls").json()

@pytest.mark.asyncio
async def test_async(nats_lab):
    client = await nats.connect(nats_lab.url)
    await client.flush()
    await client.close()

@pytest.mark.natslab(servers=3)
def test_cluster(nats_lab):
    assert len(nats_lab.servers) == 3

@pytest.mark.natslab(server=3)
def test_typo(nats_lab):
    pass

@pytest.mark.parametrize("name", ["../<b>"])
def test_fails(nats_lab, name):
    nats_lab.run("stream add A --subjects a --defaults")
    nats_lab.program("hello", source="import nats, os; print('hi'); await (await nats.connect(os.environ['NATS_URL'])).close()")
    nats_lab.run("pub orders.new tea")
    assert False
"""  # noqa: E501


def run_pytest(folder, *arguments):
    argv = [sys.executable, "-m", "pytest", "--strict-markers", "-p", "no:cacheprovider", *arguments]
    return subprocess.run(argv, cwd=folder, capture_output=True, text=True, timeout=110, check=False).stdout


@pytest.mark.parametrize("flags", [[], ["-n", "2"]], ids=["serial", "xdist"])
def test_only_a_failed_test_keeps_its_files(tmp_path, flags):
    (tmp_path / "test_mine.py").write_text(TESTS)
    output = run_pytest(tmp_path, "--natslab-artifacts", "kept", *flags)
    assert "1 failed, 4 passed, 1 error" in output and "'server'" in output, output
    (folder,) = (tmp_path / "kept").iterdir()
    assert str(folder / "lab.html") in output
    assert {path.name for path in folder.iterdir()} == {
        "lab.tape",
        "lab.html",
        "server-n1.log",
        "program-hello.log",
    }
    assert (folder / "program-hello.log").read_text() == "hi\n"
    assert natslab.open(folder / "lab.tape").view("routing").state.last.subject == "orders.new"


@pytest.mark.parametrize("flags", [[], pytest.param(["--nbval"], marks=pytest.mark.slow)])
def test_run_that_does_not_use_natslab_imports_nothing_of_it(tmp_path, flags):
    test = "import sys\ndef test(): assert not {'nats', 'natslab', 'msgspec'} & set(sys.modules)"
    (tmp_path / "test_mine.py").write_text(test)
    nbformat.write(nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell("1")]), tmp_path / "mine.ipynb")
    assert "1 passed" in run_pytest(tmp_path, "-k", "test_mine.py", *flags)


@pytest.mark.parametrize(
    ("marker", "action"),
    [("", "down()"), ("", "server('n1').kill()"), ("", "server('n1').freeze()"), ("watch=False", "url")],
)
def test_failure_is_reported_whatever_state_the_lab_is_in(tmp_path, marker, action):
    test = f"import pytest\n@pytest.mark.natslab({marker})\ndef test(nats_lab): nats_lab.{action}; 1 / 0"
    (tmp_path / "test_mine.py").write_text(test)
    output = run_pytest(tmp_path, "--natslab-artifacts", "kept")
    assert "1 failed in" in output and "ZeroDivisionError" in output, output
    (folder,) = (tmp_path / "kept").iterdir()
    is_saved = action != "down()"  # a stopped lab has no files
    assert str(folder) in output and (str(folder / "lab.html") in output) == is_saved, output
    if is_saved:
        assert {path.name for path in folder.iterdir()} == {"lab.tape", "lab.html", "server-n1.log"}
        assert (folder / "server-n1.log").read_text()


def test_marker_starts_a_lab_from_files_beside_the_test(tmp_path):
    (tmp_path / "suite").mkdir()
    (tmp_path / "suite" / "edge.conf").write_text("max_payload: 2KB")
    (tmp_path / "suite" / "test_edge.py").write_text(
        "import pytest\n"
        "@pytest.mark.natslab(files='edge.conf')\n"
        "def test_limit(nats_lab):\n"
        "    assert nats_lab.server('edge').report('varz')['max_payload'] == 2048\n"
    )
    assert "1 passed" in run_pytest(tmp_path)
