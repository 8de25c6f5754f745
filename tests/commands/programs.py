"""External programs for flags such as `--translate`."""

import shlex
import sys

#: A program, as one word of a line, that writes its input in capitals.
UPPER = shlex.quote(shlex.join([sys.executable, "-c", "print(input().upper())"]))
