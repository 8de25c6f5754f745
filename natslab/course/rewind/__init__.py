"""Makes a lesson's experiments repeatable: rewinds the lab before a cell, and reports on edited runs.

It acts only on requests that name their cell, as those of JupyterLab do. Test runners name none, so their
cells run exactly as written. `%load_ext` imports only `hook` and `shell`; the rest waits for such a cell.
"""
