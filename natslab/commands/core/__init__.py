"""Core NATS commands: publish, subscribe, request, reply, trace."""
