"""The limits on what variables and other references may expand to, shared by all readers of files."""

from __future__ import annotations

from collections.abc import Iterable

from natslab._util.files import MB, LimitError

MAX_NESTING = 30  # defaults, maps, lists, includes and variables inside each other
MAX_VALUE_SIZE = 1 * MB  # characters in one value that is put together from variables
MAX_TOTAL_SIZE = 16 * MB  # characters in all copies
MAX_TOTAL_VALUES = 500_000


class Budget:
    """Counts what the references in one input expand to, across all of its files and formats.

    Charge a copy before making it, so that a few lines that double a value are refused at once.
    """

    def __init__(self) -> None:
        self._characters = self._values = 0

    def charge(self, characters: int = 0, values: int = 1) -> None:
        """Add to the totals. Raises LimitError beyond MAX_TOTAL_SIZE or MAX_TOTAL_VALUES."""
        self._characters += characters
        self._values += values
        if self._values > MAX_TOTAL_VALUES:
            raise LimitError(f"it expands to more than {MAX_TOTAL_VALUES:,} values")
        if self._characters > MAX_TOTAL_SIZE:
            raise LimitError(f"it expands to more than {MAX_TOTAL_SIZE:,} characters")

    def join(self, pieces: Iterable[str]) -> str:
        """Charge the pieces of one value and return it. Raises LimitError, also beyond MAX_VALUE_SIZE."""
        accepted, size = [], 0
        for piece in pieces:
            self.charge(len(piece))
            size += len(piece)
            if size > MAX_VALUE_SIZE:
                raise LimitError(f"a value expands to more than {MAX_VALUE_SIZE:,} characters")
            accepted.append(piece)
        return "".join(accepted)


def check_nesting(depth: int) -> None:
    """Raise LimitError if a reference is inside more than MAX_NESTING others."""
    if depth > MAX_NESTING:
        raise LimitError(f"its variables are nested more than {MAX_NESTING} levels deep")
