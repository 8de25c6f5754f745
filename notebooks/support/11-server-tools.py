import os
import secrets
import shutil
import subprocess
import sysconfig
import tempfile
from pathlib import Path


def read_startup_log(*flags: str) -> list[str]:
    """Start nats-server with these flags, stop it, and return its log lines about JetStream's storage."""
    name = os.path.expanduser(os.environ.get("NATSLAB_NATS_SERVER") or "nats-server")
    program = shutil.which(name, path=sysconfig.get_path("scripts")) or name
    command = [program, "--addr", "127.0.0.1", "--port", "-1", "--auth", secrets.token_hex(), *flags]
    log = []
    # A private temporary folder keeps this server away from the data of any other.
    with tempfile.TemporaryDirectory() as folder:
        temporary = Path(folder).resolve()
        env = os.environ | {"TMPDIR": str(temporary), "TMP": str(temporary)}
        with subprocess.Popen(command, cwd=folder, env=env, stderr=subprocess.PIPE, encoding="utf-8") as server:
            try:
                for line in server.stderr:
                    text = line.strip().split("] ", 2)[-1].replace("\\\\", "\\")
                    log.append(" ".join(text.replace(str(temporary), "$TMPDIR").replace("\\", "/").split()))
                    if text == "Server is ready":
                        break
            finally:
                server.kill()
    assert "Server is ready" in log, log
    return [line for line in log if line.startswith(("Starting JetStream", "Store Directory", "Temporary"))]
