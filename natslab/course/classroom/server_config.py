"""The configuration files of the server or cluster that a teacher provides for a class."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import UTC, datetime, timedelta

from natslab.auth import keys
from natslab.clients.address import Address
from natslab.course.classroom.credentials import class_code, learner_seed
from natslab.course.classroom.protocol import FROM_LEARNERS, FROM_TEACHER
from natslab.course.classroom.remote import is_loopback
from natslab.errors import CommandError
from natslab.servers.config.syntax import Settings, dumps
from natslab.servers.tls.signing import Authority

CA_FILE = "ca.pem"
ACCOUNT_FILE = "class-account.conf"
CLUSTER_PORT = 6222
_VALIDITY = timedelta(days=365)
_ACCOUNT_HEADER = """\
# The teacher, then the learners. Include this file in the accounts block.
#
# Warning: a server that has users refuses anonymous clients. If yours accepts them now, also add
# these lines outside the accounts block:
#   authorization { users: [{user: anonymous}] }
#   no_auth_user: anonymous
# Any account also turns off JetStream for the clients that have none (the global account).
# If they use it, run the class on a separate server.
"""


def server_files(
    addresses: Sequence[Address],
    teacher_seed: str,
    cluster_ports: Sequence[int] = (),
    certificate: tuple[str, str] | None = None,
) -> dict[str, str]:
    """Return the text of each file by name: n1.conf and so on, the account, and any certificates.

    Parameters
    ----------
    addresses: the URL under which learners reach each server. Several servers form a cluster.
    teacher_seed: the teacher's nkey seed; no file contains it.
    cluster_ports: the route port of each server, or one for all.
    certificate: the paths, on the servers, of a certificate and key to present to learners. Without it, they
        get the certificate from a new CA that also secures the routes.
    """
    routes = _route_addresses(addresses, cluster_ports)
    files = {ACCOUNT_FILE: _account(teacher_seed)}
    authority, now = Authority("natslab class"), datetime.now(UTC)
    for number, address in enumerate(addresses, 1):
        name = f"n{number}"
        own = {"cert_file": f"{name}.pem", "key_file": f"{name}.key"}
        if routes or not certificate:
            pem, key, _ = authority.sign(name, [address.host], now - timedelta(days=1), now + _VALIDITY)
            files[CA_FILE] = authority.pem.decode()
            files |= {own["cert_file"]: pem.decode(), own["key_file"]: key.decode()}
        public = dict(zip(own, certificate, strict=True)) if certificate else own
        settings = {"server_name": name, **_client_settings(address, public)}
        if routes:
            route = routes[number - 1]
            settings["cluster"] = {
                "name": "class",
                "host": _listen_host(route),
                "port": route.port,
                "advertise": route.url.partition("://")[2],
                "routes": [other.url for other in routes if other is not route],
                "tls": {**own, "ca_file": CA_FILE},  # only the class's servers have a certificate from it
            }
        files[f"{name}.conf"] = f"{dumps(settings).rstrip()}\naccounts {{\n  include {ACCOUNT_FILE}\n}}\n"
    return files


def _account(teacher_seed: str) -> str:
    """Return the account CLASS, in which a learner can only report to the teacher and receive from them."""

    def user(seed: str, publish: str, *subscribe: str) -> Settings:
        permissions = {"publish": [publish], "subscribe": list(subscribe)}
        return {"nkey": keys.public_key(seed), "permissions": permissions}

    teacher = user(teacher_seed, FROM_TEACHER, FROM_TEACHER, FROM_LEARNERS)
    learner = user(learner_seed(class_code(teacher_seed)), FROM_LEARNERS, FROM_TEACHER)
    return _ACCOUNT_HEADER + dumps({"CLASS": {"users": [teacher, learner]}})


def _client_settings(address: Address, tls: dict[str, str]) -> Settings:
    """Return the settings that make a server accept TLS connections at `address`, and at no other."""
    # The default timeouts of 2 s are short for a whole class that reconnects at once.
    listener = {"host": _listen_host(address), "port": address.port, "tls": {**tls, "timeout": 10}}
    common: Settings = {"authorization": {"timeout": 10}, "write_deadline": "2s"}
    if address.websocket:  # the client port cannot be turned off
        return {"host": "127.0.0.1", "port": -1, "websocket": listener, **common}
    return listener | common


def _listen_host(address: Address) -> str:
    """Return the interface on which a server listens so that it can be reached at `address`."""
    if is_loopback(address.host):
        return "127.0.0.1" if address.host.lower() == "localhost" else address.host
    return "0.0.0.0"  # in nats-server, this includes IPv6


def _route_addresses(addresses: Sequence[Address], ports: Sequence[int]) -> list[Address]:
    """Return each server's route address; none for a single server. Raises CommandError if two clash."""
    hosts = [address.host for address in addresses]
    if len(ports) not in (0, 1, len(hosts)):
        raise CommandError(
            f"There are {len(ports)} cluster ports for {len(hosts)} servers.",
            "Pass --cluster-port once, or once for each server.",
        )
    if len(hosts) == 1:
        return []
    if len(ports) <= 1:  # servers on one host get consecutive ports
        first = ports[0] if ports else CLUSTER_PORT
        ports = [first + hosts[:index].count(host) for index, host in enumerate(hosts)]
    routes = [Address("nats", host, port) for host, port in zip(hosts, ports, strict=True)]
    listeners = [(address.host, address.port) for address in (*addresses, *routes)]
    for host, port in listeners:
        if listeners.count((host, port)) > 1 or port > 65535:
            raise CommandError(
                f"Port {port} on {host} is out of range, or would be used twice.",
                "Give each server its own URL, and choose another --cluster-port if necessary.",
            )
    return routes
