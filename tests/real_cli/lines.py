"""The documented command lines, aimed at a local server and parsed by the CLI's recorded interface."""

import json
import re
import subprocess
from pathlib import Path

DATA = Path(__file__).parents[1] / "data"
SURFACE = json.loads((DATA / "commands.json").read_text(encoding="utf-8"))
DOCUMENTED = (DATA / "documented-commands.txt").read_text(encoding="utf-8").splitlines()
BENCH_MESSAGES = 40
#: The commands that wait for messages.
LISTENERS = ("subscribe", "reply", "events", "kv watch", "object watch", "bench sub", "bench service serve")
#: How a user goes on after a tool has refused a line: a pattern, and its replacement. Most add an answer.
COMPLETIONS = {
    "nats con add$": r"\g<0> ORDERS NEW --pull",
    "context select$": r"\g<0> earlier",
    "server password$": r"\g<0> --pass a-password-of-22-letters",
    r"(str|stream) add \w+( --replicas 3)?$": r"\g<0> --subjects orders.new",
    "export add (abc|weather.v1) .*": r"\g<0> MyAccount",
    "import add weather .*": r"\g<0> CLIENT --source MyAccount",
    "import add weatherAPI .*": r"\g<0> --source MyAccount",
    "user (cred myuser.cred$|edit --pub-allow.*)": r"\g<0> order-svc ORDERS",
    "--no-flow-control": "",
    "--sleep 10$": "--sleep 10ms",
}
_CHILDREN = {
    (path.rpartition(" ")[0], name): path
    for path, command in SURFACE["commands"].items()
    for name in (path.split()[-1], *command["aliases"])
}


def localise(text):
    """Return the line with the local server for each server, with relative paths, and a short benchmark."""

    def replace_servers(match):
        port = 8080 if match[2].startswith("ws:") else 4222
        return match[1] + re.sub(r"[\w.-]+(:\d+)?(?=,|$)", f"127.0.0.1:{port}", match[2])

    text = re.sub(r'(?<!curl)( (?:-s|--server)[ =]"?)([^\s"]+)', replace_servers, text)
    text = re.sub(r"(?<=[ =])~?/(?=[\w.]+/)", "./", text)
    if text.startswith("nats bench"):
        text = re.sub(r" --(msgs|duration) \w+", "", text) + f" --msgs {BENCH_MESSAGES}"
    return text


def complete(text):
    for pattern, replacement in COMPLETIONS.items():
        text = re.sub(pattern, replacement, text)
    return text


class Line:
    """A line's `words` as a shell splits them, its `command`, and its arguments and flags by name."""

    def __init__(self, text):
        self.text = localise(text)
        script = f"set -f; i=1 JWT=env://BEARER NATS_PASSWORD=secret; printf '%s\\0' {self.text}"
        self.words = subprocess.check_output(["sh", "-c", script], encoding="utf-8").split("\0")[1:-1]
        self.command, self.flags, self.accepted = "", {}, list(SURFACE["global_flags"])
        arguments, rest = [], iter(self.words)
        for word in rest:
            if word.startswith("-"):
                name, equals, value = word.lstrip("-").partition("=")
                matches = (flag for flag in self.accepted if name in (flag["name"], flag.get("short")))
                flag = next(matches, {"name": name, "boolean": True})
                self.flags[flag["name"]] = flag["boolean"] or (value if equals else next(rest))
            elif child := _CHILDREN.get((self.command, word)):
                self.command = child
                self.accepted += SURFACE["commands"][child]["flags"]
            else:
                arguments.append(word)
        declaration = SURFACE["commands"][self.command]
        self.arguments = arguments
        self.values = dict(zip((arg["name"] for arg in declaration["args"]), arguments, strict=False))
        self.values |= self.flags
        self.group = self.command.split()[0]
        self.is_read_only = "impact:ro" in declaration["tags"]
        has_limit = self.command == "bench sub" or {"count", "wait", "terminate-at-end"} & self.flags.keys()
        self.runs_until_interrupted = self.command in LISTENERS and not has_limit

    def unused_flags(self, *names):
        """Return those of the flags that the command accepts and the line lacks."""
        return [f"--{flag['name']}" for flag in self.accepted if flag["name"] in {*names} - {*self.flags}]
