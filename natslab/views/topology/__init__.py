"""The topology view: servers, the links between them, their clients, and cut or held links.

For lessons:

    state.nodes["n1"]            Node(state="up", cluster="C1", domain="", ...)
    state.wires["n1>n2"]         Wire(type="route", state="open" | "cut" | "held" | "delayed", ...); .there
    state.routes                 {"n1": ["n2", "n3"], ...} as each server reports; also gateways, leafs
    state.connected              {"n1": ["billing", "shop"], ...}: the clients of each server
    state.nodes[...].live        whether the server is up or in lame duck mode
    sides(state, "C1")           [["n1", "n2"], ["n3"]]: the network partitions of a cluster
    leader_of(state, "")         the meta leader of a JetStream domain, e.g. "n2"
    Wire.rates(state.now)        messages per second in each direction

The headline depends only on names and states. Rates appear in the picture and table, ages in the picture.
"""

from natslab.views.topology.fold import fold, step
from natslab.views.topology.graph import dot
from natslab.views.topology.picture import FLUID, SIMPLE, SOURCES, TITLE, draw
from natslab.views.topology.sides import sides
from natslab.views.topology.state import Client, Node, State, Wire, leader_of, start
from natslab.views.topology.steps import DESCRIBES_STATE, NARRATED, concerns, keeps_headline
from natslab.views.topology.summary import describe
from natslab.views.topology.table import table

__all__ = [
    "DESCRIBES_STATE",
    "FLUID",
    "NARRATED",
    "SIMPLE",
    "SOURCES",
    "TITLE",
    "Client",
    "Node",
    "State",
    "Wire",
    "concerns",
    "describe",
    "dot",
    "draw",
    "fold",
    "keeps_headline",
    "leader_of",
    "sides",
    "start",
    "step",
    "table",
]
