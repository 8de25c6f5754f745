"""The files that point Prometheus and a browser at an endpoint, so that no output need show its token."""

from __future__ import annotations

from pathlib import Path

import yaml

from natslab._util.files import writing_together
from natslab.errors import CommandError

_MARKER = "Written by natslab, which overwrites this file while this line is in it."


def write_files(folder: Path, port: int, token: str, rules: str) -> None:
    """Write prometheus.yml, nats-rules.yml and dashboard.html into `folder`, creating it if needed.

    Raises CommandError if that fails, or if it would overwrite a file that natslab did not write.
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
    files = {
        folder / "prometheus.yml": f"# {_MARKER}\n{yaml.safe_dump(config, sort_keys=False)}",
        folder / "nats-rules.yml": f"# {_MARKER}\n{rules}",
        folder / "dashboard.html": f"<!-- {_MARKER} -->\n{redirect}\n",
    }
    try:
        for path in files:
            if path.is_symlink() or (path.exists() and _MARKER.encode() not in path.read_bytes()):
                raise CommandError(
                    f"{path} already exists and was not written by natslab.", "Choose another folder."
                )
        folder.mkdir(parents=True, exist_ok=True)
        with writing_together() as batch:
            for path, text in files.items():
                batch.write(path, text, 0o600 if token in text else 0o666)
    except OSError as e:
        raise CommandError(f"{folder} cannot be written: {e.strerror}.", "Choose another folder.") from None
