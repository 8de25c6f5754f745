// Finds the recorded scenes of a page, and shows them in its placeholders.

import { Playback, RecordingModel, type Recording } from '../stage/recording';
import { Stage } from '../stage/stage';
import type { Track } from '../stage/wire';
import { SteppedModel, type RecordedSteps } from './stepped';

const { signal } = new AbortController(); // never aborted: the stages live as long as the page

/** Create a stage in each placeholder. `read` returns the reel, steps or timeline with an id, if there is one. */
export function createStages(places: HTMLElement[], read: (id: string) => unknown): void {
  const playbacks = new Map<string, Playback>();
  const recordings = new Map<string, Recording>();
  for (const place of places) {
    const { reel = '', tape = '', to } = place.dataset;
    // Views of the same tape and end point share their playback; the others are independent.
    const trackId = to === undefined ? tape : `${tape}-${to}`;
    const playback = playbacks.get(trackId) ?? new Playback(read(trackId) as Track, signal);
    playbacks.set(trackId, playback);
    const recording = recordings.get(reel) ?? (read(reel) as Recording);
    recordings.set(reel, recording);
    const steps = read(`${reel}-${to}`) as RecordedSteps | null | undefined;
    const detail = !!place.closest('[data-more-detail]');
    const model = steps
      ? new SteppedModel(steps, recording, playback, detail)
      : new RecordingModel(recording, playback, signal);
    new Stage(model, place, signal);
  }
}

/**
 * Return the text of the element with the id `source`, or else what the script at that URL stores in its own element.
 * It is a script because a page that was opened from disk may not fetch other files.
 */
async function readPacked(source: string): Promise<string> {
  const embedded = document.getElementById(source);
  if (embedded) {
    return embedded.textContent;
  }
  const script = Object.assign(document.createElement('script'), { src: source });
  await new Promise((onload, onerror) => document.body.append(Object.assign(script, { onload, onerror })));
  script.remove();
  return script.dataset.packed ?? '';
}

/** Load scenes, as JSON that is gzipped and in base64, and show them in these placeholders; or say that it failed. */
export function loadScenes(source: string, places: HTMLElement[]): void {
  readPacked(source)
    .then(async packed => {
      const bytes = Uint8Array.from(atob(packed), character => character.charCodeAt(0));
      const json = new Blob([bytes]).stream().pipeThrough(new DecompressionStream('gzip'));
      const scenes = (await new Response(json).json()) as Record<string, unknown>;
      createStages(places, id => scenes[id]);
    })
    .catch((error: unknown) => {
      places.forEach(place => (place.textContent = 'This picture could not be loaded. Reload the page to try again.'));
      reportError(error);
    });
}
