"""Try the what-if questions of shipped lessons: `python -m tests.kit.questions 04 [TEXT]`."""

import sys

from natslab.course.authoring.questions import try_questions
from natslab.course.lessons import lessons, notebook_file

if __name__ == "__main__":
    failed = False
    for path in sorted(lessons.shipped().glob(f"{sys.argv[1]}*.ipynb")):
        for title, outcome, fault in try_questions(notebook_file.read(path), path.name, 120, *sys.argv[2:]):
            print(
                f"{path.name[:2]} {title}\n    {outcome}" + f"\n    FAILED: {fault}" * bool(fault), flush=True
            )
            failed |= bool(fault)
    sys.exit(failed)
