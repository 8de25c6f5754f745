// The lessons, and how far somebody has come in each: which of its cells ran as they should for them.

import { NotebookActions, type INotebookTracker, type NotebookPanel } from '@jupyterlab/notebook';
import type { INotebookContent } from '@jupyterlab/nbformat';
import type { Contents } from '@jupyterlab/services';
import { Signal, type ISignal } from '@lumino/signaling';
import { FOLDER } from '../bring';
import { askedOf, FILE, keyOf, standingsOf, type Asked, type Standing } from './known';
import { sectionsOf, type Timed } from './minutes';
import { folderOf, isLesson, progressOf, ranWell, titleOf, type Progress } from './progress';

const FOLDERS = ['notebooks/', `${FOLDER}/`]; // below where JupyterLab was started
const COURSE = 'natslab-course.json'; // `natslab lessons` leaves it in its folder
const FIRST = '00-meet-the-lab.ipynb';
const KEY = 'natslab'; // in a notebook's metadata

export interface Lesson {
  path: string;
  title: string;
  progress: Progress | null; // null: not read yet
  asked: Asked[];
}

interface Measured {
  modified: string;
  progress: Progress;
  asked: Asked[];
  sections: Timed[];
}

const ASKS = /^%%natslab (answer|check)\b/;

export class Lessons {
  folder: string | null = null;
  list: Lesson[] = [];
  /** Whether it is known what there is. */
  ready = false;
  private read = new Map<string, Measured>();
  private known = new Map<string, Standing>();
  private looking: Promise<void> | null = null;
  private measuring: Promise<void>;
  private _changed = new Signal<this, void>(this);

  /** What takes a while comes after `restored`: a page that is loaded has better things to do. */
  constructor(
    private contents: Contents.IManager,
    private tracker: INotebookTracker,
    restored: Promise<void>
  ) {
    this.measuring = restored;
    NotebookActions.executed.connect((_, { notebook, cell, success }) => {
      const panel = tracker.find(each => each.content === notebook);
      if (panel && cell.model.type === 'code' && ranWell(success, cell.model.getMetadata('tags')) && isLesson(panel.context.path)) {
        this.ran(panel, cell.model.id);
        if (ASKS.test(cell.model.sharedModel.getSource())) {
          void this.learn();
        }
      }
    });
    contents.fileChanged.connect((_, { newValue, oldValue }) => {
      if (this.ready && [newValue, oldValue].some(file => file?.path && isLesson(file.path))) {
        void this.look();
      }
    });
  }

  get changed(): ISignal<this, void> {
    return this._changed;
  }

  /** Find out what there is. How far somebody is comes later, one lesson at a time. */
  async look(): Promise<void> {
    this.looking ??= this.search().finally(() => (this.looking = null));
    return this.looking;
  }

  /** Where JupyterLab was started, a folder that was handed out just below it, or one of the usual ones. */
  private async find(): Promise<string | null> {
    const root = await this.contents.get('', { content: true }).catch(() => null);
    const files = (root?.content ?? []) as Contents.IModel[];
    if (files.some(({ name }) => name === FIRST || name === COURSE)) {
      return '';
    }
    const below = files.filter(({ type }) => type === 'directory').map(({ name }) => `${name}/`);
    const marks = [...below.sort().map(folder => folder + COURSE), ...FOLDERS.map(folder => folder + FIRST)];
    for (const mark of marks) {
      if (await this.contents.get(mark, { content: false }).catch(() => null)) {
        return folderOf(mark);
      }
    }
    return null;
  }

  private async search(): Promise<void> {
    this.folder = (await this.find()) ?? this.folder;
    if (this.folder !== null) {
      const listed = await this.contents.get(this.folder, { content: true }).catch(() => null);
      if (!listed) {
        return; // the server could not say: what was known stays
      }
      const files = (listed.content as Contents.IModel[]).filter(({ path }) => isLesson(path));
      files.sort((a, b) => a.name.localeCompare(b.name));
      this.list = files.map(({ path, name, last_modified }) => {
        const known = this.read.get(path);
        const progress = known?.modified === last_modified ? known.progress : null;
        return { path, title: titleOf(name), progress, asked: known?.asked ?? [] };
      });
      await this.learn();
      this.measuring = this.measuring.then(async () => {
        for (const file of files) {
          await this.measure(file);
        }
      });
    }
    this.ready = true;
    this._changed.emit();
  }

  /** The sections of a lesson with their minutes; none until it is read. */
  sections({ path }: Lesson): Timed[] {
    return this.read.get(path)?.sections ?? [];
  }

  /** How a bet or a task of a lesson stands. */
  standing(lesson: Lesson, { kind, id }: Asked): Standing {
    return this.known.get(keyOf(lesson.title.slice(0, 2), kind, id)) ?? 'new';
  }

  /** Read what the kernel has noted; nobody has to have answered anything yet. */
  private async learn(): Promise<void> {
    const file = await this.contents.get(`${this.folder ?? ''}${FILE}`, { type: 'file', format: 'text', content: true }).catch(() => null);
    this.known = standingsOf(String(file?.content ?? ''));
    this._changed.emit();
  }

  private async measure({ path, last_modified }: Contents.IModel): Promise<void> {
    const open = this.tracker.find(panel => panel.context.path === path);
    if (this.read.get(path)?.modified !== last_modified || open) {
      const notebook = open?.context.isReady
        ? (open.context.model.toJSON() as unknown)
        : ((await this.contents.get(path, { content: true }).catch(() => null))?.content as unknown);
      if (notebook) {
        const content = notebook as INotebookContent;
        const progress = progressOf(content, path);
        this.read.set(path, { modified: last_modified, progress, asked: askedOf(content), sections: sectionsOf(content) });
      }
    }
    const measured = this.read.get(path);
    this.show(path, measured?.progress ?? null, measured?.asked);
  }

  private show(path: string, progress: Progress | null, asked?: Asked[]): void {
    const lesson = this.list.find(each => each.path === path);
    const now = { progress: progress ?? lesson?.progress, asked: asked ?? lesson?.asked };
    if (lesson && JSON.stringify(now) !== JSON.stringify({ progress: lesson.progress, asked: lesson.asked })) {
      Object.assign(lesson, now);
      this._changed.emit();
    }
  }

  /** A cell ran well: that is kept in the notebook itself, which goes where the learner's copy goes. */
  private ran(panel: NotebookPanel, id: string): void {
    const { model } = panel.context;
    const kept = (model.getMetadata(KEY) ?? {}) as { ran?: string[] };
    if (!kept.ran?.includes(id)) {
      model.setMetadata(KEY, { ...kept, ran: [...(kept.ran ?? []), id] });
    }
    const folder = folderOf(panel.context.path);
    if (this.folder === null || folder === this.folder) {
      this.show(panel.context.path, progressOf(model.toJSON() as unknown as INotebookContent, panel.context.path));
    }
  }
}
