"""Showing results that are not the last expression of a cell."""

from __future__ import annotations

from typing import Any


def show(result: Any) -> None:
    """Display a command's result in the middle of a cell, as IPython displays the last one; skip None."""
    if result is None:
        return
    from IPython.display import display

    display(result)  # type: ignore[no-untyped-call]
