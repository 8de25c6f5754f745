"""The event log of a lab or attached NATS: event types, the journal on disk, and the playback cursor."""
