"""The part of the context that is about servers, links and clients."""

import msgspec


class ClusterContext(msgspec.Struct, omit_defaults=True):
    """Which servers, links and clients are working."""

    servers: dict[str, str] = {}  # name -> state, once it has been up
    versions: dict[str, str] = {}
    connected: dict[str, bool] = {}  # by link
    links: dict[str, str] = {}  # those with a fault
    absent: dict[str, str] = {}  # client -> the kind of observation that said so
