"""The legend of the RAFT picture: a label and a tooltip for each kind of mark that is drawn."""

from __future__ import annotations

from natslab.drawing.scene import Legend, Scene, walk
from natslab.views.raft.logs import CELL_CLASSES
from natslab.views.raft.state import TIMEOUT_MAX, TIMEOUT_MIN

#: Each entry follows the beginning of the key of a mark that it explains. That mark has the entry's classes.
_ENTRIES = [
    ("cell/", Legend(CELL_CLASSES["committed"], "square", "committed", None,
                     "A quorum has stored this entry, so it is permanent.")),
    ("cell/", Legend(CELL_CLASSES["stored"], "square", "uncommitted", None,
                     "The entry is in this server's log, but it has not learned that it is committed.")),
    ("cell/", Legend(CELL_CLASSES["divergent"], "diamond", "divergent", None,
                     "This entry differs from the leader's entry at the same index and will be discarded.")),
    ("cell/", Legend(CELL_CLASSES["missing"], "square", "missing", None,
                     "This server is not known to have the entry.")),
    ("cell/", Legend("done fill stale", "square", "last known", None,
                     "The log of an unresponsive server, as it was last observed.")),
    ("known/", Legend("fill ink halo", "triangle", "acked to the leader", None,
                      "The follower has confirmed that it has the log up to this entry.")),
    ("entry/", Legend("done fill", "tick", "acknowledged", None,
                      "The entry is committed, so the publisher receives its PubAck.")),
    ("entry/", Legend("flight fill", "circle", "in flight", None,
                      "The message was published but is not committed yet.")),
    ("entry/", Legend("flight edge none", "ring", "no PubAck", None,
                      "The message was published but not acknowledged. It may still be stored.")),
    ("entry/", Legend("fill ink3", "dot", "internal entry", None,
                      "An entry that RAFT writes itself, and that contains no message.")),
    ("timer/", Legend("edge retry", "line", "election timeout", None,
                      f"A follower starts an election somewhere in this range, after {TIMEOUT_MIN:g} to "
                      f"{TIMEOUT_MAX:g} s without a heartbeat.")),
]  # fmt: skip


def build_legend(scene: Scene) -> list[Legend]:
    """Return a legend entry for each kind of mark in the scene."""
    drawn = {(mark.key.partition("/")[0] + "/", mark.classes) for mark in walk(scene.marks)}
    return [entry for prefix, entry in _ENTRIES if (prefix, entry.classes) in drawn]
