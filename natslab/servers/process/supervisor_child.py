"""The supervisor process, which outlives the kernel just long enough to kill its servers.

It is run by `python -I -S` and imports little, because the first server may have to wait for it. It is the
parent of all of a kernel's servers, and reads requests as JSON lines from its standard input, whose other end
only the kernel holds. When that closes, for any reason, it kills every server, removes the folders that it
created and exits.

A request `{"id": 1, "op": ..., ...}` calls the `Supervisor` method named `op`, and gets the reply `{"id": 1,
...}` or `{"id": 1, "error": ...}`. When a server exits, stops or continues, the supervisor sends an event
such as `{"event": "exited", "pid": ...}`.
"""

import ctypes
import errno
import fcntl
import json
import os
import select
import signal
import sys

if __package__:
    from natslab.servers.process import temp_folders
else:  # in the supervisor, where importing natslab would take too long
    import temp_folders  # type: ignore[import-not-found, no-redef]

PR_SET_PDEATHSIG = 1  # Linux, prctl(2)
GROUP_VARIABLE = "NATSLAB_PROCESS_GROUP"  # inherited by all descendants of a program, which identifies them

prctl = getattr(ctypes.CDLL(None), "prctl", None) if sys.platform == "linux" else None


class Supervisor:
    """The servers, folders and locks that this process owns. Request methods return their JSON reply."""

    def __init__(self, parent: int) -> None:
        self.parent = parent
        self.umask = os.umask(0o077)  # the user's, which their programs get back
        self.pids: set[int] = set()
        self.groups: dict[int, bytes] = {}  # a program's process group -> the entry in its environment
        self.folders: dict[str, int] = {}  # path -> the descriptor that locks it
        # folder -> path -> content of the files removed with it
        self.files: dict[str, dict[str, bytes]] = {}
        self.locks: dict[str, int] = {}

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
        os.makedirs(os.path.dirname(path), 0o700, exist_ok=True)
        content = text.encode(errors="replace")
        try:
            out = open(path, "xb")  # noqa: SIM115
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

    def _remove_files(self, folder: str) -> None:
        """Delete the files that were registered with `folder` and are still unmodified."""
        for path, content in self.files.pop(folder, {}).items():
            try:
                with open(path, "rb") as file:
                    if file.read() == content:
                        os.unlink(path)
            except OSError:
                continue

    def remove(self, path: str) -> "dict[str, object]":
        """Remove a folder that `folder` created, and its registered files; ignore other paths. Return {}."""
        if path in self.folders:
            self._remove_files(path)
            temp_folders.remove_tree(path)
            os.close(self.folders.pop(path))
        return {}

    def lock(self, path: str) -> "dict[str, object]":
        """Create and lock a store folder; return {"holder": None}, or the holder's pid (0: unknown).

        nats-server does not lock its store. The lock is an flock(2) that the store's servers inherit, so it
        lasts until the last of them has exited, even if this process is killed.
        """
        if path in self.locks:
            return {"holder": self.parent}
        os.makedirs(path, 0o700, exist_ok=True)
        temp_folders.exempt_from_sweep(path)
        fd = os.open(os.path.join(path, ".natslab.lock"), os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600)
        try:
            fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            holder = os.read(fd, 32).decode("ascii", "replace").strip()
            os.close(fd)
            return {"holder": int(holder) if holder.isdigit() else 0}
        except OSError:
            os.close(fd)
            raise
        os.ftruncate(fd, 0)
        os.write(fd, b"%d\n" % self.parent)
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
        """Fork and exec `argv` with its stdout and stderr in the file `output`; return {"pid": ...}.

        It inherits the lock on `store`. Raises OSError if the exec fails. The pid is added to `pids`.
        With `cwd` it is a user's program: it runs there, as the leader of a new process group.
        """
        own_pid = os.getpid()
        marker = os.urandom(8).hex()
        out = os.open(output, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600)
        error_reader, error_writer = os.pipe()  # closed by a successful exec
        pid = os.fork()
        if pid == 0:
            try:
                if prctl is not None:
                    prctl(PR_SET_PDEATHSIG, signal.SIGKILL)  # in case the supervisor is killed
                    if os.getppid() != own_pid:
                        os._exit(1)
                os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
                os.dup2(out, 1)
                os.dup2(out, 2)
                if store in self.locks:
                    os.set_inheritable(self.locks[store], True)
                if cwd is not None:
                    os.setpgid(0, 0)
                    os.chdir(cwd)
                    os.umask(self.umask)
                    signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # Python ignores it
                    env = {**(env or os.environ), GROUP_VARIABLE: marker}
                os.execve(argv[0], argv, env or os.environ)
            except OSError as e:
                os.write(error_writer, b"%d" % (e.errno or 0))
            finally:
                os._exit(127)
        os.close(error_writer)
        os.close(out)
        error = os.read(error_reader, 16)
        os.close(error_reader)
        if error:
            os.waitpid(pid, 0)
            raise OSError(int(error), os.strerror(int(error)), argv[0])
        self.pids.add(pid)
        if cwd is not None:
            self.groups[pid] = f"{GROUP_VARIABLE}={marker}".encode()
        return {"pid": pid}

    def signal(self, pid: int, number: int) -> "dict[str, object]":
        """Send a signal to a supervised process; return {"sent": ...}, False if it has already exited."""
        if pid in self.pids:  # not reaped yet, so the pid still belongs to this server
            os.kill(pid, number)
        return {"sent": pid in self.pids}

    def signal_group(self, pid: int, number: int) -> "dict[str, object]":
        """Signal all processes of a program; return {"sent": ...}, False if none is left.

        On Linux that includes those that have left its process group. After SIGKILL the group is forgotten.
        """
        if pid not in self.groups:
            return {"sent": False}
        marker = self.groups.pop(pid) if number == signal.SIGKILL else self.groups[pid]
        sent = try_kill(-pid, number)
        if sys.platform == "linux":
            members = find_marked(marker)  # no zombies, which have no environment
            for member, group in members:
                if group != pid:
                    try_kill(member, number)
            sent = bool(members) or pid in self.pids
        return {"sent": sent}

    # events and shutdown

    def poll_events(self) -> "list[dict[str, object]]":
        """Reap and return an event for each server that exited, stopped or continued since the last call.

        An event is {"event": "exited", "stopped" or "continued", "pid": ...}. An exit also has "code", and
        removes the pid from `pids`.
        """
        events: list[dict[str, object]] = []
        for pid in sorted(self.pids):
            # The client proxy may stop and continue a program at every write.
            stops = 0 if pid in self.groups else os.WUNTRACED | os.WCONTINUED
            changed, status = os.waitpid(pid, os.WNOHANG | stops)
            if not changed:
                continue
            if os.WIFSTOPPED(status):
                events.append({"event": "stopped", "pid": pid})
            elif os.WIFCONTINUED(status):
                events.append({"event": "continued", "pid": pid})
            else:
                self.pids.discard(pid)
                # the exit code, or minus the signal
                events.append({"event": "exited", "pid": pid, "code": os.waitstatus_to_exitcode(status)})
        return events

    def shut_down(self) -> None:
        """Kill all programs and servers, then remove the folders. The locks end with this process."""
        for pid in tuple(self.groups):
            self.signal_group(pid, signal.SIGKILL)
        for pid in self.pids:
            os.kill(pid, signal.SIGKILL)
        for pid in self.pids:
            os.waitpid(pid, 0)
        self.pids.clear()
        for path in self.folders:
            self._remove_files(path)
            try:  # noqa: SIM105, contextlib costs 2 ms
                temp_folders.remove_tree(path)
            except OSError:
                pass


def try_kill(pid: int, number: int) -> bool:
    """Send a signal to a process, or with a negative `pid` to a group; return whether that succeeded."""
    try:
        os.kill(pid, number)
    except OSError:
        return False
    return True


def find_marked(marker: bytes) -> "list[tuple[int, int]]":
    """Return (pid, process group) of each process whose environment contains `marker`. Linux only."""
    members = []
    for name in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{name}/environ", "rb") as file:
                if marker in file.read():
                    members.append((int(name), os.getpgid(int(name))))
        except OSError:  # it has exited, or belongs to another user
            continue
    return members


def handle_request(supervisor: Supervisor, line: bytes) -> "dict[str, object]":
    """Run the request in one JSON line and return its reply, with "error" and "path" after an OSError."""
    request = json.loads(line)
    request_id, op = request.pop("id"), request.pop("op")
    try:
        return {"id": request_id, **getattr(supervisor, op)(**request)}
    except OSError as e:
        return {"id": request_id, "error": e.errno or errno.EIO, "path": e.filename or ""}


def serve(supervisor: Supervisor) -> None:
    """Handle requests and send events until the kernel exits or this process gets SIGTERM."""
    wake_reader, wake_writer = os.pipe()
    os.set_blocking(wake_reader, False)
    os.set_blocking(wake_writer, False)
    signal.set_wakeup_fd(wake_writer, warn_on_full_buffer=False)
    # Handlers rather than SIG_IGN, which a server would inherit.
    for number in (signal.SIGINT, signal.SIGHUP, signal.SIGTERM, signal.SIGCHLD):
        signal.signal(number, lambda *_: None)
    poller = select.poll()
    poller.register(0, select.POLLIN | select.POLLHUP)
    poller.register(wake_reader, select.POLLIN)
    parent_fd = -1
    try:
        # A fork of the kernel may hold the pipe open forever, so watch the kernel process itself too.
        parent_fd = os.pidfd_open(supervisor.parent)
        poller.register(parent_fd, select.POLLIN)
    except (AttributeError, OSError):
        pass
    if os.getppid() != supervisor.parent:
        return
    partial = b""
    while True:
        for fd, _ in poller.poll():
            messages: list[dict[str, object]] = []
            if fd == parent_fd:
                return
            if fd == wake_reader:
                if signal.SIGTERM in os.read(wake_reader, 4096):
                    return
                messages += supervisor.poll_events()
            else:
                data = os.read(0, 65536)
                if not data:
                    return
                *lines, partial = (partial + data).split(b"\n")
                messages += [handle_request(supervisor, line) for line in lines]
            for message in messages:
                os.write(1, json.dumps(message).encode() + b"\n")


def main(parent: int) -> None:
    """Serve the parent process until it exits, then kill all servers and remove their folders."""
    supervisor = Supervisor(parent)
    try:
        serve(supervisor)
    except BrokenPipeError:
        pass  # the kernel's end of the pipe is gone
    finally:
        supervisor.shut_down()
