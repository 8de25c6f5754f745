"""The supervisor's child processes: start, signal and reap them, and serve requests meanwhile."""

import os
import sys

if sys.platform == "win32":
    from natslab._system.children_windows import Children
elif sys.platform == "emscripten":
    from natslab._system.browser.processes import Children
else:
    from natslab._system.children_posix import Children

__all__ = ["Children", "write_output"]

if sys.platform == "emscripten":
    from natslab._system.browser.processes import write_output
else:

    def write_output(data: bytes) -> None:
        """Write to the supervisor's standard output, without buffering."""
        os.write(1, data)
