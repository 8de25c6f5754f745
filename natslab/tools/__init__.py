"""Optional tools that a lab can run: the fault explorer, snippets, benchmarks, and other programs (peers)."""
