"""Keeps a cell that natslab runs by itself away from every server that its lesson has not started.

The cell's text cannot show where a variable leads, so the check is made where a connection is opened or used.
It prevents accidents, and is no sandbox.
"""
