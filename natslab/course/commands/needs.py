"""`%%natslab needs`: a cell that runs only if other programs are installed."""

from __future__ import annotations

import os

import click

from natslab.commands.common.context import Context
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Result, Rows
from natslab.errors import CommandError
from natslab.tools.peers import catalogue


class Section(Result):
    """The body of a `%%natslab needs` cell. `with section as runs:` gives whether it should run.

    Inside the block, the environment has the variables that the peers need. A skipped section prints why.
    """

    def __init__(self, peers: tuple[str, ...]) -> None:
        super().__init__()
        self.peers = peers
        self.missing = catalogue.missing(*peers)
        self._previous: dict[str, str | None] = {}

    def text(self) -> str:
        """Return which peers are missing and how to install them, or that all were found."""
        if not self.missing:
            return f"Found: {', '.join(self.peers)}"
        return (
            f"This section was skipped, because it needs {', '.join(self.missing)}. "
            f"The rest of the notebook works without it.\n{catalogue.installation_hint(self.missing)}"
        )

    def json(self) -> dict[str, object]:
        """Return a dict with the names of the "peers" and of those that are "missing"."""
        return {"peers": list(self.peers), "missing": self.missing}

    def __enter__(self) -> bool:
        if self.missing:
            print(self)
            return False
        variables = catalogue.environment(*self.peers)
        self._previous = {name: os.environ.get(name) for name in variables}
        os.environ.update(variables)
        return True

    def __exit__(self, *exception: object) -> None:
        """Restore the environment. An exception of the body propagates."""
        for name, value in self._previous.items():
            if value is None:
                os.environ.pop(name, None)
            else:
                os.environ[name] = value


def _list_peers(names: list[str]) -> Rows:
    """Return a table that shows whether each peer was found, and how to install a missing one."""
    rows, entries = [], []
    for name in names:
        peer = catalogue.PEERS[name]
        found = peer.locate()
        state, installation = ("found", "") if found else ("missing", peer.installation)
        rows.append([name, peer.description, state, installation])
        entries.append({"name": name, "path": found and found.path, "installation": peer.installation})
    return Rows("", ["Peer", "Description", "State", "To install it"], rows, entries)


@NATSLAB.verb("needs", example="%natslab needs", records="", takes_body=True)
@click.argument("peers", metavar="[PEER...]", nargs=-1)
def needs(context: Context, peers: tuple[str, ...]) -> Result:
    """Run the cell body only if other programs (peers) are installed, such as Go, Helm or Redis.

    If one is missing, the cell shows how to install it and succeeds; with NATSLAB_REQUIRE_PEERS=1 it fails.
    Without a cell body, list the peers and whether each was found.

    The body and the programs that it starts get the variables that the peers need, such as GOPATH, PATH or
    NODE_PATH, which Node.js reads only for `require`. Only natslab's commands display their results there, so
    print other values. `natslab.tools.peers.catalogue.find("helm")` returns a program's path, and
    `natslab.tools.peers.redis.start_redis()` and `natslab.tools.peers.rabbitmq.start_rabbitmq()` start a
    private broker.
    """
    if context.body is None:
        return _list_peers(catalogue.with_requirements(peers or catalogue.PEERS))
    if not peers:
        raise CommandError(
            "The cell does not name the peers that it needs.", "To list the peers, run: %natslab needs"
        )
    section = Section(peers)
    if section.missing and os.environ.get(catalogue.REQUIRE_VARIABLE) == "1":
        raise CommandError(
            f"This cell needs {', '.join(section.missing)}, and {catalogue.REQUIRE_VARIABLE} is set, "
            "which forbids skipping it.",
            catalogue.installation_hint(section.missing),
        )
    return section
