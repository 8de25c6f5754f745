// Which of the learner's copies have a newer edition. natslab's server extension compares them (natslab/course/lessons/outdated.py).

import { useEffect, useRef, useState } from 'react';
import { URLExt } from '@jupyterlab/coreutils';
import { ServerConnection } from '@jupyterlab/services';
import type { Lesson } from '../panel/lessons';
import type { ClosedLabsProps } from './closed-labs';

const MAX_NAMES = 30; // so that the URL passes any proxy

/** Return the file names of the outdated copies that `query` asks about; none if the request fails. */
async function requestOutdated(settings: ServerConnection.ISettings, query: string): Promise<string[]> {
  const url = URLExt.join(settings.baseUrl, 'natslab/editions') + `?${query}`;
  try {
    const response = await ServerConnection.makeRequest(url, {}, settings);
    return response.ok ? ((await response.json()) as { outdated: string[] }).outdated : [];
  } catch {
    return [];
  }
}

/** Return the paths of the outdated copies among `shown`. They are requested whenever the lessons have been listed again, one request at a time. */
export function useOutdated(
  { lessons: { folder, list }, services }: Pick<ClosedLabsProps, 'lessons' | 'services'>,
  shown: Lesson[]
): string[] {
  const [reply, setReply] = useState<{ list: Lesson[]; query: string; paths: string[] } | null>(null);
  const isBusy = useRef(false);
  const named = shown.length <= MAX_NAMES ? shown : []; // no name stands for all
  const query = String(new URLSearchParams([['folder', folder ?? ''], ...named.map(({ file }) => ['name', file])]));
  useEffect(() => {
    if (folder !== null && !isBusy.current && (reply?.list !== list || reply.query !== query)) {
      isBusy.current = true;
      void requestOutdated(services.serverSettings, query).then(names => {
        isBusy.current = false;
        setReply({ list, query, paths: names.map(name => folder + name) });
      });
    }
  }, [folder, list, query, reply]);
  return reply?.paths ?? [];
}
