"""A page runs its program, or its blocks that use NATS or set variables, and harms no file."""

import random
import re
import subprocess
from pathlib import Path

import click
import pytest

from natslab.commands.common.flags import File
from natslab.commands.common.registry import NATS
from natslab.errors import CommandError
from natslab.tools.snippets.pasting.code import PasteError
from natslab.tools.snippets.pasting.effects import NATS_VALUED_FLAGS, check_script
from natslab.tools.snippets.pasting.extraction import extract_code
from natslab.tools.snippets.source import Source
from tests.kit.systems import posix_only
from tests.plugins.missing_programs import require

PROGRAMS = "cat docker make rm sudo timeout".split()
HARMLESS = [
    "nats sub 'a.>' --count 1 > /dev/null 2>&1 &",
    'for n in $(seq 3); do nats pub "a.$n" "$((n * 2)) ${USER:-me} $(date +%s)"; done',
    "for ((n = 0; n < 3; n++)); do nats pub a 'rm mine > mine'; done # rm mine",
    "nats kv get A k --raw | jq . | sort -n | tee new.json",
    "cat > new.json <<'E'\n$(rm mine)\nE\nnats stream add --config new.json",
    "nats pub a <<E\nrm mine $HOME\nE",
    "nats stream ls -n | xargs -n 1 nats stream info",
    'send() { nats -s "$URL" pub "$1" < mine; }\nsend a',
    "export PATH=$PATH:/opt/bin\ntimeout 5 env A=1 nats rtt",
    "nats stream rm backup -f && nats context add a --select",
    "nats reply a --command 'echo {{1}}'",
    "nats object get A mine",
    "nats sub a --dump=-",
]
HARMFUL = [
    "rm mine",
    "nats rtt && rm mine",
    "nats rtt > mine",
    "nats rtt 2>>mine",
    "nats rtt &> mine",
    "nats rtt >| mine",
    "nats rtt | tee mine",
    "nats rtt > $FILE",
    "nats rtt > ~/new",
    "cd sub; nats rtt > new",
    "nats rtt | sort -o mine",
    "nats rtt | sed -i s/a/b/ mine",
    "nats rtt | awk '{print > \"mine\"}'",
    "nats rtt | xargs rm",
    "nats rtt | xargs -I {} {} mine",
    "nats rtt | sh",
    'nats pub a "$(rm mine)"',
    "nats pub a `rm mine`",
    "nats pub a ${A:-$(rm mine)}",
    "nats pub a $(( $(rm mine) ))",
    "nats pub a < <(rm mine)",
    "nats pub a <<E\n$(rm mine)\nE",
    "A=$(mv mine other)",
    "for f in *; do rm $f; done",
    "if true; then (rm mine); fi",
    "clean() { rm mine; }",
    "$CLEAN mine",
    "sudo nats rtt",
    "docker volume prune",
    "timeout 5 ./clean.sh",
    "PATH=. nats rtt",
    "nats stream add A --output mine",
    "nats object get A b -O mine",
    "nats -s demo obj get A mine -f",
    "nats --context a str backup A folder",
    "nats auth account add A",
    "nats $COMMAND",
    "FLAGS='--output mine'",
    "nats reply a --command 'rm mine'",
]


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("mine").write_text("kept")


def fence(*blocks):
    return "# Title\n" + "".join(f"\nThen do this:\n\n```sh\n{block}\n```\n" for block in blocks)


def extract(text):
    code = extract_code(text, None, PROGRAMS.__contains__)
    return "\n".join(filter(str.strip, code.lines)), code.unused


def is_accepted(script):
    try:
        check_script(script.split("\n"))
    except PasteError:
        return False
    return True


@pytest.mark.parametrize("script", HARMLESS)
def test_a_harmless_block_runs(script):
    assert extract(fence(script)) == (script, [])


@pytest.mark.parametrize("line", HARMFUL)
def test_a_line_that_may_harm_is_refused_in_a_page_but_not_in_a_script(line):
    script = f"nats rtt\n{line}"
    with pytest.raises(PasteError) as caught:
        extract(fence(script))
    assert caught.value.index == 6 + ("<<" in line)
    assert extract(script) == (script, [])


def test_other_blocks_are_named_and_left_out():
    page = fence("$ brew install <name>", "export A=1", "nats pub a $A", "# reset\nrm -r mine", "A=2 make")
    assert extract(page) == ("export A=1\nnats pub a $A", [(5, "brew"), (24, "rm"), (30, "make")])
    assert re.search(r"\b26 \(rm\)", " ".join(Source.from_cell(page).notes))


PROGRAM = "\n```python\nimport os\nprint(os.environ['SUBJECT'], os.environ['API_TOKEN'])\n```\n"


@pytest.mark.parametrize("language", [None, "python"])
@pytest.mark.parametrize(
    ("blocks", "given", "withheld"),
    [
        (["export A='x y' B=2  # any", "export A='x y'"], {"A": "x y", "B": "2"}, ""),
        (["# .env\nA=1\nB="], {"A": "1", "B": ""}, ""),
        (["$ make venv\n$ export A=1\n$ rm mine"], {"A": "1"}, ""),
        (["A=1 make run", "B=1\nmake", "if true; then\n  export C=1\nfi", "make && export D=1"], {}, ""),
        (["export A=$(rm mine) B=~/b C=$HOME D=1"], {"D": "1"}, "A B C"),
        (["export A=dev", "export A=prod"], {}, "A"),
        (["export NATS_URL=nats://a:1 PYTHONPATH=. PATH=/a"], {}, "NATS_URL PYTHONPATH PATH"),
    ],
)
def test_a_program_gets_the_variables_that_need_no_guess(blocks, given, withheld, language):
    source = Source.from_cell(fence(*blocks) + PROGRAM, language)
    assert (source.language, dict(source.variables)) == ("python", given)
    assert set(re.findall(r"(\w+) \(line", " ".join(source.notes))) == {*given, *withheld.split()}


def test_a_line_is_named_as_a_block_or_as_text_but_not_as_both():
    text, blocks, variables = Source.from_cell(fence("export A=1", "rm mine") + PROGRAM).notes
    assert re.findall(r"[\d–]+", text) == ["2–4", "10"] and "13 (rm)" in blocks and "7" in variables


def test_a_chosen_language_leaves_out_the_nats_commands_and_needs_a_program():
    assert "7 (nats)" in Source.from_cell(fence("nats rtt") + PROGRAM, "python").notes[1]
    with pytest.raises(CommandError, match="line 3 "):
        Source.from_cell("```sh\nnats rtt\n```\n```sh\nexport A=1\n```", "python")


@pytest.mark.slow
def test_a_pages_variables_reach_its_program_and_a_secret_stays_out_of_the_report(lab, capsys):
    page = fence("export SUBJECT=orders\nexport API_TOKEN=sesame4711") + PROGRAM
    assert lab.run("natslab snippet --wait 60s --report r.md", page).exit_code == 0
    output, report = capsys.readouterr().out, Path("r.md").read_text()
    assert "orders" in output and "sesame" not in output + report
    assert "SUBJECT" in report.split("```")[4]  # below the code and its literals


@pytest.mark.slow
def test_a_file_in_the_folder_hides_no_module_except_from_a_script(lab):
    for name in ("email", "queue", "nats", "helper"):
        Path(f"{name}.py").write_text(f"open('ran', 'a').write('{name} ')")
    code = "import email.parser, queue, helper, nats.aio"
    Path("page.md").write_text(f"```python\n{code}\n```")
    Path("script.py").write_text("import queue")
    assert lab.run("natslab snippet --wait 60s page.md").exit_code == 0  # it may only create the file
    assert lab.run("natslab snippet --wait 60s", code).exit_code == 0
    assert lab.run("natslab snippet --wait 60s script.py").exit_code == 0
    assert Path("ran").read_text().split() == ["helper", "helper", "queue"]


def test_a_page_without_nats_is_refused():
    with pytest.raises(CommandError, match="line 7 "):
        Source.from_cell(fence("export A=1", "rm mine"))


@pytest.mark.parametrize(
    "page",
    [
        "# Try it\n\n    nats rtt\n\n# Start over\n\n    rm mine",
        "Try it:\n\n    $ nats rtt\n\nTo start over:\n\n    $ rm mine",
        "check: build\n\t@nats rtt\nclean:\n\t@rm mine",
    ],
)
def test_indented_blocks_and_recipes_are_blocks(page):
    code, unused = extract(page)
    assert (code, unused) == ("nats rtt", [(page.count("\n"), "rm")])


@pytest.mark.parametrize(
    "script",
    [
        "set -e\n\n    nats rtt\nrm mine",
        "# a\nf() {\n\n    nats rtt\n}\nrm mine",
        "if false; then\n    # note:\n    nats rtt\nfi\nrm mine",
        "case $1 in\n  up)\n\n    nats rtt\n    ;;\nesac\nrm mine",
        "while read a; do\n  # each\n\n    nats rtt\ndone < mine\nrm mine",
        "f() {\n    # note:\n    nats rtt\n}\nrm mine",
    ],
)
def test_an_indented_line_does_not_make_a_script_a_page(script):
    assert extract(script)[0].endswith("\nrm mine")


def test_a_markdown_file_is_a_page_even_without_blocks():
    Path("a.md").write_text("nats rtt\nrm mine")
    with pytest.raises(CommandError, match="line 2 "):
        Source.from_file(Path("a.md"))


def test_headings_make_a_transcript_a_page():
    assert extract("# a comment\n$ nats rtt\n$ rm mine")[0].endswith("rm mine")
    with pytest.raises(PasteError):
        extract("## Try it\n$ nats rtt\n## Start over\n$ rm mine")


def test_a_recipe_loses_the_marks_that_are_for_make():
    assert extract("send:\n\t@echo $$HOME\n\t-nats rtt")[0] == "echo $HOME\nnats rtt"


@pytest.mark.parametrize(
    ("language", "harmless", "harmful"),
    [
        ("python", 'await kv.delete(open("a", "rb").read())  # os.remove', 'shutil.rmtree("mine")'),
        ("python", 'os.getenv("A").replace("a", "w")', 'open(os.path.join("a", "b"), mode="w")'),
        ("python", "from os import getenv", "from os import getenv, remove"),
        ("typescript", "const a = /a/.exec(b); await kv.remove(a);", 'await fs.rm("mine");'),
        ("go", 'os.ReadFile("os.Remove")', 'os.RemoveAll("mine")'),
        ("java", 'kv.delete("a");', "Files.deleteIfExists(path);"),
        ("rust", 'fs::read("a")?;', 'std::fs::write("mine", "")?;'),
        ("csharp", 'File.ReadAllText("a");', 'Directory.Delete("mine", true);'),
        ("go", 'import n "github.com/nats-io/nats.go"', 'import system "os"'),
        ("go", 'import "os"; var url = "example.com/a"', 'import "github.com/spf13/afero"'),
        ("java", "import static io.nats.client.Nats.connect;", "import static java.nio.file.Files.*;"),
        ("java", "import com.google.gson.Gson;", "org.zeroturnaround.zip.ZipUtil.explode(file);"),
        ("rust", "use std::{env, fs}; env::args();", "use std::fs as disk;"),
        ("rust", "use async_nats::header; header::A; a.b::<u8>();", 'fs_extra::dir::remove("mine")?;'),
        ("csharp", "using NATS.Net; using var a = b;", "using static System.IO.File;"),
        ("csharp", "using System.Text;", "using Cake.Common.IO;"),
    ],
)
def test_a_programs_block_may_not_change_files(language, harmless, harmful):
    assert Source.from_cell(f"```{language}\n{harmless}\n```", language).language == language
    assert Source.from_cell(harmful, language).text == harmful
    with pytest.raises(CommandError, match="line 4 "):
        Source.from_cell(f"```{language}\n{harmless}\n{harmful}\n```", language)


LIBRARIES = {
    "python": (
        "tidy.py",
        "import os, shutil\ndef make(p): open(p, 'w')\nwipe = shutil.rmtree\nrun = os.system",
    ),
    "javascript": (
        "node_modules/tidy/index.js",
        "const fs = require('fs'); exports.make = p => fs.writeFileSync(p, '');"
        "exports.wipe = p => fs.rmSync(p, { recursive: true });"
        "exports.run = require('child_process').execSync",
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize("language", LIBRARIES)
def test_a_library_of_a_page_changes_only_new_files(language, nats_lab, tmp_path, monkeypatch):
    if language == "javascript":
        require("node")
    monkeypatch.chdir(tmp_path)
    for name, text in LIBRARIES[language], ("data/file", "mine"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    start = "import tidy" if language == "python" else "const tidy = require('tidy');"
    for call in "make('data/file')", "wipe('data')", "run('echo > data/file')":
        code = f"{start}\ntidy.make('new')\ntidy.make('new')\ntidy.{call}"
        result = nats_lab.run("natslab snippet --wait 60s", f"# Title\n```{language}\n{code}\n```")
        assert (result.exit_code, (tmp_path / "data/file").read_text()) == (1, "mine")
        (tmp_path / "new").unlink()


def test_each_nats_command_with_a_path_is_known_to_read_it_or_is_refused():
    read = re.compile(
        r".* (?:archive|config|credential|payload|load|source|files|keyfile)|(?:object put|.*restore\b.*) \w+"
    )
    for path, verb in NATS.walk():
        for param in verb.params:
            if isinstance(param.type, File) and param.name not in verb.common:
                name = param.opts[0].lstrip("-")
                flags = param.opts if isinstance(param, click.Option) else [""]
                for value in ("mine", "other"):
                    Path("other.raw").touch()
                    lines = [" ".join(["nats", *path, flag, value]) for flag in flags]
                    if not any(map(is_accepted, lines)):
                        break
                else:
                    assert read.fullmatch(" ".join([*path, name])), (path, name)
    valued = {flag for p in NATS.params if not p.is_flag for flag in p.opts}
    assert valued == set(NATS_VALUED_FLAGS)


@pytest.mark.slow
@posix_only
def test_bash_changes_no_file_in_a_damaged_script_that_is_accepted():
    chance, accepted = random.Random(5), []
    while len(accepted) < 150:
        characters = [
            *chance.choice([each for each in HARMLESS + HARMFUL if re.search("rm m|> ?mine", each)])
        ]
        for _ in range(chance.randrange(1, 4)):
            characters.insert(chance.randrange(len(characters)), chance.choice("\"'`\\{}()$#<>&;\n "))
        if is_accepted(script := "".join(characters)):
            accepted.append(script)
    for script in accepted:
        command = ["bash", "-c", f"nats() {{ :; }}\n{script}"]
        subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=30)
        assert Path("mine").read_text() == "kept", script
