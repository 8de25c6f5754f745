// Returns what makes the picture inside `root` hard to read, as Chromium has laid it out.
root => {
  const MIN_SIZE = 11.95, TOLERANCE = 1;
  const faults = [];
  const isShown = el => el.getClientRects().length && el.textContent.trim() && !el.closest('.nl-gone');
  const readOwnText = el => [...el.childNodes].filter(node => node.nodeName !== 'title').map(node => node.textContent).join('');
  const texts = [...root.querySelectorAll('text')].filter(isShown).map(el => {
    const runs = el.querySelector('tspan') ? [...el.querySelectorAll('tspan')] : [el];
    const sizes = runs.map(run => parseFloat(getComputedStyle(run).fontSize) * el.getScreenCTM().a);
    const { left, right, top, bottom } = el.getBoundingClientRect(), words = readOwnText(el);
    // The box of a line is higher than its letters, and includes a space at its end.
    const inset = (bottom - top) * 0.2, space = words.endsWith(' ') ? Math.max(...sizes) * 0.35 : 0;
    return { el, words, size: Math.min(...sizes), left, right: right - space, top: top + inset, bottom: bottom - inset };
  });
  const distance = (x, y, t) => Math.hypot(Math.max(t.left - x, 0, x - t.right), Math.max(t.top - y, 0, y - t.bottom));
  const dots = [...root.querySelectorAll('circle')].filter(el => !el.closest('.nl-rings, .nl-gone') && el.getClientRects().length).map(el => {
    const { left, top, width } = el.getBoundingClientRect(), isFilled = getComputedStyle(el).fill !== 'none';
    return { svg: el.ownerSVGElement, x: left + width / 2, y: top + width / 2, r: el.r.baseVal.value * el.getScreenCTM().a, isFilled };
  });
  const isInside = (t, dot) => Math.hypot((t.left + t.right) / 2 - dot.x, (t.top + t.bottom) / 2 - dot.y) < dot.r && t.right - t.left < 2 * dot.r + 2;
  texts.forEach((t, i) => {
    const frame = t.el.ownerSVGElement.getBoundingClientRect();
    if (t.size < MIN_SIZE) faults.push(`small: "${t.words}" has ${t.size.toFixed(1)} px`);
    if (/[^\s“({]…|…[^\s”),]/u.test(t.words)) faults.push(`cut: "${t.words}"`);
    if (t.left < frame.left - TOLERANCE || t.right > frame.right + TOLERANCE || t.bottom > frame.bottom + TOLERANCE) faults.push(`outside: "${t.words}"`);
    for (const u of texts.slice(i + 1)) {
      if (u.el.ownerSVGElement === t.el.ownerSVGElement && Math.min(t.right, u.right) - Math.max(t.left, u.left) > TOLERANCE && Math.min(t.bottom, u.bottom) - Math.max(t.top, u.top) > TOLERANCE) {
        faults.push(`overlap: "${t.words}" and "${u.words}"`);
      }
    }
    if (dots.some(dot => dot.isFilled && dot.svg === t.el.ownerSVGElement && !isInside(t, dot) && distance(dot.x, dot.y, t) < dot.r - TOLERANCE)) faults.push(`dot over text: "${t.words}"`);
  });
  return faults;
}
