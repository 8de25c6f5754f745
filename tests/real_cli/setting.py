"""Creates the files, servers and JetStream assets that a line refers to, so that it has something to act on.

The working directory is the empty home. Only the real CLI and the observer are used, never natslab.
"""

import base64
import contextlib
import functools
import json
import os
import re
import shutil
import subprocess
from pathlib import Path

from tests.kit.standalone import Standalone
from tests.real_cli.lines import BENCH_MESSAGES
from tests.real_cli.observer import Observer

STORES = Path(".local/share/nats/nsc/stores")
SUBJECTS = {
    "ORDERS": ["orders.created", "orders.shipped", "ORDERS.processed", "one.subject"],
    "FULFILLMENT": ["fulfill.eu", "fulfill.us"],
    "benchstream": ["jsfoo"] * BENCH_MESSAGES,
}
POLICIES = {"ack_policy": "explicit", "deliver_policy": "all", "replay_policy": "instant"}
ORDERS = {
    "name": "ORDERS", "subjects": ["ORDERS.*"], "retention": "limits", "storage": "file", "max_msgs": 3,
    "max_consumers": -1, "max_bytes": -1, "max_age": 0, "num_replicas": 1,
}  # fmt: skip
CONFIG_FILES = {
    "orders.json": ORDERS,
    "request.json": ORDERS,
    "monitor.json": {"durable_name": "MONITOR", "deliver_subject": "monitor.ORDERS", **POLICIES},
    "orders_new.json": {"durable_name": "NEW", "filter_subject": "ORDERS.received", **POLICIES},
}


def home_variables(home):
    """Return the variables that confine the CLI to this home. HOME alone does not: it reads /etc/passwd."""
    return {"HOME": str(home), "XDG_CONFIG_HOME": f"{home}/.config", "XDG_DATA_HOME": f"{home}/.local/share"}


def nats(*words, **options):
    command = [os.environ["NATSLAB_NATS_CLI"], *words]
    result = subprocess.run(command, capture_output=True, encoding="utf-8", **options)
    assert result.returncode == 0, f"{words}: {result.stderr}"
    return result.stdout.strip()


def write(path, text):
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text(text, encoding="utf-8")


def read(path):
    return Path(path).read_text(encoding="utf-8", errors="replace")


def decode_jwt(text):
    """Return the claims of the first JWT in the text."""
    return json.loads(base64.urlsafe_b64decode(re.search(r"eyJ[\w-]+\.([\w-]+)", text)[1] + "=="))


@functools.cache
def _create_operator(name):
    """Return a home with an operator, its accounts and some credentials."""
    home = Path("../..", name).resolve()
    home.mkdir()
    for command in (
        f"operator add {name}",
        *(f"account add {account} --defaults" for account in ("MyAccount", "CLIENT", "OTHER", "ORDERS")),
        "account add SENSORS --defaults --bearer",
        "user add admin SYSTEM --defaults --credential system",
        "user add order-svc ORDERS --defaults",
        "user add app SENSORS --defaults --credential app",
        "user add observer SENSORS --defaults --bearer",
    ):
        nats("auth", *command.split(), cwd=home, env=home_variables(home))
    return home


def _prepare_store(line, operator):
    if line.command == "auth operator add":
        return
    shutil.copytree(_create_operator(operator) / ".local", ".local", dirs_exist_ok=True)
    accounts = STORES / operator / "accounts"
    if line.command == "auth account add":
        shutil.rmtree(accounts / line.arguments[0])
    elif line.command == "auth user add":
        (accounts / line.arguments[1] / "users" / f"{line.arguments[0]}.jwt").unlink(missing_ok=True)
    elif key := line.flags.get("key"):
        nats("auth", "nkey", "gen", "curve", "--output", key)
    if line.command == "auth operator restore":
        nats("auth", "operator", "backup", *line.words[3:])
        shutil.rmtree(".local")


def _configure_operator(line, operator):
    home = _create_operator(operator)
    store = home / STORES / operator
    tokens = {decode_jwt(read(path))["sub"]: read(path) for path in store.glob("accounts/*/*.jwt")}
    is_system = line.group == "auth" or "SYS" in line.text
    write(line.flags.get("creds", "user.creds"), read(home / ("system" if is_system else "app")))
    if line.group == "auth" and not {"creds", "context"} & line.flags.keys():
        os.environ["NATS_CREDS"] = "user.creds"
    os.environ["BEARER"] = read(store / "accounts/SENSORS/users/observer.jwt")
    config = {
        "operator": str(store / f"{operator}.jwt"),
        "system_account": decode_jwt(read(store / "accounts/SYSTEM/SYSTEM.jwt"))["sub"],
        "resolver": {"type": "full", "dir": "../resolver"},
        "resolver_preload": tokens,
    }
    return config, {"jwt": os.environ["BEARER"]}


def _configure_users(line):
    if token := line.flags.get("token"):
        token = token.replace("wrong", "right")
        return {"authorization": {"token": token}}, {"auth_token": token}
    users = [{"user": "anonymous", "password": "secret"}]
    if user := line.flags.get("user"):
        password = line.flags.get("password") or os.environ.setdefault("NATS_PASSWORD", "secret")
        users.append({"user": user, "password": password.replace("wrong", "right")})
    if match := re.search(r"//(\w+):(\w+)@", line.text):
        users.append({"user": match[1], "password": match[2]})
    if "nkey" in line.flags:
        users.append({"nkey": nats("auth", "nkey", "show", line.flags["nkey"])})
    accounts = {
        "WEATHER": {"jetstream": "enabled", "users": [{"user": "observer", "password": "secret"}]},
        "SYS": {"users": []},
    }
    is_system = line.group in ("server", "events") and "stream" not in line.flags
    accounts["SYS" if is_system else "WEATHER"]["users"] += users
    config = {"accounts": accounts, "system_account": "SYS", "no_auth_user": "anonymous"}
    return config, {"user": "observer", "pass": "secret"}


def _configure_tls(line):
    command = (
        "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=twin "
        "-addext subjectAltName=IP:127.0.0.1 -keyout ../key.pem -out ../cert.pem"
    )
    subprocess.run(command.split(), check=True, capture_output=True)
    write(line.flags.get("tlsca") or os.environ.setdefault("SSL_CERT_FILE", "ca.pem"), read("../cert.pem"))
    return {
        "tls": {"cert_file": "../cert.pem", "key_file": "../key.pem", "timeout": 30},
        "allow_non_tls": True,
    }


def _prepare_files(line):
    for name in CONFIG_FILES.keys() & line.words:
        write(name, json.dumps({"seq": 1} if "msg_get" in line.text else CONFIG_FILES[name]))
    if line.command == "object put":
        write(line.arguments[1], "new content")
    if "user.nk" in line.words and "output" not in line.flags:
        nats("auth", "nkey", "gen", "user", "--output", "user.nk")
    if name := line.flags.get("context", "earlier" if line.group == "context" else ""):
        context = {"url": "nats://127.0.0.1:4222", "creds": "user.creds" if line.group == "auth" else ""}
        write(f".config/nats/context/{name}.json", json.dumps(context))
    for name in ("curl", "service.sh", "date", "jq"):  # stand-ins for the programs that lines run
        write(f"../bin/{name}", "#!/bin/sh\n" + ("cat" if name == "jq" else f'echo {name} "$@"'))
        Path(f"../bin/{name}").chmod(0o755)


def _count_servers(line):
    needs_cluster = "cluster" in line.command or line.command in ("server list", "server report routes")
    return int(line.flags.get("replicas", 3 if needs_cluster else 1))


def _start_servers(line, config, stack):
    count = _count_servers(line)
    named = line.arguments[0] if line.command == "server info" and line.arguments else line.flags.get("name")
    for index in range(count):
        own = {
            "server_name": named or f"n{index + 1}",
            "http": f"127.0.0.1:{8222 + index}",
            "server_tags": ["region:us-east", "disk:ssd", "xr:123"],
        }
        if "accounts" in config:
            own["jetstream"] = {"store_dir": f"../store{index}", "max_mem": 2**32, "max_file": 2**32}
        if count > 1:
            own["cluster"] = {
                "name": line.flags.get("cluster", "east"),
                "listen": f"127.0.0.1:{6222 + index}",
                "routes": [f"nats://127.0.0.1:{6222 + other}" for other in range(count) if other != index],
            }
        text = "\n".join(f"{key}: {json.dumps(value)}" for key, value in (config | own).items())
        stack.enter_context(Standalone(Path(".."), text, 4222 + index))


def _add_stream(observer, name, subjects=(), **config):
    subjects = subjects or SUBJECTS.get(name, [f"{name.lower()}.a", f"{name.lower()}.b"])
    filters = sorted({re.sub(r"\..*", ".>", subject) for subject in subjects})
    response = observer.api(f"STREAM.CREATE.{name}", name=name, subjects=filters, allow_direct=True, **config)
    assert "error" not in response, response
    for number, subject in enumerate(subjects):
        observer.request(subject, f"stored {number}")


def _add_consumer(observer, stream, name, **config):
    config |= {"durable_name": name, "ack_wait": 600 * 10**9, **POLICIES}
    response = observer.api(f"CONSUMER.CREATE.{stream}.{name}", stream_name=stream, config=config)
    assert "error" not in response, response


def _prepare_streams(line, observer):
    if line.command == "stream add":
        for origin in re.findall(r"--(?:mirror|source) (\S+)", line.text):
            _add_stream(observer, origin, [f"{origin.lower()}.a"])
        return
    stream = line.values.get("stream", "EVENTS" if "events.>" in line.words else "ORDERS")
    first = int(line.arguments[1]) if line.command == "stream rmm" else int(line.flags.get("seq", 3)) - 2
    _add_stream(
        observer,
        stream,
        num_replicas=3 if "cluster" in line.command else 1,
        first_seq=first if first > 1 else 0,
    )
    name = line.values.get("consumer", "test")
    if line.command == "consumer unpin":
        pinning = {"priority_policy": "pinned_client", "priority_timeout": 600 * 10**9}
        _add_consumer(observer, stream, name, priority_groups=["ordered"], **pinning)
        observer.publish(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.{name}", '{"group":"ordered"}', "_OBSERVER.0")
    elif line.command != "consumer add":
        _add_consumer(observer, stream, name)
    if "dot" in line.flags:
        observer.api(
            "STREAM.CREATE.COPY", name="COPY", mirror={"name": stream, "filter_subject": "one.subject"}
        )
    if line.command == "stream restore":
        nats("backup", "stream", stream, line.arguments[0], "--no-progress")
    elif line.group == "backup":
        nats("backup", "account", "saved", "--force")
    if "restore" in line.command:
        observer.api(f"STREAM.DELETE.{stream}")


def _prepare_service(observer):
    endpoint = {"name": "check", "subject": "orders.inventory.check", "queue_group": "q", "metadata": None}
    service = {"name": "OrderInventory", "id": "first", "version": "1.0.0", "metadata": {}}
    for verb, details in {"ping": {}, "info": {"description": "Stock", "endpoints": [endpoint]}}.items():
        response = json.dumps({"type": f"io.nats.micro.v1.{verb}_response", **service, **details})
        for suffix in ("", ".>"):
            observer.subscribe(f"$SRV.{verb.upper()}{suffix}", response)
    observer.subscribe(endpoint["subject"])


def _prepare_assets(line, observer):
    subject = line.values.get("subject", "")
    if line.command == "kv add" or line.command.startswith(("bench kv", "bench js pub async")):
        return
    if line.group == "kv" or "KV_" in line.text:
        bucket = line.values.get("bucket", "INVENTORY")
        nats("kv", "add", bucket, "--history", "5")
        key = "other" if line.command == "kv create" else line.values.get("key", "other")
        for number in range(int(line.values.get("revision", 2))):
            observer.request(f"$KV.{bucket}.{key}", f"stored {number}")
    elif line.group == "object" or "OBJ_" in line.text:
        bucket = line.values.get("bucket", "INVOICES")
        nats("object", "add", bucket)
        name = "other" if line.command == "object put" else line.values.get("file", "other")
        nats("object", "put", bucket, "--name", name.replace("NOPE", "1"), "--no-progress", input="content")
    elif line.command.startswith("bench js"):
        _add_stream(observer, "benchstream", storage=line.flags.get("storage", "file"), allow_atomic=True)
    elif "jetstream" in line.flags:
        _add_stream(observer, "ORDERS", [subject])
    elif line.group in ("stream", "consumer", "account", "backup") or re.search(
        r"--all|--stream|req .*ORDERS", line.text
    ):
        _prepare_streams(line, observer)
    elif line.group == "service":
        _prepare_service(observer)
    elif line.command in ("publish", "request", "trace", "bench pub", "bench service request"):
        has_subscriber = subject and not re.search(r" |^no\.such|^\$SYS", subject)
        if has_subscriber:
            observer.subscribe(subject)


def prepare(line, stack):
    """Set up everything for the line. Return an observer, and whether its account has JetStream."""
    _prepare_files(line)
    operator = "sysopp" if "sysopp" in line.words else "ACME"
    if line.group == "auth" or line.command == "server generate":
        _prepare_store(line, operator)
    if line.command == "auth account push" or {"creds", "jwt"} & line.flags.keys():
        config, login = _configure_operator(line, operator)
    else:
        config, login = _configure_users(line)
    if "tls://" in line.text:
        config |= _configure_tls(line)
    if "ws://" in line.text:
        config["websocket"] = {"listen": "127.0.0.1:8080", "no_tls": True}
    _start_servers(line, config, stack)
    observer = stack.enter_context(contextlib.closing(Observer(login)))
    if (count := _count_servers(line)) > 1:  # this succeeds once every server has joined
        _add_stream(observer, "READY", num_replicas=count)
        observer.api("STREAM.DELETE.READY")
    _prepare_assets(line, observer)
    return observer, "accounts" in config
