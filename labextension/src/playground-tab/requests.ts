// Handles the links of a playground, in its tab or in a cell: to the course, a lesson or a new notebook.

import type { JupyterFrontEnd } from '@jupyterlab/application';
import type { INotebookContent } from '@jupyterlab/nbformat';
import { runInBackground } from '../background';
import { COMMANDS } from '../ids';
import { createNotebook } from '../new-notebook';
import type { HostRequest } from '../playground/wire';
import { h } from '../stage/dom';
import type { IWorkbench } from '../tokens';

const pending = new Set<string>(); // the labels of what is being opened

/** Show `label` until `open` has ended, which can take seconds on Binder. A second click meanwhile does nothing. */
function openWithNotice(label: string, open: () => Promise<unknown>): void {
  if (!pending.has(label)) {
    pending.add(label);
    // JupyterLab's notifications would first have to load their code from the same busy server.
    const notice = h('p', { class: 'natslab-opening', role: 'status' }, `${label}…`);
    document.body.append(notice);
    const finish = (): void => {
      pending.delete(label);
      notice.remove();
    };
    runInBackground(open().finally(finish), label);
  }
}

/** Handle the event `natslab:playground`, and cancel it, from which a playground knows that its links work. */
export function handleRequests(app: JupyterFrontEnd, { trans, lessons }: IWorkbench): void {
  const { commands } = app;
  document.addEventListener('natslab:playground', event => {
    const request = (event as CustomEvent<HostRequest>).detail;
    switch (request.action) {
      case 'probe':
        break;
      case 'course':
        openWithNotice(trans.__('Opening the course'), () => commands.execute(COMMANDS.lessons, { pageOnly: true }));
        break;
      case 'lesson':
        openWithNotice(trans.__('Opening the lesson'), () =>
          commands.execute(COMMANDS.section, { lesson: request.lesson })
        );
        break;
      case 'notebook':
        openWithNotice(trans.__('Creating a notebook'), () =>
          createNotebook(app, lessons, request.notebook as INotebookContent, { stem: request.stem ?? 'shop' })
        );
        break;
      default:
        return; // from a newer natslab
    }
    event.preventDefault();
  });
}
