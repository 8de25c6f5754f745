"""The boundaries of the doctor's rules about acks and backlogs."""

from natslab.operations.doctor import backlog, consumers
from tests.operations.doctor.rounds import (
    BILLING,
    NS,
    ORDERS,
    ago,
    cases,
    client,
    consumer,
    entry,
    judge,
    shop,
    stream,
    threshold,
)


def at(delivered, deliveries, floor, pending=0, redelivered=0, last_ack=0):
    """A consumer's position: stream sequence, number of deliveries, ack floor, and what is outstanding."""
    return {
        "delivered__stream_seq": delivered,
        "delivered__consumer_seq": deliveries,
        "delivered__last_active": ago(0),
        "ack_floor__stream_seq": floor,
        "ack_floor__consumer_seq": floor,
        "ack_floor__last_active": None if last_ack is None else ago(last_ack),
        "num_ack_pending": pending,
        "num_redelivered": redelivered,
    }


def reader(position, orders=None, subjects=None, **fields):
    counts = {ORDERS: entry(**subjects)} if subjects else {}
    return shop(orders, consumer(**position | fields), subject_counts=counts)


FILTER = {"config__filter_subject": "orders.eu"}
NAK_LOOP = at(101, (1000, 2000), 100, 1, 1, last_ack=20)
FULL = at(110, 110, 100, 10, 10, last_ack=500) | {"config__max_ack_pending": 10, "num_pending": 5}
NO_ACKS = at(110, 140, 100, 10, 10, last_ack=500) | {"span": 0}
EXPIRING = at((110, 120), (110, 120), (100, 110), 10)
SHORT_STREAM = {"state__first_seq": (101, 111)}
ONCE = at((100, 200), (100, 200), (100, 200), last_ack=500) | {"config__max_deliver": 1}
REPEATS = at((100, 200), (200, 400), (100, 200)) | {"ack_floor__consumer_seq": (200, 400)}
FLOOD = at(20_000, 39_000, (800, 1000), (19_200, 19_000), 12_000)
PUSH = {"config__deliver_subject": "_INBOX.a", "config__max_ack_pending": -1}
STUCK = at((150, 200), (160, 210), 100, 1, 1) | {"config__ack_wait": 2 * NS}


def counts(eu, last=(1000, 2000), messages=None, **fields):
    subjects = tuple({"orders.eu": count, "orders.us": 5} for count in eu)
    return {
        "state__subjects": subjects,
        "state__last_seq": last,
        "state__messages": messages or last,
        **fields,
    }


FILTERED = at((1000, 2000), (100, 200), (1000, 2000)) | FILTER | {"ack_floor__consumer_seq": (100, 200)}


@cases(
    healthy=[reader(at((100, 200), (100, 200), (100, 200)))],
    nak_loop=[reader(NAK_LOOP), "nak loop"],
    nak_loop_first_sight=[reader(NAK_LOOP, span=0, created=ago(60)), "nak loop"],
    nak_loop_behind_filter=[
        reader(at(5000, 2000, 0, 1, 1, None), span=0, created=ago(60), **FILTER),
        "nak loop",
    ],
    nak_loop_paused=[reader(NAK_LOOP, paused=True)],
    nak_loop_own_threshold=[reader(NAK_LOOP, span=0, created=ago(60), **threshold("redelivery-critical"))],
    nak_loop_ended=[reader(NAK_LOOP, span=0, delivered__last_active=ago(40)), "redelivers (note)"],
    nak_loop_with_max_deliver=[
        reader(NAK_LOOP, span=0, created=ago(60), config__max_deliver=50),
        "redelivers",
    ],
    nak_with_delay=[reader(at(101, (110, 118), 100, 1, 1)), "ack floor stuck"],
    full=[reader(FULL, span=0), "never acks"],
    full_nothing_delivered=[reader(FULL, span=0, delivered__consumer_seq=0)],
    full_acked_lately=[reader(FULL, span=0, ack_floor__last_active=ago(50))],
    no_acks=[reader(NO_ACKS), "never acks"],
    no_acks_new_leader=[reader(NO_ACKS, ack_floor__last_active=None), "never acks", "redelivers"],
    no_acks_few_repeats=[reader(NO_ACKS, delivered__consumer_seq=120)],
    no_acks_nobody_reads=[reader(NO_ACKS, delivered__last_active=ago(100))],
    expires=[reader(EXPIRING, stream(**SHORT_STREAM)), "never acks"],
    expires_work_queue=[reader(EXPIRING, stream(**SHORT_STREAM, config__retention="workqueue"))],
    expires_per_subject=[reader(EXPIRING, stream(**SHORT_STREAM, config__max_msgs_per_subject=1))],
    gives_up=[reader(at((10, 20), (30, 60), (10, 20), 0, (10, 20)), config__max_deliver=3), "gives up"],
    gives_up_rarely=[
        reader(at((100, 200), (102, 202), (100, 200), 0, 1), config__max_deliver=3),
        "gives up (note)",
    ],
    no_max_deliver=[reader(at((10, 20), (10, 20), (10, 20), 0, (10, 20)))],
    gives_up_none=[reader(at((100, 200), (100, 200), (100, 200)), config__max_deliver=3)],
    one_attempt=[reader(ONCE), "gives up"],
    one_attempt_acked=[reader(ONCE, ack_floor__last_active=ago(1))],
    one_attempt_redelivered=[reader(ONCE, num_redelivered=(1, 0))],
    repeats=[reader(REPEATS), "redelivers"],
    repeats_first_sight=[reader(REPEATS, span=0), "redelivers"],
    only_repeats_despite_a_backlog=[
        reader(at(2500, (4500, 5500), (2000, 2165), (500, 335), 335), num_pending=6000),
        "redelivers",
    ],
    repeats_in_a_burst=[reader(at((1000, 1100), (1000, 1200), (1000, 1100))), "redelivers"],
    repeats_with_delay=[reader(REPEATS, num_ack_pending=20, num_redelivered=20), "redelivers (note)"],
    repeats_just_now=[reader(at((100, 120), (100, 120), (100, 110), 10, 10), **FILTER), "redelivers (note)"],
    filtered_without_counts=[reader(FILTERED)],
    filtered_once_each=[reader(FILTERED, subjects=counts((100, 200)))],
    filtered_repeats=[reader(FILTERED, subjects=counts((30, 60))), "redelivers"],
    filtered_first_sight=[reader(FILTERED, subjects=counts((30, 60)), span=0), "redelivers"],
    filtered_at_limit=[
        reader(FILTERED, subjects=counts((10, 10), messages=(500, 500), config__retention="limits")),
        "redelivers",
    ],
    flooded=[reader(FLOOD, **PUSH), "flooded"],
    flooded_with_a_huge_limit=[reader(FLOOD, **PUSH | {"config__max_ack_pending": 50_000}), "flooded"],
    flooded_by_its_own_pulls=[reader(FLOOD), "flooded (note)"],
    burst_without_redeliveries=[reader(FLOOD, **PUSH, num_redelivered=0, delivered__consumer_seq=20_000)],
    burst_acked_in_time=[reader(FLOOD, **PUSH, num_ack_pending=(19_200, 12_000))],
    floor_stuck=[reader(STUCK), "ack floor stuck"],
    floor_stuck_with_backoff=[reader(STUCK, config__backoff=[NS]), "ack floor stuck"],
    floor_stuck_long_job=[reader(STUCK, num_redelivered=0), "ack floor stuck (note)"],
    floor_stuck_behind_filter=[
        reader(
            at(2000, (118, 120), 100, 1, 1), subjects=counts((105, 105)), config__ack_wait=2 * NS, **FILTER
        ),
        "ack floor stuck",
    ],
)
def test_ack_rules(reports, expected, snapshot):
    judge([consumers.check_acks], reports, expected, snapshot)


def filtered(subject, stored=None, messages=20, **fields):
    counts = {"state__subjects": {stored: 1}} if stored else None
    return reader({"config__filter_subject": subject}, stream(state__messages=messages), counts, **fields)


def evicting(position=100, orders=None, **fields):
    """A stream that holds 901 to 1000 and has lost 100 messages since the last report."""
    state = {"state__first_seq": (801, 901), "state__last_seq": (900, 1000), "state__messages": 100}
    limits = {"config__max_msgs": 100} if orders is None else orders
    reading = {"delivered__stream_seq": position, "delivered__consumer_seq": 100, "num_pending": 40}
    return reader(reading, stream(**state | limits), **fields)


def waiting(*clients, **fields):
    orders = stream(state__messages=1000, state__last_seq=1000)
    return shop(orders, consumer(**{"num_pending": 20, "num_waiting": 1} | fields), *clients)


AHEAD = {"delivered__stream_seq": 50}
PUSH = {"config__deliver_subject": "to.billing", "config__deliver_group": "crew", "num_waiting": 0}
BLOCKED = {"config__max_ack_pending": 4, "num_ack_pending": 4, "num_pending": (10, 20)}
BEHIND = {"num_pending": (100, 300), "delivered__consumer_seq": (0, 100)}
QUEUE = {"config__retention": "workqueue", "config__max_msgs_per_subject": 5}


@cases(
    dead_filter=[filtered("order.new"), "filter matches nothing"],
    dead_filter_with_backlog=[filtered("order.new", num_pending=1), "filter matches nothing (note)"],
    dead_filter_left_over=[filtered("order.new", config__inactive_threshold=5)],
    no_filter_and_idle=[reader({"num_waiting": 1}, stream(state__messages=20))],
    dead_filter_stale=[filtered("order.new", age=8)],
    dead_filter_on_mirror=[reader({"config__filter_subject": "x"}, stream(config__mirror={"name": "A"}))],
    typo=[filtered("orders.craeted", "orders.created"), "filter matches nothing (note)"],
    wrong_case=[filtered("orders.eu", "orders.EU"), "filter matches nothing (note)"],
    typo_but_read=[filtered("orders.craeted", "orders.created", delivered__consumer_seq=1)],
    rare_event=[filtered("orders.refunded", "orders.created")],
    only_reader_idle=[filtered("orders.refunded", num_waiting=1), "filter matches nothing (note)"],
    past_the_end=[reader(AHEAD, stream(state__last_seq=10)), "past the end"],
    starts_later=[reader(AHEAD, stream(state__last_seq=10), config__opt_start_seq=51), "past the end (note)"],
    past_the_end_busy=[reader(AHEAD, stream(state__last_seq=10, state__last_ts=ago(1)), span=0)],
    evicted=[evicting(), "messages evicted"],
    evicted_by_bytes=[evicting(orders={"config__max_bytes": 999, "state__bytes": 990}), "messages evicted"],
    evicted_by_age=[evicting(orders={"config__max_age": NS}), "messages evicted"],
    evicted_per_subject=[evicting(990, orders=QUEUE), "messages evicted"],
    replaced_on_purpose=[evicting(orders={"config__max_msgs": 100, "config__max_msgs_per_subject": 1})],
    discard_new=[evicting(orders={"config__max_msgs": 100, "config__discard": "new"})],
    last_per_subject=[evicting(config__deliver_policy="last_per_subject")],
    well_ahead=[evicting(990)],
    overtaken_while_reading=[evicting(905, delivered__consumer_seq=(100, 150)), "messages evicted"],
    keeps_up_at_the_old_end=[evicting(905, delivered__consumer_seq=(100, 200))],
    evicted_behind_filter=[evicting(**FILTER), "messages evicted"],
    filter_ahead_of_old_end=[evicting(910, **FILTER)],
    filter_with_little_waiting=[evicting(num_pending=2, **FILTER)],
    wrong_group=[waiting(client("to.billing"), **PUSH), "not delivering"],
    wrong_group_but_bound=[waiting(client("to.billing"), **PUSH, push_bound=True, span=0)],
    not_delivering=[waiting(), "not delivering"],
    delivering=[waiting(delivered__consumer_seq=(1, 2))],
    client_just_came=[waiting(num_waiting=(0, 1))],
    rate_limited=[waiting(config__rate_limit_bps=8)],
    blocked=[waiting(**BLOCKED, num_redelivered=2), "blocked"],
    blocked_by_long_jobs=[waiting(**BLOCKED), "blocked (note)"],
    blocked_and_paused=[waiting(**BLOCKED, paused=True)],
    blocked_but_acking=[waiting(**BLOCKED, ack_floor__last_active=ago(1))],
    blocked_without_reader=[waiting(**BLOCKED, num_waiting=0)],
    falling_behind=[waiting(**BEHIND), "falling behind"],
    falling_behind_own_threshold=[waiting(**BEHIND, **threshold("unprocessed-critical"))],
    stream_not_reported=[shop(None, consumer(**BEHIND))],
)
def test_consumer_delivery_rules(reports, expected, snapshot):
    judge([backlog.check_consumers], reports, expected, snapshot)


GROWING = {"num_pending": (10, 20)}


@cases(
    unread=[reader(GROWING), "unread (note)"],
    two_unread=[
        shop(
            consumers={BILLING: consumer(**GROWING), BILLING._replace(consumer="audit"): consumer(**GROWING)}
        ),
        "unread (note)",
    ],
    pulls_may_be_refused=[reader(GROWING, config__max_batch=5), "unread (note)"],
    has_a_reader=[reader(GROWING, num_waiting=1)],
    own_threshold=[reader(GROWING, **threshold("last-delivery-critical"))],
    worker_is_busy=[reader(GROWING, num_ack_pending=1, delivered__last_active=ago(10))],
    worker_is_overdue=[reader({}, num_ack_pending=1, delivered__last_active=ago(100)), "unread (note)"],
    paused=[reader(GROWING, paused=True), "paused (note)"],
    paused_and_steady=[reader({}, num_pending=20, paused=True)],
    large=[reader({}, num_pending=6000, num_waiting=1), "backlog (note)"],
)
def test_unread_message_rules(reports, expected, snapshot):
    judge([backlog.check_unread], reports, expected, snapshot)


def queue(billing=None, *clients, retention="workqueue", copied=False, **fields):
    state = {"state__messages": (10, 20), "state__last_seq": (10, 20), "state__first_ts": ago(100)}
    orders = stream(**{"config__retention": retention, **state} | fields)
    reports = shop(orders, billing, *clients)
    if copied:
        reports.streams[ORDERS._replace(stream="COPY")] = stream(mirror={"name": "ORDERS"})
    return reports


PULLER = client("_INBOX.a.*", in_msgs=(0, 50), in_bytes=(0, 500))


@cases(
    stranded=[queue(consumer(**FILTER)), "no consumer"],
    stranded_steady=[queue(consumer(**FILTER), state__messages=20), "no consumer (note)"],
    stranded_just_now=[queue(consumer(**FILTER), state__first_ts=ago(1))],
    all_claimed=[queue(consumer(**FILTER, num_pending=20))],
    covered=[queue(consumer())],
    copied=[queue(copied=True)],
    consumers_unknown=[queue(state__consumer_count=1)],
    consumer_stale=[queue(consumer(**FILTER, age=8))],
    limits_retention=[queue(retention="limits")],
    awaits_a_batch_job=[queue(), "no consumer (note)"],
    worker_pulls_in_vain=[queue(None, PULLER), "no consumer"],
    jobs_are_evicted=[queue(state__first_seq=(1, 5)), "no consumer"],
    interest=[queue(retention="interest"), "no consumer (note)"],
    interest_pulled_in_vain=[queue(None, PULLER, retention="interest"), "no consumer"],
    interest_all_wanted=[queue(consumer(**FILTER, num_pending=(0, 10)), retention="interest")],
)
def test_subjects_without_a_consumer(reports, expected, snapshot):
    judge([backlog.check_uncovered_subjects], reports, expected, snapshot)
