"""A web page as an operating system. Python runs in one Web Worker under Pyodide, and each server in another.

Pyodide has no threads, no listening sockets and no processes. This package supplies them, so that asyncio,
nats-py and the rest of natslab run unchanged. `host` lists what it needs from the worker's JavaScript, which
is in labextension/src/site. The other modules of `_system` use it if `sys.platform` is "emscripten".
"""
