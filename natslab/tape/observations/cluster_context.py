"""The part of the context that is about servers, links and clients."""

import msgspec


class ClusterContext(msgspec.Struct, omit_defaults=True):
    """Which servers, links and clients are working."""

    servers: dict[str, str] = {}  # name -> state; "starting" only the first time
    versions: dict[str, str] = {}
    connected: dict[str, bool] = {}  # by link
    links: dict[str, str] = {}  # those with a fault
    absent: dict[str, str] = {}  # client -> the kind of observation that said so
    programs: dict[str, bool] = {}  # label -> whether the user has sent its process SIGTERM
    shared: dict[str, list[str]] = {}  # account -> a phrase for each of its exports and imports
    unpushed: list[str] = []  # the accounts whose JWT is newer than the server's
    operator: str = ""  # the key that the servers trust
    revoked: list[str] = []  # "account key user key"
    certified: list[str] = []  # the users that are connected with a certificate
