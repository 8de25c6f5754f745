"""The renderer needs only a widget model: no JupyterLab, host styles or external resources."""

from __future__ import annotations

import re
from pathlib import Path

ROOT = Path(__file__).parents[2]
STATIC = ROOT / "natslab" / "drawing" / "static"
SCRIPT = (STATIC / "stage.js").read_text(encoding="utf-8")
STYLES = "".join((STATIC / name).read_text(encoding="utf-8") for name in ("stage.css", "chrome.css"))
# The model API that anywidget guarantees on every host: https://anywidget.dev/en/afm
PROMISED = {"get", "set", "on", "off", "send", "save_changes"}


def test_only_the_portable_anywidget_api_is_used() -> None:
    wire = (ROOT / "labextension" / "src" / "stage" / "wire.ts").read_text(encoding="utf-8")
    body = re.search(r"interface Model \{(.*?)\n\}", wire, re.DOTALL)
    assert body
    used = set(re.findall(r"^  (\w+)[(<]", body[1], re.MULTILINE))
    assert "get" in used and used <= PROMISED
    assert "export default" in SCRIPT or re.search(r"export\s*\{\s*\w+ as default", SCRIPT)


def test_bundle_has_no_external_dependencies() -> None:
    assert not re.search(r"\b(jupyterapp|requirejs|__webpack|import\()|from\s*[\"']", SCRIPT)
    addresses = set(re.findall(r"https?://[^\"'`\s)]*", SCRIPT + STYLES))
    assert addresses <= {"http://www.w3.org/2000/svg"}, "names and no addresses"
    assert not re.search(r"@import|url\((?!#)", STYLES)


def test_styles_are_self_contained_and_scoped() -> None:
    assert not re.search(r"--(jp|vscode|mo|colab)-", STYLES + SCRIPT)
    made = set(re.findall(r"(--[\w-]+)\s*:", STYLES)) | set(re.findall(r"[\"'`](--[\w-]+)[\"'`:]", SCRIPT))
    assert len(made) > 20
    told = {f"--texture-{state}" for state in ("flight", "retry", "dead")}  # set by the drawing code
    bare = set(re.findall(r"var\((--[\w-]+)\)", STYLES + SCRIPT))
    assert bare <= made | told
    # Every selector is scoped to natslab's classes, so the styles are independent of the host's.
    plain = re.sub(r"/\*.*?\*/", "", STYLES, flags=re.DOTALL)
    heads = [head for head in re.findall(r"([^{};]+)\{", plain) if head.strip()[:1] != "@"]
    selectors = [one.strip() for head in heads for one in re.split(r",(?![^()]*\))", head)]
    unscoped = {selector for selector in selectors if not re.search(r"\.(natslab|nl)\b", selector)}
    assert unscoped <= {"from", "to"}, "the steps of an animation are no selectors"
