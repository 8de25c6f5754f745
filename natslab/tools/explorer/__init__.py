"""Find a program's bugs by injecting each declared fault at each point of its conversation with NATS.

`explorer` makes a `plan`. The `search` runs it once without faults, derives the `schedules` from that run's
protocol points, and tries them in order. Each `run` has a lab of its own and starts the `services`; a driver
sends the work and judges it, by a `scenario` or by a workload command. `tracker` follows the program's
frames, `consumers` decides when nothing is left to do, and `stalls` when nothing will be done any more. The
outcome is a `result.Exploration`.
"""
