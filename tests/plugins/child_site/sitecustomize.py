"""Python runs this when a test's child process starts; see tests/plugins/quick_children.py."""

import gc
import sys

# nats-py, ipykernel and jsonschema import these if they are installed, which takes 0.5, 0.3 and 2 seconds.
sys.modules.update(dict.fromkeys(("aiohttp", "debugpy", "rfc3987_syntax")))
gc.set_threshold(50_000)
