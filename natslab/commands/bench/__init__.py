"""`nats bench` and `nats latency`: measure throughput and latency."""
