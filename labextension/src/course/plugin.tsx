// The plugin that opens a folder's outline file as the course page, so that a URL can name the page.

import * as React from 'react';
import { ILayoutRestorer, type JupyterFrontEnd, type JupyterFrontEndPlugin } from '@jupyterlab/application';
import { ReactWidget, WidgetTracker } from '@jupyterlab/apputils';
import { ABCWidgetFactory, DocumentWidget, type DocumentRegistry } from '@jupyterlab/docregistry';
import type { NotebookPanel } from '@jupyterlab/notebook';
import { IStateDB } from '@jupyterlab/statedb';
import type { Message } from '@lumino/messaging';
import { runInBackground } from '../background';
import { COMMANDS } from '../ids';
import { natsIcon } from '../panel/icons';
import { folderOf } from '../panel/progress';
import { selectResumeCell } from '../resume/run';
import { IWorkbench } from '../tokens';
import { OUTLINE_FILE } from './outline';
import { CoursePage, type PageProps } from './page';

const FACTORY = 'NATS course';
const FILE_TYPE = 'natslab-course';
const TRACK_KEY = 'natslab:track'; // in JupyterLab's state database

/** The content of the course page's tab. It remembers the selected track. */
class CourseWidget extends ReactWidget {
  private track = '';

  constructor(
    private props: PageProps,
    private context: DocumentRegistry.Context,
    private db: IStateDB | null
  ) {
    super();
    this.addClass('natslab-course');
    props.lessons.changed.connect(this.update, this);
    runInBackground(this.loadTrack());
  }

  /** Read the lessons of this page's folder when the page is attached. */
  protected onAfterAttach(message: Message): void {
    super.onAfterAttach(message);
    this.onAfterShow();
  }

  /** Read the lessons of this page's folder, if the page is visible. */
  protected onAfterShow(): void {
    if (this.isVisible) {
      runInBackground(this.props.lessons.useFolder(folderOf(this.context.path)));
    }
  }

  protected render() {
    return <CoursePage {...this.props} track={this.track} selectTrack={title => this.selectTrack(title)} />;
  }

  /** Show the track that was selected last. */
  private async loadTrack(): Promise<void> {
    const stored = await this.db?.fetch(TRACK_KEY);
    this.track ||= typeof stored === 'string' ? stored : '';
    this.update();
  }

  /** Show and store a track; '' stands for all lessons. */
  private selectTrack(title: string): void {
    this.track = title;
    this.update();
    if (this.db) {
      runInBackground(this.db.save(TRACK_KEY, title));
    }
  }
}

export const coursePlugin: JupyterFrontEndPlugin<void> = {
  id: 'natslab:course',
  description: 'The course page: tracks, progress and search.',
  autoStart: true,
  requires: [IWorkbench],
  optional: [ILayoutRestorer, IStateDB],
  activate: (app: JupyterFrontEnd, { trans, lessons }: IWorkbench, restorer: ILayoutRestorer | null, db: IStateDB | null) => {
    /** Open a lesson, and with `resume` select the cell at which the learner stopped. */
    const openLesson = async (path: string, resume: boolean): Promise<void> => {
      const panel = (await app.commands.execute('docmanager:open', { path })) as NotebookPanel | undefined;
      if (panel && resume) {
        await panel.revealed;
        await selectResumeCell(panel);
      }
    };
    const props: PageProps = {
      trans,
      lessons,
      open: ({ path }, resume) => runInBackground(openLesson(path, resume), trans.__('Open %1', path)),
      downloadWork: () => runInBackground(app.commands.execute(COMMANDS.download)),
      restoreWork: () => runInBackground(app.commands.execute(COMMANDS.restore))
    };
    let isStartPage = window.location.pathname.endsWith(OUTLINE_FILE);
    /** Replace the file browser, which JupyterLab opens for a URL and which clips the lessons' names, with the panel. */
    const showPanel = async (widget: DocumentWidget): Promise<void> => {
      await Promise.all([app.restored, widget.revealed]);
      await app.commands.execute(COMMANDS.panel);
    };
    const tracker = new WidgetTracker<DocumentWidget>({ namespace: FILE_TYPE });

    class Factory extends ABCWidgetFactory<DocumentWidget> {
      protected createNewWidget(context: DocumentRegistry.Context): DocumentWidget {
        const widget = new DocumentWidget({ context, content: new CourseWidget(props, context, db) });
        widget.title.icon = natsIcon;
        widget.toolbar.hide();
        runInBackground(tracker.add(widget));
        if (isStartPage) {
          isStartPage = false;
          runInBackground(showPanel(widget));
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
