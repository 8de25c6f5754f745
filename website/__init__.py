"""`make site`: builds the manual, the API reference and the recorded lessons as static pages.

`recordings` runs the lessons and caches the results. `sources` writes a Sphinx project from the README, the
docs, `lesson_page` and `api`. Sphinx builds it with `conf.py`, and `links` checks the finished pages.
This package is not part of the wheel.
"""
