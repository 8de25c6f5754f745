"""A live class: the teacher's hub, and a leafnode for each kernel of a learner.

These servers have no link to the labs, so a class outlasts `down` and `up`, and no message of a lesson can
reach it. The class is soft state: every member repeats its state once a second, so one that was disconnected
or has restarted needs no recovery.
"""
