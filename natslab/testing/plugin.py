"""What pytest finds by itself: `pytest --nbval notebooks/` knows what NATS randomises.

Only notebooks that load natslab are compared so, beside the rules that the person gives.
"""

from __future__ import annotations

from typing import Any


def pytest_collectstart(collector: Any) -> None:
    """Add natslab's rules to those of a notebook of nbval."""
    given = getattr(collector, "get_sanitize_files", None)
    if given is not None:
        collector.get_sanitize_files = lambda: [*_rules(collector.nb), *given()]
        # What a live view or a card leaves beside its widget, which nbval passes over too.
        ours = (f"application/vnd.natslab.{one}+json" for one in ("view", "card"))
        collector.skip_compare = (*collector.skip_compare, *ours)


def _rules(notebook: Any) -> list[str]:
    from natslab.learning.lessons import shipped

    rules = shipped() / "sanitize.cfg"
    ours = any("natslab" in cell.source for cell in notebook.cells if cell.cell_type == "code")
    return [str(rules)] if ours and rules.is_file() else []
