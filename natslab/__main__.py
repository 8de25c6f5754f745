"""The entry point of the `natslab` program and of `python -m natslab`."""

import gc
import sys


def start() -> None:
    """Import and run the `natslab` program; an interrupt during the import exits silently with 130.

    It first raises the garbage collector's threshold, for speed.
    """
    gc.set_threshold(100_000)  # garbage collection took a tenth of a command's time, for little gain
    try:
        from natslab.cli import main
    except KeyboardInterrupt:
        sys.exit(130)
    main()


if __name__ == "__main__":
    start()
