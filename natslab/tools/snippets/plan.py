"""The result of preparing a snippet."""

from __future__ import annotations

from dataclasses import dataclass, field
from pathlib import Path

from natslab.servers.programs.launch import Launch


@dataclass
class Plan:
    """How to run a snippet: the `file` that its errors name, and a `port` that it insists on, or 0.

    The `warning` is shown before it starts, and the `notes` afterwards.
    """

    launch: Launch
    file: Path
    port: int = 0
    notes: list[str] = field(default_factory=list)
    warning: str = ""
