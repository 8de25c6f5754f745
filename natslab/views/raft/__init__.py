"""The RAFT view: leadership, elections and committed entries of the lab's RAFT groups.

It draws a card for each member of one group, and the real protocol messages on the links between them. The
bar at the foot of a follower shows the time since its last append. Its election timeout lies somewhere in the
amber part; the server does not reveal the exact value. The detailed level adds the logs, aligned by index.

For lessons:

    g = state.group("ORDERS")           the stream's group; state.group() is the meta group,
                                        state.group("ORDERS", "billing") a consumer's
    g.leader, g.term                    "n2", 4      the winner of the newest term
    g.peers, g.quorum                   ["n1", "n2", "n3"], 2
    g.commit, g.last                    123, 125     commit index; last index of the longest log
    g.lost                              False        whether a server reported quorum loss
    m = g.members["n1"]
    m.role, m.term, m.voted             "leader", 3, "n1"   the member's own view, possibly stale
    m.log.last, m.commit                125, 123
    g.elections[-1].silence             6.1          seconds since the candidate's last append
    g.elections[-1].granted()           ["n2", "n3"]
    [line.text for line in g.story]     recent events, one sentence each
"""

from natslab.views.raft.filmstrip import frame, moments
from natslab.views.raft.fold import fold
from natslab.views.raft.graph import dot
from natslab.views.raft.narration import step
from natslab.views.raft.picture import FLUID, SIMPLE, SOURCES, TITLE, draw
from natslab.views.raft.state import Election, Entry, Group, Log, Member, State, Wire, start
from natslab.views.raft.story import stops
from natslab.views.raft.summary import describe, table

__all__ = [
    "FLUID",
    "SIMPLE",
    "SOURCES",
    "TITLE",
    "Election",
    "Entry",
    "Group",
    "Log",
    "Member",
    "State",
    "Wire",
    "describe",
    "dot",
    "draw",
    "fold",
    "frame",
    "moments",
    "start",
    "step",
    "stops",
    "table",
]
