"""Build the site's live playground, serve it under a sub-path, and drive it."""

import base64
import contextlib
import functools
import http.server
import importlib.util
import io
import json
import os
import threading
import zipfile
from dataclasses import dataclass, field
from pathlib import Path
from urllib.parse import urlencode

import psutil
from playwright.sync_api import Page, expect

from natslab._system.files import lock_folder
from tests.browser.reader import LAPTOP
from tests.kit.checkout import ROOT
from tests.kit.waiting import wait_until
from website.live import build, tools

CACHE = ROOT / "build/site-cache/live"
PATH = "/some/where/"
PLAYGROUND = ".nl-playground[data-level]"
ORDER = f"{PLAYGROUND} .nl-flights circle"  # one that is moving
SLOW = 90_000  # milliseconds, for Python and a cluster to start

_TEST_LIBRARIES = ("pytest", "_pytest", "pluggy", "iniconfig", "packaging", "pygments", "py")
_TEST_HELPERS = (
    "__init__.py",
    "kit/__init__.py",
    "kit/waiting.py",
    "course/__init__.py",
    "course/playground/*.py",
)
_RUN_IN_THREAD = """
import json, threading, traceback
outcome = None
def run_code(code):
    global outcome
    try:
        exec(code, names := {})
        outcome = json.dumps({"result": names.get("result")})
    except BaseException:
        outcome = json.dumps({"error": traceback.format_exc()})
threading.Thread(target=run_code, args=[code]).start()
"""


def write_site(folder):
    """Write the playground's folder into `folder`, with the cache that `make site` uses."""
    CACHE.mkdir(parents=True, exist_ok=True)
    lock = lock_folder(CACHE, wait=True)  # against the other workers of pytest
    try:
        lessons = [path.name for path in ROOT.glob("natslab/notebooks/*.ipynb")]
        build.write_folder(folder, build.build_files(CACHE), lessons)
    finally:
        os.close(lock)


@dataclass
class Host:
    """A static web server that compresses nothing, and sends no special header."""

    url: str = ""
    sent: list = field(default_factory=list)  # (path, bytes)


@contextlib.contextmanager
def serving(folder):
    host = Host()

    class Handler(http.server.SimpleHTTPRequestHandler):
        def translate_path(self, path):
            return super().translate_path("/" + path.removeprefix(PATH))

        def copyfile(self, source, target):
            host.sent.append((self.path, target.write(source.read())))

        def end_headers(self):
            self.send_header(
                "Cache-Control", "no-store"
            )  # so that only the page's own cache saves a download
            super().end_headers()

        def log_message(self, *_):
            pass

    handler = functools.partial(Handler, directory=folder)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        host.url = f"http://127.0.0.1:{server.server_port}{PATH}"
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield host
        finally:
            server.shutdown()


def find_tab_process():
    """Return the renderer process with the most memory, which is that of the playground."""
    renderers = (
        p for p in psutil.Process().children(recursive=True) if "--type=renderer" in str(p.cmdline())
    )
    return max(renderers, key=lambda process: process.memory_info().rss)


def format_link(*lines, servers=1):
    """Return the fragment of a shared sandbox."""
    return urlencode([("servers", servers), *(("run", line) for line in lines), ("v", 1)])


@functools.cache
def _pack_tests():
    """Return the playground's native tests and pytest as a zip file, in Base64."""
    with zipfile.ZipFile(content := io.BytesIO(), "w", zipfile.ZIP_DEFLATED) as archive:
        for path in (path for pattern in _TEST_HELPERS for path in (ROOT / "tests").glob(pattern)):
            archive.write(path, path.relative_to(ROOT))
        for name in _TEST_LIBRARIES:
            origin = Path(importlib.util.find_spec(name).origin)
            top = origin.parent if origin.name == "__init__.py" else origin
            for path in top.rglob("*.py") if top.is_dir() else [top]:
                archive.write(path, path.relative_to(top.parent))
    return base64.b64encode(content.getvalue()).decode()


@dataclass
class Visitor:
    """A browser tab with the playground. `problems` has its errors, and its requests for anything else."""

    page: Page
    host: Host
    problems: list = field(default_factory=list)

    def __post_init__(self):
        def check_request(request):
            if not request.url.startswith((self.host.url, "blob:", "data:")):
                self.problems.append(request.url)

        def check_message(message):
            if message.type in ("error", "warning") and "favicon" not in message.location["url"]:
                self.problems.append(message.text)

        self.page.on("request", check_request)
        self.page.on("websocket", lambda socket: self.problems.append(socket.url))
        self.page.on("console", check_message)
        self.page.on("pageerror", lambda error: self.problems.append(str(error)))

    @property
    def root(self):
        return self.page.locator(PLAYGROUND)

    def go(self, fragment):
        self.page.goto("about:blank")
        self.page.goto(f"{self.host.url}play/index.html#{fragment}")

    def open(self, fragment):
        self.go(fragment)
        self.root.or_(self.page.locator("#status [role=alert]")).wait_for(timeout=SLOW)
        expect(self.root).to_be_visible(timeout=1)
        return self

    def button(self, name):
        return self.page.get_by_role("button", name=name, exact=True)

    def type(self, line):
        field = self.root.get_by_role("combobox", name="Command line")
        field.fill(line)
        field.press("Enter")
        expect(self.root.locator(".pg-strip code")).to_have_text(line)
        expect(self.root.locator(".pg-strip")).not_to_have_attribute("data-state", "running", timeout=SLOW)

    def count(self, label):
        return int(self.root.locator(f'[data-count="{label}"] b').text_content())

    def wait(self, condition, timeout=SLOW / 1000):
        """Wait for a condition, while Playwright receives the page's events."""
        return wait_until(lambda: condition() or self.page.wait_for_timeout(100), timeout)

    def list_workers(self, name):
        return [worker for worker in self.page.workers if worker.evaluate("self.name") == name]

    def run_python(self, code, timeout=SLOW / 1000):
        """Run code in a thread of the Python worker, and return the JSON value of its `result`."""
        [worker] = self.list_workers("python")
        start = "([code, program]) => { python.globals.set('code', code); python.runPython(program) }"
        worker.evaluate(start, [code, _RUN_IN_THREAD])
        outcome = json.loads(self.wait(lambda: worker.evaluate("python.globals.get('outcome')"), timeout))
        assert "error" not in outcome, outcome["error"]
        return outcome["result"]

    def install_tests(self):
        """Let `run_python` import tests.course.playground, and what pytest needs of the standard library."""
        stdlib = (CACHE / "node/node_modules/pyodide/python_stdlib.zip").read_bytes()
        self.run_python(f"""
import base64, io, sys, zipfile
zipfile.ZipFile(io.BytesIO(base64.b64decode({_pack_tests()!r}))).extractall("/tests")
zipfile.ZipFile(io.BytesIO(base64.b64decode({base64.b64encode(stdlib)!r}))).extractall("/stdlib")
sys.path[:0] = ["/tests"]
sys.path.append("/stdlib")
""")


@contextlib.contextmanager
def visiting(browser, host, size=LAPTOP, **options):
    """Yield a visitor in a new browser profile, and check that it has met no problem."""
    with browser.new_context(viewport={"width": size[0], "height": size[1]}, **options) as context:
        visitor = Visitor(context.new_page(), host)
        try:
            yield visitor
        finally:
            print(*visitor.problems, sep="\n")
        assert not visitor.problems


if __name__ == "__main__" and not tools.list_missing():
    build.build_files(CACHE)
