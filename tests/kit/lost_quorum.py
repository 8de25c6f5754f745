"""A cluster that has lost its quorum, and commands to try on it."""


def lose_quorum(lab, folder):
    """Add assets to a three-server lab that has the stream ORDERS, and kill n2 and n3.

    Returns the commands to try on n1. Their files are in `folder`.
    """
    file = folder / "file"
    file.write_text("x")
    for line in (
        "kv add CFG --replicas 3", "kv put CFG a 1", "object add FILES --replicas 3",
        f"object put FILES {file} --name f", "consumer add ORDERS W --pull --defaults",
        "stream add OLD --replicas 3 --subjects old --defaults",
    ):  # fmt: skip
        lab.run(f"js {line} --timeout 30s")
    for name in ("n2", "n3"):
        lab.server(name).kill()
    return (
        "pub orders.a x -J", "stream info ORDERS", "stream ls", "stream get ORDERS 1",
        "stream add X --subjects x --defaults", "stream edit ORDERS --max-msgs 9 -f", "stream report",
        "stream rm OLD -f", "stream cluster step-down ORDERS", "stream cluster balance",
        "consumer add ORDERS V --pull --defaults",
        "consumer next ORDERS W", "consumer info ORDERS W", "consumer ls ORDERS",
        "consumer cluster step-down ORDERS W", "kv get CFG a", "kv put CFG b 2", "kv add Y --replicas 3",
        "kv ls", f"object put FILES {file} --name g", f"object get FILES f -O {folder}/out",
        "object ls FILES", "server report jetstream", "server raft step-down",
        "server check meta --expect 3 --lag-critical 10 --seen-critical 2s",
    )  # fmt: skip
