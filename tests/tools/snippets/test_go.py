"""Go programs and fragments reach only the lab, and are built once."""

import random
import shutil

import pytest

from natslab import events
from natslab.errors import CommandError
from natslab.tools.peers.downloads import PINNED
from natslab.tools.snippets.languages.go.fragments import complete
from tests.plugins.missing_programs import require

PROGRAM = """package main
import broker "github.com/nats-io/nats.go"
func main() {
    options := broker.GetDefaultOptions()
    options.Servers = []string{"tls://ann:hunter22@" + "ADDRESS"}
    nc, _ := options.Connect()
    nc.Publish("from.go", nil)
    nc.Flush()
    panic("late")
}"""
FRAGMENT = """import ("fmt"; "time")
var calls int
func count() {
    ctx := 1
    calls++
}
for i, x := range "a" {
    select {
    case n := <-make(chan int):
        a := 1
    default:
    }
}
type job struct{ ID int }
func (j job) encode() []byte { data, err := json.Marshal(j)
    return data }
stream, err := js.CreateStream(ctx, jetstream.StreamConfig{
    Name: "JOBS", // a comment with a }
})
ack, _ := js.Publish(ctx, "JOBS", job{1}.encode())
ack, _ := js.Publish(ctx, "JOBS", []byte(`a
b`))
return fmt.Errorf("stored %d", ack.Sequence)"""


@pytest.fixture
def run(lab):
    require("nats.go")
    return lambda code, flags="--wait 60s": lab.run(f"natslab snippet {flags}", code)


def count_published(lab, subject):
    lab.settle()
    return sum(isinstance(e, events.Pub) and e.subject == subject for e in lab.tape.between(0, lab.tape.head))


@pytest.mark.slow
def test_a_program_is_redirected_and_needs_no_compiler_the_second_time(lab, run, decoy, monkeypatch):
    output = run(code := PROGRAM.replace("ADDRESS", decoy)).json()["output"]
    assert decoy in output and "cell:10" in output and "hunter22" not in output
    monkeypatch.setenv("GOFLAGS", "-broken")
    run(code)
    assert count_published(lab, "from.go") == 2


@pytest.mark.slow
def test_a_fragment_gets_what_it_lacks(run):
    result = run(FRAGMENT)
    assert result.exit_code == 1 and "stored 2" in result.json()["output"]


@pytest.mark.slow
def test_a_missing_file_matters_only_for_an_address_of_the_lab(run, decoy):
    result = run(f"""for _, url := range []string{{"{decoy}", os.Getenv("NATS_URL")}} {{
    _, err := nats.Connect(url, nats.UserCredentials("none.creds"), nats.RootCAs("none.pem"))
    fmt.Println("connected", err == nil)
}}""")
    assert result.json()["output"].endswith("connected true\nconnected false\n")


@pytest.mark.slow
def test_a_subscriber_stays_while_a_publisher_runs(lab, run):
    code = (
        'nc, _ := nats.Connect(nats.DefaultURL)\nnc.Subscribe("a", func(m *nats.Msg) { m.Respond(m.Data) })'
    )
    subscriber = run(code, "")
    publisher = run('m, _ := nc.Request("a", []byte("echoed"), time.Minute)\nfmt.Println(string(m.Data))')
    assert (subscriber.exit_code, publisher.exit_code) == (None, 0) and "echoed" in publisher.json()["output"]


@pytest.mark.slow
def test_a_remedy_names_the_option_of_the_client_concerned(lab, run):
    lab.run("js stream add IDS --subjects ids.* --defaults")
    run('for range 2 { js.Publish(ctx, "ids.go", nil, jetstream.WithMsgID("1")) }')
    lab.run("pub ids.other x -J -H Nats-Msg-Id:2 --count 2")
    for subject, is_named in ("ids.go", True), ("ids.other", False):
        (answer,) = (each for each in lab.run(f"natslab why {subject}") if each.topic == "duplicate")
        assert ("WithMsgID" in answer.remedy.advice) == is_named


@pytest.mark.slow
def test_a_compilers_error_has_the_cells_line_and_no_secret(run):
    with pytest.raises(CommandError, match=r"line 4: .*\bstream\b") as error:
        run(f'var token int = "{"hunter22" * 60}"\nfunc f() {{}}\ninfo, _ := stream.Info(ctx)')
    assert "line 2" in str(error.value) and "hunter22" not in str(error.value)


@pytest.mark.slow
def test_a_dependency_that_is_another_client_is_refused(run, decoy, tmp_path):
    project = shutil.copytree(PINNED / "go", tmp_path / "shop")
    with (project / "go.mod").open("a") as manifest:
        manifest.write("\nrequire example.com/tinynats v1.0.0\nreplace example.com/tinynats => ../tiny\n")
    (library := tmp_path / "tiny").mkdir()
    (library / "go.mod").write_text("module example.com/tinynats")
    (library / "a.go").write_text(
        'package tinynats\nimport "net"\nfunc Open(a string) { net.Dial("tcp", a) }'
    )
    (file := project / "main.txt").write_text(
        f'package main\nimport "example.com/tinynats"\nfunc main() {{ tinynats.Open("{decoy}") }}'
    )
    with pytest.raises(CommandError, match=r"redirect example\.com/tinynats"):
        run(None, f"--wait 60s '{file}'")


@pytest.mark.slow
def test_a_learners_project_is_used_afresh_and_stays_as_it_is(lab, run, decoy, tmp_path):
    project = shutil.copytree(PINNED / "go", tmp_path / "my shop")
    (project / "cmd").mkdir()
    (project / "cmd" / "main.go").write_text(
        'package main\nimport "snippets"\nfunc main() { snippets.Send() }'
    )
    library = PROGRAM.replace("ADDRESS", decoy).replace("main()", "Send()").replace("main", "snippets")
    for subject in "first", "second":
        (project / "clients.go").write_text(library.replace("from.go", subject))
        before = {path: path.read_bytes() for path in project.rglob("*.*")}
        run(None, f"--wait 60s '{project}/cmd/main.go'")
        assert count_published(lab, subject) == 1
        assert before == {path: path.read_bytes() for path in project.rglob("*.*")}


@pytest.mark.parametrize(
    ("code", "supplied"),
    [
        ('js.Publish("a", nil)', "nc.JetStream()"),
        ("ctx, cancel := context.WithCancel(ctx)", "context.Background()"),
        ("func Example() { println() }", "Example()"),
        ('nc, _ := nats.Connect("")\nnc.Close() // js', ""),
    ],
)
def test_only_what_is_missing_is_supplied(code, supplied):
    notes = "".join(complete(code)[1])
    assert supplied in notes and bool(notes) == bool(supplied)


def test_any_text_keeps_its_statements():
    chance = random.Random(1)
    words = ["mark", " ", "\n", "a := ", "func f() ", "var b ", "import ", *'(){},"`+']
    for _ in range(500):
        code = "a()\n" + "".join(chance.choices(words, k=12))
        assert complete(code)[0].count("mark") >= code.count("mark"), code
