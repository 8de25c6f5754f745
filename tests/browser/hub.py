"""Run a real JupyterHub on loopback, configured as docs/hosting.md describes, and log users in to it."""

from __future__ import annotations

import contextlib
import importlib.util
import json
import os
import re
import secrets
import shutil
import subprocess
import sys
import tempfile
import urllib.request
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import psutil
import pytest
import yaml
from playwright.sync_api import Browser

from natslab.servers.process.ports import free_port
from tests.browser.jupyter import PUT_AWAY, SETTINGS, Notebook
from tests.kit.waiting import wait_until
from tests.manual import ROOT

SLOW = 120  # seconds, for what starts or stops a server
PAGE = (ROOT / "docs" / "hosting.md").read_text(encoding="utf-8")
VALUES = yaml.safe_load(re.search(r"```yaml\n(.*?)```", PAGE, re.DOTALL)[1])["singleuser"]
# The one setting that JSON cannot express: folders of their own, in which leftovers can be told apart.
PER_USER = """
c.Spawner.environment = {{
    "TMPDIR": lambda spawner: f"{root}/{{spawner.user.name}}/tmp",
    "JUPYTER_RUNTIME_DIR": lambda spawner: f"{root}/{{spawner.user.name}}/run",
}}
"""


def require_proxy() -> str:
    """Return the path of JupyterHub's proxy, or skip the test if it or JupyterHub is missing."""
    if importlib.util.find_spec("jupyterhub") is None:
        pytest.skip("jupyterhub is missing: run `make soak`, or pip install jupyterhub")
    path = os.pathsep.join([f"{sys.prefix}/hub/node_modules/.bin", os.environ["PATH"]])
    return shutil.which("configurable-http-proxy", path=path) or pytest.skip(
        "configurable-http-proxy is missing: install Node.js and npm, then run `make soak`"
    )


@dataclass
class Hub:
    """A running JupyterHub. Each user has the folders `home`, `tmp` and `run` in `root / name`."""

    url: str  # with the URL prefix
    password: str
    root: Path
    process: psutil.Process

    def log_in(self, browser: Browser, name: str) -> Notebook:
        """Log in from a new browser profile, open the course page, and return it."""
        page = browser.new_context(viewport={"width": 1300, "height": 900}).new_page()
        page.set_default_timeout(SLOW * 1000)
        console: list[str] = []
        page.on("pageerror", lambda e: console.append(f"pageerror: {e} {e.stack}"))
        page.goto(self.url)
        page.get_by_label("Username").fill(name)
        page.get_by_label("Password").fill(self.password)
        page.get_by_label("Password").press("Enter")
        page.locator(".nlc-title, .natslab-playground .nl-playground").first.wait_for()
        page.evaluate(PUT_AWAY)  # several playgrounds would slow a small machine down
        page.evaluate("async () => { await jupyterapp.commands.execute('natslab:open-lessons'); }")
        page.locator(".nlc-title").first.wait_for()
        return Notebook(page, "", console)

    def processes_of(self, name: str) -> list[psutil.Process]:
        """Return a user's Jupyter server and its descendants."""
        for child in self.process.children():
            with contextlib.suppress(psutil.Error):
                if child.environ().get("JUPYTERHUB_USER") == name:
                    return [child, *child.children(recursive=True)]
        return []


def _write_config(root: Path, users: list[str], port: int, password: str) -> None:
    """Write the hub's configuration and the users' folders."""
    config = {
        "JupyterHub": {
            "bind_url": f"http://127.0.0.1:{port}/school/",
            "hub_bind_url": f"http://127.0.0.1:{free_port()}",
            "authenticator_class": "shared-password",
            "spawner_class": "simple",  # creates no system users
        },
        "ConfigurableHTTPProxy": {"command": [require_proxy()], "api_url": f"http://127.0.0.1:{free_port()}"},
        "Authenticator": {"allowed_users": users},
        "SharedPasswordAuthenticator": {"user_password": password},
        "SimpleLocalProcessSpawner": {"home_dir_template": f"{root}/{{username}}/home"},
        "Spawner": {
            "ip": "127.0.0.1",
            "cmd": VALUES["cmd"],
            "default_url": VALUES["defaultUrl"],
            "args": [
                "--allow-root",
                "--LabApp.expose_app_in_browser=True",
                "--LabApp.check_for_updates_class=jupyterlab.NeverCheckForUpdate",
            ],
            "env_keep": ["PATH", "PYTHONPATH", "LANG"],
            "http_timeout": SLOW,
        },
    }
    (root / "jupyterhub_config.json").write_text(json.dumps(config))
    (root / "jupyterhub_config.py").write_text(PER_USER.format(root=root))
    for name in users:
        (root / name / "tmp").mkdir(parents=True)
        for place, settings in SETTINGS.items():
            path = root / name / f"home/.jupyter/lab/user-settings/@jupyterlab/{place}.jupyterlab-settings"
            path.parent.mkdir(parents=True)
            path.write_text(json.dumps(settings))


@contextlib.contextmanager
def running_hub(users: list[str]) -> Iterator[Hub]:
    """Run a hub for these users. After an exception, print the end of its log."""
    # pytest's temporary paths are too long for the kernels' Unix sockets.
    with tempfile.TemporaryDirectory(prefix="hub-") as folder:
        root, port, password = Path(folder), free_port(), secrets.token_hex(16)
        _write_config(root, users, port, password)
        env = {**os.environ, "PATH": os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])}
        log = root / "hub.log"
        with log.open("w") as out:
            process = psutil.Popen(
                [sys.executable, "-m", "jupyterhub"],
                cwd=root,
                env=env,
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=subprocess.STDOUT,
            )
        url = f"http://127.0.0.1:{port}/school"

        def is_ready() -> bool:
            assert process.poll() is None, "JupyterHub did not start"
            with contextlib.suppress(OSError), urllib.request.urlopen(f"{url}/hub/login", timeout=5):
                return True
            return False

        try:
            wait_until(is_ready, SLOW, pause=0.2)
            yield Hub(url, password, root, process)
        except BaseException:
            print(*[line for line in log.read_text().splitlines() if " 200 GET " not in line][-40:], sep="\n")
            raise
        finally:
            started = []
            with contextlib.suppress(psutil.Error):
                started = [process, *process.children(recursive=True)]
                process.terminate()
                process.wait(SLOW)
            for survivor in started:
                with contextlib.suppress(psutil.Error):
                    survivor.kill()
            process.wait()
