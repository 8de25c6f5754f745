"""Generate scenarios from seeds. A scenario is a list of steps, and prints as a script with a line for each.

A step names a method of `Runner` and its arguments. A client's name ends with its kind: `w1_prog`.
"""

import json
import random
from typing import NamedTuple

SECOND = 10**9
OBSERVED = ("cmd", "cmd", "cmd", "lab", "lab", "lab", "instr", "instr", "prog")
#: The kind of a seed is the entry at its remainder, so any twenty seeds in a row have the same mix.
KINDS = (
    "cluster stream core stream bucket stream copies stream large stream "
    "cluster stream core stream mixed stream copies stream core stream"
).split()
#: Sizes just beyond round numbers, at which natslab limits its lists.
MESSAGE_COUNTS = (51, 65, 101, 129, 201, 257, 501, 1001, 1025, 2001, 4097, 5001, 8193, 20_001, 30_000)
CLIENT_COUNTS = (9, 13, 21, 33, 41, 51, 65, 101, 201, 257, 300)
FETCHES = (["ack"], ["ack"], ["ack"], ["term"], ["nak"], ["hold"], ["ack", "hold"], ["ack", "term", "nak"])


class Step(NamedTuple):
    action: str
    arguments: dict

    def __str__(self):
        words = (f"{key}={json.dumps(value, separators=(',', ':'))}" for key, value in self.arguments.items())
        return " ".join([self.action, *words])


def format_script(steps):
    return "\n".join(map(str, steps))


def parse_script(text):
    lines = [line.split() for line in text.splitlines() if line.strip()]
    return [
        Step(action, {key: json.loads(value) for key, _, value in (word.partition("=") for word in words)})
        for action, *words in lines
    ]


def find_kind(seed):
    return KINDS[seed % len(KINDS)]


def divide_seeds():
    clusters = [seed for seed in range(2000) if find_kind(seed) == "cluster"]
    others = [seed for seed in range(2000) if find_kind(seed) != "cluster"]
    return {"cluster": clusters, "busy": others[:200], "plain": others[200:]}


SOAK_SEEDS = divide_seeds()


def generate(seed):
    generator = Generator(seed)
    getattr(generator, find_kind(seed))()
    generator.add("read", rest=generator.pick(0, 0, 0, 1.5, 1.5, 3, 6))
    return generator.steps


class Generator:
    def __init__(self, seed):
        self.random = random.Random(seed)
        self.steps = []
        self.kinds = self.pick(("cmd",), ("lab",), OBSERVED, OBSERVED, (*OBSERVED, *["plain"] * 5))
        self.is_slow = self.chance(0.2)
        self.clients = {}
        self.streams = {}  # name -> configuration
        self.consumers = {}  # (stream, name) -> configuration
        self.published = 0

    def pick(self, *choices):
        return self.random.choice(choices)

    def chance(self, probability):
        return self.random.random() < probability

    def add(self, action, **arguments):
        self.steps.append(Step(action, arguments))
        if self.is_slow and action != "read" and self.chance(0.2):
            self.steps.append(Step("wait", {"seconds": self.pick(0.3, 1.2, 2.2)}))

    def client(self, role, number=None, *, without=()):
        """Return the name of a client, which keeps its kind throughout the scenario."""
        name = f"{role}{number or self.pick(1, 1, 2)}"
        kinds = [kind for kind in self.kinds if kind not in without] or ["lab"]
        return self.clients.setdefault(name, f"{name}_{self.pick(*kinds)}")

    def start(self, **arguments):
        self.steps.append(Step("start", arguments))
        if self.chance(0.4):
            self.add("open_views")

    # --- streams and consumers

    def add_stream(self, name, *, is_plain=False, **settings):
        config = {"subjects": [f"{name.lower()}.>"]}
        config["retention"] = self.pick("limits", "workqueue", "interest")
        config |= self.pick({}, {}, {"storage": "memory"}, {"storage": "memory"}, {"compression": "s2"})
        for _ in range(0 if is_plain else self.pick(0, 1, 1, 2)):
            config |= self.pick(
                {"max_msgs": self.pick(1, 2, 5, 10)},
                {"max_msgs": self.pick(2, 5), "discard": "new"},
                {"max_bytes": self.pick(400, 1000), "discard": self.pick("old", "old", "new")},
                {"max_msgs_per_subject": self.pick(1, 2, 3)},
                {"max_msgs_per_subject": 2, "discard": "new", "discard_new_per_subject": True},
                {"max_age": SECOND},
                {"allow_msg_ttl": True},
                {"allow_rollup_hdrs": True},
                {"first_seq": 100},
            )
        if config.get("discard_new_per_subject"):
            config["discard"] = "new"
        self.streams[name] = config = config | settings
        self.add("add_stream", by=self.client("admin", 1), name=name, config=config)

    def subject(self, stream):
        return f"{stream.lower()}.{self.pick('a', 'a', 'b', 'c')}"

    def publish(self, stream, count=None):
        config, extras = self.streams[stream], {}
        if config.get("allow_msg_ttl") and self.chance(0.5):
            extras["headers"] = {"Nats-TTL": "1s"}
        elif config.get("allow_rollup_hdrs") and self.chance(0.4):
            extras["headers"] = {"Nats-Rollup": self.pick("sub", "all")}
        elif self.chance(0.15):
            extras["headers"] = self.pick({"Nats-Msg-Id": self.pick("p", "q")}, {"Note": "n" * 120})
        if self.chance(0.2):
            extras["size"] = 100
        count = count or self.pick(1, 1, 2, 3, 5, 8, 12, 30)
        self.published += count
        confirm = count < 1100 and self.chance(0.55)
        by, subject = self.client("pub"), self.subject(stream)
        self.add("publish", by=by, subject=subject, count=count, confirm=confirm, **extras)

    def add_consumer(self, stream, name=None, *, is_plain=False):
        name = name or f"{stream.capitalize()}{'XYZ'[sum(key[0] == stream for key in self.consumers) % 3]}"
        is_queue = self.streams[stream].get("retention") == "workqueue"
        config = {"ack_policy": "explicit", "ack_wait": 3600 * SECOND}
        if not is_plain:
            if not is_queue:
                config["ack_policy"] = self.pick("explicit", "explicit", "explicit", "all", "none")
                config |= self.pick({}, {}, {}, {}, {"deliver_policy": self.pick("new", "last")})
            if self.chance(0.35):
                config["filter_subject"] = self.subject(stream)
            if config["ack_policy"] != "none":
                config |= self.pick({}, {}, {"max_deliver": self.pick(1, 2)}, {"max_ack_pending": 3})
                if self.chance(0.1):
                    config |= {"ack_wait": SECOND, "max_deliver": 2}
            if self.chance(0.2):
                config["deliver_subject"] = f"push.{name}"
        self.consumers[stream, name] = config
        self.add("add_consumer", by=self.client("admin", 1), stream=stream, name=name, config=config)
        return name

    def consume(self, stream, name, count=None):
        answers = self.pick(*FETCHES, ["progress", "ack"])
        if "deliver_subject" in self.consumers[stream, name]:
            by = self.client(f"push{name[-1]}", 1, without=["cmd"])
            self.add("listen", by=by, stream=stream, consumer=name, answers=answers)
        else:
            by, count = self.client("w"), count or self.pick(1, 2, 3, 5, 20)
            answers = answers[-1:] if by.endswith("cmd") else answers
            self.add("fetch", by=by, stream=stream, consumer=name, count=count, answers=answers)

    def remove_messages(self, stream):
        admin, seq = self.client("admin", 1), self.random.randint(1, self.published + 1)
        seq += self.streams[stream].get("first_seq", 1) - 1
        if self.chance(0.4):
            self.add("delete_message", by=admin, stream=stream, seq=seq)
            return
        subject = {"filter": self.subject(stream)}
        request = self.pick({}, {"seq": seq}, {"seq": seq + 50}, {"keep": 2}, subject, subject | {"keep": 1})
        self.add("purge", by=admin, stream=stream, request=request)

    def change_consumer(self, stream, name):
        admin, change = self.client("admin", 1), self.pick("edit", "reset", "delete", "replace")
        if change == "edit":
            subject = self.pick(self.subject(stream), f"{stream.lower()}.*")
            self.add("edit_consumer", by=admin, stream=stream, name=name, config={"filter_subject": subject})
        elif change == "reset":
            self.add("reset_consumer", by=admin, stream=stream, name=name, seq=self.pick(0, 0, 1, 4))
        else:
            self.add("delete_consumer", by=admin, stream=stream, name=name)
            del self.consumers[stream, name]
            if change == "replace":
                self.add_consumer(stream, name)

    def use_stream(self, stream):
        """Add one random action on a stream."""
        names = [name for owner, name in self.consumers if owner == stream]
        weights = {"publish": 30, "remove": 12, "consumer": 6 if names else 25, "other": 7}
        weights |= {"consume": 35, "change": 8, "release": 4} if names else {}
        (action,) = self.random.choices(list(weights), list(weights.values()))
        if action == "publish":
            self.publish(stream)
        elif action == "remove":
            self.remove_messages(stream)
        elif action == "consumer":
            self.add_consumer(stream)
        elif action == "consume":
            self.consume(stream, self.pick(*names))
        elif action == "change":
            self.change_consumer(stream, self.pick(*names))
        elif action == "release":
            self.add("release", by=self.client("w"), verb=self.pick("ack", "ack", "term", "nak"))
        elif self.chance(0.35):
            limit = self.pick({"max_msgs": 3}, {"max_msgs_per_subject": 1})
            self.add("edit_stream", by=self.client("admin", 1), name=stream, config=limit)
        elif self.chance(0.6) and self.streams[stream]["retention"] != "workqueue":
            by = self.client("reader", without=["cmd"])
            self.add("read_in_order", by=by, stream=stream, subject=f"{stream.lower()}.>")
        else:
            self.add("delete_stream", by=self.client("admin", 1), name=stream)
            self.consumers = {key: config for key, config in self.consumers.items() if key[0] != stream}
            self.add_stream(stream)

    def stream(self):
        self.start()
        names = self.pick(["ORDERS"], ["ORDERS"], ["ORDERS"], ["ORDERS", "JOBS"])
        for name in names:
            self.add_stream(name)
            if self.chance(0.7):
                self.add_consumer(name)
            self.publish(name)
        for _ in range(self.random.randint(2, 9)):
            self.use_stream(self.pick(*names))
            if self.chance(0.04):
                self.add("read", rest=0)
        if self.chance(0.05):
            self.add("restart", server="n1")
            self.use_stream(names[0])

    # --- core NATS

    def use_core(self):
        subject = self.pick("news.a", "news.a", "news.b", "news.b.x", "void.a")
        action = self.pick(*["publish"] * 5, "subscribe", "subscribe", "join", "join", "leave", "request")
        subscribers = [name for name in self.clients.values() if name.startswith("sub")]
        if action == "publish":
            self.add("publish", by=self.client("pub"), subject=subject, count=self.pick(1, 1, 2, 5, 20, 60))
        elif action == "request":
            if "srv1" not in self.clients and self.chance(0.7):
                self.add("subscribe", by=self.client("srv", 1), subject="help", queue="desk", replies=True)
            self.add("request", by=self.client("req", 1), subject="help", count=self.pick(1, 1, 3))
        elif action == "leave" and subscribers:
            self.add("unsubscribe", by=self.pick(*subscribers), kill=self.chance(0.4))
        else:
            self.subscribe(self.pick("crew", "crew", "audit") if action == "join" else "")

    def subscribe(self, queue):
        by = self.client("sub", 1 + sum(name.startswith("sub") for name in self.clients))
        subject = "news.*" if queue else self.pick("news.a", "news.*", "news.>")
        self.add("subscribe", by=by, subject=subject, queue=queue)

    def core(self):
        self.start()
        for _ in range(self.pick(0, 1, 2, 3)):
            self.subscribe(self.pick("", "crew", "crew"))
        for _ in range(self.random.randint(3, 10)):
            self.use_core()

    def mixed(self):
        self.start()
        self.add_stream("ORDERS")
        self.add("subscribe", by=self.client("sub", 1), subject="orders.a", queue="")
        for _ in range(self.random.randint(6, 14)):
            self.use_core() if self.chance(0.4) else self.use_stream("ORDERS")

    # --- buckets and copies

    def bucket(self):
        self.start()
        flags = [f"--history={self.pick(1, 2, 5)}", f"--storage={self.pick('file', 'memory')}"]
        flags += self.pick([], [], ["--ttl=1s"], ["--marker-ttl=1h"], ["--marker-ttl=1h", "--ttl=1s"])
        self.add("add_bucket", name="CFG", flags=flags)
        for _ in range(self.random.randint(2, 10)):
            operation = self.pick("put", "put", "put", "put", "del", "purge")
            key, count = self.pick("color", "weight", "mode"), self.pick(1, 1, 2, 7)
            self.add("write_key", by=self.client("pub"), bucket="CFG", key=key, op=operation, count=count)
        if self.chance(0.2):
            self.add(
                "spread", by=self.client("pub"), prefix="$KV.CFG.k", subjects=self.pick(9, 51, 201, 1001)
            )

    def copies(self):
        has_domains = self.chance(0.25)
        self.start(**{"leafnode": "edge"} if has_domains else {})
        self.add_stream("ORDERS", retention="limits")
        for _ in range(self.pick(0, 1, 3)):
            self.publish("ORDERS")
        if self.chance(0.3):
            self.remove_messages("ORDERS")
        for name in self.pick(["MIRROR"], ["MIRROR"], ["MERGED"], ["MIRROR", "MERGED"]):
            origin = {"name": "ORDERS"} | self.pick({}, {}, {"filter_subject": "orders.a"})
            origin |= {"external": {"api": "$JS.hub.API"}} if has_domains else {}
            config = {"mirror": origin} if name == "MIRROR" else {"sources": [origin]}
            self.streams[name] = config = config | self.pick({}, {"storage": "memory"})
            by = self.client("edgeadmin", 1, without=["cmd"]) if has_domains else self.client("admin", 1)
            self.add("add_stream", by=by, name=name, config=config, domain="edge" if has_domains else "")
        for _ in range(self.random.randint(0, 4)):
            self.publish("ORDERS") if self.chance(0.7) else self.remove_messages("ORDERS")
        if not has_domains and self.chance(0.4):
            self.consume(name, self.add_consumer(name, is_plain=True))

    # --- sizes

    def large(self):
        self.is_slow = False
        self.start()
        self.pick(*[self.many_messages] * 3, self.many_clients, self.many_consumers, self.many_subjects)()

    def many_messages(self):
        count = self.pick(*MESSAGE_COUNTS)
        if self.chance(0.3):
            for queue in self.pick([""], ["crew", "crew"], ["", "crew", "crew"]):
                self.subscribe(queue)
            self.add("publish", by=self.client("pub"), subject="news.a", count=count)
            return
        self.add_stream("ORDERS", is_plain=True, **self.pick({}, {}, {"max_msgs": count // 2}))
        name = self.add_consumer("ORDERS", is_plain=True)
        self.publish("ORDERS", count)
        for _ in range(self.pick(1, 2, 6)):
            self.consume("ORDERS", name, min(count // 3, 900))
        if self.chance(0.4):
            self.remove_messages("ORDERS")

    def many_clients(self):
        count, role = self.pick(*CLIENT_COUNTS), self.pick("pub", "sub", "member")
        self.kinds = [kind for kind in self.kinds if kind != "prog"]
        if role == "pub":
            self.subscribe("")
        for number in range(1, count + 1):
            if role == "pub":
                self.add("publish", by=self.client("pub", number), subject="news.a", count=2)
            else:
                self.subscribe("crew" if role == "member" else "")
        self.add("publish", by=self.client("pub", 1), subject="news.a", count=self.pick(1, 3, 40))

    def many_consumers(self):
        self.add_stream("ORDERS", is_plain=True, retention=self.pick("limits", "interest"))
        count, messages = self.pick((7, 900), (9, 12), (21, 300), (51, 5), (101, 3))
        names = [self.add_consumer("ORDERS", f"Reader{number}", is_plain=True) for number in range(count)]
        self.publish("ORDERS", messages)
        for name in names:
            self.consume("ORDERS", name, messages)

    def many_subjects(self):
        self.add_stream("ORDERS", is_plain=True, retention="limits")
        self.add("spread", by=self.client("pub"), prefix="orders.k", subjects=self.pick(51, 201, 1001, 2001))

    # --- clusters

    def cluster(self):
        self.is_slow, self.kinds = False, ["lab"]
        servers = self.pick(3, 3, 3, 4, 5)
        replicas = self.pick(1, 3, 3, 3, servers)
        self.start(servers=servers)
        limit = self.pick({}, {}, {"max_msgs": 5})
        self.add_stream("ORDERS", is_plain=True, num_replicas=replicas, **limit)
        name = self.add_consumer("ORDERS", is_plain=True)
        for round_ in range(self.pick(1, 1, 2) + 1):
            # New clients connect to the stream's leader, so that no fault leaves a request unanswered.
            count, by = self.pick(1, 4, 12), f"pub{round_ + 1}_lab"
            self.add("publish", by=by, subject=self.subject("ORDERS"), count=count, confirm=True)
            if self.chance(0.6):
                answers, by = self.pick(*FETCHES), f"w{round_ + 1}_lab"
                self.add("fetch", by=by, stream="ORDERS", consumer=name, count=3, answers=answers)
            if round_ == 0 or self.chance(0.4):
                self.add("heal")
                replicas = self.disturb(servers, replicas)
        if replicas == 3 and self.chance(0.15):
            self.add("kill", role="follower")
            self.add("kill", role="follower")

    def disturb(self, servers, replicas):
        """Add a fault that leaves a quorum, or a change of the replicas. Return their new number."""
        action = self.pick("kill", "kill", "isolate", "scale", "remove_peer", "step_down")
        if replicas < 3 or action == "scale" or (action == "remove_peer" and replicas == servers):
            replicas = self.pick(*(count for count in (1, 2, 3, 5) if count <= servers and count != replicas))
            self.add("scale", replicas=replicas)
        elif action == "step_down":
            self.add(action)
        else:
            self.add(action, role=self.pick("leader", "follower"))
        return replicas
