// Textures for the message states, used in print, with forced colours and by the patterns switch. The stylesheet
// applies them.

import { s } from './dom';

const TEXTURES: [state: string, d: string, width: number][] = [
  ['flight', 'M0 3H6', 1.2],
  ['retry', 'M-1 7L7 -1M-1 1L1 -1M5 7L7 5', 1.2],
  ['dead', 'M0 0L6 6M6 0L0 6', 1]
];

/**
 * Return the `<defs>` with one stage's textures, and point the `--texture-*` variables of `root` at them. The ids start
 * with `stageId`: if stages shared ids, hiding one stage would hide the textures of all.
 */
export function createTextures(root: HTMLElement, stageId: string): SVGDefsElement {
  for (const [state] of TEXTURES) {
    root.style.setProperty(`--texture-${state}`, `url(#${stageId}-${state})`);
  }
  return s(
    'defs',
    {},
    ...TEXTURES.map(([state, d, width]) =>
      s(
        'pattern',
        { id: `${stageId}-${state}`, width: 6, height: 6, patternUnits: 'userSpaceOnUse' },
        s('rect', { width: 6, height: 6, class: `fill ${state}` }),
        s('path', { d, class: 'edge ground', 'stroke-width': width })
      )
    )
  );
}
