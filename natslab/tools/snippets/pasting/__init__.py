"""Turn pasted text into code, or refuse it. Lines are blanked, not removed, so that they keep their numbers.

`extraction` is the whole step. It takes blocks from `markdown`, a terminal's commands from `terminal`, and a
program from `programs`. `languages` recognises code and `prose` English, and `shell_syntax` finds where a
command ends. `effects` decides what a page may run, from the commands that `shell_commands` lists.
"""
