"""Internal helpers that every layer may use."""
