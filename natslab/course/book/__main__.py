"""`make book`: write the book into the folder that is given as the argument."""

from __future__ import annotations

import sys
from pathlib import Path

from natslab.course.book.files import write_book
from natslab.course.lessons.lessons import shipped

if __name__ == "__main__":
    for path in write_book(shipped(), Path(sys.argv[1])):
        print(f"Wrote {path}.")
