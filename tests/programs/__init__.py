"""The user's own programs: the client proxy, the pytest fixture and the explorer."""
