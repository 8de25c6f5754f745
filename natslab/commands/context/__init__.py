"""`nats context`: named connection settings, stored in the same files as the nats CLI's."""
