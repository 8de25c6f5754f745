"""The files that point Prometheus and a browser at an endpoint, so that no output need show its token."""

from __future__ import annotations

from pathlib import Path

import yaml

from natslab._util.generated import check_outputs, writing_outputs
from natslab.errors import CommandError

_NAMES = ("prometheus.yml", "nats-rules.yml", "dashboard.html")


def check_folder(folder: Path, force: bool) -> None:
    """Raise CommandError if `write_files` would replace a file of the user."""
    check_outputs(*(folder / name for name in _NAMES), force=force, follow_link=False)


def write_files(folder: Path, port: int, token: str, rules: str, force: bool = False) -> None:
    """Write prometheus.yml, nats-rules.yml and dashboard.html into `folder`, creating it if needed.

    Raises CommandError if that fails, or if `check_folder` does.
    """
    address = f"127.0.0.1:{port}"
    job = {
        "job_name": "nats",
        "authorization": {"credentials": token},
        "static_configs": [{"targets": [address]}],
    }
    config = {
        "global": {"scrape_interval": "15s", "evaluation_interval": "15s"},
        "rule_files": ["nats-rules.yml"],
        "scrape_configs": [job],
    }
    redirect = f'<meta http-equiv="refresh" content="0;url=http://{address}/?token={token}">'
    texts = (yaml.safe_dump(config, sort_keys=False), rules, f"{redirect}\n")
    check_folder(folder, force)
    try:
        folder.mkdir(parents=True, exist_ok=True)
        with writing_outputs(force=force) as batch:
            for name, text in zip(_NAMES, texts, strict=True):
                batch.write(folder / name, text, 0o600 if token in text else 0o666)
    except OSError as e:
        raise CommandError(f"{folder} cannot be written: {e.strerror}.", "Choose another folder.") from None
