"""Builds the site's live playground: nats-server as WebAssembly, and natslab's Python under Pyodide.

`tools` pins and runs what that needs, `packages` chooses the Python files, `licences` collects
the licences, and `build` writes the folder.
"""
