"""The names and ports under which Kubernetes lets other pods reach a pod."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class PodAddress:
    """A pod's place in the cluster's DNS.

    Attributes
    ----------
    namespace: "" if its manifest has none, so that it may be applied to any.
    subdomain: the Service below which its host name is registered; "" if there is none.
    services: name of each Service that selects it -> (port of the Service -> port of the pod).
    """

    namespace: str
    hostname: str
    subdomain: str
    services: dict[str, dict[int, int]]

    def namespace_in(self, host: str, caller: str) -> str | None:
        """Return the namespace in which a pod of the namespace `caller` would look for this one at `host`.

        Returns None if the host is not of the form NAME, NAME.NAMESPACE or NAME.NAMESPACE.svc.DOMAIN, where
        NAME is one of the pod's Services or HOSTNAME.SUBDOMAIN.
        """
        labels = host.rstrip(".").split(".")
        subdomains = [self.subdomain] if self.subdomain else self.services
        if any(labels[:2] == [self.hostname, subdomain] for subdomain in subdomains):
            rest = labels[2:]
        elif labels[0] in self.services:
            rest = labels[1:]
        else:
            return None
        if not rest:
            return caller
        return rest[0] if rest[1:2] in ([], ["svc"]) else None

    def target_port(self, host: str, port: int) -> int:
        """Return the pod's port to which a connection to `host` and `port` is forwarded."""
        return self.services.get(host.partition(".")[0], {}).get(port, port)
