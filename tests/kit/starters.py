"""Build a challenge's starter in another language, with the commands that a learner is given."""

import os
import shlex
import shutil
import subprocess
from pathlib import Path

from natslab.course.challenges.definition import BUILTIN, find_challenge
from natslab.tools.snippets import cache
from tests.plugins.missing_programs import require

TOOLS = {"go": "go", "typescript": "node", "java": "mvn", "rust": "cargo"}


def build_starter(name, language, edit=lambda code: code):
    """Return the command that runs a starter whose code `edit` has changed. Builds are cached."""
    require(TOOLS[language])
    challenge = find_challenge(name, BUILTIN)
    starter, source = challenge.starters[language], challenge.folder / "starter" / language
    files = {path.relative_to(source): path.read_text("utf-8") for path in sorted(source.rglob("*.*"))}
    (main,) = (path for path, text in files.items() if "your code here" in text)
    files[main] = edit(files[main])
    *runner, program = shlex.split(starter.command)

    def make(folder):
        shutil.rmtree(project := folder / "project", ignore_errors=True)
        challenge.copy_starter(project, language)
        (project / main).write_text(files[main], "utf-8")
        # Rust's dependencies take minutes, so its projects share them.
        with cache.locked(shared := folder.parent / language):
            env = os.environ | {"CARGO_TARGET_DIR": str(shared / "target")}
            (project / main).touch()  # Cargo compares its time with that of the last shared build
            for command in filter(None, (starter.install, starter.build)):
                result = subprocess.run(shlex.split(command), cwd=project, env=env, capture_output=True)
                assert result.returncode == 0, (result.stdout + result.stderr).decode()
            if language == "rust":
                (project / program).parent.mkdir(parents=True)
                shutil.copy(shared / program, project / program)

    return [*runner, str(Path(cache.build("starters", [starter, files], make), "project", program))]
