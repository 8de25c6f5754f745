"""External programs for flags such as `--translate`."""

import shlex
import sys

#: A program that prints its input in upper case, quoted as one command-line argument.
UPPER = shlex.quote(shlex.join([sys.executable, "-c", "print(input().upper())"]))
