"""Check every page of a built site on a laptop and on a phone: python -m tests.browser.site_layout build/site

No page may scroll sideways or have a script error, and no word may be clipped or broken in the middle.
Further arguments are patterns that select pages, such as 'docs/*'.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator
from itertools import product
from pathlib import Path

from playwright.sync_api import Page, sync_playwright

from natslab.commands.doctor import find_chromium
from tests.browser.jupyter import FLAGS

LAPTOP, PHONE = {"width": 1366, "height": 768}, {"width": 390, "height": 844}

_UNFOLD = """() => {
  document.querySelectorAll('.lesson-what-if [data-change]').forEach(button => button.click());
  document.querySelectorAll('article details').forEach(details => details.open = true);
}"""
_IS_DRAWN = "!document.querySelector(':is(.natslab-place, .front-picture):not(:has(.nl svg))')"
_SETTLE = "new Promise(resolve => requestAnimationFrame(() => requestAnimationFrame(resolve)))"
# A word is a run of letters and digits. It counts as clipped even if its box scrolls, except in a diagram.
_MEASURE = r"""() => {
  const problems = new Set(), range = document.createRange(), limits = new Map();
  const describe = element => {
    const named = element.closest('[class]:not(span), td');
    return [named?.localName, ...(named?.classList ?? [])].join('.');
  };
  // Return the left and right edges between which an element's content is visible; null if it is hidden.
  const limitOf = element => {
    if (element === document.body) return [-Infinity, Infinity];
    if (element.matches('.highlight-diagram')) return null;
    if (!limits.has(element)) {
      const outer = limitOf(element.parentElement), { overflowX, clipPath, clip } = getComputedStyle(element);
      const { left, right } = element.getBoundingClientRect();
      const isHidden = !outer || clipPath === 'inset(50%)' || clip !== 'auto';
      const own = () => [Math.max(outer[0], left), Math.min(outer[1], right)];
      limits.set(element, isHidden ? null : overflowX === 'visible' ? outer : own());
    }
    return limits.get(element);
  };
  const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  for (let text; (text = texts.nextNode()); ) {
    const element = text.parentElement, limit = limitOf(element);
    if (!limit || !element.checkVisibility({ visibilityProperty: true, opacityProperty: true })) continue;
    const isClipped = ({ left, right }) => left < limit[0] - 1 || right > limit[1] + 1;
    range.selectNode(text);
    if (range.getClientRects().length < 2 && !isClipped(range.getBoundingClientRect())) continue;
    for (const { 0: word, index } of text.data.matchAll(/[\p{L}\p{N}]+/gu)) {
      range.setStart(text, index);
      range.setEnd(text, index + word.length);
      const parts = [...range.getClientRects()].filter(part => part.width > 0);
      const isBroken = word.length <= 24 && parts.some(part => part.top !== parts[0].top); // else a key
      if (isBroken || parts.some(isClipped)) {
        problems.add(`"${word}" is ${isBroken ? 'broken' : 'clipped'} in ${describe(element)}`);
        break;
      }
    }
  }
  for (const { scrollWidth, clientWidth } of document.querySelectorAll('.nl-scroll')) {
    if (scrollWidth > clientWidth + 1) problems.add('a picture is cut off');
  }
  const { scrollWidth, clientWidth } = document.documentElement;
  return [...(scrollWidth > clientWidth ? ['the page scrolls sideways'] : []), ...problems];
}"""


def find_problems(page: Page, url: str) -> Iterator[str]:
    """Load `url`, unfold everything, and yield a line for each problem at either width or level of detail."""
    errors: list[Exception] = []

    def collect(error: Exception) -> None:
        errors.append(error)

    page.on("pageerror", collect)
    page.goto(url)
    levels = (True, False) if page.locator(".natslab-place").count() else (False,)
    for detail, size in product(levels, (LAPTOP, PHONE)):
        page.evaluate("detail => localStorage.setItem('natslab:more-detail', detail)", detail)
        page.set_viewport_size(size)
        errors.clear()
        page.reload()
        page.evaluate(_UNFOLD)
        page.wait_for_function(_IS_DRAWN, timeout=60_000)
        page.evaluate(_SETTLE)
        problems = [*page.evaluate(_MEASURE), *(f"script error: {error}" for error in errors)]
        where = f"at {size['width']} px{' with more detail' if detail else ''}"
        yield from (f"{where}, {problem}" for problem in problems)
    page.remove_listener("pageerror", collect)


def main() -> int:
    """Print the problems of the site that the arguments name, and return the exit code."""
    site, *patterns = sys.argv[1:] or ["build/site"]
    paths = sorted({path for pattern in patterns or ["**/*.html"] for path in Path(site).glob(pattern)})
    if not paths:
        sys.exit(f"There are no such pages in {site}. To build them, run: make site")
    count = 0
    with sync_playwright() as playwright:
        page = playwright.chromium.launch(executable_path=find_chromium(), args=FLAGS).new_page()
        for path in paths:
            for problem in find_problems(page, path.resolve().as_uri()):
                count += 1
                print(f"{path.relative_to(site)}: {problem}", flush=True)
    print(f"{len(paths)} pages, {count} problems")
    return int(count > 0)


if __name__ == "__main__":
    sys.exit(main())
