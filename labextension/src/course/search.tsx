// The course page's search. natslab's server extension ranks the sections (natslab/course/lessons/search.py).

import * as React from 'react';
import { useEffect, useRef, useState } from 'react';
import { Notification } from '@jupyterlab/apputils';
import { URLExt } from '@jupyterlab/coreutils';
import type { NotebookPanel } from '@jupyterlab/notebook';
import { ServerConnection } from '@jupyterlab/services';
import type { TranslationBundle } from '@jupyterlab/translation';
import { revealAtTop } from '../lesson/scrolling';
import type { Lesson } from '../panel/lessons';
import type { ClosedLabsProps } from './closed-labs';

const MAX_QUESTION_LENGTH = 2000; // bytes, so that the URL passes any proxy

/** A lesson that matches a question, with its best section. */
export interface Hit {
  file: string;
  /** The heading, as plain text. */
  section: string;
  /** The id of the cell with the heading. */
  cell: string;
  /** The excerpt, in which every second piece is a matching word. */
  pieces: string[];
}

interface Reply {
  question: string;
  /** Null if the search failed. */
  hits: Hit[] | null;
  problems: string[];
}

export interface SearchProps extends Pick<ClosedLabsProps, 'trans' | 'lessons' | 'services'> {
  openSection(lesson: Lesson, hit: Hit): void;
}

/** Search the lessons of `folder`. A failure is reported in the reply. */
async function requestSearch({ trans, services: { serverSettings } }: SearchProps, folder: string, question: string): Promise<Reply> {
  const fail = (problem: string): Reply => ({ question, hits: null, problems: [problem] });
  const shortened = new TextDecoder().decode(new TextEncoder().encode(question).slice(0, MAX_QUESTION_LENGTH));
  const url = URLExt.join(serverSettings.baseUrl, 'natslab/search') + URLExt.objectToQueryString({ folder, question: shortened });
  try {
    const response = await ServerConnection.makeRequest(url, {}, serverSettings);
    if (response.status === 404) {
      return fail(trans.__("Jupyter has not loaded natslab's server extension. Restart Jupyter or, in a notebook, run: %1", '%natslab search'));
    }
    return response.ok ? { ...((await response.json()) as Reply), question } : fail((await ServerConnection.ResponseError.create(response)).message);
  } catch {
    return fail(trans.__('The Jupyter server cannot be reached. Check your connection, and try again.'));
  }
}

/**
 * Return the latest reply while the learner types. Only one request is under way at a time. An empty question makes
 * the server build its index from all lessons, and null requests nothing.
 */
export function useSearch(props: SearchProps, question: string | null): Reply | null {
  const { folder } = props.lessons;
  const [reply, setReply] = useState<(Reply & { folder: string }) | null>(null);
  const isBusy = useRef(false);
  useEffect(() => {
    if (folder !== null && question !== null && !isBusy.current && (reply?.question !== question || reply.folder !== folder)) {
      isBusy.current = true;
      void requestSearch(props, folder, question).then(received => {
        isBusy.current = false;
        setReply({ ...received, folder });
      });
    }
  }, [folder, question, reply]);
  return reply;
}

/** Render the hits, the best first, without those whose lesson is not in the folder. */
export function SearchResults({ trans, lessons, openSection, reply }: SearchProps & { reply: Reply | null }) {
  if (!reply?.question) {
    return <p role="status">{trans.__('Searching…')}</p>;
  }
  const results = (reply.hits ?? []).flatMap(hit => lessons.list.filter(({ file }) => file === hit.file).map(lesson => ({ hit, lesson })));
  return (
    <div className="nlc-results" data-question={reply.question}>
      {reply.hits && <h3 role="status">{results.length ? trans.__('Best matches') : trans.__('No lesson matches. Try other words, in English.')}</h3>}
      <ul>
        {results.map(({ hit, lesson }) => (
          <li key={hit.file} className="nlc-lesson nlc-hit" data-testid={hit.file}>
            <span className="nlc-number">{lesson.number}</span>
            <div>
              <button type="button" className="nlc-title" onClick={() => openSection(lesson, hit)}>
                {hit.section}
              </button>
              {hit.section !== lesson.title && <small>{lesson.title}</small>}
              <p>{hit.pieces.map((piece, i) => (i % 2 ? <mark key={i}>{piece}</mark> : piece))}</p>
            </div>
          </li>
        ))}
      </ul>
      {reply.problems.map(problem => (
        <p key={problem} role="alert">
          {problem}
        </p>
      ))}
    </div>
  );
}

/** Return only the letters and digits of a heading, which are the same in its Markdown and its HTML. */
const lettersOf = (heading: string): string => heading.replace(/\]\(\S*\)|[^\p{L}\p{N}]/gu, '');

/** Select the cell with a section's heading, and scroll to the heading. A copy that lacks the section stays as it is. */
export async function showSection(panel: NotebookPanel, { cell: id, section }: Pick<Hit, 'cell' | 'section'>, trans: TranslationBundle): Promise<void> {
  await Promise.all([panel.context.ready, panel.revealed]);
  const { content } = panel;
  const isWanted = (heading: string | null): boolean => lettersOf(heading ?? '') === lettersOf(section);
  const candidates = content.widgets.filter(({ model }) => model.type === 'markdown' && model.sharedModel.getSource().match(/^##? .*/gm)?.some(isWanted));
  const cell = candidates.find(({ model }) => model.id === id) ?? candidates[0] ?? content.widgets.find(({ model }) => model.id === id);
  if (cell) {
    content.deselectAll();
    content.activeCellIndex = content.widgets.indexOf(cell);
    revealAtTop(content, () => [...cell.node.querySelectorAll('h1, h2')].find(({ textContent }) => isWanted(textContent)) ?? cell.node);
  } else if ((content.model?.getMetadata('natslab') as { cuts?: string[] } | undefined)?.cuts?.some(isWanted)) {
    Notification.info(trans.__("The section “%1” is not part of this workshop's plan.", section), { autoClose: 10_000 });
  }
}
