// The track that the learner has chosen, and the link at the end of a lesson that follows it.

import type { JupyterFrontEnd } from '@jupyterlab/application';
import type { NotebookPanel } from '@jupyterlab/notebook';
import type { IStateDB } from '@jupyterlab/statedb';
import type { TranslationBundle } from '@jupyterlab/translation';
import { Signal } from '@lumino/signaling';
import { runInBackground } from '../background';
import { folderOf, isLesson } from '../panel/progress';
import { h } from '../stage/dom';
import { OUTLINE_FILE, parseOutline } from './outline';

const TRACK_KEY = 'natslab:track';
const NEXT_CELL = /^\*\*Next:\*\* \[.*\]\(\S+\)\s*$/;

/** The chosen track. It is kept in JupyterLab's workspace and, because Notebook 7 has none, in the browser. */
export class TrackChoice {
  /** The track's title; '' stands for all lessons. */
  title = '';
  readonly changed = new Signal<this, void>(this);

  constructor(private db: IStateDB | null) {
    runInBackground(this.load());
  }

  /** Choose a track, and store the choice. */
  async choose(title: string): Promise<void> {
    this.title = title;
    this.changed.emit();
    await this.db?.save(TRACK_KEY, title);
    localStorage.setItem(TRACK_KEY, title);
  }

  private async load(): Promise<void> {
    const stored = (await this.db?.fetch(TRACK_KEY)) ?? localStorage.getItem(TRACK_KEY);
    this.title ||= typeof stored === 'string' ? stored : '';
    this.changed.emit();
  }
}

/** While a lesson is in the chosen track, show the track's next lesson in place of its "Next" cell. The file is not changed. */
export async function followTrack(panel: NotebookPanel, choice: TrackChoice, { commands, serviceManager }: JupyterFrontEnd, trans: TranslationBundle): Promise<void> {
  const { content, context } = panel;
  await context.ready;
  const findNextCell = () => content.widgets.find(({ model }) => model.type === 'markdown' && NEXT_CELL.test(model.sharedModel.getSource()));
  if (!isLesson(context.path) || !findNextCell()) {
    return;
  }
  const folder = folderOf(context.path);
  const file = await serviceManager.contents.get(folder + OUTLINE_FILE, { type: 'file', format: 'text', content: true }).catch(() => null);
  const outline = parseOutline(String(file?.content));
  const line = h('p', { class: 'natslab-next' });

  const update = async (): Promise<void> => {
    const cell = findNextCell();
    await cell?.ready;
    const members = outline?.tracks.find(({ title }) => title === choice.title)?.lessons ?? [];
    const index = members.indexOf(context.path.slice(folder.length));
    cell?.toggleClass('natslab-in-track', index >= 0);
    if (index < 0) {
      line.remove();
      return;
    }
    const next = outline?.lessons.find(lesson => lesson.file === members[index + 1]);
    const link = h('button', { type: 'button' }, next ? `${next.file.slice(0, 2)} ${next.title}` : trans.__('Choose another track'));
    link.addEventListener('click', () => runInBackground(commands.execute('docmanager:open', { path: folder + (next?.file ?? OUTLINE_FILE) })));
    link.addEventListener('keydown', event => event.key === 'Enter' && event.stopPropagation()); // or the cell's editor opens
    const text = next ? trans.__('Next in “%1”:', choice.title) : trans.__('This is the last lesson of “%1”.', choice.title);
    line.replaceChildren(h('strong', {}, text), ' ', link);
    cell?.node.querySelector('.jp-Cell-header')?.append(line);
  };
  if (!panel.isDisposed) {
    choice.changed.connect(() => runInBackground(update()), panel);
    context.model.cells.changed.connect(() => runInBackground(update()), panel);
    await update();
  }
}
