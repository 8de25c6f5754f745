"""Write the book into a folder: `python -m natslab.course.book FOLDER`."""

from __future__ import annotations

import sys
from pathlib import Path

from natslab._util.files import write_atomic
from natslab.course.book.files import build_book

if __name__ == "__main__":
    for name, text in build_book().items():
        (path := Path(sys.argv[1], name)).parent.mkdir(parents=True, exist_ok=True)
        write_atomic(path, text)
