"""Load the built renderer (the stage) in a real browser, with a fake model instead of a kernel."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Literal

import msgspec
import pytest
from playwright.sync_api import Browser, ConsoleMessage, Locator, Page

from natslab.drawing.attributes import STATIC
from natslab.drawing.header import header, lay_out_headline
from natslab.drawing.legend import legend_height, legend_marks
from natslab.drawing.scene import Scene

#: A fake of the model that anywidget passes to a module, with messages in both directions.
MODEL = """
window.model = (attributes) => {
  const heard = new Set(), parted = new Set();
  const of = event => ({ 'msg:custom': heard, comm_live_update: parted })[event] ?? new Set();
  return {
    sent: [], heard,
    get: name => attributes[name],
    send(content) { this.sent.push(content); },
    on: (event, f) => { of(event).add(f); },
    off: (event, f) => { of(event).delete(f); },
    part() { for (const f of [...parted]) f(); },
    emit(content) { for (const f of [...heard]) f(content, []); }
  };
};
window.nextFrame = (n = 2) => new Promise(done => {
  const go = () => n-- > 0 ? requestAnimationFrame(go) : done();
  go();
});
// Resolves when the stage's own observer has been notified of the current layout, too.
window.intersectionsReported = () => new Promise(done => {
  const observer = new IntersectionObserver(() => { observer.disconnect(); done(); });
  observer.observe(document.body);
});
"""

#: A `setup` that stops the page's clock and timers. Only `advance(ms)` and `nextFrame` (1/60 s) move them.
SIMULATED_CLOCK = """
let now = 10000, lastId = 0;
const timers = new Map(), realFrame = window.nextFrame;
performance.now = () => now;
window.setTimeout = (callback, ms = 0) => { timers.set(++lastId, [now + ms, callback]); return lastId; };
window.clearTimeout = id => timers.delete(id);
window.advance = ms => {
  now += ms;
  for (const [id, [due, callback]] of [...timers]) if (due <= now && timers.delete(id)) callback();
};
window.nextFrame = async (n = 2) => { while (n-- > 0) { advance(1000 / 60); await realFrame(1); } };
"""


def cursor(mode: str = "live", **given: Any) -> dict[str, Any]:
    """Return a playback cursor as the kernel sends it."""
    return {
        "mode": mode,
        "n": 100,
        "head": 100,
        "t": 107.412,
        "now": 107.412,
        "speed": 1.0,
        "selection": "",
        **given,
    }


def strip(scene: Scene) -> dict[str, Any]:
    """Return a scene's fields except its marks and flights, as the kernel sends them."""
    said = "".join(t for t, _ in scene.sentence) + " " + "".join(t for t, _ in scene.note)
    return {
        "view": scene.view,
        "title": scene.title,
        "height": scene.height,
        "width": scene.width,
        "top": lay_out_headline(scene)[1],
        "foot": legend_height(legend_marks(scene)),
        "lab": scene.lab,
        "said": said.strip(),
        "head": msgspec.to_builtins(header(scene)),
        "legend": msgspec.to_builtins(legend_marks(scene)),
        "controls": msgspec.to_builtins(scene.controls),
    }


def full(scene: Scene, seq: int = 1, at: dict[str, Any] | None = None) -> dict[str, Any]:
    """Return the message that sends a complete scene."""
    marks = msgspec.to_builtins([*lay_out_headline(scene)[0], *scene.marks])
    body = {**strip(scene), "marks": marks, "flights": msgspec.to_builtins(scene.flights)}
    return {"op": "scene", "full": True, "seq": seq, "scene": body, "cursor": at or cursor()}


@dataclass
class StagePage:
    """A browser page that contains one renderer."""

    page: Page
    errors: list[str] = field(default_factory=list)

    @property
    def root(self) -> Locator:
        return self.page.locator(".natslab.nl")

    def emit(self, *messages: dict[str, Any]) -> None:
        """Deliver messages from the kernel, all in one turn of the browser's event loop."""
        self.page.evaluate("all => all.forEach(m => window.m.emit(m))", list(messages))

    def sent(self, op: str | None = None) -> list[dict[str, Any]]:
        """Return the messages that the renderer has sent, without its id. "behind" and "on-screen" are
        included only as `op`.
        """
        sent: list[dict[str, Any]] = self.page.evaluate("window.m.sent.map(({ stage, ...m }) => m)")
        return [m for m in sent if (m["op"] not in ("behind", "on-screen") if op is None else m["op"] == op)]

    def forget(self) -> None:
        self.page.evaluate("window.m.sent.length = 0")

    def wait(self, condition: str) -> None:
        """Wait until a JavaScript expression is true."""
        self.page.wait_for_function(condition)

    def settled(self) -> None:
        """Wait until all transitions and flights have finished."""
        self.page.wait_for_function("() => !document.querySelector('.nl-travels, .nl-gone')")
        self.page.wait_for_timeout(200)
        self.page.evaluate("nextFrame(1)")  # a busy browser may not have drawn one meanwhile

    def advance(self, milliseconds: float) -> None:
        """Move the SIMULATED_CLOCK forward and draw one frame."""
        self.page.evaluate("ms => { advance(ms); return nextFrame(1); }", milliseconds)

    def mark(self, key: str) -> Locator:
        return self.page.locator(f".natslab svg [data-key={json.dumps(key)}]")

    def attribute(self, key: str, name: str) -> str | None:
        return self.mark(key).get_attribute(name)


def load_stage(
    stage: StagePage,
    *messages: dict[str, Any],
    width: int = 900,
    height: int = 900,
    body: str = "data-jp-theme-light='true'",
    setup: str = "",
    measure: bool = False,
    pane: bool = False,
    system: Literal["light", "dark"] = "light",
    calm: bool = False,
) -> StagePage:
    """Replace the page's content with a new renderer, deliver `messages` to it, and return `stage`."""
    module = STATIC / "stage.js"
    if not module.is_file():
        pytest.fail("The stage is not built. Build it: cd labextension && npm ci && node scripts/build.mjs")
    css = "\n".join((STATIC / name).read_text(encoding="utf-8") for name in ("stage.css", "chrome.css"))
    css += "* { animation-duration: 0s !important; }"  # or a card would be measured mid-animation
    page = stage.page
    page.goto("about:blank")
    page.set_viewport_size({"width": width + 40, "height": height})
    page.emulate_media(
        color_scheme=system, reduced_motion="reduce" if calm else "no-preference", forced_colors="none"
    )
    page.set_content(
        f"<!doctype html><html><head><style>{css}</style></head>"
        f"<body style='margin:20px' {body}><div id=host style='width:{width}px'></div></body></html>"
    )
    # Move the mouse only now: replacing the content under it would confuse the pointer events.
    page.mouse.move(1, 1)
    page.evaluate(MODEL)
    if setup:
        page.evaluate(f"() => {{ {setup} }}")
    page.evaluate(
        """async ([code, attributes]) => {
             const url = URL.createObjectURL(new Blob([code], { type: 'text/javascript' }));
             window.stageModule = (await import(url)).default;
             window.m = window.model(attributes);
             const el = document.getElementById('host');
             window.end = window.stageModule.render({ model: window.m, el });
           }""",
        [module.read_text(encoding="utf-8"), {"measure": measure, "pane": pane}],
    )
    stage.emit(*messages)
    return stage


@pytest.fixture(scope="session")
def blank(browser: Browser) -> Iterator[Page]:
    """The page that all renderer tests share: opening a new one takes longer than a test."""
    page = browser.new_page()
    yield page
    page.close()


@pytest.fixture
def open_stage(blank: Page) -> Iterator[Callable[..., StagePage]]:
    """Open a stage: `open_stage(full(scene), width=900, body="data-jp-theme-light='true'")`."""
    stage = StagePage(blank)

    def failed(error: Any) -> None:
        stage.errors.append(str(error))

    def logged(message: ConsoleMessage) -> None:
        if message.type == "error":
            stage.errors.append(message.text)

    blank.on("pageerror", failed)
    blank.on("console", logged)
    yield partial(load_stage, stage)
    blank.remove_listener("pageerror", failed)
    blank.remove_listener("console", logged)
