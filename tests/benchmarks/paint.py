"""Benchmark the latency from message to pixels in JupyterLab in Chromium.

The views are shown in turn in a lesson's pane, and then in a notebook that has four open in its cells.
One of those is the RAFT view, so that lab has three servers.

Timing starts when a message is published (its Pub on the tape) or, in the acks view, acked (its Ack).
It ends when the browser has painted the first frame that includes it. The renderer reports that time while
its `measure` trait is set. Both times come from this machine's clock.
"""

from __future__ import annotations

import json
import shutil
import statistics
import tempfile
import time
from pathlib import Path

from tests.benchmarks.measure import Row, at_least, at_most
from tests.benchmarks.release_build import build_release, serve_release

MESSAGES = 100
AIM = 100  # ms
IN_PANE = ["routing", "queue", "requests", "acks"]
IN_CELLS = ["routing", "queue", "acks", "raft"]

SETUP = """
%load_ext natslab
%natslab up --servers {servers}
import asyncio, json, os, random, natslab
from natslab.tape.event import Ack, Pub
lab = natslab.current()
painted, sent = {{}}, {{}}
def measure(name, in_pane):
    seen, told = painted.setdefault(name, []), sent.setdefault(name, [])
    if in_pane:
        (frames,) = lab.view(name)._open_senders()
    else:
        stage = lab.view(name).widget()
        stage.measure, frames = True, stage.frames
    transport, handle = frames._transport, frames._handle
    def send(frame):
        if "seq" in frame:
            told.append((frame["seq"], frame["cursor"]["n"]))
        transport(frame)
    def receive(message):
        if message["op"] == "painted":
            seen.extend((seq, at / 1000) for seq, at in message["frames"])
        handle(message)
    frames._transport, frames._handle = send, receive
    return None if in_pane else lab.view(name)
"""
MEASURE_PANE = """() => {
  [...jupyterapp.shell.widgets('main')].find(widget => widget.lesson).view.model.attributes.measure = true;
}"""
# The browser's frames per second in the half second after each step, during which the picture moves.
REPLAY = """async pane => {
  const rates = [];
  for (const step of pane.querySelectorAll('.nl-steps li button')) {
    step.click();
    const start = performance.now();
    let frames = 0;
    for (; performance.now() - start < 500; frames++) {
      await new Promise(requestAnimationFrame);
    }
    rates.push((1000 * frames) / (performance.now() - start));
  }
  return rates;
}"""
MESSAGES_CELL = """
async def busy(count, name):
    shop, desk, audit = [await lab.connect(n) for n in ("shop", "desk", "audit")]
    async def take(msg):
        pass
    async def reply(msg):
        if msg.reply:
            await msg.respond(b"ok")
    if name == "raft":
        await shop.jetstream().add_stream(name="ORDERS", subjects=["orders.*"], num_replicas=3)
    else:
        await desk.subscribe("orders.*", queue="desk", cb=reply)
    await audit.subscribe("orders.>", cb=take)
    await asyncio.sleep(1)
    first = lab.tape.head
    # These two views draw nothing else.
    send = {{"requests": shop.request, "raft": shop.jetstream().publish}}.get(name, shop.publish)
    for i in range(count):
        await send(f"orders.{{i % 5}}", b"order")
        await asyncio.sleep(random.uniform(0.02, 0.15))
    await asyncio.sleep(2)
    for client in (shop, desk, audit):
        await client.close()
    told = lab.tape.between(first, lab.tape.head)
    keep(name, [e for e in told if isinstance(e, Pub) and e.client == "shop"])

async def acking(count, name):
    worker = await lab.connect("worker")
    js = worker.jetstream()
    await js.add_stream(name="PAINT", subjects=["paint.>"])
    await js.add_consumer("PAINT", durable_name="worker", ack_policy="explicit")
    for i in range(count):
        await js.publish("paint.a", b"job")
    sub = await js.pull_subscribe_bind("worker", stream="PAINT")
    msgs = await sub.fetch(count, timeout=5)
    await asyncio.sleep(2)
    first = lab.tape.head
    for msg in msgs:
        await msg.ack()
        await asyncio.sleep(random.uniform(0.02, 0.15))
    await asyncio.sleep(2)
    await worker.close()
    keep(name, [e for e in lab.tape.between(first, lab.tape.head) if isinstance(e, Ack)])

def keep(name, events):
    delays = []
    for e in events:
        seq = next((s for s, n in sent[name] if n >= e.n), None)
        at = next((t for s, t in painted[name] if seq is not None and s >= seq), None)
        delays.append(None if at is None else at - (lab.tape.started + e.t))
    with open(f"{{name}}.tmp", "w") as file:
        json.dump(delays, file)
    os.rename(f"{{name}}.tmp", f"{{name}}.json")

await {what}({count}, {name!r})
"""


def run() -> list[Row]:
    """Run the benchmark and return its result rows."""
    return _measure(in_pane=True) + _measure(in_pane=False)


def _measure(in_pane: bool) -> list[Row]:
    try:
        from playwright.sync_api import sync_playwright

        from natslab.commands.doctor import find_chromium
        from tests.browser.jupyter import FLAGS, close_notebook, open_notebook, running
    except ImportError as e:
        return [_left_out(f"{e.name} is not installed")]
    program = find_chromium()
    if program is None:
        return [_left_out("there is no Chromium here")]
    if trouble := build_release():
        return [_left_out(trouble)]
    names, servers = (IN_PANE, 1) if in_pane else (IN_CELLS, 3)
    cells = [SETUP.format(servers=servers), *(f"measure({name!r}, {in_pane})" for name in names)]
    file, place = ("70-paint.ipynb", "pane") if in_pane else ("paint.ipynb", "four in cells")
    cells += [
        MESSAGES_CELL.format(count=MESSAGES, name=name, what="acking" if name == "acks" else "busy")
        for name in names
    ]
    root = Path(tempfile.mkdtemp(prefix="natslab-bench-"))
    delays: dict[str, list[float | None]] = {}
    rows = []
    try:
        with serve_release(), running(root) as jupyter, sync_playwright() as playwright:
            browser = playwright.chromium.launch(executable_path=program, headless=True, args=FLAGS)
            jupyter.put(file, [*cells, "%natslab picture routing"])
            notebook = open_notebook(browser, jupyter, file, 1366, height=768)
            notebook.run(0)
            pictures = {}
            for i, name in enumerate(names, 1):
                pictures[name] = notebook.page.locator(f'.natslab[data-view="{name}"] svg.nl-picture')
                if not in_pane:
                    notebook.run(i)
                    pictures[name].wait_for()
            for i, name in enumerate(names, 1 + len(names)):
                if in_pane:
                    notebook.page.locator("#natslab-pane select").select_option(name)
                    pictures[name].locator("[data-key=sentence]").wait_for()
                    notebook.page.evaluate(MEASURE_PANE)
                    notebook.run(i - len(names))
                notebook.start(i)
                notebook.page.wait_for_timeout(400)  # JupyterLab first scrolls to the cell
                pictures[name].evaluate("picture => picture.scrollIntoView({ block: 'center' })")
                told = jupyter.docs / f"{name}.json"
                end = time.monotonic() + 120
                while not told.exists():
                    if time.monotonic() > end:
                        raise RuntimeError(f"No messages were measured: {notebook.console[-5:]}")
                    notebook.page.wait_for_timeout(200)
                delays[name] = json.loads(told.read_text())
                if in_pane:
                    rows.append(_measure_replay(notebook.page.locator("#natslab-pane"), name))
            close_notebook(notebook)
            browser.close()
    finally:
        shutil.rmtree(root, ignore_errors=True)
    for name in names:
        found = [d * 1000 for d in delays[name] if d is not None]
        lost = MESSAGES - len(found)
        if len(found) < MESSAGES / 2:
            rows.append(
                Row(
                    f"{_what(name)} to paint, {name}", None, f"<= {AIM} ms", False, note=f"{lost} not painted"
                )
            )
            continue
        tail = statistics.quantiles(found, n=20)[-1]
        rows.append(
            at_most(
                f"{_what(name)} to paint, p95, {name}, {place}", tail, AIM, "ms",
                note=f"median {statistics.median(found):.0f}, slowest {max(found):.0f} ms"
                + (f", {lost} not painted" if lost else ""),
                samples={"ms": found},
            )
        )  # fmt: skip
    return rows


def _measure_replay(pane, name: str) -> Row:
    pane.focus()  # until then, it leaves Replay to the card
    pane.get_by_role("button", name="Replay").click()
    pane.get_by_text("Step 1 of").wait_for()
    rates = pane.evaluate(REPLAY)
    pane.get_by_role("button", name="Live", exact=True).click()
    note = f"slowest step {min(rates):.0f}"
    return at_least(f"replay, {name}", statistics.mean(rates), 50, "frames/s", note=note)


def _what(name: str) -> str:
    return "ack" if name == "acks" else "message"


def _left_out(why: str) -> Row:
    return Row("message to paint", None, f"<= {AIM} ms", None, note=f"left out: {why}")
