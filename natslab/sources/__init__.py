"""Event sources: each observes servers or clients and appends events to the tape."""
