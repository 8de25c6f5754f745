// Writes a new notebook and opens it.

import type { JupyterFrontEnd } from '@jupyterlab/application';
import { PathExt } from '@jupyterlab/coreutils';
import type { INotebookContent } from '@jupyterlab/nbformat';
import { NotebookPanel } from '@jupyterlab/notebook';
import { SessionAPI, type Contents } from '@jupyterlab/services';
import { runInBackground } from './background';
import type { Lessons } from './panel/lessons';
import { findPythonKernel } from './templates';

/** Rename a notebook to the first free one of STEM, STEM (2) and so on, and return its path. Jupyter refuses a name in use. */
async function renameToFree(contents: Contents.IManager, path: string, stem: string): Promise<string> {
  const folder = PathExt.dirname(path);
  const files = (await contents.get(folder, { content: true })).content as Contents.IModel[];
  const taken = new Set(files.map(({ name }) => name.toLowerCase()));
  let name = `${stem}.ipynb`;
  for (let number = 2; taken.has(name); number++) {
    name = `${stem} (${number}).ipynb`;
  }
  return (await contents.rename(path, PathExt.join(folder, name))).path;
}

/**
 * Save `notebook` for the Python kernel in the folder `cwd`, or else beside the lessons, and return its opened widget.
 * It is named after `stem` or untitled, and replaces no file.
 */
export async function createNotebook(
  { commands, serviceManager: { contents, kernelspecs, serverSettings } }: JupyterFrontEnd,
  lessons: Lessons,
  notebook: INotebookContent,
  { cwd, stem }: { cwd?: unknown; stem?: string }
): Promise<unknown> {
  const folder = typeof cwd === 'string' ? cwd : ((await lessons.locate()) ?? '');
  await kernelspecs.ready;
  const untitled = (await contents.newUntitled({ path: folder, type: 'notebook' })).path;
  const path = stem ? await renameToFree(contents, untitled, stem).catch(() => untitled) : untitled;
  const { name, display } = findPythonKernel(kernelspecs.specs);
  const metadata = {
    language_info: { name: 'python' },
    ...notebook.metadata,
    kernelspec: { name, display_name: display }
  };
  const content = { ...notebook, metadata };
  await contents.save(path, { content, format: 'json', type: 'notebook' });
  // JupyterLab silently skips cells that are run while it starts a session. If this fails, it tries again and shows why.
  const session = { path, name: PathExt.basename(path), type: 'notebook', kernel: { name } };
  const started = await SessionAPI.startSession(session, serverSettings).catch(() => undefined);
  const panel: unknown = await commands.execute('docmanager:open', { path });
  if (started && panel instanceof NotebookPanel) {
    runInBackground(panel.sessionContext.initialize()); // or it would connect only after showing the cells
  }
  return panel;
}
