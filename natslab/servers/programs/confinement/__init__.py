"""Keep a program under test away from the user's own NATS. Snippets, explorations and challenges use this.

`programs.hooks` installs these files in a folder, and they run inside the program's processes. The three
`redirect` files send the NATS connections of Python and Node.js to the lab, and `greetings` recognises those
that must be refused instead. `children` extends that to every program that is started. A program that cannot
be confined starts only if `other_nats` finds no sign of another NATS.
"""
