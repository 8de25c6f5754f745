// Copies the lessons from the kernel's natslab package, for a JupyterLab that was started without them, as on
// JupyterHub.

import { Notification } from '@jupyterlab/apputils';
import type { ServiceManager } from '@jupyterlab/services';
import { UUID } from '@lumino/coreutils';
import { waitForReply } from './replies';
import { findPythonKernel } from './templates';
import type { IWorkbench } from './tokens';

/** The folder for the copies, relative to JupyterLab's root; `natslab lab` uses the same name. */
export const LESSONS_FOLDER = 'natslab-lessons';
// Files that the user has changed there are kept.
const COPY_CODE = `from pathlib import Path
from natslab.course.lessons.lessons import lay_out, shipped
lay_out(shipped(), Path("${LESSONS_FOLDER}"))`;

/** Copy the lessons into LESSONS_FOLDER with a temporary kernel; reject with the kernel's error text on failure. */
async function copyLessons({ kernelspecs, sessions }: Pick<ServiceManager.IManager, 'kernelspecs' | 'sessions'>): Promise<void> {
  await kernelspecs.ready;
  const { name } = findPythonKernel(kernelspecs.specs);
  const session = await sessions.startNew({ path: UUID.uuid4(), name: LESSONS_FOLDER, type: 'console', kernel: { name } });
  try {
    const { kernel } = session;
    const reply = kernel && (await waitForReply(kernel, kernel.requestExecute({ code: COPY_CODE, store_history: false })));
    if (reply?.content.status !== 'ok') {
      const { content } = reply ?? {};
      throw new Error(content && 'evalue' in content ? content.evalue : '');
    }
  } finally {
    await session.shutdown();
  }
}

/** List the lessons, after copying them if there are none. A notification shows the progress, or the failure. */
export async function ensureLessons(services: ServiceManager.IManager, { trans, lessons }: Pick<IWorkbench, 'trans' | 'lessons'>): Promise<void> {
  await lessons.refresh();
  if (lessons.folder === null) {
    const copying = copyLessons(services)
      .then(() => lessons.reread())
      .then(() => LESSONS_FOLDER);
    Notification.promise(copying, {
      pending: { message: trans.__('Copying the lessons to the folder %1\u2026', LESSONS_FOLDER) },
      success: { message: () => trans.__('The lessons are in the folder %1.', LESSONS_FOLDER), options: { autoClose: 5000 } },
      error: { message: reason => trans.__('The lessons could not be copied. %1', reason instanceof Error ? reason.message : '') }
    });
    await copying.catch(() => undefined);
  }
}
