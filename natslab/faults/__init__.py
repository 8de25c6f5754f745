"""Find a program's bugs by injecting each declared fault at each point of its conversation with NATS.

`explorer` runs the `scenario` once without faults, derives the `schedules` from that run's protocol points,
and tries them in order. Each `run` has a lab of its own; `tracker` follows the program's frames in it, and
`consumers` decides when nothing is left to do. The outcome is a `result.Exploration`.
"""
