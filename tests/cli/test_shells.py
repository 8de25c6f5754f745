"""Completed and suggested names are single words in real bash, zsh and fish."""

from __future__ import annotations

import os
import random
import shlex
import subprocess
import sys
from pathlib import Path

import pexpect
import pytest

from natslab._util.escaping import shell_word
from natslab.commands.common import shell_words
from tests.kit.streams import Bench
from tests.plugins.missing_programs import require

SHELLS = {
    "bash": (["--norc", "-i"], 'eval "$(natslab completion bash)"'),
    "zsh": (["-f", "-i"], 'bindkey -e; eval "$(natslab completion zsh)"'),
    "fish": (["--no-config", "-i"], "set fish_autosuggestion_enabled 0; natslab completion fish | source"),
}
NAME = "ORD:a@b=c$(touch${IFS}made)`id`;&|<!!'\"#~?[a]{1,2}%^(id)'"


@pytest.fixture(params=SHELLS)
def shell(request):
    if request.param != "bash":
        require(request.param)
    return request.param


@pytest.fixture(scope="module")
def environment(shared, tmp_path_factory):
    api = Bench(shared).api
    for number, name in enumerate((NAME, "ORD\x1b]0;x\x07", "-f")):
        config = {"name": name, "subjects": [f"s{number}"]}
        api(f"STREAM.CREATE.{name}", config)
    api(f"CONSUMER.CREATE.{NAME}.c$x", {"stream_name": NAME, "config": {"durable_name": "c$x"}})
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    home = str(tmp_path_factory.mktemp("home"))
    server = {"NATS_URL": shared.url, "NATS_TIMEOUT": "30s"}
    return {**os.environ, **server, "PATH": path, "HOME": home, "TERM": "dumb"}


@pytest.mark.slow
def test_tab_inserts_the_name_as_one_word(shell, environment, tmp_path):
    expected = {
        "consumer info \t\t": [NAME, "c$x"],  # the other two streams are not offered
        "stream info 'OR\t": [NAME],
        'stream info "OR\t': [NAME],
        "stream info ORD:a@b=c\\$\t": [NAME],
        "sub --stream=OR\t": [f"--stream={NAME}"],
    }
    arguments, setup = SHELLS[shell]
    terminal = pexpect.spawn(
        shell, arguments, env=environment, cwd=tmp_path, timeout=60, dimensions=(50, 500)
    )
    try:
        terminal.sendline(f"{setup}; echo set''up")
        terminal.expect("setup")
        for number, (typed, words) in enumerate(expected.items()):
            # Ctrl-A, to print the completed words instead of running them.
            terminal.sendline(f"natslab nats {typed}\x01printf '%s\\n' >words \x05; echo done''{number}")
            terminal.expect(f"done{number}")
            assert (tmp_path / "words").read_text().splitlines()[-len(words) :] == words, typed
    finally:
        terminal.close(force=True)
    assert not (tmp_path / "made").exists()


@pytest.mark.slow
def test_old_bash_script_gets_no_names_that_need_quoting(environment):
    request = {
        "_NATSLAB_COMPLETE": "bash_complete",
        "COMP_WORDS": "natslab nats stream info O",
        "COMP_CWORD": "4",
    }
    assert subprocess.check_output(["natslab"], env={**environment, **request}).strip() == b""


@pytest.mark.slow
def test_a_quoted_word_means_the_same_in_every_shell(shell, tmp_path):
    chance = random.Random(7)
    words = ["=ls", "%self", "a\\'$(id)'", "\\", ""]
    words += ["".join(chance.choices("a\\\\'\"$`(){}~*=%!;# ", k=chance.randrange(1, 7))) for _ in range(500)]
    line = " ".join(map(shell_word, words))
    printed = subprocess.check_output([shell, "-c", f"printf '%s\\n' {line}"], text=True, cwd=tmp_path)
    assert printed.splitlines() == words
    assert shell_words.split(line) == shlex.split(line) == words
