"""Run pasted NATS code unchanged, as one of a lab's programs.

`source` recognises the language, `launching` builds a command whose connections go to the lab, `run` follows
the process, and `report` writes a reproduction. `natslab.servers.programs.confinement` redirects the
connections, and `python_runner` runs inside a Python snippet's process. `masking` finds secrets in the code,
with `literals` and `owners`.
"""
