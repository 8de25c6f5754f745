// The plugin that opens a folder's outline file as the course page, so that a URL can name the page.

import * as React from 'react';
import { ILabShell, ILayoutRestorer, type JupyterFrontEnd, type JupyterFrontEndPlugin } from '@jupyterlab/application';
import { Notification, ReactWidget, WidgetTracker } from '@jupyterlab/apputils';
import { ABCWidgetFactory, DocumentWidget, type DocumentRegistry } from '@jupyterlab/docregistry';
import { INotebookTracker, type NotebookPanel } from '@jupyterlab/notebook';
import { IStateDB } from '@jupyterlab/statedb';
import type { Message } from '@lumino/messaging';
import { runInBackground } from '../background';
import { ensureLessons } from '../copy-lessons';
import { COMMANDS } from '../ids';
import { natsIcon } from '../panel/icons';
import type { Lesson } from '../panel/lessons';
import { folderOf } from '../panel/progress';
import { solutionIndex } from '../resume/plan';
import { cellsOf, resumeIndex, selectCell } from '../resume/run';
import { IWorkbench } from '../tokens';
import { OUTLINE_FILE } from './outline';
import { CoursePage, type PageProps } from './page';
import { showSection, type Hit } from './search';
import { keepSelections } from './selection';
import { followTrack, TrackChoice } from './track';

const FACTORY = 'NATS course';
const FILE_TYPE = 'natslab-course';
const RESUME_KEY = 'natslab:continue'; // in localStorage: the place to show in a lesson that opens in another browser tab
const SECTION_KEY = 'natslab:section'; // likewise, for a search result

/** The content of the course page's tab. */
class CourseWidget extends ReactWidget {
  constructor(
    private props: PageProps,
    private context: DocumentRegistry.Context,
    private track: TrackChoice
  ) {
    super();
    this.addClass('natslab-course');
    props.lessons.changed.connect(this.update, this);
    track.changed.connect(this.update, this);
    // In Notebook 7, the learner returns from a lesson in another browser tab.
    const onReturn = (): void => void (document.hidden || this.onAfterShow());
    document.addEventListener('visibilitychange', onReturn);
    this.disposed.connect(() => document.removeEventListener('visibilitychange', onReturn));
  }

  /** Read the lessons of this page's folder when the page is attached. */
  protected onAfterAttach(message: Message): void {
    super.onAfterAttach(message);
    this.onAfterShow();
  }

  /** Read the lessons of this page's folder and the running kernels, if the page is visible. */
  protected onAfterShow(): void {
    if (this.isVisible) {
      runInBackground(this.props.lessons.useFolder(folderOf(this.context.path)));
      runInBackground(this.props.services.kernels.refreshRunning());
    }
  }

  protected render() {
    return <CoursePage {...this.props} track={this.track.title} selectTrack={title => runInBackground(this.track.choose(title))} />;
  }
}

export const coursePlugin: JupyterFrontEndPlugin<void> = {
  id: 'natslab:course',
  description: 'The course page: tracks, progress and search.',
  autoStart: true,
  requires: [IWorkbench, INotebookTracker],
  optional: [ILayoutRestorer, IStateDB, ILabShell],
  activate: (app: JupyterFrontEnd, { trans, lessons }: IWorkbench, notebooks: INotebookTracker, restorer: ILayoutRestorer | null, db: IStateDB | null, shell: ILabShell | null) => {
    const track = new TrackChoice(db);
    /** Select the task whose check is at the index `check` or, with -1, the cell at which the learner stopped. */
    const showPlace = async (panel: NotebookPanel, check: number): Promise<void> => {
      await panel.context.ready;
      const cells = cellsOf(panel);
      selectCell(panel, cells[check] ? solutionIndex(cells, check) : resumeIndex(panel));
    };
    /** Open a lesson. With `resume`, show where the learner stopped or, if that was the end, an unsolved task. */
    const openLesson = async (lesson: Lesson, resume: boolean): Promise<void> => {
      const { path, position } = lesson;
      const unsolved = position.reachedEnd ? lessons.tasksOf(lesson).filter(({ solved }) => !solved) : [];
      const check = (unsolved.find(({ optional }) => !optional) ?? unsolved[0])?.index ?? -1;
      const panel = (await app.commands.execute('docmanager:open', { path })) as NotebookPanel | undefined;
      if (resume && panel && !panel.isDisposed) {
        await showPlace(panel, check);
      } else if (resume) {
        localStorage.setItem(`${RESUME_KEY}/${path}`, String(check));
      }
    };
    /** Open a lesson at the section of a search result. */
    const openSection = async ({ path }: Lesson, { cell, section }: Pick<Hit, 'cell' | 'section'>): Promise<void> => {
      const panel = (await app.commands.execute('docmanager:open', { path })) as NotebookPanel | undefined;
      if (panel && !panel.isDisposed) {
        await showSection(panel, { cell, section }, trans);
      } else {
        localStorage.setItem(`${SECTION_KEY}/${path}`, JSON.stringify({ cell, section }));
      }
    };
    app.commands.addCommand(COMMANDS.section, {
      label: trans.__('Open a section of a NATS lesson'),
      describedBy: { args: { type: 'object', properties: { lesson: { type: 'string', description: 'The start of its file name, # and a heading' } } } },
      execute: async args => {
        const [prefix, ...heading] = String(args.lesson).split('#');
        await ensureLessons(app.serviceManager, { trans, lessons });
        const lesson = lessons.list.find(({ file }) => file.startsWith(prefix));
        if (lesson) {
          await openSection(lesson, { cell: '', section: heading.join('#') });
        } else if (lessons.folder !== null) {
          const actions = [{ label: trans.__('Show my lessons'), callback: () => runInBackground(app.commands.execute(COMMANDS.lessons)) }];
          Notification.info(trans.__('Lesson %1 is not in this course.', prefix.slice(0, 2)), { autoClose: 10_000, actions });
        }
      }
    });
    /** Show the place that the course page in another browser tab has asked for, as it does in Notebook 7. */
    const showRequestedPlace = async (panel: NotebookPanel): Promise<void> => {
      const key = `${RESUME_KEY}/${panel.context.path}`;
      const check = localStorage.getItem(key);
      if (check !== null) {
        localStorage.removeItem(key);
        await showPlace(panel, Number(check));
      }
      const section = localStorage.getItem(`${SECTION_KEY}/${panel.context.path}`);
      if (section !== null) {
        localStorage.removeItem(`${SECTION_KEY}/${panel.context.path}`);
        await showSection(panel, JSON.parse(section) as Hit, trans);
      }
    };
    const addNavigation = (panel: NotebookPanel): void => {
      runInBackground(followTrack(panel, track, app, trans));
      runInBackground(showRequestedPlace(panel));
    };
    keepSelections(notebooks, app.restored);
    notebooks.forEach(addNavigation);
    notebooks.widgetAdded.connect((_, panel) => addNavigation(panel));
    const props: PageProps = {
      trans,
      lessons,
      notebooks,
      services: app.serviceManager,
      open: (lesson, resume) => runInBackground(openLesson(lesson, resume), trans.__('Open %1', lesson.path)),
      openSection: (lesson, hit) => runInBackground(openSection(lesson, hit), trans.__('Open %1', lesson.path)),
      getNewerEdition: ({ file }) => runInBackground(app.commands.execute(COMMANDS.newerEdition, { file })),
      openPlayground: () => runInBackground(app.commands.execute(COMMANDS.playground)),
      downloadWork: () => runInBackground(app.commands.execute(COMMANDS.download)),
      restoreWork: () => runInBackground(app.commands.execute(COMMANDS.restore))
    };
    let isStartPage = window.location.pathname.endsWith(OUTLINE_FILE);
    /** Close the file browser, which JupyterLab opens for a URL: its list of lessons competes with the next step. */
    const closeSidebar = async (widget: DocumentWidget): Promise<void> => {
      await Promise.all([app.restored, widget.revealed]);
      shell?.collapseLeft();
    };
    const tracker = new WidgetTracker<DocumentWidget>({ namespace: FILE_TYPE });

    class Factory extends ABCWidgetFactory<DocumentWidget> {
      protected createNewWidget(context: DocumentRegistry.Context): DocumentWidget {
        const widget = new DocumentWidget({ context, content: new CourseWidget(props, context, track) });
        widget.title.icon = natsIcon;
        widget.toolbar.hide();
        runInBackground(tracker.add(widget));
        if (isStartPage) {
          isStartPage = false;
          runInBackground(closeSidebar(widget));
        }
        return widget;
      }
    }
    app.docRegistry.addFileType({ name: FILE_TYPE, displayName: trans.__('NATS course'), extensions: ['.natslab'], icon: natsIcon });
    app.docRegistry.addWidgetFactory(new Factory({ name: FACTORY, fileTypes: [FILE_TYPE], defaultFor: [FILE_TYPE], readOnly: true }));
    void restorer?.restore(tracker, {
      command: 'docmanager:open',
      args: ({ context }) => ({ path: context.path, factory: FACTORY }),
      name: ({ context }) => context.path
    });
  }
};
