"""A live class: the teacher's hub, and a leafnode for each kernel of a learner.

These servers stand beside the labs and have no link to them, so a class outlasts `down` and `up`, and no
message of a lesson can cross. The class is soft state: everybody repeats what holds, once a second, so
whoever was away or has restarted needs no recovery.
"""
