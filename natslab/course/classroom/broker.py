"""The nats-server configurations of a class: the teacher's hub and a learner's leafnode."""

from __future__ import annotations

from natslab.course.classroom.protocol import FROM_LEARNERS, FROM_TEACHER
from natslab.course.classroom.ticket import Ticket
from natslab.servers.config.quoting import quote

USER = "owner"
# Pings detect a silently lost network; the deadline keeps it from stalling the other members.
_COMMON = 'ping_interval: "5s"\nwrite_deadline: "2s"\nmax_payload: 4MB'


def hub_config(ticket: Ticket) -> str:
    """Return the hub's configuration: learners may only report and listen, and only through a leafnode."""
    return f"""{_COMMON}
listen: "127.0.0.1:{ticket.teacher_port}"
leafnodes {{ listen: "127.0.0.1:{ticket.port}", no_advertise: true }}
accounts {{ CLASS {{ users: [
  {{ user: {USER}, password: {quote(ticket.secret)}, allowed_connection_types: [STANDARD] }}
  {{ user: learner, password: {quote(ticket.code)}, allowed_connection_types: [LEAFNODE]
     permissions: {{ publish: [{quote(FROM_LEARNERS)}], subscribe: [{quote(FROM_TEACHER)}] }} }}
] }} }}
"""


def leaf_config(ticket: Ticket, port: int, password: str) -> str:
    """Return the configuration of a learner's leafnode, which listens on `port` and connects to the hub."""
    url = f"nats-leaf://learner:{ticket.code}@{ticket.host}:{ticket.port}"
    return f"""{_COMMON}
listen: "127.0.0.1:{port}"
authorization {{ user: {USER}, password: {quote(password)} }}
leafnodes {{ remotes: [{{ url: {quote(url)} }}] }}
"""
