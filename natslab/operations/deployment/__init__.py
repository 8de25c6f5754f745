"""A user's deployment files: importing them as a lab, and exporting a lab as such files."""
