"""`%natslab download`: get the NATS client that snippets in another language need."""

from __future__ import annotations

import click

from natslab._util.text import join_names
from natslab.commands.common.context import Context
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Text
from natslab.tools.snippets.source import Language
from natslab.tools.snippets.toolchains import load_toolchain

_LANGUAGES = click.Choice(("go", "typescript", "javascript", "java", "rust"), case_sensitive=False)


@NATSLAB.verb("download", example="%natslab download go", records="")
@click.argument("languages", metavar="LANGUAGE...", type=_LANGUAGES, nargs=-1, required=True)
def download(context: Context, languages: tuple[Language, ...]) -> Text:
    """Download the official NATS client for snippets in go, typescript, javascript, java or rust.

    The language's own package manager fetches pinned versions. Its compiler must be installed already.
    """
    clients = [toolchain.download() for toolchain in dict.fromkeys(map(load_toolchain, languages))]
    return Text(f"Snippets can now use {join_names(clients)}.", clients=clients)
