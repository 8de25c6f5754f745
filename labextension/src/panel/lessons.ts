// Finds the lessons, and tracks the learner's progress in each: the cells that ran successfully, and the exercises.

import { URLExt } from '@jupyterlab/coreutils';
import { NotebookActions, type INotebookTracker, type NotebookPanel } from '@jupyterlab/notebook';
import type { INotebookContent } from '@jupyterlab/nbformat';
import { ServerConnection, type Contents } from '@jupyterlab/services';
import { Signal, type ISignal } from '@lumino/signaling';
import { LESSONS_FOLDER } from '../copy-lessons';
import { OUTLINE_FILE, parseOutline, sortLessons, type LessonOutline, type Outline } from '../course/outline';
import { isNamedLesson } from '../lesson/recognition';
import { codeOf } from '../lesson/title';
import { listReplaced } from '../lesson/translation';
import { positionIn } from '../resume/run';
import { exerciseKey, findExercises, parseMastery, PROGRESS_FILE, type Exercise, type Mastery } from './mastery';
import { findSections, type TimedSection } from './minutes';
import { folderOf, isFinished, isLesson, lessonTitle, marksChapter, positionOf, progressOf, ranAsExpected, type Position, type Progress } from './progress';

const DEFAULT_FOLDERS = ['notebooks/', `${LESSONS_FOLDER}/`]; // relative to JupyterLab's root
const COURSE_FILE = 'natslab-course.json'; // `natslab lessons` writes it into its folder
const FIRST_LESSON = '00-meet-the-lab.ipynb';
const BOOK_SUPPORT = 'support'; // a folder beside the book's chapters
const METADATA_KEY = 'natslab'; // in a notebook's metadata

export interface Lesson {
  path: string;
  file: string;
  number: string;
  title: string;
  /** Missing if the folder's outline does not describe this lesson. */
  outline?: LessonOutline;
  progress: Progress | null; // null if the notebook was not read, as when the learner has not begun it
  position: Position;
  exercises: Exercise[];
  sections: TimedSection[];
  /** When a cell of it last ran on this page, or else when its file was saved, in Unix milliseconds. */
  usedAt: number;
}

/** What is read from a lesson's notebook. */
type LessonDetails = Pick<Lesson, 'title' | 'progress' | 'position' | 'exercises' | 'sections'>;

/** Return the details of the lesson at `path`; without a notebook, those of a lesson that was not begun. */
function readDetails(path: string, notebook?: INotebookContent): LessonDetails {
  const content = notebook ?? { cells: [], metadata: {} };
  return {
    title: lessonTitle(path.slice(folderOf(path).length), content.cells),
    progress: notebook ? progressOf(content, path) : null,
    position: positionOf(content, path),
    exercises: findExercises(content),
    sections: findSections(content)
  };
}

/** Return the folder that the URL names, as natslab/course/server_extension.py does for a plan's playground; or else null. */
function readRequestedFolder(): string | null {
  const name = new URLSearchParams(location.search).get('natslab-folder');
  return name && `${name}/`;
}

const GRADED_CELL = /^%%?natslab (answer|check|challenge check)\b/;

/** The list of lessons in JupyterLab's file tree, with the learner's progress. */
export class Lessons {
  folder: string | null = null;
  list: Lesson[] = [];
  /** The folder's outline; null if it has none that can be read. */
  outline: Outline | null = null;
  /** Whether a search for the lessons has finished. */
  ready = false;
  private chosenFolder = readRequestedFolder(); // or that of the course page that was shown last
  private detailsByPath = new Map<string, { modified: string; details: LessonDetails }>();
  private ranAt = new Map<string, number>(); // by path
  private results = parseMastery('');
  private refreshing: Promise<void> | null = null;
  private readQueue: Promise<void>;
  private _changed = new Signal<this, void>(this);

  /** Notebooks are read only after `restored` resolves, so as not to slow down the loading of the page. */
  constructor(
    private contents: Contents.IManager,
    private tracker: INotebookTracker,
    restored: Promise<void>
  ) {
    this.readQueue = restored;
    NotebookActions.executed.connect((_, { notebook, cell, success }) => {
      const panel = tracker.find(candidate => candidate.content === notebook);
      if (panel && cell.model.type === 'code' && ranAsExpected(success, cell.model.getMetadata('tags')) && isNamedLesson(panel)) {
        this.recordRun(panel, [cell, ...listReplaced(notebook, cell)].filter(({ model }) => model.type === 'code').map(({ model }) => model.id));
        if (GRADED_CELL.test(codeOf(cell))) {
          void this.loadMastery();
        }
      }
    });
    tracker.widgetAdded.connect((_, { context }) => {
      void context.ready.then(() => {
        const notebook = isLesson(context.path) && this.readOpen(context.path);
        if (notebook) {
          this.updateLesson(context.path, notebook, '');
        }
      });
    });
    contents.fileChanged.connect((_, { newValue, oldValue }) => {
      if (this.ready && [newValue, oldValue].some(file => file?.path && isLesson(file.path))) {
        void this.refresh();
      }
    });
  }

  /** Emitted when the list, the progress or the mastery has changed. */
  get changed(): ISignal<this, void> {
    return this._changed;
  }

  /** Find and list the lessons, with their progress; concurrent calls share one search. */
  async refresh(): Promise<void> {
    this.refreshing ??= this.listLessons().finally(() => (this.refreshing = null));
    return this.refreshing;
  }

  /** List the lessons again after their files were replaced; a search that is already running may have missed that. */
  async reread(): Promise<void> {
    await this.refreshing;
    await this.refresh();
  }

  /** List the lessons of `folder` from now on. */
  async useFolder(folder: string): Promise<void> {
    await this.refreshing;
    this.chosenFolder = folder;
    await this.refresh();
  }

  /** Return the lessons' folder without listing them; null if there is none. */
  async locate(): Promise<string | null> {
    const { chosenFolder, contents } = this;
    const exists = chosenFolder !== null && (await contents.get(chosenFolder, { content: false }).catch(() => null));
    return exists ? chosenFolder : this.findFolder();
  }

  /** Return the lessons' folder: '' for the root, or else a subfolder with a course file, a default folder, or null. The book is not one. */
  private async findFolder(): Promise<string | null> {
    const root = await this.contents.get('', { content: true }).catch(() => null);
    const files = (root?.content ?? []) as Contents.IModel[];
    const has = (wanted: string): boolean => files.some(({ name }) => name === wanted);
    // Only with the book's folder beside it is the first lesson worth the request.
    if (has(COURSE_FILE) || (has(FIRST_LESSON) && !(has(BOOK_SUPPORT) && (await this.isChapter(FIRST_LESSON))))) {
      return '';
    }
    const subfolders = files.filter(({ type }) => type === 'directory').map(({ name }) => `${name}/`);
    const markers = [...subfolders.sort().map(folder => folder + COURSE_FILE), ...DEFAULT_FOLDERS.map(folder => folder + FIRST_LESSON)];
    // All at once, because a round trip to Binder for each folder would take seconds.
    const replies = await Promise.all(markers.map(marker => this.contents.get(marker, { content: false }).catch(() => null)));
    for (const marker of markers.filter((_, index) => replies[index])) {
      if (marker.endsWith(COURSE_FILE) || !(await this.isChapter(marker))) {
        return folderOf(marker);
      }
    }
    return null;
  }

  /** Return whether the notebook at `path` is a chapter of the book. */
  private async isChapter(path: string): Promise<boolean> {
    const file = await this.contents.get(path, { content: true }).catch(() => null);
    return marksChapter((file?.content as INotebookContent | undefined)?.metadata[METADATA_KEY]);
  }

  /** Update `folder`, `outline`, `list` and the mastery, and emit `changed`. */
  private async listLessons(): Promise<void> {
    this.folder = this.chosenFolder ?? (await this.findFolder()) ?? this.folder;
    if (this.folder !== null) {
      const listing = await this.contents.get(this.folder, { content: true }).catch(() => null);
      if (!listing) {
        this.chosenFolder = null; // it may have been deleted
        return; // the request failed: keep the previous list
      }
      const entries = listing.content as Contents.IModel[];
      const hasOutline = entries.some(({ name }) => name === OUTLINE_FILE);
      const [text, abridged] = await Promise.all([hasOutline ? this.readText(OUTLINE_FILE) : '', this.requestAbridged(this.folder), this.loadMastery()]);
      this.outline = parseOutline(text);
      const files = sortLessons(entries.filter(({ path }) => isLesson(path)), this.outline);
      this.list = files.map(({ path, name, last_modified }) => {
        if (abridged) {
          this.detailsByPath.set(path, { modified: '', details: readDetails(path, this.readOpen(path) ?? abridged[name]) });
        }
        const details = this.detailsByPath.get(path)?.details ?? readDetails(path);
        const outline = this.outline?.lessons.find(({ file }) => file === name);
        const usedAt = this.ranAt.get(path) ?? Date.parse(last_modified);
        return { ...details, path, file: name, number: name.slice(0, 2), title: outline?.title ?? details.title, outline, usedAt };
      });
      if (!abridged) {
        this.readInTurn(files);
      }
    }
    this.ready = true;
    this._changed.emit();
  }

  /** Return the lessons that were begun, by file name, from natslab/course/lessons/abridged.py; null if the request fails. */
  private async requestAbridged(folder: string): Promise<Record<string, INotebookContent | undefined> | null> {
    const settings = this.contents.serverSettings;
    const url = URLExt.join(settings.baseUrl, 'natslab/progress') + URLExt.objectToQueryString({ folder });
    try {
      const response = await ServerConnection.makeRequest(url, {}, settings);
      return response.ok ? ((await response.json()) as { notebooks: Record<string, INotebookContent> }).notebooks : null;
    } catch {
      return null;
    }
  }

  /** Queue whole notebooks for reading, which is the only way to know the progress without the server extension. */
  private readInTurn(files: Contents.IModel[]): void {
    this.readQueue = this.readQueue.then(async () => {
      // The latest first: that is where the learner continues.
      for (const file of [...files].sort((a, b) => Date.parse(b.last_modified) - Date.parse(a.last_modified))) {
        await this.readLesson(file);
      }
    });
  }

  /** Return the notebook at `path` with its unsaved changes, if it is open. */
  private readOpen(path: string): INotebookContent | undefined {
    return this.tracker.find(({ context }) => context.path === path && context.isReady)?.context.model.toJSON() as INotebookContent | undefined;
  }

  /** Return the text of a file in the lessons' folder; '' if it cannot be read. */
  private async readText(name: string): Promise<string> {
    const file = await this.contents.get(`${this.folder ?? ''}${name}`, { type: 'file', format: 'text', content: true }).catch(() => null);
    return String(file?.content ?? '');
  }

  /** Return the learner's mastery of an exercise; 'new' if it was never attempted. */
  masteryOf(lesson: Lesson, { kind, id }: Exercise): Mastery {
    return this.results.mastery.get(exerciseKey(lesson.number, kind, id)) ?? 'new';
  }

  /** Return a lesson's tasks, each with whether the learner has solved it. */
  tasksOf({ number, exercises }: Lesson): (Exercise & { solved: boolean })[] {
    return exercises.filter(({ kind }) => kind === 'task').map(task => ({ ...task, solved: this.results.solved.has(exerciseKey(number, 'task', task.id)) }));
  }

  /** Return whether the learner has finished a lesson. */
  isFinished(lesson: Lesson): boolean {
    return isFinished(lesson.position, this.tasksOf(lesson));
  }

  /** Reload the mastery from the progress file, which may not exist yet, and emit `changed`. */
  private async loadMastery(): Promise<void> {
    this.results = parseMastery(await this.readText(PROGRESS_FILE));
    this._changed.emit();
  }

  /** Read a lesson's progress, exercises and sections, if it is open or its file has changed, and update the list. */
  private async readLesson({ path, last_modified }: Contents.IModel): Promise<void> {
    const opened = this.readOpen(path);
    if (this.detailsByPath.get(path)?.modified !== last_modified || opened) {
      const notebook: unknown = opened ?? (await this.contents.get(path, { content: true }).catch(() => null))?.content;
      if (notebook) {
        this.updateLesson(path, notebook as INotebookContent, last_modified);
      }
    }
  }

  /** Store the details of a lesson's notebook, as of the file's time `modified`, and emit `changed` if it is listed. */
  private updateLesson(path: string, notebook: INotebookContent, modified: string): void {
    const details = readDetails(path, notebook);
    this.detailsByPath.set(path, { modified, details });
    const lesson = this.list.find(candidate => candidate.path === path);
    if (lesson) {
      Object.assign(lesson, details, { title: lesson.outline?.title ?? details.title, usedAt: this.ranAt.get(path) ?? lesson.usedAt });
      this._changed.emit();
    }
  }

  /** Record the successful run of cells in the notebook's metadata, which travels with the file, and update the progress. */
  private recordRun(panel: NotebookPanel, ids: string[]): void {
    const { model } = panel.context;
    const metadata = (model.getMetadata(METADATA_KEY) ?? {}) as { ran?: string[] };
    const added = ids.filter(id => !metadata.ran?.includes(id));
    if (added.length) {
      model.setMetadata(METADATA_KEY, { ...metadata, finished_earlier: positionIn(panel).finishedEarlier, ran: [...(metadata.ran ?? []), ...added] });
    }
    this.ranAt.set(panel.context.path, Date.now());
    this.updateLesson(panel.context.path, model.toJSON() as unknown as INotebookContent, ''); // not saved yet
  }
}
