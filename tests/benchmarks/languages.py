"""Benchmark a snippet in each compiled language against its own compiler and program, on a plain server."""

from __future__ import annotations

import contextlib
import io
import secrets
import shlex
import shutil
import subprocess
import tempfile
import time
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urlsplit

from natslab import Lab
from natslab.tools.peers.downloads import find_download
from tests.benchmarks.measure import Row, at_most, interleaved, middle

REPEATS = 5


class Peer(NamedTuple):
    download: str
    file: str
    build: str
    run: str
    code: str


PEERS = {
    "Go": Peer(
        "go",
        "src/main.go",
        "go build -o main ./src",
        "./main",
        """package main
import "github.com/nats-io/nats.go"
func main() {
    nc, err := nats.Connect("ADDRESS", nats.UserInfo(LOGIN))
    if err != nil { panic(err) }
    nc.Publish("SUBJECT", nil)
    nc.Flush()
}""",
    ),
    "TypeScript": Peer(
        "node",
        "src/main.ts",
        "node_modules/.bin/sucrase src -d . --transforms typescript --out-extension mjs",
        "node main.mjs",
        """import { connect } from "@nats-io/transport-node";
const [user, pass]: string[] = [LOGIN];
const nc = await connect({ servers: "ADDRESS", user, pass });
nc.publish("SUBJECT");
await nc.drain();""",
    ),
    "Java": Peer(
        "java",
        "src/Main.java",
        "javac -cp lib/* src/Main.java",
        "java -cp src:lib/* Main",
        """import io.nats.client.*;
public class Main {
    public static void main(String[] args) throws Exception {
        try (Connection nc = Nats.connect(Options.builder().server("ADDRESS").userInfo(LOGIN).build())) {
            nc.publish("SUBJECT", null);
            nc.flush(java.time.Duration.ofSeconds(5));
        }
    }
}""",
    ),
    "Rust": Peer(
        "rust",
        "src/bin/plain.rs",
        "cargo build --offline --bin plain --config profile.dev.debug=false",
        "target/debug/plain",
        """#[tokio::main]
async fn main() -> Result<(), async_nats::Error> {
    let (user, password) = (LOGIN);
    let options = async_nats::ConnectOptions::with_user_and_password(user.into(), password.into());
    let client = options.connect("ADDRESS").await?;
    client.publish("SUBJECT", "".into()).await?;
    Ok(client.flush().await?)
}""",
    ),
}


def fill(code: str, lab: Lab, subject: str) -> str:
    """Return the code with a lab's address and login."""
    url = urlsplit(lab.url)
    code = code.replace("ADDRESS", f"{url.hostname}:{url.port}").replace("SUBJECT", subject)
    return code.replace("LOGIN", f'"{url.username}", "{url.password}"')


def measure(name: str, peer: Peer, lab: Lab, plain: Lab, project: Path) -> list[Row]:
    """Return the rows for one language."""

    def time_snippet(subject: str) -> float:
        started = time.perf_counter()
        with contextlib.redirect_stdout(io.StringIO()):
            result = lab.run("natslab snippet", fill(peer.code, lab, subject))
        assert result.exit_code == 0 and result.html(True) and result.view.svg()
        return time.perf_counter() - started

    def time_commands(*commands: str) -> float:
        (project / peer.file).parent.mkdir(parents=True, exist_ok=True)
        (project / peer.file).write_text(fill(peer.code, plain, secrets.token_hex(4)))
        started = time.perf_counter()
        for command in commands:
            subprocess.run(shlex.split(command), cwd=project, check=True, capture_output=True)
        return time.perf_counter() - started

    time_snippet("same")
    time_commands(peer.build)
    cases = {
        "unchanged, beyond its program": (lambda: time_snippet("same"), lambda: time_commands(peer.run)),
        "edited, beyond its compiler and program": (
            lambda: time_snippet(secrets.token_hex(4)),
            lambda: time_commands(peer.build, peer.run),
        ),
    }
    rows = []
    for label, (snippet, commands) in cases.items():
        samples = interleaved(REPEATS, ours=snippet, bare=commands)
        ours, bare = middle(samples["ours"]), middle(samples["bare"])
        times = {"ours": f"{ours:.2f} s", "bare": f"{bare:.2f} s"}
        rows.append(at_most(f"a {name} snippet, {label}", ours - bare, 1, "s", samples=samples, **times))
    return rows


def run() -> list[Row]:
    """Run the benchmark and return its result rows."""
    rows = []
    with Lab.start() as lab, Lab.start(watch=False) as plain, tempfile.TemporaryDirectory() as folder:
        for name, peer in PEERS.items():
            if download := find_download(peer.download):
                project = shutil.copytree(download, Path(folder, name), symlinks=True)
                rows += measure(name, peer, lab, plain, project)
            else:
                rows.append(Row(f"a {name} snippet", None, "", None, note=f"needs: natslab download {name}"))
    return rows
