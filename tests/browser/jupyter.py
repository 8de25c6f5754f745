"""Run a real JupyterLab with isolated settings, and drive notebooks in it."""

from __future__ import annotations

import contextlib
import json
import os
import re
import secrets
import shutil
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import nbformat
from playwright.sync_api import Browser, Error, Page

from natslab.course.authoring.kernels import jupyter_server_config

LESSONS = Path(__file__).parents[2] / "natslab/notebooks"
KERNEL_SITE = str(Path(__file__).parents[1] / "plugins/kernel_site")
FLAGS = [
    "--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-sync",
    "--disable-background-networking", "--disable-component-update", "--disable-dev-shm-usage",
]  # fmt: skip
SETTINGS = {
    "apputils-extension/notification": {"fetchNews": "false", "checkForUpdates": False},
    # With the default timeout, completion gives up while the kernel is running a cell.
    "completer-extension/manager": {"providerTimeout": 60_000},
}
#: At each page load, these load all of nbconvert's exporters, and animate without a GPU.
SLOW_PLUGINS = ["@jupyterlab/notebook-extension:export", "@jupyterlab/apputils-extension:splash"]

READY = """async () => {
  const panel = window.jupyterapp.shell.currentWidget;
  const within = (promise, name) => Promise.race([promise, new Promise(
    (_, reject) => setTimeout(() => reject(new Error(`${name} was not ready after 60 s`)), 60000))]);
  await within(window.jupyterapp.restored, 'The layout');
  // JupyterLab opens the URL's file last, also after a test has closed it.
  const opened = done => document.querySelector('.jp-mod-restoring') ? setTimeout(opened, 20, done) : done();
  await within(new Promise(opened), 'The file browser');
  await within(panel.context.ready, 'The document');
  await within(panel.sessionContext.ready, 'The session');
  await within(panel.sessionContext.session.kernel.info, 'The kernel');
}"""
RUN = """async (i) => {
  const current = window.jupyterapp.shell.currentWidget, panel = current.lesson ?? current;
  panel.content.activeCellIndex = i; panel.content.deselectAll();
  await window.jupyterapp.commands.execute('notebook:run-cell');
}"""

#: As for a user who has closed it once, only lessons open the pane. A test of the pane empties this key.
PANE_KEY = "localStorage['natslab:pane-closed']"

# Matches natslab's frames in a stack trace: the extension, or the renderer loaded as a widget module.
OURS = re.compile(r"extensions/natslab/|blob:")
PUT_AWAY = """async () => {
  for (const widget of [...window.jupyterapp.shell.widgets('main')]) {
    // A lesson saves itself, and a save that meets a disposed notebook opens a dialog.
    let isSaving = false;
    widget.context?.saveState.connect((_, state) => (isSaving = state === 'started'));
    await widget.sessionContext?.shutdown?.();
    while (isSaving) await new Promise(resolve => setTimeout(resolve, 20));
    widget.dispose();
  }
  // Deleting the listed folder would open a dialog, which blocks the next test.
  await window.jupyterapp.commands.execute('filebrowser:go-to-path', {path: '/'});
  document.querySelectorAll('.jp-Dialog .jp-mod-accept').forEach(button => button.click());
}"""


@dataclass
class Jupyter:
    """A running JupyterLab, or Notebook 7."""

    url: str
    token: str
    docs: Path
    pages: str = "lab/tree"  # URL path under which notebooks are shown

    def put(self, name: str, cells: list[str]) -> None:
        """Write a notebook of code cells."""
        notebook = nbformat.v4.new_notebook(
            cells=[nbformat.v4.new_code_cell(c) for c in cells],
            metadata={"kernelspec": {"name": "python3", "display_name": "Python 3", "language": "python"}},
        )
        nbformat.write(notebook, self.docs / name)


@contextlib.contextmanager
def running(
    root: Path,
    app: str = "jupyterlab",
    without: tuple[str, ...] = (),
    flags: tuple[str, ...] = (),
    lessons: int | None = 5,
) -> Iterator[Jupyter]:
    """Run JupyterLab (or Notebook 7, if `app` is "notebook") on a copy of the lessons, with all files in
    `root`.

    `without` names the extensions to disable, and `flags` are passed to the server. `lessons` is how many to
    copy, or None for all: the panel reads each of them whenever a page loads.
    """
    docs = root / "docs"
    omitted = [] if lessons is None else sorted(path.name for path in LESSONS.glob("*.ipynb"))[lessons:]
    shutil.copytree(LESSONS, docs, ignore=shutil.ignore_patterns(".ipynb_checkpoints", *omitted))
    for place, settings in SETTINGS.items():
        path = root / "settings" / "@jupyterlab" / f"{place}.jupyterlab-settings"
        path.parent.mkdir(parents=True)
        path.write_text(json.dumps(settings))
    switches = root / "config" / "labconfig"
    switches.mkdir(parents=True)
    page_config = {"disabledExtensions": dict.fromkeys([*SLOW_PLUGINS, *without], True)}
    page_config["buildAvailable"] = False  # or every page load runs Node.js to see whether a build is due
    (switches / "page_config.json").write_text(json.dumps(page_config))
    # The path of `root` can be too long for the kernels' Unix sockets.
    runtime = Path(tempfile.mkdtemp(prefix="jupyter-"))
    (root / "config" / "jupyter_server_config.json").write_text(json.dumps(jupyter_server_config(runtime)))
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        port = s.getsockname()[1]  # Jupyter picks another port if this one is taken meanwhile
    token = secrets.token_hex(16)
    env = {
        **os.environ,
        "PYTHONPATH": os.pathsep.join([KERNEL_SITE, *filter(None, sys.path)]),
        "JUPYTER_CONFIG_DIR": str(root / "config"),
        "JUPYTER_RUNTIME_DIR": str(runtime),
        "JUPYTERLAB_SETTINGS_DIR": str(root / "settings"),
        "JUPYTERLAB_WORKSPACES_DIR": str(root / "workspaces"),
        "JUPYTER_PLATFORM_DIRS": "1",
        "IPYTHONDIR": str(root / "ipython"),
        "XDG_DATA_HOME": str(root / "data"),  # for the playground's goals
    }
    arguments = [
        sys.executable, "-m", app, "--no-browser", "--allow-root",
        f"--ServerApp.port={port}", f"--IdentityProvider.token={token}",
        f"--ServerApp.root_dir={docs}", "--LabApp.expose_app_in_browser=True",
        "--JupyterNotebookApp.expose_app_in_browser=True",
        "--LabApp.check_for_updates_class=jupyterlab.NeverCheckForUpdate",
        "--LabApp.extension_manager=readonly", *flags,
    ]  # fmt: skip
    log = root / "jupyter.log"
    with log.open("w") as out:
        process = subprocess.Popen(arguments, env=env, cwd=docs, stdout=out, stderr=subprocess.STDOUT)
    try:
        end = time.monotonic() + 120
        while True:
            try:
                (info,) = runtime.glob("jpserver-*.json")
                url = "http://127.0.0.1:{port}{base_url}".format_map(json.loads(info.read_text())).rstrip("/")
                urllib.request.urlopen(f"{url}/api?token={token}", timeout=1).read()
                break
            except (OSError, ValueError):
                if process.poll() is not None or time.monotonic() > end:
                    raise RuntimeError(f"JupyterLab did not start:\n{log.read_text()[-3000:]}") from None
                time.sleep(0.1)
        yield Jupyter(url, token, docs, "lab/tree" if app == "jupyterlab" else "notebooks")
    finally:
        process.terminate()
        try:
            process.wait(10)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()
        shutil.rmtree(runtime, ignore_errors=True)


@dataclass
class Notebook:
    """A notebook open in JupyterLab."""

    page: Page
    name: str
    console: list[str]

    @property
    def faults(self) -> list[str]:
        """Uncaught errors with natslab's code in their stack. JupyterLab raises unrelated ones too."""
        return [line for line in self.console if line.startswith("pageerror") and OURS.search(line)]

    def run(self, index: int) -> None:
        """Run the cell and wait for its reply."""
        self.page.evaluate(RUN, index)

    def run_in_detail(self, index: int) -> None:
        """Run a cell with a live view, and choose More detail, which brings its timeline."""
        self.run(index)
        self.cell(index).get_by_role("button", name="More detail").click()
        self.cell(index).get_by_role("slider").wait_for()

    def start(self, index: int) -> None:
        """Run the cell without waiting."""
        self.page.evaluate(RUN.replace("async (i)", "(i)").replace("await ", ""), index)

    def cell(self, index: int) -> Any:
        return self.page.locator(".jp-Notebook .jp-Cell").nth(index)

    def command(self, name: str, **args: Any) -> None:
        self.page.evaluate(
            "async ([n, a]) => { await window.jupyterapp.commands.execute(n, a); }", [name, args]
        )

    def theme(self, name: str) -> None:
        """Switch to a theme, such as "JupyterLab Light" or "JupyterLab Dark", and wait until it applies."""
        self.command("apputils:change-theme", theme=name)
        light = "false" if "Dark" in name else "true"
        self.page.wait_for_function(f"() => document.body.dataset.jpThemeLight === '{light}'")


def new_page(browser: Browser, width: int, height: int, **options: Any) -> tuple[Page, list[str]]:
    """Return a new page, and the list that collects its console and its errors."""
    page = browser.new_page(viewport={"width": width, "height": height}, **options)
    page.add_init_script(f"if (window === top) {PANE_KEY} ??= 'true'")
    console: list[str] = []
    page.on("console", lambda m: console.append(f"{m.type}: {m.text}"))
    page.on("pageerror", lambda e: console.append(f"pageerror: {e} {e.stack}"))
    return page, console


def open_notebook(
    browser: Browser, jupyter: Jupyter, name: str, width: int = 1400, scale: float = 1, height: int = 1000
) -> Notebook:
    """Open a notebook from the docs folder in a new page, and wait until its kernel is ready."""
    page, console = new_page(browser, width, height, device_scale_factor=scale)
    page.goto(f"{jupyter.url}/{jupyter.pages}/{name}?reset&token={jupyter.token}")
    page.wait_for_selector(".jp-Notebook .jp-Cell", timeout=60_000)
    page.wait_for_function("() => window.jupyterapp?.shell?.currentWidget?.sessionContext")
    try:
        page.evaluate(READY)
    except Error as error:
        log = jupyter.docs.parent / "jupyter.log"
        error.add_note("\n".join([*console, log.read_text()[-3000:] if log.exists() else ""]))
        raise
    return Notebook(page, name, console)


def next_notebook(before: Notebook, name: str) -> Notebook:
    """Open another notebook in the same page, after `put_away`, and wait until its kernel is ready."""
    page = before.page
    before.console.clear()
    before.command("docmanager:open", path=name)
    page.wait_for_function("p => window.jupyterapp.shell.currentWidget?.context?.path === p", arg=name)
    page.evaluate(READY)
    return Notebook(page, name, before.console)


def put_away(notebook: Notebook) -> None:
    """Shut down the page's kernels and close every tab in its main area, without saving."""
    notebook.page.evaluate(PUT_AWAY)


def close_notebook(notebook: Notebook) -> None:
    """Shut down the notebook's kernel, so that servers do not accumulate, and close the page."""
    with contextlib.suppress(Exception):
        notebook.page.evaluate(
            "async () => { const w = window.jupyterapp?.shell?.currentWidget;"
            " await w?.sessionContext?.shutdown?.(); }"
        )
    notebook.page.close()
