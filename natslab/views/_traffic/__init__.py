"""Bar charts of server counters: the routing, queue and requests views of an attached NATS."""
