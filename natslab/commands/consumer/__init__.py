"""`nats consumer`: create, change, inspect and read from JetStream consumers."""
