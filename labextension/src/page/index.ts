// The script of an exported page: a stage at every place that asks for one, fed by what the page carries.

import { Desk, ReelModel, type Reel } from '../stage/reel';
import { Stage } from '../stage/stage';
import type { Track } from '../stage/wire';

function carried<T>(id: string): T {
  return JSON.parse(document.getElementById(id)?.textContent ?? 'null') as T;
}

const { signal } = new AbortController(); // a page has no end of its own
const desks = new Map<string, Desk>();
const reels = new Map<string, Reel>();

for (const place of document.querySelectorAll<HTMLElement>('.natslab-place')) {
  const { reel = '', tape = '', to } = place.dataset;
  // Pictures of one moment move together; those of another moment of the page stay where they are.
  const moment = to === undefined ? tape : `${tape}-${to}`;
  const desk = desks.get(moment) ?? new Desk(carried<Track>(moment), signal);
  desks.set(moment, desk);
  const scenes = reels.get(reel) ?? carried<Reel>(reel);
  reels.set(reel, scenes);
  new Stage(new ReelModel(scenes, desk, signal), place, signal);
}
