// What the kernel stores under `natslab` in the metadata of a picture's output; see natslab/playback/view.py.

export interface PictureInfo {
  view: string;
  of: string[];
  title: string;
  headline: string;
  omitsHeadline?: boolean; // another output of the cell says the same
  tape: number; // the start time of its lab
  n: number; // the event that it shows
}

/** Return the description of an output's picture; null for any other output. */
export function pictureInfo({ metadata }: { metadata: Readonly<Record<string, unknown>> }): PictureInfo | null {
  const info = metadata.natslab as Partial<PictureInfo> | undefined;
  return typeof info?.headline === 'string' && Array.isArray(info.of) ? (info as PictureInfo) : null;
}
