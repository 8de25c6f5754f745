"""What tests of several rooms share. The fixtures `lab` and `go` are in `tests/conftest.py`.

- `labs`: a lab that many tests share, each finds it as the one before did
- `streams`: lines that run on it, on a stream of the test's own, or in the background
- `clusters`: several servers: who leads, whether the views say what the leaders say
- `agreeing`: whether the acks view says of a consumer what the server says
- `watching`: a fleet with a tape and sources, and no lab around them
- `replicas`: three servers with a stream of three replicas, and the recorded tape of their faults
- `ports`: a port that refuses connections; `interest`: waiting for a subscription to reach another server
- `wording`, `refusals`: assertions that survive rewording, and the stable text for a snapshot
- `nsc`: an nsc store in a temporary folder; `shell`: an IPython shell; `seeded`: repeatable Hypothesis runs
- `lives`: made-up tapes, from a seed
"""
