"""What an eavesdropper between a client and its server sees."""
