"""`%natslab rewind`: the setting that turns a lesson's automatic rewinds off and on."""

from __future__ import annotations

import os

import click

from natslab.commands.common.context import Context
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Text

VARIABLE = "NATSLAB_REWIND"


class RewindSetting:
    """Whether a session rewinds by itself. The environment variable gives the default."""

    def __init__(self) -> None:
        self.is_on = os.environ.get(VARIABLE, "").strip().lower() not in ("0", "off", "no", "false")


@NATSLAB.verb("rewind", example="%natslab rewind off", records="")
@click.argument("state", required=False, type=click.Choice(["on", "off"]))
def rewind(context: Context, state: str | None) -> Text:
    """Turn the rewinding of lessons on or off, until the kernel stops; or show whether it is on.

    When you repeat an experiment, go back or skip ahead, natslab first rebuilds the lab as that experiment
    expects it. To turn this off in every kernel, set NATSLAB_REWIND=0.
    """
    setting = context.session.state(RewindSetting)
    setting.is_on = state == "on" if state else setting.is_on
    if setting.is_on:
        return Text(
            "Before a lesson's experiment runs, the lab is rewound to its start if necessary.", on=True
        )
    return Text("Cells act on the lab as it is. To rewind it again, run: %natslab rewind on", on=False)
