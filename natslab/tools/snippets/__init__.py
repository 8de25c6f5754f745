"""Run pasted NATS code unchanged, as one of a lab's programs.

`source` recognises the language, `launching` builds a command whose connections go to the lab, `run` follows
the process, and `report` writes a reproduction. `redirection` installs what runs inside that process: the
three `redirect` files, and `children`. `masking` finds secrets in the code, with `literals` and `owners`.
"""
