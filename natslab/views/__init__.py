"""Views: visualisations of a tape, each a set of pure functions from events to scenes and tables."""
