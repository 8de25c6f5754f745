"""`%natslab language`: the setting that chooses the language of the lessons' programs."""

from __future__ import annotations

import click

from natslab.commands.common.context import Context
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Text
from natslab.course.lessons.languages import NAMES, read_language, save_language


@NATSLAB.verb("language", example="%natslab language python", records="")
@click.argument("name", required=False, type=click.Choice(list(NAMES), case_sensitive=False))
def language(context: Context, name: str | None) -> Text:
    """Choose the language of the programs in the track "Three hours", or show which is chosen.

    In JupyterLab, "In your application" and the complete worker of lesson 53 then appear in that language.
    `challenge start` copies a starter in it. The choice is remembered. Experiments and tasks stay in
    Python.
    """
    if name:
        save_language(name)
    chosen = read_language()
    return Text(
        f'In JupyterLab, the track "Three hours" shows "In your application" in {NAMES[chosen]}.',
        language=chosen,
    )
