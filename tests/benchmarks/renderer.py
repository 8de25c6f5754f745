"""Benchmark the renderer's frame rate under ten 64 KB updates a second, against the same page at rest."""

from __future__ import annotations

from playwright.sync_api import sync_playwright

from natslab.commands.doctor import find_chromium
from natslab.drawing.scene import Scene
from tests.benchmarks.measure import Row, at_least, interleaved, middle, ratio
from tests.browser.jupyter import FLAGS
from tests.browser.stage.conftest import StagePage, full, load_stage
from tests.browser.stage.test_frame import TRACK

REPEATS = 5
AIM = 0.5  # 30 of 60 frames a second
COUNT_FRAMES = """async (busy) => {
  const many = 450;
  const cursor = { mode: 'live', n: 1, head: 1, t: 1, now: 1, speed: 1, selection: '' };
  const marks = round => Array.from({ length: many }, (_, i) => ({
    kind: 'rect', key: `m/${i}`, x: (i * 37 + round * 11) % 880, y: 60 + (i * 13) % 500,
    w: 20, h: 20, r: 3, classes: 'fill flight', title: `Message ${i} of round ${round}.`,
    state: { seq: i, round }
  }));
  let frames = 0, going = true, bytes = 0;
  const tick = () => { frames++; if (going) requestAnimationFrame(tick); };
  requestAnimationFrame(tick);
  const start = performance.now();
  for (let round = 0; round < 20; round++) {
    if (busy) {
      window.seq = (window.seq ?? 1) + 1;
      const message = { op: 'delta', seq: window.seq, cursor, set: marks(round) };
      bytes = JSON.stringify(message).length;
      m.emit(message);
    }
    const rest = start + (round + 1) * 100 - performance.now();
    await new Promise(done => setTimeout(done, Math.max(0, rest)));
  }
  going = false;
  return [1000 * frames / (performance.now() - start), bytes];
}"""


def run() -> list[Row]:
    """Run the benchmark and return its result rows."""
    what = "frames with ten 64 KB updates a second / at rest"
    program = find_chromium()
    if program is None:
        return [Row(what, None, f">= {AIM} x", None, note="no Chromium")]
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=program, headless=True, args=FLAGS)
        scene = Scene(view="test", title="Test", height=600, marks=[])
        stage = load_stage(StagePage(browser.new_page()), full(scene), TRACK)

        def measure_rate(busy: bool) -> float:
            rate, size = stage.page.evaluate(COUNT_FRAMES, busy)
            assert size > 60_000 or not busy
            stage.settled()
            return float(rate)

        samples = interleaved(REPEATS, idle=lambda: measure_rate(False), busy=lambda: measure_rate(True))
        browser.close()
    busy, idle = samples["busy"], samples["idle"]
    ours, bare = f"{middle(busy):.0f}/s", f"{middle(idle):.0f}/s"
    return [at_least(what, ratio(busy, idle), AIM, ours=ours, bare=bare, samples=samples)]
