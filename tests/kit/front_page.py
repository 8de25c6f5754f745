"""Build a small site whose front page is the top of the real README."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

from natslab.course.authoring.skeleton import write_skeleton
from tests.manual import ROOT
from tests.test_site import build

_TABLE = """
| part | pages |
|---|---|
| Start | [Installation](docs/installation.md) |
| Learn | [Lessons](docs/lessons.md) · [Guide](docs/guide.md) |
| Reference | [Glossary](docs/glossary.md) |
"""


def build_front_page(root: Path, *options: str) -> subprocess.CompletedProcess[str]:
    """Write the small repository into `root` unless it is there, and build its site."""
    if not (root / "README.md").exists():
        top = "\n## ".join((ROOT / "README.md").read_text(encoding="utf-8").split("\n## ")[:2])
        top = top.replace("docs/playground.md", "docs/guide.md")
        (root / "README.md").write_text(top + _TABLE, encoding="utf-8")
        for folder in ("docs", "natslab/notebooks"):
            (root / folder).mkdir(parents=True)
        for name in ("installation", "lessons", "guide", "glossary"):
            (root / f"docs/{name}.md").write_text(f"# {name}\n", encoding="utf-8")
        (root / "docs/images").mkdir()
        shutil.copy(ROOT / "docs/images/playground.png", root / "docs/images")
        (root / "docs/guide.md").write_text("# guide\n\n![](images/playground.png)\n", encoding="utf-8")
        write_skeleton(root / "natslab/notebooks/80-news")
    done = build(root, "--lessons", "none", "--no-playground", *options)
    assert done.returncode == 0, done.stdout + done.stderr
    return done
