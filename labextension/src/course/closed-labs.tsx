// The part of the course page that lists the lessons that were closed while their kernel, and so their lab, keeps running.

import * as React from 'react';
import { useEffect, useReducer } from 'react';
import type { INotebookTracker } from '@jupyterlab/notebook';
import type { ServiceManager } from '@jupyterlab/services';
import type { TranslationBundle } from '@jupyterlab/translation';
import { runInBackground } from '../background';
import type { Lessons } from '../panel/lessons';
import { stopRepeatedClick } from '../stage/dom';

export interface ClosedLabsProps {
  trans: TranslationBundle;
  lessons: Lessons;
  services: ServiceManager.IManager;
  notebooks: INotebookTracker;
}

/** Render the closed lessons that still have a kernel, with buttons that shut it down; nothing if there are none. */
export function ClosedLabs({ trans, lessons, services: { sessions, kernels }, notebooks }: ClosedLabsProps) {
  const [, redraw] = useReducer((count: number) => count + 1, 0);
  useEffect(() => {
    const onChange = (): void => redraw();
    const signals = [sessions.runningChanged, kernels.runningChanged];
    signals.forEach(signal => signal.connect(onChange));
    return () => signals.forEach(signal => signal.disconnect(onChange));
  }, [sessions, kernels]);

  // A kernel with a connection may be open in another browser tab, as every lesson is in Notebook 7.
  const unused = [...kernels.running()].filter(({ connections }) => !connections).map(({ id }) => id);
  const closed = [...sessions.running()].flatMap(({ id, path, kernel }) => {
    const lesson = lessons.list.find(candidate => candidate.path === path);
    const isClosed = kernel && unused.includes(kernel.id) && !notebooks.find(({ context }) => context.path === path);
    return lesson && isClosed ? [{ id, name: `${lesson.number} ${lesson.title}` }] : [];
  });
  const stop = (id: string): void => runInBackground(sessions.shutdown(id), trans.__('Stop the lab'));
  return closed.length === 0 ? null : (
    <section className="nlc-labs" onClickCapture={stopRepeatedClick}>
      <strong>{trans._n('%1 closed lesson is still running', '%1 closed lessons are still running', closed.length)}</strong>
      <small>{trans.__('Stopping a lesson ends its kernel and its lab. Your saved work stays, and you can resume it later.')}</small>
      <p className="nlc-work">
        {closed.map(({ id, name }) => (
          <button key={id} type="button" onClick={() => stop(id)}>
            {trans.__('Stop “%1”', name)}
          </button>
        ))}
        {closed.length > 1 && (
          <button type="button" onClick={() => closed.forEach(({ id }) => stop(id))}>
            {trans.__('Stop all')}
          </button>
        )}
      </p>
    </section>
  );
}
