// "Download my work", "Restore my work" and "Get the newer edition". natslab/course/server_extension.py reads and writes the files.

import type { JupyterFrontEnd, JupyterFrontEndPlugin } from '@jupyterlab/application';
import { Dialog, ICommandPalette, Notification, showDialog } from '@jupyterlab/apputils';
import { URLExt } from '@jupyterlab/coreutils';
import { ServerConnection } from '@jupyterlab/services';
import { Widget } from '@lumino/widgets';
import { runInBackground } from '../background';
import { LESSONS_FOLDER } from '../copy-lessons';
import { CATEGORY, COMMANDS } from '../ids';
import { h } from '../stage/dom';
import { IWorkbench } from '../tokens';
import { OpenDocuments } from './documents';

const MAX_ZIP_SIZE = 110 * 2 ** 20; // as in natslab/course/lessons/work_archive.py; checked here to spare the upload
const NOTES_HEADER = 'X-Natslab-Notes';
const LEARNER_HEADER = 'X-Natslab-Learner';
const URL_LIFETIME_MS = 600_000; // of a download's blob, which the browser reads after its "Save as" dialog

/** The server's reply to a restore. `written` has paths relative to the lessons' folder. */
interface Restoration {
  summary: string;
  notes: string[];
  written: string[];
}

/** Show paragraphs of plain text in a dialog. A notification would cut them off. */
function showParagraphs(title: string, paragraphs: string[]): void {
  const node = h('div', { class: 'natslab-work-notes' }, ...paragraphs.map(text => h('p', {}, text)));
  runInBackground(showDialog({ title, body: new Widget({ node }), buttons: [Dialog.okButton()] }));
}

/** Let the browser save `blob` under a name with the learner and the local date and time, and return that name. */
function saveAsFile(blob: Blob, learner: string): string {
  const now = new Date();
  const local = new Date(now.getTime() - now.getTimezoneOffset() * 60_000).toISOString();
  const link = document.createElement('a');
  link.download = `${['natslab-work', learner, local.slice(0, 16).replace('T', '-').replace(':', '')].filter(Boolean).join('-')}.zip`;
  link.href = URL.createObjectURL(blob);
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), URL_LIFETIME_MS);
  return link.download;
}

export const workPlugin: JupyterFrontEndPlugin<void> = {
  id: 'natslab:work',
  description: "Downloads a learner's notebooks, files and progress as one zip file, and restores them.",
  autoStart: true,
  requires: [IWorkbench],
  optional: [ICommandPalette],
  activate: (app: JupyterFrontEnd, { trans, lessons }: IWorkbench, palette: ICommandPalette | null) => {
    const { commands, serviceManager } = app;
    const documents = new OpenDocuments(
      app,
      path => lessons.list.find(lesson => lesson.path === path)?.usedAt ?? 0,
      async () => {
        await lessons.reread();
        if (commands.hasCommand('filebrowser:refresh')) {
          runInBackground(commands.execute('filebrowser:refresh'));
        }
      }
    );

    /** Send a request to an endpoint of the server extension; reject with a text for the learner if it fails. */
    const request = async (endpoint: 'work' | 'editions', query: Record<string, string>, init: RequestInit = {}): Promise<Response> => {
      const settings = serviceManager.serverSettings;
      const url = URLExt.join(settings.baseUrl, 'natslab', endpoint) + URLExt.objectToQueryString(query);
      const response = await ServerConnection.makeRequest(url, init, settings).catch(() => {
        throw new Error(trans.__('The Jupyter server cannot be reached. Check your connection, and try again.'));
      });
      if (response.status === 404) {
        const help = endpoint === 'work' ? 'natslab work --help' : 'natslab lessons --help';
        throw new Error(trans.__("Jupyter has not loaded natslab's server extension. Restart Jupyter or, in a terminal, run: %1", help));
      }
      if (response.status === 413) {
        throw new Error(trans.__('The file is larger than this site accepts. Upload it in the file browser and, in a terminal, run: %1', 'natslab work restore FILE'));
      }
      if (!response.ok) {
        throw await ServerConnection.ResponseError.create(response);
      }
      return response;
    };

    /** Save the open documents, and download the lessons' folder. */
    const download = async (): Promise<void> => {
      await lessons.refresh();
      const { folder } = lessons;
      if (folder === null) {
        throw new Error(trans.__('There are no lessons here yet. To get them, choose NATS > NATS course.'));
      }
      const { complete, outside } = await documents.save(folder);
      const response = await request('work', { folder });
      const name = saveAsFile(await response.blob(), decodeURIComponent(response.headers.get(LEARNER_HEADER) ?? ''));
      const nested = outside.filter(path => path.includes('/')); // the server reports those in the root
      const notes = [
        decodeURIComponent(response.headers.get(NOTES_HEADER) ?? ''),
        nested.length ? trans.__('Not included, because they are outside %1: %2.', folder, nested.join(', ')) : '',
        complete ? '' : trans.__('Some open documents could not be saved, so their latest changes are missing. Save them, and download again.')
      ].filter(Boolean);
      if (notes.length) {
        showParagraphs(trans.__('Downloaded %1', name), notes);
      } else {
        Notification.success(trans.__('Downloaded %1', name), { autoClose: 5000 });
      }
    };

    /** Save the open documents, merge a zip file into the lessons' folder, and reload what has changed. */
    const restore = async (file: File): Promise<void> => {
      if (file.size > MAX_ZIP_SIZE) {
        throw new Error(trans.__('%1 exceeds the limit of 100 MB. Choose the zip file from "Download my work".', file.name));
      }
      await lessons.refresh();
      const isNew = lessons.folder === null;
      const folder = lessons.folder ?? `${LESSONS_FOLDER}/`;
      if (!(await documents.save(folder)).complete) {
        throw new Error(trans.__('Some open documents could not be saved. Save or close them, also in other browser tabs, and try again.'));
      }
      // The dialog prevents edits, which the reload would discard.
      const busy = new Dialog({ title: trans.__('Restoring your work\u2026'), body: file.name, buttons: [], hasClose: false });
      busy.launch().catch(() => undefined);
      let result: Restoration;
      try {
        const init = { method: 'POST', body: file, headers: { 'Content-Type': 'application/zip' } };
        result = (await (await request('work', { folder, name: file.name }, init)).json()) as Restoration;
        if (!(await documents.reload(result.written.map(name => folder + name))).complete) {
          result.notes.push(trans.__('Some open documents could not be reloaded. In each, choose File > Reload Notebook from Disk.'));
        }
      } finally {
        busy.reject();
      }
      if (isNew) {
        await commands.execute(COMMANDS.lessons);
      }
      if (result.notes.length) {
        showParagraphs(result.summary, result.notes);
      } else {
        Notification.success(result.summary, { autoClose: 5000 });
      }
    };

    /** After a confirmation, replace a copy with its newer edition. The server saves the copy under another name. */
    const getNewerEdition = async (file: string): Promise<void> => {
      const folder = lessons.folder ?? '';
      const { button } = await showDialog({
        title: trans.__('Get the newer edition of %1?', file),
        body: trans.__('Your copy is saved beside it under another name, and your results are kept. The new one starts from the top.'),
        buttons: [Dialog.cancelButton(), Dialog.okButton({ label: trans.__('Get it') })]
      });
      if (!button.accept) {
        return;
      }
      if (!(await documents.save(folder)).complete) {
        throw new Error(trans.__('Some open documents could not be saved. Save or close them, also in other browser tabs, and try again.'));
      }
      // The dialog prevents edits, which the reload would discard.
      const busy = new Dialog({ title: trans.__('Getting the newer edition\u2026'), body: file, buttons: [], hasClose: false });
      busy.launch().catch(() => undefined);
      const notes: string[] = [];
      try {
        const { backup } = (await (await request('editions', { folder, name: file }, { method: 'POST' })).json()) as { backup: string | null };
        if (backup) {
          notes.push(trans.__('Your copy was saved as %1.', backup));
        }
        if (!(await documents.reload([folder + file])).complete) {
          notes.push(trans.__('If the lesson is open, choose File > Reload Notebook from Disk.'));
        }
        if (await serviceManager.sessions.findByPath(folder + file)) {
          notes.push(trans.__('Its kernel has run the earlier edition. Restart it before you begin.'));
        }
      } finally {
        busy.reject();
      }
      showParagraphs(trans.__('You have the newer edition of %1', file), notes);
    };

    let isBusy = false;
    /** Run `action` unless another one is running, and show its error in a dialog with this title. */
    const runAlone = async (action: () => Promise<void>, failureTitle: string): Promise<void> => {
      if (isBusy) {
        return;
      }
      isBusy = true;
      try {
        await action();
      } catch (error) {
        showParagraphs(failureTitle, [error instanceof Error ? error.message : String(error)]);
      } finally {
        isBusy = false;
      }
    };

    const picker = Object.assign(document.createElement('input'), { type: 'file', accept: '.zip' });
    picker.addEventListener('change', () => {
      const file = picker.files?.[0];
      picker.value = ''; // so that the same file can be chosen again
      if (file) {
        runInBackground(runAlone(() => restore(file), trans.__('Your work was not restored')));
      }
    });

    commands.addCommand(COMMANDS.download, {
      label: trans.__('Download my work'),
      caption: trans.__('Save your notebooks, files and progress as one zip file'),
      describedBy: { args: null },
      execute: () => runAlone(download, trans.__('Your work was not downloaded'))
    });
    commands.addCommand(COMMANDS.restore, {
      label: trans.__('Restore my work\u2026'),
      caption: trans.__('Continue from a zip file that you downloaded earlier'),
      describedBy: { args: null },
      execute: () => picker.click()
    });
    commands.addCommand(COMMANDS.newerEdition, {
      label: trans.__('Get the newer edition\u2026'),
      describedBy: { args: { type: 'object', properties: { file: { type: 'string' } }, required: ['file'] } },
      execute: ({ file }) => runAlone(() => getNewerEdition(file as string), trans.__('Your copy was not replaced'))
    });
    for (const command of [COMMANDS.download, COMMANDS.restore]) {
      palette?.addItem({ command, category: CATEGORY });
    }
  }
};
