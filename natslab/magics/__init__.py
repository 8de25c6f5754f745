"""The IPython magics, through which a notebook runs commands; editor support; the workbench panel."""
