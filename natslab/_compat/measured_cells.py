"""The lessons' cells that print measurements, but lack the tag `measured` in copies from before 0.4.0."""

MEASURED_CELL_IDS = frozenset(
    """
    14-rate1 19-30p 23-36 24-10 24-14 25-39 26-19 29-17 37-group 40-05 40-10 40-43 40-cpu1 40-go1 41-21 41-28
    41-count 42-cost 43-27 46-takeover-run 48-13 48-18 48-39 48-compact 48-memory 49-dies 49-restart 50-roll
    """.split()
)
