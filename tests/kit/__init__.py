"""Helpers shared by several test packages. The fixtures `lab` and `go` are in `tests/conftest.py`.

- `labs`: restoring a shared lab after each test
- `streams`: running commands on a lab, with a stream per test or in the background
- `clusters`: finding leaders, and comparing views with the leaders' reports
- `agreeing`: comparing the acks view with the server's consumer info
- `watching`: a fleet with a tape and sources, but without a lab
- `replicas`: three servers with a replicated stream, and the recorded tape of their faults
- `ports`: a port that refuses connections; `interest`: waiting for a subscription to reach another server
- `wording`, `refusals`: assertions that survive rewording, and the stable text for a snapshot
- `nsc`: an nsc store in a temporary folder; `shell`: an IPython shell; `seeded`: repeatable Hypothesis runs
- `lives`: synthetic tapes, generated from a seed
- `external`, `deployment_files`, `terminal`: fixtures that a `conftest.py` or a test file imports
- `troubles`: workloads that cause real problems; `sample_programs`: small programs to run in a lab or explore
- `probing`, `probes`, `relay`: experiments with the official clients
"""
