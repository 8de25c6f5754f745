"""The reference diagnosis. It uses only the servers' reports and logs, and has no access to the patient."""

from collections import Counter, defaultdict

from natslab._util.times import unix_time


def diagnose(lab):
    """Return the names of the defects that the lab's reports and logs indicate."""
    servers = [server for server in lab.servers.values() if server.state == "up"]
    first = servers[0]
    jsz = first.report("jsz", accounts=True, streams=True, consumer=True, config=True)
    if (size := jsz.get("meta_cluster", {}).get("cluster_size")) and first.report("varz")[
        "remotes"
    ] < size // 2:
        return {"lost_quorum"}
    clients = {
        one.get("name", ""): one | {"server": server.name}
        for server in servers
        for one in server.report("connz", auth=True, subscriptions_detail=True)["connections"]
    }
    return (set(_refusals(first)) or set(_services(first, clients))) | set(_pipelines(first, jsz, clients))


def _refusals(server):
    for words, defect in (
        ("Publish Violation", "publish_denied"),
        ("Subscription Violation", "inbox_denied"),
        ("authentication error", "unknown_user"),
        ("maximum account active connections", "connection_limit"),
    ):
        if server.log(grep=words):
            yield defect


def _services(server, clients):
    closed = Counter(one.get("name") for one in server.report("connz", state=1)["connections"])
    groups = defaultdict(list)
    for one in clients.values():
        for sub in one.get("subscriptions_list_detail", []):
            if sub.get("qgroup"):
                groups[one["account"], sub["subject"]].append(one | sub)
    for (account, subject), members in groups.items():
        names = [f"{subject.partition('.')[0]}-{kind}" for kind in ("web", "app")]
        if sum(closed[name] for name in names) >= 5:
            yield "connection_churn"
        if len({one["qgroup"] for one in members}) > 1:
            yield "split_queue_group"
        if any(one["msgs"] > 1 and not one["in_msgs"] for one in members):
            yield "hung_member"
        for asker in filter(None, map(clients.get, names)):
            if asker["subscriptions"] > 10:
                yield "subscription_leak"
            if asker["in_msgs"] > 1 and not any(one["msgs"] for one in members):
                mapped = server.report("accountz", account=account)["account_detail"].get("mappings") or {}
                if asker["account"] != account:
                    yield "missing_import"
                else:
                    yield "stale_mapping" if subject in mapped else "subject_typo"


def _pipelines(server, jsz, clients):
    for account in jsz["account_details"]:
        for stream in account.get("stream_detail", []):
            state, (consumer,) = stream["state"], stream["consumer_detail"]
            writer, worker = (clients[f"{stream['name'].lower()}-{role}"] for role in ("writer", "worker"))
            delivered, floor = consumer["delivered"], consumer["ack_floor"]["stream_seq"]
            if state["messages"] == stream["config"]["max_msgs"]:
                yield "full_stream"
            elif 0 <= account["reserved_storage"] - account["storage"] < 200:
                yield "disk_quota"
            elif unix_time(writer["last_activity"]) - unix_time(state["last_ts"]) > 0.5:
                yield "repeated_message_id"
            elif not delivered["consumer_seq"]:
                if not consumer["num_pending"]:
                    yield "wrong_filter"
                elif worker["server"] != server.name and not consumer["num_waiting"]:
                    yield "wrong_domain"
            elif delivered["consumer_seq"] - delivered["stream_seq"] >= 5:
                one = consumer["num_ack_pending"] == 1 and consumer["num_pending"]
                yield "missing_ack" if not floor else "poison_message" if one else "short_ack_wait"
