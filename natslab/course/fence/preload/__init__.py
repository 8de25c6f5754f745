"""The files that the Python and Node.js processes of a confined cell load first."""
