"""Python runs this in the kernels of `make lessons` and `make nbval`, and in the browser tests' Jupyter.

Unlike child_site, it leaves them aiohttp and debugpy, which a lesson and JupyterLab use.
"""

import atexit
import gc
import sys

sys.modules["rfc3987_syntax"] = None  # jsonschema imports it if it is installed, which takes 2 seconds
gc.set_threshold(50_000)
if "ipykernel_launcher" in sys.orig_argv:
    atexit.register(gc.freeze)  # it runs last, and spares the collections at exit, which take 0.2 seconds
