"""The text that stands for a live view in a saved notebook."""

from __future__ import annotations

from natslab._util.escaping import escape_controls
from natslab._util.varying import mark_varying
from natslab.playback.player import Player


def describe_moment(player: Player, moment: str) -> str:
    """Return a live view's newest summary and table, under a line that names the `moment`."""
    summary = " ".join(filter(None, player.describe()))
    text = f"[{player.name}] the live view, {moment}:\n{summary}\n\n{player.table().text()}"
    return mark_varying("view", escape_controls(text.rstrip()))
