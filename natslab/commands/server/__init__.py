"""`nats server`: list, monitor, check and administer servers."""
