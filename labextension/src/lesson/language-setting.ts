// The learner's programming language, which natslab's server extension keeps (natslab/course/lessons/languages.py).

import { URLExt } from '@jupyterlab/coreutils';
import { ServerConnection } from '@jupyterlab/services';
import { Signal } from '@lumino/signaling';

/** The text and the program for the section that begins with the cell of id `cell`. Both are empty for Python. */
export interface Translation {
  cell: string;
  heading: string;
  text: string;
  source: string;
}

export interface LanguageChoice {
  language: string;
  names: Record<string, string>;
  translations: Translation[];
}

/** Reads and writes the setting. Requests take turns, so that an earlier reply never undoes a later choice. */
export class LanguageSetting {
  readonly received = new Signal<this, LanguageChoice>(this);
  private latest: Promise<unknown> = Promise.resolve();

  constructor(private settings: ServerConnection.ISettings) {}

  /** Read the setting. Without the server extension, lessons stay as they are. */
  refresh(): void {
    this.request('GET').catch(() => undefined);
  }

  /** Save a language; reject with the server's message on failure. */
  choose(language: string): Promise<void> {
    return this.request('PUT', `?name=${encodeURIComponent(language)}`);
  }

  private request(method: string, query = ''): Promise<void> {
    const url = URLExt.join(this.settings.baseUrl, 'natslab/language') + query;
    const request = this.latest.then(async () => {
      const response = await ServerConnection.makeRequest(url, { method }, this.settings);
      if (!response.ok) {
        throw await ServerConnection.ResponseError.create(response);
      }
      this.received.emit((await response.json()) as LanguageChoice);
    });
    this.latest = request.catch(() => undefined);
    return request;
  }
}
