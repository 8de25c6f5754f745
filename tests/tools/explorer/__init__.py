"""The explorer, which runs the user's own programs under faults."""
