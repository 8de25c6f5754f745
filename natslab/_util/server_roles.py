"""The syntax by which a command names a server by its role, such as `leader(ORDERS)`."""

import re

#: Its groups are the role, the stream, and the consumer if there is one.
ROLE = re.compile(r"(leader|follower)\(\s*([^\s,()]+)\s*(?:,\s*([^\s,()]+)\s*)?\)", re.IGNORECASE)
