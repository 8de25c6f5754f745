"""Tools for writing, testing and distributing lessons: `natslab new`, `store`, `test` and `lessons`."""
