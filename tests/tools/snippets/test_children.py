"""The programs that a snippet starts reach the lab instead of a decoy, or are announced before they run."""

import shutil
import subprocess
import sys

import pytest

from natslab import Lab, events
from natslab.tools.peers.catalogue import PEERS
from tests.kit.systems import posix_only

pytestmark = [pytest.mark.slow, posix_only]

PYTHON_CHILD = """#!@PYTHON -E
import asyncio, nats, sys
async def publish(subject):
    nc = await nats.connect("@DECOY", allow_reconnect=False)
    await nc.publish(subject)
    await nc.drain()
def main(subject): asyncio.run(publish(subject))
if __name__ == "__main__": main(sys.argv[1])"""
NODE_CHILD = """require("@nats-io/transport-node").connect({ servers: "@DECOY", timeout: 5000 })
  .then(nc => { nc.publish(process.argv.at(-1)); return nc.drain(); });"""


@pytest.fixture(scope="module")
def own():
    with Lab.start() as lab:
        yield lab


@pytest.fixture
def run(own, decoy, tmp_path, monkeypatch):
    """A function that runs code, and returns its output and the subjects that reached the lab."""

    def fill(code):
        return code.replace("@PYTHON", sys.executable).replace("@DECOY", decoy)

    def run(name, code):
        (tmp_path / name).write_text(fill(code))
        since = own.tape.head
        result = own.run(f"natslab snippet --wait 120s {name}").json()
        assert result["exit_code"] == 0, result["output"]
        published = [e.subject for e in own.tape.between(since, own.tape.head) if isinstance(e, events.Pub)]
        return result["output"], "".join(published)

    (tmp_path / "child.py").write_text(fill(PYTHON_CHILD))
    (tmp_path / "child.py").chmod(0o700)
    (tmp_path / "child.cjs").write_text(fill(NODE_CHILD))
    if found := PEERS["nats.js"].locate():
        (tmp_path / "node_modules").symlink_to(found.path)
    monkeypatch.chdir(tmp_path)
    return run


def test_children_of_python(run):
    code = """import asyncio, child, multiprocessing, os, subprocess, sys
if __name__ == "__main__":
    subprocess.run([sys.executable, "child.py", "a"], env={}, check=True)
    subprocess.run([sys.executable, "-X", "utf8", "-uIWignore", "child.py", "b"], close_fds=False)
    subprocess.run("PYTHONPATH=src @PYTHON child.py c", shell=True)
    subprocess.run(["nats", "-s", "@DECOY", "pub", "d", "x"], env={"PYTHONHOME": "/none"})
    os.environ.clear()
    assert os.system("./child.py e; exit 3") == 3 << 8
    process = multiprocessing.get_context("spawn").Process(target=child.main, args="f")
    process.start(); process.join()
    os.waitpid(os.posix_spawn("./child.py", ["child", "g"], {}), 0)
    try: subprocess.run(["no-such-program"])
    except FileNotFoundError: os.execle(sys.executable, "python", "child.py", "h", {})"""
    output, subjects = run("main.py", code)
    assert subjects == "abcdefgh", output


def test_children_of_bash(run):
    code = """set -eu
mkdir src; echo 'raise SystemExit(9)' > src/click.py
export PYTHONPATH=src; unset NATSLAB_SNIPPET
python child.py a
word=@PYTHON; NOTE="a $(echo "b c")" PYTHONPATH=. "$word" -I child.py b
env -i A=1 @PYTHON child.py c
echo d | xargs -n 1 sh -c 'PYTHONPATH= python child.py $0'
publish() { local out=$(command ./child.py "$1"); }; publish e
export PATH=/usr/bin:/bin
nats -s @DECOY pub f x
env -i nats pub g x
ln -s "$(dirname "$(dirname @PYTHON)")" "my env"; "my env/bin/python" child.py h
$(echo @PYTHON) child.py i
(trap '@PYTHON child.py j' EXIT; unset PYTHONPATH)
exec @PYTHON -E child.py k"""
    output, subjects = run("main.sh", code)
    assert subjects == "abcdefghijk", output


@pytest.mark.skipif(not PEERS["nats.js"].locate(), reason="needs nats.js")
def test_children_of_node(run):
    code = """import { execSync, fork, spawnSync } from "node:child_process";
import { once } from "node:events";
import { Worker } from "node:worker_threads";
await once(fork("child.cjs", ["a"], { env: {} }), "exit");
execSync("NODE_OPTIONS=--no-warnings node child.cjs b", { env: { PATH: process.env.PATH } });
spawnSync("@PYTHON", ["-I", "child.py", "c"], { env: {} });
await once(new Worker("./child.cjs", { argv: ["d"], env: {} }), "exit");
if (spawnSync("no-such-program").error.code !== "ENOENT") process.exit(1);"""
    output, subjects = run("main.mjs", code)
    assert subjects == "abcd", output


@pytest.mark.skipif(not PEERS["nats.go"].locate(), reason="needs nats.go")
def test_children_of_go_follow_a_warning(run):
    code = """package main
import ("os"; "os/exec")
func main() {
    println("started", os.Getenv("NATS_URL") != "")
    child := exec.Command("python3", "child.py", "a")
    child.Env = []string{"A=1"}
    child.Run()
}"""
    output, subjects = run("main.go", code)
    assert subjects == "a" and output.index("Go") < output.index("started"), output


def test_another_program_is_announced_once_before_it_runs(run, tmp_path):
    shutil.copy(shutil.which("echo"), tmp_path / "echo")  # a tool's name, but not the system's tool
    output, _ = run("main.sh", "for n in 1 2; do ./echo $n 2>/dev/null | cat; done")
    note, *rest = output.splitlines()
    assert note.startswith("natslab: echo ") and rest == ["1", "2"]


def test_a_script_behaves_as_in_plain_bash(run):
    code = """set -o pipefail
[[ abc =~ a(.) ]]; sh -c 'exit 3' | cat; echo "${PIPESTATUS[*]} $? ${BASH_REMATCH[1]}"
sh -c : last; echo $_
sh -c 'echo $$ > pid' & wait; [ "$(cat pid)" = $! ] && echo same
(sh -c 'echo one'; echo two); echo "$(sh -c 'echo "a\\tb"'; echo four)"
env yes | head -1; echo $?
list=(a "b c"); n=0; ((n += 1)); command -v sh; command cd .; exec 3>&1; echo $n ${#list[@]} >&3
env() { echo own; command env true; }; env; env; unset -f env
A=1 sh <<'END'
echo $A
END
trap 'echo failed' ERR; sh -c false; trap - ERR
trap 'echo bye; sh -c "echo end"; sh -c "echo again"' EXIT"""
    output, _ = run("main.sh", code)
    assert output == subprocess.check_output(["bash", "main.sh"], text=True)
