"""The default commands of the variants of the official `nats` image."""

from __future__ import annotations

import re

from natslab.servers.config.syntax import Settings

ALPINE_FILE = "/etc/nats/nats-server.conf"
#: The variant without an operating system, such as `nats:latest` or `nats:2`, has only this and the server.
SCRATCH_FILE = "/nats-server.conf"
DEFAULT_FILES = (ALPINE_FILE, SCRATCH_FILE)

_SCRATCH_TAG = re.compile(r"latest|linux|scratch|\d[\d.]*(?:-(?:RC|preview)[\d.]*)?(?:-linux|-scratch)?")


def default_file(image: str) -> str | None:
    """Return the path of the configuration in an image; None if its name does not reveal the variant."""
    tag = _tag(image)
    return ALPINE_FILE if "alpine" in tag else SCRATCH_FILE if _SCRATCH_TAG.fullmatch(tag) else None


def default_settings(image: str) -> Settings:
    """Return the settings in the image's own configuration file, including its public route password."""
    cluster: Settings = {"port": 6222, "authorization": {"user": "ruser", "password": "T0pS3cr3t"}}
    if not re.match(r"(?:[01]|2\.[0-6])\b", _tag(image)):  # the name came with 2.7
        cluster["name"] = "my_cluster"
    return {"port": 4222, "http": 8222, "cluster": cluster}


def _tag(image: str) -> str:
    """Return the tag of the official image or a mirror of it; "" for another image or only a digest."""
    reference, _, digest = image.partition("@")
    name, colon, tag = reference.rpartition("/")[2].partition(":")
    if name != "nats" or "bitnami" in reference:
        return ""
    return tag if colon or digest else "latest"
