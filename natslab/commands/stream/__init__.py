"""`nats stream`: create, change, read, report on and back up JetStream streams."""
