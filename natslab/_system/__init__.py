"""Everything that differs between Linux, macOS, Windows and a web page. No other package asks where it runs.

The supervisor imports `children`, `files`, `signals` and `temp_folders` without the rest of natslab, and
the first server may have to wait for it, so these import little.
"""
