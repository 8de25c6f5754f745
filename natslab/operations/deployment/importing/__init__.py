"""Start a lab from a user's deployment files: read them, find the topology, and confine the servers."""
