"""TypeScript runs on Node.js 20, and fragments of it and of JavaScript are completed."""

import pytest

from natslab.errors import CommandError
from natslab.tools.peers.downloads import find_download
from natslab.tools.snippets.languages import node
from natslab.tools.snippets.tools import CompileError
from tests.kit.waiting import wait_until
from tests.plugins.missing_programs import require

pytestmark = pytest.mark.slow


@pytest.fixture
def run(lab, tmp_path, monkeypatch):
    """Run a cell or a file to its end, and return its exit code and its output."""
    require("node")
    if not find_download("node"):
        pytest.skip("the client is missing: natslab download typescript")
    monkeypatch.chdir(tmp_path)

    def run(code="", options=""):
        result = lab.run(f"natslab snippet --wait 60s {options}", *[code] * bool(code))
        return result.exit_code, result.json()["output"]

    return run


def test_a_typescript_program_is_redirected_and_keeps_its_lines(run, decoy):
    code, output = run(f"""import {{ connect, NatsConnection }} from "@nats-io/transport-node";
import {{ Kvm }} from "@nats-io/kv";
interface Order {{
  size: Size;
}}
enum Size {{ Small = 3, Large }}
const nc: NatsConnection = await connect({{ servers: "{decoy}" }});
const kv = await new Kvm(nc).create("sizes");
await kv.put("a", JSON.stringify({{ size: Size.Large }}));
throw new Error(`size ${{(await kv.get("a"))!.json<Order>().size}}`);""")
    assert code == 1
    assert "size 4" in output
    assert "cell:11" in output


def test_a_fragment_gets_its_names_and_ends_after_its_timers(run):
    assert run("""const close = (nc) => nc.close();
await jsm.streams.add({ name: "LATE", subjects: ["late"], storage: StorageType.Memory });
setTimeout(async () => console.log((await js.publish("late")).stream, nc.isClosed()), 500);""") == (
        0,
        "LATE false\n",
    )


def test_an_example_from_the_documentation_gets_its_surroundings(run):
    code, output = run("""import { connect,
  headers } from "../../src/mod.ts";
import { Empty } from "nats";
const { Empty } = require("nats");
const nc = await connect({ port: ns.port });
nc.publish(subj); t.log(jc.decode(sc.encode("[7]")), Empty.length, headers.name);
t.is(1, 2);""")
    assert code == 1 and "[ 7 ] 0 headers" in output and "cell:8" in output


def test_only_a_login_for_the_lab_is_kept(run, decoy):
    _, output = run(f"""for (const options of [
  {{ servers: "tls://ann:hunter22@{decoy}", token: "hunter22", tls: {{ caFile: "none.pem" }} }},
  {{ servers: process.env.NATS_URL, token: "hunter22" }},
  {{ servers: "{decoy}", user: "app", pass: "hunter22" }},
]) console.log("=>", await connect(options).then(() => "connected", (error) => error.name));""")
    outcomes = [line.split()[1] for line in output.splitlines() if line.startswith("=>")]
    assert outcomes == ["connected", "AuthorizationError", "AuthorizationError"]
    assert all(word in output for word in (decoy, "TLS", "credentials")) and "hunter22" not in output


@pytest.mark.soak
@pytest.mark.parametrize("use", ["const a = t.seconds; t.log(a);", "const a = `${t.seconds}`;"])
def test_a_name_is_supplied_only_for_its_usual_use(run, use):
    code, output = run(use)
    assert code == 1 and "ReferenceError" in output


@pytest.mark.soak
def test_a_fragment_runs_while_it_subscribes(run, lab):
    code = 'nc.subscribe("once", { max: 1, callback: (_, m) => console.log(m.string()) });'
    result = lab.run("natslab snippet", code)
    assert result.exit_code is None
    lab.run("nats pub once hello")
    wait_until(lambda: result.exit_code == 0)


@pytest.mark.soak
@pytest.mark.parametrize(
    "code",
    [
        'await nc.jetstreamManager(); console.log(StringCodec().decode(Buffer.from("ok")));',
        'jsm.jetstream(); await js.jetstreamManager(); console.log(nc.jetstream ?? "ok");',
        'c = await connect(); await c.flush(); console.log("ok");',
        """const service = await new Svcm(nc).add({ name: "a", version: "1.0.0" });
service.addEndpoint("ask", (_, m) => m.respond("ok"));
await (await new Objm(nc).create("files")).putBlob({ name: "a" }, Empty);
console.log((await nc.request("ask", "", { timeout: 20000 })).string());
await service.stop();""",
        *(
            f"""import {{ connect }} from "{name}";
await (await connect({{ servers: Deno.env.get("NATS_URL") }})).close(); console.log("ok");"""
            for name in ("jsr:@nats-io/transport-deno@3.0.0", "https://deno.land/x/nats@v1.9.0/src/mod.ts")
        ),
        'const os = require("node:os"); if (typeof Deno === "undefined") console.log("ok");',
    ],
)
def test_each_package_and_style_runs(run, code):
    code, output = run(code)
    assert (code, output.splitlines()[-1:]) == (0, ["ok"]), output


@pytest.mark.soak
@pytest.mark.parametrize(
    ("is_project", "line"),
    [
        (False, 'import { Code, Exit } from "./codes.ts";'),
        (True, 'import { Code, Exit } from "./codes.js"; import "@nats-io/kv";'),
        (True, 'const { Code } = require("./codes.ts"); type Exit = number;'),
    ],
)
def test_a_typescript_file_finds_its_neighbours(run, tmp_path, is_project, line):
    (home := tmp_path / "my #1 app").mkdir()
    if is_project:
        (home / "node_modules").mkdir()
    (home / "codes.ts").write_text("export enum Code { Odd = 7 }\nexport type Exit = number;")
    (home / "main.ts").write_text(f"{line}\nprocess.exit(Code.Odd + Number(process.argv[2]) as Exit);")
    assert run(options=f"'{home / 'main.ts'}' 2") == (9, "")


@pytest.mark.soak
@pytest.mark.parametrize(
    ("code", "word"),
    [
        ('import { parse } from "jsr:@std/flags"; parse();', "@std/flags"),
        ('import pad from "left-pad"; pad();', "npm install left-pad"),
        ("async count(name: string): Promise<number>", "signature"),
        ("Deno.serve(() => 1);", "Deno.serve"),
        ("namespace A {\n  export const b = 1;\n}", "namespace"),
    ],
)
def test_what_is_missing_is_named(run, code, word):
    with pytest.raises(CommandError) as caught:
        run(code, "--language typescript")
    assert word in f"{caught.value} {caught.value.hint}"


@pytest.mark.soak
def test_all_names_that_a_fragment_lacks_are_listed(run, lab):
    result = lab.run("natslab snippet --wait 60s", "const send = () => nc.publish(topic, body);")
    assert "body and topic" in result.html(False)


def test_a_syntax_error_has_the_cells_line(run):
    with pytest.raises(CompileError) as caught:
        run("const a: number = 1;\nconst b: = 2;")
    assert caught.value.quoted[0].startswith("line 3:")


def test_javascript_in_a_project_needs_no_download(run, tmp_path, monkeypatch):
    monkeypatch.setattr(node, "find_download", lambda _: None)
    (tmp_path / "node_modules").mkdir()
    assert run("process.exit(7);") == (7, "")
