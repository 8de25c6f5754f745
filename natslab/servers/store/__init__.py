"""A store: the folder in which a lab's JetStream data outlives the lab.

nats-server ignores or deletes data that does not fit its configuration. So `record` notes what made a store,
`contents` reads what its files show, and `opening` restores that lab, or refuses, before any server starts.
"""
