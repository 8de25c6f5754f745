"""A live class: on a local hub with a leafnode for each learner's kernel, or on the teacher's own servers.

These servers have no link to the labs, so a class outlasts `down` and `up`, and no message of a lesson can
reach it. Every member keeps repeating its state, so a lost message or server needs no recovery, and the
servers need no JetStream. The teacher's kernels save the roster, for the reports of kernels that have ended.
"""
