"""Compare an edited run of an experiment with the original. `your_run.py` shows the result."""
