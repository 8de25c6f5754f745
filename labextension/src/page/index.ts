// The script of an exported page and of a lesson on the web site: creates a stage in every placeholder.

import { setUpPredictions } from './predictions';
import { createStages, loadScenes } from './scenes';
import { setUpWhatIf } from './what-if';

/** Keep the target of a link in sight while views grow above it, until the reader takes over. */
function followTarget(): void {
  const follower = new ResizeObserver(() => document.querySelector(':target')?.scrollIntoView({ behavior: 'instant' }));
  const [navigation] = performance.getEntriesByType('navigation') as (PerformanceNavigationTiming | undefined)[];
  if (navigation?.type === 'navigate') {
    follower.observe(document.querySelector('article, main') ?? document.body);
  }
  for (const event of ['wheel', 'pointerdown', 'keydown']) {
    addEventListener(event, () => follower.disconnect(), { capture: true, passive: true, once: true });
  }
}

document.documentElement.classList.add('natslab-scripted');
setUpPredictions();
setUpWhatIf();

// A changed run has scenes of its own, which are loaded when it is opened.
const places = [...document.querySelectorAll<HTMLElement>('.natslab-place:not([data-scenes] *)')];
const source = document.querySelector<HTMLElement>('[data-page-scenes]')?.dataset.pageScenes;
if (source) {
  followTarget();
  loadScenes(source, places);
} else {
  createStages(places, id => JSON.parse(document.getElementById(id)?.textContent ?? 'null'));
}
