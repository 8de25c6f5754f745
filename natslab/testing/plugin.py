"""The pytest plugin that makes `pytest --nbval notebooks/` mask what NATS randomises.

Its sanitize rules apply only to notebooks that mention natslab in their code, beside the user's own rules.
"""

from __future__ import annotations

from typing import Any


def pytest_collectstart(collector: Any) -> None:
    """Add natslab's sanitize rules and ignored MIME types to an nbval collector; ignore other collectors."""
    user_files = getattr(collector, "get_sanitize_files", None)
    if user_files is not None:
        collector.get_sanitize_files = lambda: [*_sanitize_files(collector.nb), *user_files()]
        # Ignore the MIME entries beside the widget of a view or card, as nbval ignores the widget itself.
        mime_types = (f"application/vnd.natslab.{kind}+json" for kind in ("view", "card"))
        collector.skip_compare = (*collector.skip_compare, *mime_types)


def _sanitize_files(notebook: Any) -> list[str]:
    """Return [path of natslab's sanitize.cfg] if the notebook's code mentions natslab, else []."""
    from natslab.learning.lessons import shipped

    rules = shipped() / "sanitize.cfg"
    uses_natslab = any("natslab" in cell.source for cell in notebook.cells if cell.cell_type == "code")
    return [str(rules)] if uses_natslab and rules.is_file() else []
