"""Showing a view: at any point of a tape, live, as a static image, or on an exported page."""
