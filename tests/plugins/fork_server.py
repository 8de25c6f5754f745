"""A program that imports ipykernel and natslab once, and then forks kernels; see `forked_kernels.py`.

Each line of its input is a JSON list: a kernel's arguments, folder and environment. It prints the pid.
"""

import atexit
import contextlib
import gc
import importlib
import json
import os
import pkgutil
import signal
import sys
import threading

MODULES = (
    "ipykernel.kernelapp", "natslab.magics.register", "natslab.playback.card", "natslab.playback.view",
    "natslab.course.rewind.guide", "ipykernel.debugger", "IPython.core.debugger", "sqlite3",
)  # fmt: skip
PACKAGES = ("natslab.commands", "natslab.course.commands", "natslab.views")  # with all their modules


def load_shared():
    """Import and parse what most kernels would."""
    for name in MODULES:
        importlib.import_module(name)
    for name in PACKAGES:
        for module in pkgutil.walk_packages(importlib.import_module(name).__path__, f"{name}."):
            importlib.import_module(module.name)
    importlib.import_module("natslab.explain.catalogue").load_entries()


def run_kernel(arguments, folder, environment):
    """Turn this fork into a kernel like those that jupyter_client starts."""
    from ipykernel.kernelapp import IPKernelApp
    from ipywidgets import register_comm_target

    os.setsid()
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    print(os.getpid(), flush=True)  # only now, because jupyter_client will signal its process group
    with open(os.devnull) as nothing:
        os.dup2(nothing.fileno(), 0)
    os.dup2(2, 1)
    os.chdir(folder)
    os.environ.clear()
    os.environ.update(environment)
    app = IPKernelApp.instance(parent_handle=os.getppid())
    app.initialize(arguments)
    register_comm_target()  # importing ipywidgets does this only inside a kernel
    app.start()


def reap_kernels(*_):
    with contextlib.suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass


def main():
    del sys.path[0]  # with -P instead, IPython would not let a kernel import from its folder
    atexit.register(os._exit, 0)  # after all other handlers: to free its objects, a fork would copy them
    load_shared()
    assert threading.active_count() == 1, "a fork would lack the other threads"
    gc.freeze()
    signal.signal(signal.SIGCHLD, reap_kernels)
    for line in sys.stdin:
        if os.fork() == 0:
            run_kernel(*json.loads(line))
            return


if __name__ == "__main__":
    main()
