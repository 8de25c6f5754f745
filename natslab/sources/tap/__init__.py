"""Event source for the raw traffic between a client and its server, as an eavesdropper sees it."""
