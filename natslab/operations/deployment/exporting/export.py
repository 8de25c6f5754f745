"""The files of an export, and the parts of its README that the formats share."""

from __future__ import annotations

import re
import textwrap
from dataclasses import dataclass, field
from typing import Any

from natslab.operations.deployment.exporting.deployable import Deployable
from natslab.operations.deployment.exporting.variables import Variables

_WIDTH = 110


@dataclass
class Export:
    """The files that `natslab generate` writes.

    Attributes
    ----------
    files: file name -> text.
    variables: the variables that the files refer to.
    to_supply: the paths of certificates, keys and credentials that the files refer to.
    notes: sentences on what the export leaves out; the README has them too.
    """

    files: dict[str, str]
    variables: Variables = field(default_factory=Variables)
    to_supply: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)


def server_export(deployable: Deployable, files: dict[str, str], title: str, *sections: str) -> Export:
    """Return the Export of a server format: `files`, and a README with `sections` and the common advice."""
    to_supply = list(dict.fromkeys(path for paths in deployable.files.values() for path in paths))
    advice = [
        *deployable.notes,
        "nats-server reads a variable's value as configuration syntax, and some passwords are part of a URL. "
        'So use only letters and digits, and begin with a letter: `echo "p$(openssl rand -hex 24)"`',
        "The password of a user that only clients log in as may be a bcrypt hash that begins with `$2a$`. "
        "In a file that a shell or Compose reads, put the hash in single quotes.",
        "Keep the filled-in env file out of version control. Keep a copy of any JetStream encryption key.",
        "The servers listen on all interfaces, and announce their own addresses to clients and to each "
        "other. Behind NAT or a load balancer, add `client_advertise` and `advertise`.",
        "The limits (such as max_mem, max_file and max_payload) are the lab's. Adjust them to your machines.",
        "The monitoring port 8222 has no authentication. Do not expose it.",
        "Streams, consumers and buckets are not part of these files. To export them, use "
        "`%natslab generate nack DIR`. Messages are never exported.",
    ]
    if not any("tls" in settings for settings in deployable.servers.values()):
        advice.append(
            "Clients connect without TLS, as in the lab, so passwords cross the network in the clear."
        )
    supply = [
        "## Files to supply",
        "Each server's certificates must be valid for its host name, and for the names that clients use. "
        "Those for routes, gateways and leafnodes must also allow client authentication. Make the keys "
        "readable only by the user that runs the server.",
        "\n".join(f"- `{path}`" for path in to_supply),
    ]
    text = readme(title, [*sections, *(supply if to_supply else [])], advice)
    return Export({**files, "README.md": text}, deployable.variables, to_supply, deployable.notes)


def readme(title: str, sections: list[str], advice: list[str]) -> str:
    """Return a Markdown page. Sections of a single line are wrapped, and `advice` becomes a list."""
    paragraphs = [part if "\n" in part or part[0] in " -" else _wrap(part) for part in sections]
    items = "\n".join(_wrap(f"- {text}", "  ") for text in advice)
    return "\n\n".join([f"# {title}", *paragraphs, "## Before you deploy", items]) + "\n"


def _wrap(text: str, indent: str = "") -> str:
    """Return a paragraph broken into lines at spaces."""
    return textwrap.fill(
        text, _WIDTH, subsequent_indent=indent, break_on_hyphens=False, break_long_words=False
    )


def commands(*lines: str) -> str:
    """Return shell commands as a Markdown code block."""
    return "\n".join(f"    {line}" for line in lines)


def env_example(variables: Variables, introduction: str) -> str:
    """Return an env file that lists each secret with a comment and without a value."""
    entries = (f"\n# {secret.description}\n{secret.name}=\n" for secret in variables.secrets.values())
    return f"# {introduction}\n" + "".join(entries)


def dns_label(name: str, limit: int = 40) -> str:
    """Return a name as Kubernetes allows it: lower-case letters, digits and hyphens, from a letter on."""
    label = re.sub(r"[^a-z0-9]+", "-", name.lower()).strip("-")
    return (label if label[:1].isalpha() else f"nats-{label}")[:limit].rstrip("-")


def format_yaml(*documents: Any) -> str:
    """Return documents as YAML, in their own key order and without aliases."""
    import yaml  # slow to import

    class Dumper(yaml.SafeDumper):
        """A dumper whose output Go's YAML parser reads the same way."""

        def ignore_aliases(self, data: Any) -> bool:
            """Repeat shared values instead of referring to them."""
            return True

    # PyYAML would leave these unquoted, but Go reads them as booleans and numbers.
    Dumper.add_implicit_resolver("tag:yaml.org,2002:bool", re.compile(r"[yYnN]$"), list("yYnN"))
    number = re.compile(r"[-+]?(0[oOxXbB]\w+|[\d_.]+([eE][-+]?\d+)?)$")
    Dumper.add_implicit_resolver("tag:yaml.org,2002:float", number, list("-+.0123456789"))
    return yaml.dump_all(documents, Dumper=Dumper, sort_keys=False, allow_unicode=True, width=_WIDTH)
