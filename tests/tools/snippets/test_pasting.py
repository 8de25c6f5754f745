"""Pasted text becomes the code that was meant, on the same lines, or is refused."""

import html
import re
import subprocess

import pytest

from natslab.errors import CommandError
from natslab.tools.peers.catalogue import PEERS
from natslab.tools.snippets.pasting.extraction import extract_code
from natslab.tools.snippets.pasting.shell_syntax import CommandReader
from natslab.tools.snippets.source import Source

INSTALLED = {"cat", "touch", "python", "jq", "users", "reboot", "make", "import", "rm"}
PYTHON = 'nc = await nats.connect()\nfor n in range(2):\n    await nc.publish("a", b"1")'
JAVASCRIPT = 'import { connect } from "nats";\nconst nc = await connect();\nnc.publish("a");'
GO = "package main\nfunc main() {\n\tnc, _ := nats.Connect(url)\n}"
SHELL = "nats kv add C\nnats kv put C k \\\n  'a b'"
CODE = {"python": PYTHON, "javascript": JAVASCRIPT, "go": GO, "shell": SHELL}
HEADER = "{} > app.yaml revision: 1 created @ 02 Feb 26 09:30 UTC"


def extract(text, language=None):
    code = extract_code(text, language, INSTALLED.__contains__)
    assert len(code.lines) == text.count("\n") + 1
    return code.language, "\n".join(filter(str.strip, code.lines))


def prefix(margin, text):
    return re.sub(r"(?m)^", margin, text)


WRAPPERS = {
    "bare": lambda code: code,
    "indented": lambda code: prefix("    ", code),
    "tabs": lambda code: prefix("\t", code),
    "quoted": lambda code: prefix("> ", f"```\n{code}\n```"),
    "numbered": lambda code: "\n".join(f"{n:2} {line}" for n, line in enumerate(code.split("\n"), 8)),
    "sentences": lambda code: f"Here's what I run:\n\n{code}\n\nWhy doesn't it work?",
    "fence": lambda code: f'if you don\'t mind, try `this`:\n```text title="a"\n{code}\n```\nThanks!',
    "captions": lambda code: f"make sure the server is > 2.10\npython\nCopy code\n{code}\nthanks",
    "backticks": lambda code: f"`{code}`",
    "Jira": lambda code: f"{{code:none}}\n{code}\n{{code}}",
    "HTML": lambda code: f"<pre><code>{html.escape(code)}</code></pre>",
    "reply": lambda code: prefix("> ", f"```\n{code}\n```") + "\n\nThat works.",
    "added": lambda code: prefix("+", code),
    "from inside": lambda code: f"{code}\n```\nIt prints:\n```text\nblue\n```",
    "stack trace": lambda code: f"{code}\nNatsError: 503\n    at request (core.js:1:2)",
    "tildes": lambda code: f"~~~\n{code}\n~~~",
    "list": lambda code: "1. Run it\n\n" + prefix("   ", f"```\n{code}\n```"),
    "wrong label": lambda code: f"```bash\n{code}\n```",
    "unclosed": lambda code: f"```\n{code}",
    "unopened": lambda code: f"{code}\n```",
    "fenced output": lambda code: f"```\n{code}\n```\nOutput:\n```sh\ntouch x\n```\n```\nblue\n```",
    "output": lambda code: f'{code}\n10:00:01 Published 1 bytes to "a"',
}


@pytest.mark.parametrize("wrapper", WRAPPERS)
@pytest.mark.parametrize("language", CODE)
def test_what_surrounds_code_is_removed(language, wrapper):
    text = WRAPPERS[wrapper](CODE[language])
    assert extract(text) == (language, CODE[language])
    if language != "shell" or wrapper not in ("captions", "stack trace"):  # in a script, they are commands
        assert extract(text, language) == extract(text)


@pytest.mark.parametrize(
    "prompt",
    "$ |% |> |$|❯ |me@box:~/a b$ |[me@box src]$ |(venv) me@box src % |root@1f2e:/# |~ # |nats-box:~# |"
    "bash-5.2$ |➜  shop git:(main) ✗ |PS C:\\My shop> |C:\\shop>|Mac:src me$ |me@box ~/src> |$ ./".split("|"),
)
def test_a_transcript_loses_its_prompts_and_its_output(prompt):
    text = f"{prompt}nats kv get C k\n{HEADER.format('C')}\n\ntouch x\n{prompt}nats rtt\nnats pub a"
    assert extract(text) == ("shell", "nats kv get C k\nnats rtt")


@pytest.mark.parametrize(
    ("text", "script"),
    [
        ("$ nats pub a \\\n> b", "nats pub a \\\nb"),
        ("$ nats rtt \\\n  > out", "nats rtt \\\n  > out"),
        ("$ nats pub a 'b\nquote> c'\nit's done", "nats pub a 'b\nc'"),
        ("$ nats pub a <<E\n$ 5\n> 6\nE\ndone", "nats pub a <<E\n$ 5\n> 6\nE"),
        ("$ cat <<'E'\n> x\n> E\nx", "cat <<'E'\nx\nE"),
        ("$ for i in 1; do\n> nats rtt\n> done\nok", "for i in 1; do\nnats rtt\ndone"),
        ("PS> .\\nats.exe pub a `\n>> b", "nats pub a \\\nb"),
        ("nats pub a b ^\n  --count 2", "nats pub a b \\\n  --count 2"),
        ("nats rtt\n$ nats pub a\n  % rm x\n> rm x", "nats rtt\nnats pub a"),
        ("$ nats rtt\nme@other:~$ rm x", "nats rtt"),
        (f"$ nats rtt\n$ {HEADER.format('users')}", "nats rtt"),
        (f"nats kv get users k\n{HEADER.format('users')}\n\nblue\nnats rtt", "nats kv get users k\nnats rtt"),
        ("nats kv put C k reboot\nreboot", "nats kv put C k reboot"),
        ('nats req a ""\n{\n  "a": "$(touch x)"\n}\nsleep 1', 'nats req a ""\nsleep 1'),
        ("nats sub a\nprice > 5\nRun `touch x` now", "nats sub a"),
        ("make sure of this:\nnats rtt", "nats rtt"),
        ("nats hangs when I run `rm x`\n1. nats rtt", "nats rtt"),
        ("$ nats sub a &\n$ nats pub a 'rm x'\n$ rm x", "nats sub a &\nnats pub a 'rm x'"),
        ("```\nexport S=a\n```\nSee the result:\n```\nnats pub $S\n```", "export S=a\nnats pub $S"),
        ("```\nnats rtt\n```\nYou should then see this:\n```sh\nrm x\n```", "nats rtt"),
        ('$ nats sub a\n[#1] Received on "a"\n$ rm x', "nats sub a"),
        ("`nats pub a b`", "nats pub a b"),
        ("```nats pub a b\nnats rtt```", "nats pub a b\nnats rtt"),
        ("%nats pub a b\n!nats rtt", "nats pub a b\nnats rtt"),
        ("```sh\nnats sub a\n```\nand\n```console\n$ nats pub a\nok\n```", "nats sub a\nnats pub a"),
    ],
)
def test_only_commands_remain(text, script):
    assert extract(text) == ("shell", script)


SCRIPTS = [
    "nats -s demo",
    "nats-server -js",
    ">&2 echo a\nnats rtt",
    "#!/bin/sh\nnats rtt\n<in cat\nrm x",
    "> log\nnats rtt >> log",
    "nats kv put C k v\nnats kv get C k --raw\npython a.py",
    "nats pub a “it's”",
    "nats kv get C k --raw > out\ncat out | jq .",
    "echo hi |\n\n  nats pub a",
    "nats rtt \\\n> out",
    "nats pub a <<'E'\n```\n$ x\nimport os\n```\nE",
    "nats pub a '\n```\n>>> 1\n```\n'",
    "python -c '\nimport os\nprint(1)'\nnats rtt",
    'send() {\n  nats pub "$1" "$(echo "it\'s")" # don\'t\n}\nsend a > out',
    "function f {\n  nats rtt\n}\nf",
    "case $1 in\n  if|a) nats rtt ;;\n  *) echo done ;;\nesac",
    "for ((i = 0; i < $((1 << n)); i++)); do\n  nats pub a ${#i}\ndone",
    'X=(\n a\n)\n[ -n "$X" ] && nats rtt',
    "source env/bin/activate\nworker --fast > log &\nnats rtt",
    "#!/bin/bash\nmissing --flag || true\n> log\n`echo true`",
]


@pytest.mark.parametrize("script", SCRIPTS)
def test_a_script_stays_as_it_is(script):
    code = extract_code(script, None, INSTALLED.__contains__)
    assert (code.language, code.lines, code.skipped) == ("shell", script.split("\n"), [])


@pytest.mark.slow
def test_a_command_ends_where_bash_ends_it():
    for script in (each for each in SCRIPTS if each.isascii() and "\\\n" not in each):
        reader, lines = CommandReader(), script.split("\n")
        for count, line in enumerate(lines, 1):
            reader.feed(line)
            text = "\n".join(lines[:count])
            complaint = subprocess.run(["bash", "-n"], input=text, text=True, capture_output=True).stderr
            assert reader.is_complete == (not complaint), text


@pytest.mark.parametrize(
    "text",
    [
        "$ python -m asyncio\n>>> {}\n<nats client>\n>>> {}\n... {}\n...\nok\n... more",
        "In [1]: {}\nOut[1]: 3\n\nIn [2]: {}\n   ...: {}",
        "In [1]:\n{}\nOut[1]:\n3\nIn [ ]:\n{}\n{}",
        "{}\n    {}\n    {}",
        "$ cat a.py\n{}\n{}\n{}\n$ python a.py",
        "someone 3:14 PM\n{}\n{}\n{}\nstill times out",
        ".. code-block:: python\n   :linenos:\n\n   {}\n   {}\n   {}",
        "Worker (async):\n{}\n{}\n{}\nReply",
        "```{}\n{}\n{}``` (edited)",
        "a.py\n{}\n{}\n{}",
        "Connect:\n\n    {}\n\nand then\n\n    {}\n    {}",
        "```\n{}\n{}\n{}\n```\n`f(1)`\n```sh\npython a.py\n```",
        '{}\n{}\n{}\n\n$ python a.py\nTraceback (most recent call last):\n  File "a"\n    asyncio.run(f())',
    ],
)
def test_python_loses_its_prompts_and_its_output(text):
    assert extract(text.format(*PYTHON.split("\n"))) == ("python", PYTHON)


@pytest.mark.parametrize(
    "code",
    [
        "pass",
        "# nothing yet",
        '"""\n```\nnats pub a b\n```\n>>> f()\n"""\nimport nats',
        '"""\nnats pub a b\n>>> f()\n"""\nimport nats\nif x',
        'await nc.publish("a");',
        'await nc.publish("a", b"x"',
        "async def main()\n    pass",
        "import nats\nFor x in y:\n    pass",
        "form nats import connect\nprint(1)",
        "import nats\nawiat nc.flush()",
        "Import nats\nprint(1)",
        "import nats\nNc publish\nprint(1)",
    ],
)
def test_python_stays_as_it_is_even_with_a_typing_error(code):
    assert extract(code) == ("python", code)


@pytest.mark.parametrize(
    ("text", "line", "word"),
    [
        ("// a\nnatsConnection_Flush(nc);", 3, "C or C"),
        ("See:\n```ruby\nfoo(1)\n```", 4, "Ruby"),
        ("Information for Stream A\n\n   Subjects: a", 2, "stream info"),
        ('{"name": "A"}', 2, "JSON"),
        ("name: A\nreplicas: 3", 2, "language"),
        ("\nhello there", 3, "language"),
        ("rm x", 2, "language"),
        ('nc.publish("a");', 2, "language"),
        ("# nats pub a b", 2, "comment"),
        ("@@ -1 +1 @@\n-import os\n+asyncio.run(f())", 2, "diff"),
        (f"nats rtt\n{PYTHON}", 2, "Python"),
        (f"```\n{PYTHON}\n```\n```\n{GO}\n```", 7, "Go"),
        ("nats kv add C\n```\nnats rtt\n```", 2, "outside"),
        (f"nats kv get C k\n{HEADER.format('C')}\n\nnats kv del C -f", 5, "output"),
        ("nats sub a\nListening on a\ncat x > y", 4, "output"),
        ("nats rtt\nntas pub a b", 3, "found"),
        ("no-such-program | nats pub a", 2, "found"),
        ("nats rtt\nnats pub a it's", 3, "ends"),
        ("nats pub <subject> app.yaml", 2, "placeholder"),
        ("nats sub orders.> app.yaml", 2, "wildcard"),
        ("nats kv get C k --raw\n./deploy.sh", 3, "output"),
        ("nats rtt -> works", 2, "remark"),
        ("PS> nats pub a $env:X", 2, "PowerShell"),
    ],
)
def test_a_refusal_has_the_line_and_the_reason(text, line, word):
    with pytest.raises(CommandError, match=rf"line {line} .*{word}"):
        Source.from_cell(text)


@pytest.mark.parametrize(
    "declaration", ['import (\n\tnats "example.com/nats"\n)', "type app struct {\n\tnats natsConn\n}"]
)
def test_a_name_in_a_programs_brackets_is_no_command(declaration):
    code = GO.replace("\n", f"\n{declaration}\n", 1)
    assert extract(code) == ("go", code)


@pytest.mark.parametrize(
    ("language", "code"),
    [
        ("java", "// a\nConnection nc = Nats.connect();"),
        ("java", 'nc.publish("a", "b".getBytes());'),
        ("csharp", 'await nc.PublishAsync("a", "b");'),
        ("csharp", "Console.WriteLine(1);\n\npublic record Job\n{\n}\n\nValueTask Run(Job job)\n{\n}"),
        ("rust", 'let c = async_nats::connect("a").await?;'),
        ("typescript", "const a = await f();\nconst n: number = 1;"),
    ],
)
def test_other_languages_are_recognised_and_kept_whole(language, code):
    assert extract(code) == (language, code.replace("\n\n", "\n"))


def test_a_fence_in_a_comment_is_no_markdown():
    code = f"/**\n * ```js\n * f();\n * ```\n */\n{JAVASCRIPT}"
    assert extract(code) == ("javascript", code)


def test_the_flag_and_the_suffix_decide(tmp_path):
    assert extract("hello there", "python") == ("python", "hello there")
    assert extract(f"```\n{PYTHON}\n```\n```\n{GO}\n```", "go") == ("go", GO)
    for name in "a.js", "a.rb":
        (tmp_path / name).write_text("f(1)")
    assert Source.from_file(tmp_path / "a.js").language == "javascript"
    assert Source.from_file(tmp_path / "a.rb", "python").language == "python"
    with pytest.raises(CommandError, match="Ruby"):
        Source.from_file(tmp_path / "a.rb")


def test_output_is_not_run_even_in_a_script():
    assert extract(f"#!/bin/sh\nnats rtt\n{HEADER.format('C')}") == ("shell", "#!/bin/sh\nnats rtt")
    assert extract(f"nats rtt\n{HEADER.format('test')}\nprice > 5", "shell") == ("shell", "nats rtt")


@pytest.mark.slow
@pytest.mark.skipif(not PEERS["nats.js"].locate(), reason="needs nats.js")
def test_without_the_download_typescript_runs_only_if_node_can_run_it(lab, tmp_path, monkeypatch):
    monkeypatch.setattr("natslab.tools.snippets.languages.node.find_download", lambda _: None)
    (file := tmp_path / "a.mts").write_text("const code: number = 7; process.exit(code);")
    if subprocess.run([PEERS["node"].locate().path, file], capture_output=True).returncode == 7:
        assert lab.run(f"natslab snippet --wait 60s {file}").exit_code == 7
    else:
        with pytest.raises(CommandError, match="TypeScript"):
            lab.run(f"natslab snippet {file}")
