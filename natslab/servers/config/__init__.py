"""Write, parse and check nats-server configurations."""
