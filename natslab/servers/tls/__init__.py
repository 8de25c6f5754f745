"""A lab's certificate authorities and TLS certificates."""
