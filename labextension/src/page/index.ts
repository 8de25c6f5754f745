// The script of an exported page: creates a stage in every placeholder, fed from the recordings embedded in the page.

import { Playback, RecordingModel, type Recording } from '../stage/recording';
import { Stage } from '../stage/stage';
import type { Track } from '../stage/wire';
import { SteppedModel, type RecordedSteps } from './stepped';

/** Return the parsed JSON in the element with this id; null if there is no such element. */
function readEmbeddedJson<T>(id: string): T {
  return JSON.parse(document.getElementById(id)?.textContent ?? 'null') as T;
}

const { signal } = new AbortController(); // never aborted: the stages live as long as the page
const playbacks = new Map<string, Playback>();
const recordings = new Map<string, Recording>();

for (const placeholder of document.querySelectorAll<HTMLElement>('.natslab-place')) {
  const { reel: recordingId = '', tape = '', to } = placeholder.dataset;
  // Views of the same tape and end point share their playback; the others are independent.
  const trackId = to === undefined ? tape : `${tape}-${to}`;
  const playback = playbacks.get(trackId) ?? new Playback(readEmbeddedJson<Track>(trackId), signal);
  playbacks.set(trackId, playback);
  const recording = recordings.get(recordingId) ?? readEmbeddedJson<Recording>(recordingId);
  recordings.set(recordingId, recording);
  const steps = readEmbeddedJson<RecordedSteps | null>(`${recordingId}-${to}`);
  const detail = !!placeholder.closest('[data-more-detail]');
  new Stage(steps ? new SteppedModel(steps, recording, playback, detail) : new RecordingModel(recording, playback, signal), placeholder, signal);
}
