"""The commands of `%nats`, `%js` and `%natslab`. `parse` reads one, and `.run()` executes it.

parse("pub orders.new hello").run()
parse("natslab status").run()
"""

from __future__ import annotations

from natslab.commands.run import Command, parse

__all__ = ["Command", "parse"]
