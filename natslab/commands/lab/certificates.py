"""`%natslab cert issue|ls|rotate`: the certificates of a lab with TLS."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import click

from natslab._util.text import join_names
from natslab._util.varying import mark_varying
from natslab.commands.common.context import Context
from natslab.commands.common.flags import DURATION, flag, multi_flag, split_commas
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Rows, Text
from natslab.commands.common.server_names import pick_server

if TYPE_CHECKING:
    from natslab.servers.tls.certificates import Certificate

CERT = NATSLAB.group("cert", help="Issue and rotate certificates in a lab that was started with --tls.")


@CERT.verb("issue", example="%natslab cert issue renewed --valid 90d")
@click.argument("name")
@multi_flag(
    "--san",
    help="subject alternative name: a host, IP address, email address or URI (default: 127.0.0.1 and "
    "localhost)",
)
@flag("--valid", type=DURATION, default="1y", show_default=True, help="how long the certificate is valid")
@flag("--age", type=DURATION, default=0, help="backdate the certificate by this long")
@flag(
    "--starts-in",
    type=DURATION,
    default=0,
    help="delay the start of validity by this long, as if the CA's clock were ahead",
)
@flag(
    "--ca",
    default="lab",
    show_default=True,
    help="CA that signs the certificate; a new name creates a new CA",
)
def issue(
    context: Context, name: str, san: tuple[str, ...], valid: float, age: float, starts_in: float, ca: str
) -> Text:
    """Issue a server or client certificate with a new key.

    Its files are lab.certificates[NAME].cert, .key and .ca. They are deleted when the lab stops.
    """
    issued = context.lab.certificates.issue(
        name, split_commas(san), valid=valid, starts=starts_in - age, ca=ca
    )
    return Text(
        f"The CA {ca} issued {name} for {join_names(issued.sans)}. It is {issued.validity}.",
        **_certificate_json(issued),
    )


@CERT.verb("ls", "list", example="%natslab cert ls", records="")
def ls(context: Context) -> Rows:
    """List the certificates and the servers that use them."""
    lab = context.lab
    served = {name: lab.certificates.served[name] for name in lab.servers}
    certificates = list(dict.fromkeys([*lab.certificates, *served.values()]))
    rows = [
        [
            cert.name,
            ", ".join(cert.sans),
            cert.issuer,
            cert.validity,
            ", ".join(name for name, in_use in served.items() if in_use == cert),
        ]
        for cert in certificates
    ]
    return Rows(
        "",
        ["Name", "For", "CA", "Validity", "Used by"],
        rows,
        [_certificate_json(cert) for cert in certificates],
    )


@CERT.verb("rotate", example="%natslab cert rotate renewed n1")
@click.argument("name")
@click.argument("server", required=False)
@flag("--key", help="use another certificate's key, to simulate an incomplete deployment")
def rotate(context: Context, name: str, server: str | None, key: str | None) -> Text:
    """Replace a server's certificate and reload its configuration. Existing connections stay open."""
    lab = context.lab
    certificate, target = lab.certificates[name], pick_server(server)
    lab.server(target.name).rotate(name, key)
    return Text(
        mark_varying(
            "elected server", f"{target.phrase} presents the certificate {name} to new connections."
        ),
        **_certificate_json(certificate),
    )


def _certificate_json(certificate: Certificate) -> dict[str, Any]:
    """Return a certificate's fields as a dict of strings, with "sans" as a list."""
    return {name: list(value) if name == "sans" else str(value) for name, value in vars(certificate).items()}
