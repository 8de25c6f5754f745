"""A real Prometheus on 127.0.0.1, started from the files that natslab writes."""

import contextlib
import json
import re
import shutil
import subprocess
import urllib.parse
import urllib.request

from tests.kit.external_nats import until

INSTALLED = bool(shutil.which("prometheus"))


def get(url, token=""):
    request = urllib.request.Request(url, headers={"Authorization": f"Bearer {token}"})
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=10) as answer:
        return answer.read().decode()


@contextlib.contextmanager
def scraping(metrics, folder):
    """Run Prometheus and yield a PromQL query function. Only durations differ from users' files."""
    metrics.write(folder)
    config, log = folder / "prometheus.yml", folder / "log"
    config.write_text(config.read_text().replace("15s", "400ms", 1).replace("15s", "100ms"))
    (folder / "nats-rules.yml").write_text(metrics.rule_file(metrics.speed))
    with log.open("w") as out:
        process = subprocess.Popen(
            [
                "prometheus",
                "--web.listen-address=127.0.0.1:0",
                f"--config.file={config}",
                f"--storage.tsdb.path={folder / 'data'}",
            ],
            stderr=out,
        )

    def query(promql):
        address = re.search(r'"Listening on".* address=(127.0.0.1:\d+)', log.read_text())[1]
        said = get(f"http://{address}/api/v1/query?query={urllib.parse.quote(promql)}")
        return json.loads(said)["data"]["result"]

    try:
        until(lambda: "ready to receive" in log.read_text() or process.poll() is not None, 30)
        assert process.poll() is None, log.read_text()
        until(lambda: query("nats_up") and not query("ALERTS"), 30)
        yield query
    finally:
        process.kill()
        process.wait()
