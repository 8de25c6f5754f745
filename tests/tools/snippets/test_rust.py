"""Rust programs and fragments reach only the lab, and are built once."""

import shutil
from pathlib import Path

import pytest

from natslab import events
from natslab.errors import CommandError
from natslab.tools.snippets.languages.rust.fragments import complete
from natslab.tools.snippets.languages.rust.patching import patch_crate
from natslab.tools.snippets.languages.rust.projects import Package
from natslab.tools.snippets.launching import check
from natslab.tools.snippets.source import Source
from natslab.tools.snippets.tools import CompileError
from tests.kit.waiting import wait_until
from tests.plugins.missing_programs import require

PROGRAM = """use async_nats as broker;
#[tokio::main]
async fn main() -> Result<(), broker::Error> {
    let options = broker::ConnectOptions::with_token("hunter22".into()).require_tls(true);
    let client = options.connect("ADDRESS").await?;
    let _ = client.request("from.rust", "".into()).await;
    panic!("late")
}"""
FRAGMENT = """#[derive(Serialize)]
struct Job { id: u8 }
js.create_stream(stream::Config { name: "JOBS".into(), ..Default::default() }).await?;
let ack = js.publish("JOBS", serde_json::to_vec(&Job { id: 1 })?.into()).await?.await?;
println!("stored {}", ack.sequence);
js.get_stream("NONE").await?;
Ok(())"""


@pytest.fixture
def run(lab):
    require("nats.rs")
    return lambda code, flags="--wait 60s": lab.run(f"natslab snippet {flags}", code)


@pytest.fixture
def project(tmp_path):
    """A workspace's member with the pinned dependencies, which are compiled already."""
    pinned, home = Path(require("nats.rs")), tmp_path / "my shop"
    (home / "src").mkdir(parents=True)
    shutil.copy(pinned / "Cargo.lock", tmp_path)
    (tmp_path / "Cargo.toml").write_text('[workspace]\nmembers = ["my shop"]\nresolver = "2"')
    dependencies = (pinned / "Cargo.toml").read_text().split("[dependencies]")[1].split("\n[")[0]
    package = '[package]\nname = "shop"\nedition = "2021"\n'
    (home / "Cargo.toml").write_text(f"{package}[dependencies]{dependencies}")
    (home / "src/lib.rs").write_text("pub use async_nats::connect as open;")
    return home


def count_published(lab, subject):
    lab.settle()
    return sum(isinstance(e, events.Pub) and e.subject == subject for e in lab.tape.between(0, lab.tape.head))


@pytest.mark.slow
def test_a_program_is_redirected_and_built_once(run, lab, decoy, monkeypatch):
    code = PROGRAM.replace("ADDRESS", decoy)
    output = run(code).json()["output"]
    assert all(part in output for part in (decoy, "TLS", "credentials", "cell:8:")), output
    monkeypatch.delattr(Package, "prepare")
    assert run(code).exit_code == 101
    assert count_published(lab, "from.rust") == 2


@pytest.mark.slow
@pytest.mark.soak
class TestBuilds:
    def test_a_fragments_error_has_the_cells_line(self, run):
        output = run(FRAGMENT).json()["output"]
        assert "stored 1" in output
        assert "cell:7:" in output

    def test_a_fragment_runs_while_a_task_subscribes(self, run, lab):
        code = 'let mut once = nc.subscribe("once").await?;\ntokio::spawn(async move { once.next().await });'
        subscriber = run(code, "")
        assert subscriber.exit_code is None
        assert run('js.query_account().await?; client.publish("once", "".into()).await?').exit_code == 0
        wait_until(lambda: subscriber.exit_code == 0)

    def test_a_fragment_that_fails_still_sends_its_messages(self, run, lab):
        assert run('client.publish("last", "".into()).await?;\n"x".parse::<u8>()?;').exit_code == 1
        assert count_published(lab, "last") == 1

    def test_a_later_address_is_redirected_too(self, run, decoy):
        code = f"""client.set_server_pool("ws://{decoy}").await?;
client.force_reconnect().await?;
while client.statistics().connects.load(std::sync::atomic::Ordering::SeqCst) < 2 {{
    client.flush().await?;
}}"""
        assert run(code).exit_code == 0

    @pytest.mark.parametrize(
        ("code", "word"),
        [
            ("orders.info().await?;", "orders"),
            ("uuid::Uuid::nil();", "cargo add uuid"),
            ("fs::read(1);", "use std::fs;"),
        ],
    )
    def test_what_is_missing_is_named(self, run, code, word):
        with pytest.raises(CompileError) as caught:
            run(f"client.flush().await?;\n{code}")
        assert caught.value.quoted[0].startswith("line 3:")
        assert word in caught.value.hint

    def test_a_project_is_used_and_stays_unchanged(self, lab, project, tmp_path, decoy):
        (main := project / "src/main.rs").write_text(f"""mod codes;
#[tokio::main]
async fn main() {{ shop::open("{decoy}").await.unwrap(); std::process::exit(codes::EXIT) }}""")
        for code in (7, 8):
            (project / "src/codes.rs").write_text(f"pub const EXIT: i32 = {code};")
            before = {path: path.is_file() and path.read_bytes() for path in tmp_path.rglob("*")}
            assert lab.run(f"natslab snippet --wait 60s '{main}'").exit_code == code
            assert {path: path.is_file() and path.read_bytes() for path in tmp_path.rglob("*")} == before

    def test_a_project_with_its_own_copy_of_the_client_is_refused(self, run, project, monkeypatch):
        (project / "fork/src").mkdir(parents=True)
        (project / "fork/src/lib.rs").touch()
        (project / "fork/Cargo.toml").write_text('[package]\nname = "async-nats"\nversion = "0.40.0"')
        with (project / "Cargo.toml").open("a") as manifest:
            manifest.write('\nfork = { package = "async-nats", path = "fork" }')
        monkeypatch.chdir(project)
        with pytest.raises(CommandError, match=r"redirect.*0\.40"):
            run("fn main() {}")


def test_an_unfamiliar_crate_is_refused(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    (tmp_path / "crate/src").mkdir(parents=True)
    (tmp_path / "crate/src/lib.rs").write_text("pub fn dial() {}")
    with pytest.raises(CommandError, match="redirect"):
        patch_crate(tmp_path / "crate")


@pytest.mark.parametrize("code", ["nats::connect(url)?;", "TcpStream::connect((host, 4222))?;"])
def test_code_that_avoids_the_client_is_refused(code):
    with pytest.raises(CommandError, match="not run"):
        check(Source(code, "rust"), [], None)


@pytest.mark.parametrize(
    ("code", "names"),
    [
        ("let client = connect(url).await?; client.flush();", []),
        ("let client = client.clone();", ["client"]),
        ("use async_nats::jetstream;\nlet js = jetstream::new(nc); // client", ["nc"]),
        ("jetstream.get_stream(name);", ["client", "jetstream"]),
    ],
)
def test_only_undeclared_names_are_supplied(code, names):
    notes = "".join(complete(code, [])[1])
    assert [name for name in ("client", "nc", "js", "jetstream") if f" {name} = " in notes] == names


def test_declarations_run_only_if_the_function_to_call_is_clear():
    assert "work().await?" in complete("use a::{b};\nasync fn work() -> Result<()> { b() }", [])[0]
    with pytest.raises(CommandError):
        complete("#[derive(Debug)]\nstruct A;\nfn work(a: A) {}", [])
