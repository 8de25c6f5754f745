"""For who writes lessons and hands them out: `natslab new`, `store` and `lessons`."""
