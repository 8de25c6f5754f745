"""Which of a stream's messages get an event of their own."""

from natslab.sources.store_allowance import MAX_STORE_RATE, StoreAllowance


def take_for(allowance, rate, start, seconds):
    """Return the events for `rate` messages a second, which are read ten times a second."""
    times = (start + n / 10 for n in range(1, 10 * seconds + 1))
    return [allowance.take(rate // 10, now, has_more=False) for now in times]


def test_every_message_below_the_rate_has_an_event():
    assert sum(take_for(StoreAllowance(0), 1_990, 0, 60)) == 60 * 1_990


def test_flood_is_sampled_in_every_read_until_it_ends():
    allowance = StoreAllowance(0)
    sampled = take_for(allowance, 2 * MAX_STORE_RATE, 0, 10)[-10:]
    assert min(sampled) >= 40 and sum(sampled) < MAX_STORE_RATE / 2
    assert take_for(allowance, 1_900, 10, 3)[-10:] == [190] * 10


def test_backlog_leaves_the_allowance_to_its_newest_messages():
    allowance = StoreAllowance(0)
    assert allowance.take(5, 0, has_more=True) == 5  # large ones
    older = allowance.take(20_000, 0, has_more=True)
    assert 0 < older < 100  # they may be the newest after all
    assert allowance.take(9_000, 0, has_more=False) == MAX_STORE_RATE - 5 - older
