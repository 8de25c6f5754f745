"""`%natslab generate`: write a lab as files that can be deployed."""

from __future__ import annotations

import asyncio
import contextlib
from pathlib import Path
from string import Template

import click

from natslab._util.escaping import one_line
from natslab._util.files import MB, read_bytes
from natslab._util.generated import may_replace
from natslab._util.redaction import generate_password
from natslab._util.text import join_names
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FILE, switch
from natslab.commands.common.folders import write_files
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Text
from natslab.commands.deploy.nack_export import export_nack
from natslab.errors import CommandError
from natslab.operations.deployment.exporting.export import Export
from natslab.operations.deployment.exporting.helm_values import export_helm
from natslab.operations.deployment.exporting.server_files import export_compose, export_conf, export_systemd

_SERVER_FORMATS = {
    "conf": export_conf,
    "compose": export_compose,
    "systemd": export_systemd,
    "helm": export_helm,
}
_CONFIGURATION = ("*.conf", b"server_name: ")
#: The files that a format has for each server, cluster or account: a pattern, and a text that they contain.
_PARTS = {
    "conf": [_CONFIGURATION],
    "compose": [_CONFIGURATION],
    "systemd": [_CONFIGURATION, ("nats-*.service", b"Description=NATS server")],
    "helm": [("*.values.yaml", b"fullnameOverride: ")],
    "nack": [("*.yaml", b"apiVersion: jetstream.nats.io/")],
}


class Generated(Text):
    """The result of `%natslab generate`.

    Attributes
    ----------
    files: the paths of the files that were written.
    secrets: the names of the variables for which you must supply a value.
    to_supply: the paths of the certificates, keys and credentials that you must supply.
    """

    def __init__(self, folder: Path, export: Export) -> None:
        self._variables = export.variables
        self.files = [folder / name for name in export.files]
        self.secrets, self.to_supply = list(export.variables.secrets), export.to_supply
        lines = [f"Wrote {join_names(export.files)} to {folder}."]
        lines += [f"Variables to set: {', '.join(self.secrets)}"] if self.secrets else []
        lines += (
            [f"Certificates, keys and credentials to supply: {len(self.to_supply)}"] if self.to_supply else []
        )
        super().__init__(
            "\n".join([*lines, "Nothing was deployed. README.md describes the next steps."]),
            files=list(map(str, self.files)),
            secrets=self.secrets,
            to_supply=self.to_supply,
        )
        self.warn(*export.notes)

    def environment(self, **values: str) -> dict[str, str]:
        """Return values for all variables in the files, including the URLs, to check or import the files.

        A password that is not in `values` gets a new random value. Keys and JWTs cannot be made up, so
        raises CommandError if one of those is missing.
        """
        secrets = self._variables.secrets
        if missing := [name for name in secrets if name not in values and not secrets[name].is_password]:
            raise CommandError(
                f"{join_names(missing)} cannot have a random value.",
                f"Pass each as a keyword argument, for example: environment({missing[0]}=…)",
            )
        values = {name: generate_password() for name in secrets} | values
        return values | {
            name: Template(text).substitute(values) for name, text in self._variables.derived.items()
        }


@NATSLAB.verb("generate", example="%natslab generate compose deploy", records="")
@click.argument("format", type=click.Choice([*_SERVER_FORMATS, "nack"]))
@click.argument("folder", type=FILE)
@switch("--force", "-f", help="replace existing files")
async def generate(context: Context, format: str, folder: Path, force: bool) -> Generated:
    """Write the lab as files that you can deploy.

    conf, compose, systemd and helm describe the servers with their accounts, users and limits. They use host
    names and standard ports, and have a variable in place of each secret. helm writes values for the official
    chart. nack writes the streams, consumers and buckets as Kubernetes resources.

    The files contain no secrets, no messages, and nothing that natslab adds to observe a lab. A README in the
    folder describes the next steps. The unchanged files of an earlier export in the folder are replaced, or
    removed if the lab no longer has their server or account.
    """
    fleet = context.lab.fleet
    export = await export_nack(fleet) if format == "nack" else _SERVER_FORMATS[format](fleet)
    await asyncio.to_thread(write_files, export.files, folder, force)
    leftovers = await asyncio.to_thread(_find_leftovers, format, folder, export)
    for path in filter(may_replace, leftovers):
        with contextlib.suppress(OSError):  # it is reported as kept
            path.unlink()
    result = Generated(folder, export)
    if removed := [path for path in leftovers if not path.exists()]:
        result.notes.append(f"Removed from an earlier export: {_list_names(removed)}.")
    if kept := [path for path in leftovers if path not in removed]:
        result.warn(
            f"The folder also has {_list_names(kept)}, which this lab does not use. natslab removes only "
            "files that it wrote, and that have not changed since."
        )
    return result


def _find_leftovers(format: str, folder: Path, export: Export) -> list[Path]:
    """Return the files in `folder` that look like a part of this format, but are not in the export."""
    leftovers = []
    for pattern, marker in _PARTS[format]:
        for path in sorted(folder.glob(pattern)):
            with contextlib.suppress(OSError, ValueError):
                if path.name not in export.files and path.is_file() and marker in read_bytes(path, MB):
                    leftovers.append(path)
    return leftovers


def _list_names(paths: list[Path]) -> str:
    """Return the names of files as a phrase."""
    return join_names(one_line(path.name) for path in paths)
