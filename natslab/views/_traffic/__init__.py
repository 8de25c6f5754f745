"""What routing, queue and requests show of an attached NATS: the servers' counters, as rows of bars."""
