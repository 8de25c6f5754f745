"""`nats account report|backup|restore|tls`: commands that cover the whole account of the connection."""
