"""The events on a tape. `Base` describes the fields that all of them have.

A client is identified by its label: its connection name, with `#2`, `#3`, ... appended if several connections
of one lab use that name at once. A message that one of the lab's clients published has the id
`c/<client number>/<n>`. Payloads, subjects and headers are untrusted input.

>>> lab.run("pub orders.new hello")
>>> lab.settle()
>>> events = lab.tape.between(0, lab.tape.head)
>>> [event.subject for event in events if isinstance(event, natslab.events.Pub)]
['orders.new']
"""

from natslab.tape.event import (
    Ack,
    Base,
    Conn,
    Deliver,
    Drop,
    End,
    Hop,
    Leader,
    Link,
    Many,
    Mark,
    Pub,
    Quorum,
    Raft,
    Recv,
    Server,
    Snap,
    Store,
    Sub,
    numeric_sid,
)
from natslab.tape.event import Event as Event  # the union of these classes, for annotations

__all__ = [
    "Ack", "Base", "Conn", "Deliver", "Drop", "End", "Hop", "Leader", "Link",
    "Many", "Mark", "Pub", "Quorum", "Raft", "Recv", "Server", "Snap", "Store", "Sub", "numeric_sid",
]  # fmt: skip
