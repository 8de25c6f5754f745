"""The examples of docs/extending.md as an installed distribution, alone and beside broken ones."""

import json
import os
import subprocess
import sys

import pytest

from natslab import Lab
from tests.extend.examples import COMMAND, PYPROJECT, RULE, SETUP, VIEW
from tests.kit.waiting import TIMEOUT

pytestmark = pytest.mark.slow

NOISY_RULE = "@extend.rule('noisy')\ndef noisy(reports):\n    print('noise')\n    return []\n"
#: The module of each broken distribution, and a word of its error.
BROKEN = {
    "missing": (f"{VIEW.replace('subjects', 'partial')}\nimport no_such_module", "no_such_module"),
    "exits": ("import sys\nprint('noise')\nsys.exit(0)", "SystemExit"),
    "syntax": ("def broken(:", "SyntaxError"),
    "builtin": (VIEW.replace('"subjects"', '"routing"'), "routing"),
    "clash": (COMMAND, "acme-nats 1.0"),
}


@pytest.fixture(scope="module")
def good(tmp_path_factory):
    """A folder into which pip has installed the page's package."""
    source, target = tmp_path_factory.mktemp("source"), tmp_path_factory.mktemp("good")
    (source / "pyproject.toml").write_text(PYPROJECT)
    (source / "acme_nats.py").write_text("\n".join([VIEW, COMMAND, RULE]))
    options = ["--quiet", "--no-deps", "--no-index", "--no-build-isolation", "--target", target]
    subprocess.run([sys.executable, "-m", "pip", "install", *options, source], check=True, timeout=240)
    return target


@pytest.fixture(scope="module")
def bad(tmp_path_factory):
    """A folder with the broken distributions, and one that only prints, in the form that pip installs."""
    target = tmp_path_factory.mktemp("bad")
    sources = {name: source for name, (source, _) in BROKEN.items()}
    for name, source in (sources | {"noisy": f"from natslab import extend\n{NOISY_RULE}"}).items():
        (target / f"bad_{name}.py").write_text(source)
        (info := target / f"bad_{name}-2.dist-info").mkdir()
        (info / "METADATA").write_text(f"Metadata-Version: 2.1\nName: bad-{name}\nVersion: 2\n")
        (info / "entry_points.txt").write_text(f"[natslab]\nmain = bad_{name}\n")
    return target


@pytest.fixture(scope="module")
def shop():
    with Lab.start() as lab:
        for line in SETUP:
            lab.run(line)
        yield lab


def python(folders, *arguments, **variables):
    path = os.pathsep.join([*map(str, folders), *filter(None, [os.environ.get("PYTHONPATH")])])
    return subprocess.run(
        [sys.executable, *arguments], env={**os.environ, "PYTHONPATH": path, **variables},
        capture_output=True, text=True, stdin=subprocess.DEVNULL, timeout=4 * TIMEOUT,
    )  # fmt: skip


def natslab(folders, *arguments, **variables):
    return python(folders, "-m", "natslab", *arguments, **variables)


def test_a_plugin_keeps_a_name_that_natslab_took_later_and_survives_a_clash(tmp_path):
    later = "snippet", "why", "handout"
    commands = (f"@extend.command('{n}')\ndef f(context):\n    return 'own {n}'" for n in ("wait", *later))
    (tmp_path / "shop.py").write_text("\n".join(["from natslab import extend", *commands]))
    (info := tmp_path / "shop-1.dist-info").mkdir()
    (info / "METADATA").write_text("Metadata-Version: 2.1\nName: shop\nVersion: 1\n")
    (info / "entry_points.txt").write_text("[natslab]\nmain = shop\n")
    assert [natslab([tmp_path], name).stdout for name in later] == [f"own {name}\n" for name in later]
    assert "--fresh" in natslab([tmp_path], "builtin:snippet", "--help").stdout
    listed = json.loads(natslab([tmp_path], "plugins", "--json").stdout)
    assert [entry["name"] for entry in listed if entry["error"]] == ["command wait"]


def test_command_runs_in_a_terminal_beside_broken_plugins(good, bad, shop):
    done = natslab([good, bad], "backlog", "--json", NATS_URL=shop.url)
    assert json.loads(done.stdout) == [{"Stream": "ORDERS", "Consumer": "billing", "Pending": 5}]
    assert done.returncode == 0
    done = natslab([good], "backlog")
    assert done.returncode == 1 and "NATS_URL" in done.stderr and "Traceback" not in done.stderr


def test_help_and_completion_have_the_command(good, bad):
    listing = natslab([good, bad], "--help").stdout
    assert "backlog" in listing and "bad-exits" in listing and "noise" not in listing
    usage = natslab([good], "backlog", "--help").stdout
    assert "natslab backlog --over 100" in usage and "acme-nats 1.0" in usage and "%" not in usage
    for line, expected in (("natslab back", "backlog"), ("natslab backlog --ov", "--over")):
        program = "from natslab.cli import main; main(prog_name='natslab')"
        shell = {
            "_NATSLAB_COMPLETE": "bash_complete",
            "_NATSLAB_LINE": line,
            "_NATSLAB_WORD": line.split()[-1],
        }
        assert python([good, bad], "-c", program, **shell).stdout.split() == [f"plain,{expected}"]


def test_doctor_runs_the_rule_and_names_each_broken_plugin(good, bad, shop):
    done = natslab([good, bad], "doctor", "--wait", "0s", "--json", NATS_URL=shop.url)
    entries = json.loads(done.stdout)
    assert [entry["name"] for entry in entries if entry["rule"] == "custom:retention"] == ["ORDERS"]
    failed = [entry for entry in entries if entry["rule"] == "plugin failed"]
    notes = {entry["kind"].partition("bad-")[2].split()[0]: entry for entry in failed}
    assert notes.keys() == BROKEN.keys() and done.returncode == 2
    for name, (_, cause) in BROKEN.items():
        assert f"bad-{name} 2" in notes[name]["kind"] and cause in notes[name]["detail"]
    assert "Traceback" not in done.stderr


def test_doctor_is_undecided_with_a_broken_plugin_and_can_print_its_traceback(bad, shop):
    done = natslab([bad], "doctor", "--wait", "0s", NATS_URL=shop.url, NATSLAB_TRACEBACK="1")
    assert done.returncode == 1 and "NATSLAB_TRACEBACK" in done.stdout
    assert "import no_such_module" in done.stderr


def test_plugins_lists_what_is_available_and_the_tracebacks(good, bad):
    done = natslab([good, bad], "plugins", "--json")
    entries = {(entry["kind"], entry["name"]): entry for entry in json.loads(done.stdout)}
    working = {name: entry["origin"] for (_, name), entry in entries.items() if not entry["error"]}
    assert working == {
        **dict.fromkeys(["subjects", "backlog", "retention"], "acme-nats 1.0"),
        "noisy": "bad-noisy 2",
    }
    assert "sys.exit(0)" in entries["plugin", "bad_exits"]["traceback"] and done.returncode == 1


PROGRAM = """
import sys, natslab
from natslab import extend
with natslab.Lab.start() as lab:
    for line in ("pub orders.new x --count 3", "natslab status", "natslab picture routing"):
        lab.run(line)
    print("acme_nats" in sys.modules)
    extend.command("backlog")(lambda context: "mine")
    print(lab.view("subjects").state.counts)
    print(lab.run("natslab backlog"))
    try:
        lab.view("partial")
    except natslab.CommandError as error:
        print("bad-missing" in error.hint)
"""


def test_plugins_load_on_the_first_unknown_name_and_yield_to_own_definitions(good, bad):
    done = python([good, bad], "-c", PROGRAM)
    assert done.stdout.splitlines() == ["False", "{'orders.new': 3}", "mine", "True"], done.stderr


def test_builtin_terminal_command_imports_no_plugin(bad, shop):
    done = natslab([bad], "nats", "rtt", NATS_URL=shop.url)
    assert (done.returncode, done.stderr) == (0, "")
