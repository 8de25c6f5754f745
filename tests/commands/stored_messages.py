"""Fills streams for the tests of stream commands."""

from tests.kit.streams import Bench


def publish(go: Bench, subject: str, *texts: str) -> None:
    for text in texts:
        go(f"pub {subject} '{text}' -J")
