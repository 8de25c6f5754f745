// Finds the lessons, and tracks the learner's progress in each: the cells that ran successfully, and the exercises.

import { NotebookActions, type INotebookTracker, type NotebookPanel } from '@jupyterlab/notebook';
import type { INotebookContent } from '@jupyterlab/nbformat';
import type { Contents } from '@jupyterlab/services';
import { Signal, type ISignal } from '@lumino/signaling';
import { LESSONS_FOLDER } from '../copy-lessons';
import { exerciseKey, findExercises, parseMastery, PROGRESS_FILE, type Exercise, type Mastery } from './mastery';
import { findSections, type TimedSection } from './minutes';
import { folderOf, isLesson, lessonTitle, progressOf, ranAsExpected, type Progress } from './progress';

const DEFAULT_FOLDERS = ['notebooks/', `${LESSONS_FOLDER}/`]; // relative to JupyterLab's root
const COURSE_FILE = 'natslab-course.json'; // `natslab lessons` writes it into its folder
const FIRST_LESSON = '00-meet-the-lab.ipynb';
const METADATA_KEY = 'natslab'; // in a notebook's metadata

export interface Lesson {
  path: string;
  title: string;
  progress: Progress | null; // null until the notebook has been read
  exercises: Exercise[];
}

/** What was read from a lesson's notebook, as of its modification time. */
interface LessonDetails {
  modified: string;
  progress: Progress;
  exercises: Exercise[];
  sections: TimedSection[];
}

const GRADED_CELL = /^%%natslab (answer|check)\b/;

/** The list of lessons in JupyterLab's file tree, with the learner's progress. */
export class Lessons {
  folder: string | null = null;
  list: Lesson[] = [];
  /** Whether a search for the lessons has finished. */
  ready = false;
  private detailsByPath = new Map<string, LessonDetails>();
  private masteryByKey = new Map<string, Mastery>();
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
      if (panel && cell.model.type === 'code' && ranAsExpected(success, cell.model.getMetadata('tags')) && isLesson(panel.context.path)) {
        this.recordRun(panel, cell.model.id);
        if (GRADED_CELL.test(cell.model.sharedModel.getSource())) {
          void this.loadMastery();
        }
      }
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

  /** Find and list the lessons; concurrent calls share one search. Their progress is read later, one at a time. */
  async refresh(): Promise<void> {
    this.refreshing ??= this.listLessons().finally(() => (this.refreshing = null));
    return this.refreshing;
  }

  /** Return the lessons' folder: '' for the root, or else a subfolder with a course file, a default folder, or null. */
  private async findFolder(): Promise<string | null> {
    const root = await this.contents.get('', { content: true }).catch(() => null);
    const files = (root?.content ?? []) as Contents.IModel[];
    if (files.some(({ name }) => name === FIRST_LESSON || name === COURSE_FILE)) {
      return '';
    }
    const subfolders = files.filter(({ type }) => type === 'directory').map(({ name }) => `${name}/`);
    const markers = [...subfolders.sort().map(folder => folder + COURSE_FILE), ...DEFAULT_FOLDERS.map(folder => folder + FIRST_LESSON)];
    for (const marker of markers) {
      if (await this.contents.get(marker, { content: false }).catch(() => null)) {
        return folderOf(marker);
      }
    }
    return null;
  }

  /** Update `folder`, `list` and the mastery, queue the notebooks for reading, and emit `changed`. */
  private async listLessons(): Promise<void> {
    this.folder = (await this.findFolder()) ?? this.folder;
    if (this.folder !== null) {
      const listing = await this.contents.get(this.folder, { content: true }).catch(() => null);
      if (!listing) {
        return; // the request failed: keep the previous list
      }
      const files = (listing.content as Contents.IModel[]).filter(({ path }) => isLesson(path));
      files.sort((a, b) => a.name.localeCompare(b.name));
      this.list = files.map(({ path, name, last_modified }) => {
        const details = this.detailsByPath.get(path);
        const progress = details?.modified === last_modified ? details.progress : null;
        return { path, title: lessonTitle(name), progress, exercises: details?.exercises ?? [] };
      });
      await this.loadMastery();
      this.readQueue = this.readQueue.then(async () => {
        for (const file of files) {
          await this.readLesson(file);
        }
      });
    }
    this.ready = true;
    this._changed.emit();
  }

  /** Return a lesson's sections with their durations; none until its notebook has been read. */
  sections({ path }: Lesson): TimedSection[] {
    return this.detailsByPath.get(path)?.sections ?? [];
  }

  /** Return the learner's mastery of an exercise; 'new' if it was never attempted. */
  masteryOf(lesson: Lesson, { kind, id }: Exercise): Mastery {
    return this.masteryByKey.get(exerciseKey(lesson.title.slice(0, 2), kind, id)) ?? 'new';
  }

  /** Reload the mastery from the progress file, which may not exist yet, and emit `changed`. */
  private async loadMastery(): Promise<void> {
    const file = await this.contents.get(`${this.folder ?? ''}${PROGRESS_FILE}`, { type: 'file', format: 'text', content: true }).catch(() => null);
    this.masteryByKey = parseMastery(String(file?.content ?? ''));
    this._changed.emit();
  }

  /** Read a lesson's progress, exercises and sections, if it is open or its file has changed, and update the list. */
  private async readLesson({ path, last_modified }: Contents.IModel): Promise<void> {
    const openPanel = this.tracker.find(panel => panel.context.path === path);
    if (this.detailsByPath.get(path)?.modified !== last_modified || openPanel) {
      const notebook = openPanel?.context.isReady
        ? (openPanel.context.model.toJSON() as unknown)
        : ((await this.contents.get(path, { content: true }).catch(() => null))?.content as unknown);
      if (notebook) {
        const content = notebook as INotebookContent;
        const progress = progressOf(content, path);
        this.detailsByPath.set(path, { modified: last_modified, progress, exercises: findExercises(content), sections: findSections(content) });
      }
    }
    const details = this.detailsByPath.get(path);
    this.updateLesson(path, details?.progress ?? null, details?.exercises);
  }

  /** Store a listed lesson's progress and exercises, where given, and emit `changed` if they differ. */
  private updateLesson(path: string, progress: Progress | null, exercises?: Exercise[]): void {
    const lesson = this.list.find(candidate => candidate.path === path);
    const updated = { progress: progress ?? lesson?.progress, exercises: exercises ?? lesson?.exercises };
    if (lesson && JSON.stringify(updated) !== JSON.stringify({ progress: lesson.progress, exercises: lesson.exercises })) {
      Object.assign(lesson, updated);
      this._changed.emit();
    }
  }

  /** Record a cell's successful run in the notebook's metadata, which travels with the file, and update the progress. */
  private recordRun(panel: NotebookPanel, id: string): void {
    const { model } = panel.context;
    const metadata = (model.getMetadata(METADATA_KEY) ?? {}) as { ran?: string[] };
    if (!metadata.ran?.includes(id)) {
      model.setMetadata(METADATA_KEY, { ...metadata, ran: [...(metadata.ran ?? []), id] });
    }
    const folder = folderOf(panel.context.path);
    if (this.folder === null || folder === this.folder) {
      this.updateLesson(panel.context.path, progressOf(model.toJSON() as unknown as INotebookContent, panel.context.path));
    }
  }
}
