"""The supervisor process, which outlives the kernel just long enough to kill its servers.

It is run by `python -I -S` and imports little, because the first server may have to wait for it. It is the
parent of all of a kernel's servers, and reads requests as JSON lines from its standard input, whose other end
only the kernel holds. When that closes, for any reason, it kills every server, removes the folders that it
created and exits.

A request `{"id": 1, "op": ..., ...}` calls the `Supervisor` method named `op`, and gets the reply `{"id": 1,
...}` or `{"id": 1, "error": ...}`. When a server exits, stops or continues, the supervisor sends an event
such as `{"event": "exited", "pid": ...}`.
"""

import errno
import json
import os

from natslab._system import files, temp_folders
from natslab._system.children import Children, write_output


class Supervisor:
    """The servers, folders and locks that this process owns. Request methods return their JSON reply."""

    def __init__(self, parent: int) -> None:
        self.parent = parent
        self.children = Children(parent, send)
        self.folders: dict[str, int] = {}  # path -> the descriptor that locks it
        # folder -> path -> content of the files removed with it
        self.files: dict[str, dict[str, bytes]] = {}
        self.locks: dict[str, int] = {}
        self._partial_line = b""

    # requests

    def folder(self, base: str, prefix: str) -> "dict[str, object]":
        """Create and lock a private folder in `base`; return {"path": ...}. If it owns none, sweep first.

        It is created here so that none is left behind if the kernel is killed at that moment.
        """
        if not self.folders:
            temp_folders.sweep(base, prefix)
        path, lock = temp_folders.create(base, prefix)
        self.folders[path] = lock
        return {"path": path}

    def file(self, path: str, text: str, folder: str) -> "dict[str, object]":
        """Create a private file that is removed with `folder` unless it has been modified.

        Returns {"made": True}, or {"made": False} if the file exists.
        """
        files.ensure_private_folder(os.path.dirname(path))
        content = text.encode(errors="replace")
        try:
            out = open(files.create_file(path, 0o600), "wb")  # noqa: SIM115
        except FileExistsError:
            return {"made": False}
        try:
            with out:
                out.write(content)
        except OSError:  # a full disk: a partial file would pass for the user's own
            os.unlink(path)
            raise
        self.files.setdefault(folder, {})[path] = content
        return {"made": True}

    def remove(self, path: str) -> "dict[str, object]":
        """Remove a folder that `folder` created, and its registered files; ignore other paths. Return {}."""
        if path in self.folders:
            temp_folders.remove_unchanged(self.files.pop(path, {}))
            temp_folders.remove_tree(path)
            os.close(self.folders.pop(path))
        return {}

    def lock(self, path: str) -> "dict[str, object]":
        """Create and lock a store folder; return {"holder": None}, or the holder's pid (0: unknown).

        nats-server does not lock its store. The lock lasts until the last of the store's servers has exited,
        even if this process is killed.
        """
        if path in self.locks:
            return {"holder": self.parent}
        files.ensure_private_folder(path)
        temp_folders.exempt_from_sweep(path)
        lock_file = os.path.join(path, ".natslab.lock")
        fd = files.open_lock_file(lock_file)
        try:
            files.lock_file(fd, wait=False)
            os.ftruncate(fd, 0)
            os.write(fd, b"%d\n" % self.parent)
        except BlockingIOError:
            holder = os.read(fd, 32).decode("ascii", "replace").strip()
            os.close(fd)
            return {"holder": int(holder) if holder.isdigit() else 0}
        except OSError as error:
            os.close(fd)
            error.filename = lock_file
            raise
        self.locks[path] = fd
        return {"holder": None}

    def unlock(self, path: str) -> "dict[str, object]":
        """Release the lock on a store folder, leaving the folder; return {}."""
        fd = self.locks.pop(path, None)
        if fd is not None:
            os.close(fd)
        return {}

    def start(
        self,
        argv: "list[str]",
        output: str,
        store: "str | None",
        env: "dict[str, str] | None" = None,
        cwd: "str | None" = None,
    ) -> "dict[str, object]":
        """Start a server or, with `cwd`, a user's program; return {"pid": ...}. See `Children.start`."""
        return {"pid": self.children.start(argv, output, self.locks.get(store or ""), env, cwd)}

    def signal(self, pid: int, number: int) -> "dict[str, object]":
        """Send a signal to a supervised process; return {"sent": ...}, False if it has already exited."""
        return {"sent": self.children.signal(pid, number)}

    def signal_group(self, pid: int, number: int) -> "dict[str, object]":
        """Signal all processes of a program; return {"sent": ...}, False if none is left."""
        return {"sent": self.children.signal_group(pid, number)}

    # input and shutdown

    def handle_input(self, data: bytes) -> None:
        """Run each complete request and send its reply, which has "error" and "path" after an OSError."""
        *lines, self._partial_line = (self._partial_line + data).split(b"\n")
        for line in lines:
            request = json.loads(line)
            request_id, op = request.pop("id"), request.pop("op")
            try:
                reply = getattr(self, op)(**request)
            except OSError as e:
                reply = {"error": e.errno or errno.EIO, "path": e.filename or ""}
            send({"id": request_id, **reply})

    def shut_down(self) -> None:
        """Kill all programs and servers, then remove the folders. The locks end with this process."""
        self.children.kill_all()
        for path in self.folders:
            temp_folders.remove_unchanged(self.files.pop(path, {}))
            try:  # noqa: SIM105, contextlib costs 2 ms
                temp_folders.remove_tree(path)
            except OSError:
                pass


def send(message: "dict[str, object]") -> None:
    """Write a reply or an event to the kernel."""
    write_output(json.dumps(message).encode() + b"\n")


def main(parent: str) -> None:
    """Serve the parent process until it exits, then kill all servers and remove their folders."""
    supervisor = Supervisor(int(parent))
    try:
        supervisor.children.serve(supervisor.handle_input)
    except BrokenPipeError:
        pass  # the kernel's end of the pipe is gone
    finally:
        supervisor.shut_down()
