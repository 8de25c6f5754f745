"""The kernel side of the JupyterLab workbench: the panel's data, and replies to the editor."""
