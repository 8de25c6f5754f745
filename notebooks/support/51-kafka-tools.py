import psutil


def start_mock() -> tuple[object, str]:
    """Fill a mock cluster's topic `clicks`. Return the client that keeps the mock alive, and its address."""
    from confluent_kafka import Producer

    mock = Producer({"test.mock.num.brokers": 1, "log_level": 3})
    (broker,) = mock.list_topics(timeout=30).brokers.values()
    listeners = [s.laddr for s in psutil.Process().net_connections() if s.status == psutil.CONN_LISTEN]
    assert {ip for ip, port in listeners if port == broker.port} == {"127.0.0.1"}
    for number in range(60):
        mock.produce("clicks", key=f"user{number % 20}", value=str(number), headers={"trace": b"00-\xff\r\n"})
    mock.produce("clicks", key="x" * 5000)  # too long for a subject
    assert mock.flush(30) == 0
    return mock, f"{broker.host}:{broker.port}"


async def copy_twice(address: str) -> None:
    """Run the bridge twice, each time from the first offset until it has committed every record."""
    from confluent_kafka import Consumer, TopicPartition

    with closing(Consumer({"bootstrap.servers": address, "group.id": "nats-bridge"})) as group:
        start = [TopicPartition("clicks", number, 0) for number in range(4)]
        for _ in range(2):
            group.commit(offsets=start, asynchronous=False)
            copier = lab.program("kafka", ["python", "lesson-51/kafka_bridge.py", address, "clicks"], wait=False)
            await until(lambda: sum(partition.offset for partition in group.committed(start, timeout=30)) == 61)
            copier.kill()
            copier.remove()


async def check_clicks() -> set[str]:
    """Assert that CLICKS has each click once, in order per key. Return the keys that kept their partition."""
    assert (await js.stream_info("CLICKS")).state.messages == 60
    values, same_partition = {}, set()
    for seq in range(1, 61):
        click = await js.get_msg("CLICKS", seq)
        _, partition, key = click.subject.split(".")
        values.setdefault(key, []).append(int(click.data))
        assert click.headers["Old-trace"] == "00-%FF%0D%0A"
        if partition == click.headers["Nats-Msg-Id"].split("-")[1]:
            same_partition.add(key)
    assert values == {f"user{user}": [user, user + 20, user + 40] for user in range(20)}
    assert (await js.get_last_msg("BRIDGE_DLQ", "dead.bridge")).data.startswith(b"clicks-")
    return same_partition
