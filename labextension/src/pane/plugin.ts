// Opens one pane beside the current notebook, and connects its pictures to it.

import { ILabShell, ILayoutRestorer, type JupyterFrontEnd, type JupyterFrontEndPlugin } from '@jupyterlab/application';
import { ICommandPalette, WidgetTracker } from '@jupyterlab/apputils';
import { INotebookTracker, INotebookWidgetFactory, NotebookPanel, type NotebookWidgetFactory } from '@jupyterlab/notebook';
import { MessageLoop, type Message } from '@lumino/messaging';
import { Signal } from '@lumino/signaling';
import { DockLayout, DockPanel, Widget } from '@lumino/widgets';
import { runInBackground } from '../background';
import { CATEGORY, COMMANDS, PLAYGROUND_ID } from '../ids';
import { hasPictures, isOrdinary } from '../lesson/recognition';
import { SVG_MIME } from '../mime';
import { opensView } from '../notebook/magics';
import { addToRequests } from '../notebook/requests';
import type { KernelLinks } from '../panel/links';
import { sourceOf } from '../panel/progress';
import { hasTarget } from '../panel/wire';
import { cellsOf } from '../resume/run';
import { openStorage } from '../stage/storage';
import { IWorkbench } from '../tokens';
import { LessonPane } from './pane';
import { paneHosts, PictureStrip } from './strip';
import { SafeSvg } from './untrusted';

const CLOSED_KEY = 'natslab:pane-closed';
const PANE_KEY = 'natslab_pane'; // see natslab/frontend.py
const MIN_WINDOW_WIDTH = 1100; // pixels; in a narrower window, pictures stay in the notebook
export const SIDEBAR_WINDOW_WIDTH = 1700; // from which there is room for the sidebar too
const PANE_SHARE = 0.43; // of the width that the lesson had

const lastingStorage = openStorage();

/** Return whether a widget is a notebook of the user's with a view or picture in a cell. */
function hasOwnView(widget: Widget): boolean {
  return widget instanceof NotebookPanel && isOrdinary(widget) && cellsOf(widget).some(cell => cell.cell_type === 'code' && opensView(sourceOf(cell)));
}

/** Return whether a notebook opens the pane by itself: one that follows a teacher's view, a lesson with pictures, or another that has a lab and no view or picture of its own. */
function needsPane(panel: NotebookPanel | null, links: KernelLinks): panel is NotebookPanel {
  if (!panel || panel.isDisposed) {
    return false;
  }
  if (links.linkFor(panel)?.state?.follows_class) {
    return true;
  }
  if (!isOrdinary(panel)) {
    return hasPictures(panel);
  }
  return hasTarget(links.linkFor(panel)?.state) && !hasOwnView(panel);
}

/** Return where a closed pane is remembered. Lessons are written for it, so they get it back in the next browser tab. */
function storageFor(panel: NotebookPanel): Pick<Storage, 'getItem' | 'setItem'> {
  return isOrdinary(panel) ? lastingStorage : sessionStorage;
}

/** Let the next notebook that needs the pane open it, although the user has closed it. */
export function allowPane(): void {
  sessionStorage.removeItem(CLOSED_KEY);
  lastingStorage.setItem(CLOSED_KEY, '');
}

/** Move the handle between a lesson and its new pane, which JupyterLab has put in the middle. */
function setWidths(lesson: NotebookPanel, { node, parent }: LessonPane): void {
  MessageLoop.flush();
  if (parent?.layout instanceof DockLayout) {
    const handle = [...parent.layout.handles()].find(({ offsetLeft, offsetWidth }) => Math.abs(offsetLeft + offsetWidth - node.offsetLeft) < 2);
    const right = node.offsetLeft + node.offsetWidth;
    if (handle) {
      parent.layout.moveHandle(handle, right - PANE_SHARE * (right - lesson.node.offsetLeft), 0);
    }
  }
}

/** Move `widget` to the lesson's tab group if it is in the pane's, unless the user has put those two together. */
function moveToLesson(dock: DockPanel, widget: Widget, pane: LessonPane): void {
  const { lesson } = pane;
  const bar = [...dock.tabBars()].find(({ titles }) => titles.includes(pane.title));
  if (lesson?.parent === dock && bar?.titles.includes(widget.title) && !bar.titles.includes(lesson.title)) {
    const wasSelected = bar.currentTitle === widget.title;
    dock.addWidget(widget, { mode: 'tab-after', ref: lesson });
    if (wasSelected) {
      dock.activateWidget(widget);
    }
  }
}

/** Keep new tabs from covering the pane: JupyterLab adds them to the current widget's group. A tab that the user drags there is not new. */
function keepUncovered(pane: LessonPane): void {
  const dock = pane.parent;
  if (dock instanceof DockPanel) {
    const hook = (_: unknown, message: Message): boolean => {
      if (message instanceof Widget.ChildMessage && message.type === 'child-added') {
        queueMicrotask(() => moveToLesson(dock, message.child, pane)); // it has no tab yet
      }
      return true;
    };
    MessageLoop.installMessageHook(dock, hook);
    pane.disposed.connect(() => MessageLoop.removeMessageHook(dock, hook));
  }
}

/** Return whether a notebook is behind the playground's tab or a notebook with its own view. Those need its pane's room. */
function isBehindOtherView(panel: NotebookPanel | null): boolean {
  const bars = panel?.parent instanceof DockPanel ? [...panel.parent.tabBars()] : [];
  const front = bars.find(({ titles }) => titles.some(({ owner }) => owner === panel))?.currentTitle?.owner;
  return !!front && front !== panel && (front.id === PLAYGROUND_ID || hasOwnView(front));
}

export const panePlugin: JupyterFrontEndPlugin<void> = {
  id: 'natslab:pane',
  description: 'Shows a live view beside a notebook, and replays its experiments.',
  autoStart: true,
  requires: [IWorkbench, INotebookTracker, INotebookWidgetFactory],
  optional: [ILabShell, ILayoutRestorer, ICommandPalette],
  activate: (
    app: JupyterFrontEnd,
    workbench: IWorkbench,
    notebooks: INotebookTracker,
    factory: NotebookWidgetFactory.IFactory,
    shell: ILabShell | null,
    restorer: ILayoutRestorer | null,
    palette: ICommandPalette | null
  ) => {
    if (!shell) {
      return; // Notebook 7 shows one document at a time
    }
    const { commands } = app;
    const { trans, settings, links } = workbench;
    const tracker = new WidgetTracker<LessonPane>({ namespace: 'natslab-pane' });
    const changed = new Signal<unknown, void>(tracker);
    let pane: LessonPane | null = null;
    let restoredPath: unknown; // of the notebook that had the pane before the page was loaded

    /** Add the pane beside `lesson` or, without one, where the saved layout has it. */
    const createPane = (lesson: NotebookPanel | null): LessonPane => {
      const created: LessonPane = new LessonPane({
        ...workbench,
        execute: (id, args) => runInBackground(commands.execute(id, args)),
        reveal: () => shell.activateById(created.id)
      });
      created.changed.connect(() => {
        changed.emit();
        runInBackground(tracker.save(created));
      });
      created.disposed.connect(() => {
        pane = null;
        changed.emit();
        const madeWay = isBehindOtherView(created.lesson);
        // "Close All Tabs" closes the lesson too, and is no decision against the pane.
        setTimeout(() => {
          if (created.lesson && !created.lesson.isDisposed && !madeWay) {
            storageFor(created.lesson).setItem(CLOSED_KEY, 'true');
          }
          runInBackground(followCurrent());
        });
      });
      // After a click in the pane, Shift+Enter returns to the lesson.
      const onKey = (event: KeyboardEvent): void => {
        if (event.key === 'Enter' && event.shiftKey && created.lesson) {
          event.preventDefault();
          event.stopPropagation();
          shell.activateById(created.lesson.id);
        }
      };
      created.node.addEventListener('keydown', onKey, { capture: true });
      // Escape has left the view, if nothing has the focus.
      created.node.addEventListener('keydown', ({ key }) => key === 'Escape' && setTimeout(() => document.activeElement === document.body && created.lesson?.activate()), { capture: true });
      shell.add(created, 'main', { mode: 'split-right', ref: lesson?.id, activate: false });
      keepUncovered(created);
      if (lesson) {
        // Outside lessons, the user may have just started the lab with the panel.
        const keepsPanel = isOrdinary(lesson) && [...shell.widgets('left')].some(widget => widget.isVisible && widget.hasClass('natslab-panel'));
        if (innerWidth < SIDEBAR_WINDOW_WIDTH && !keepsPanel) {
          shell.collapseLeft();
        }
        setWidths(lesson, created);
      }
      runInBackground(tracker.add(created));
      return created;
    };

    /** Return whether the window, the settings and the user let a notebook open the pane by itself. */
    const mayOpen = (panel: NotebookPanel): boolean => innerWidth >= MIN_WINDOW_WIDTH && shell.mode === 'multiple-document' && settings.lessonPane && !storageFor(panel).getItem(CLOSED_KEY);

    /** Tell the kernel whether a new lab will be visible. If not, it shows a view in the cell; the pane opens too late to be asked. */
    const reportPane = (panel: NotebookPanel): void =>
      addToRequests(panel, () => ({ [PANE_KEY]: hasOwnView(panel) || pane?.lesson === panel || mayOpen(panel) || (!!pane && !lastingStorage.getItem(CLOSED_KEY)) }));
    notebooks.forEach(reportPane);
    notebooks.widgetAdded.connect((_, panel) => reportPane(panel));

    /** Let the pane follow the current notebook if that needs it, or else any open one that does. Open or close it as needed. */
    const followCurrent = async (): Promise<void> => {
      await app.restored;
      const lesson = notebooks.currentWidget;
      await lesson?.context.ready;
      if (lesson !== notebooks.currentWidget) {
        return;
      }
      const isWanted = (panel: NotebookPanel | null): panel is NotebookPanel => needsPane(panel, links) && !isBehindOtherView(panel) && !(isOrdinary(panel) && lastingStorage.getItem(CLOSED_KEY));
      if (isWanted(lesson)) {
        pane ??= mayOpen(lesson) ? createPane(lesson) : null;
        pane?.follow(lesson);
      } else if (pane && ((pane.lesson?.isDisposed ?? true) || isBehindOtherView(pane.lesson))) {
        await Promise.all(notebooks.filter(() => true).map(({ context }) => context.ready));
        // The pane stays where the user had it, even beside a notebook that would not open it by itself.
        const previous = notebooks.find(panel => panel.context.path === restoredPath && !isBehindOtherView(panel));
        const other = previous ?? notebooks.find(isWanted);
        if (other) {
          pane?.follow(other);
        } else {
          pane?.dispose();
        }
      }
      commands.notifyCommandChanged(COMMANDS.pane);
    };

    commands.addCommand(COMMANDS.pane, {
      label: trans.__('Live pane beside the notebook'),
      describedBy: { args: { type: 'object', properties: { restore: { type: 'boolean' }, path: { type: 'string' } } } },
      isEnabled: () => !!notebooks.currentWidget,
      execute: ({ restore, path }) => {
        restoredPath = path;
        if (!restore) {
          allowPane();
        }
        pane ??= createPane(restore ? null : notebooks.currentWidget);
        if (!restore && notebooks.currentWidget) {
          pane.follow(notebooks.currentWidget);
          shell.activateById(pane.id);
        }
      }
    });
    palette?.addItem({ command: COMMANDS.pane, category: CATEGORY });
    if (restorer) {
      runInBackground(restorer.restore(tracker, { command: COMMANDS.pane, args: ({ lesson }) => ({ restore: true, path: lesson?.context.path ?? '' }), name: () => 'pane' }));
    }
    notebooks.widgetAdded.connect((_, panel) => panel.disposed.connect(() => runInBackground(followCurrent())));
    notebooks.currentChanged.connect(() => runInBackground(followCurrent()));
    shell.currentChanged.connect((_, { oldValue, newValue }) => {
      if ([oldValue?.id, newValue?.id].includes(PLAYGROUND_ID)) {
        runInBackground(followCurrent());
      }
    });
    let [hadLab, hadClass] = [false, false];
    links.activeChanged.connect(() => {
      const [hasLab, hasClass] = [hasTarget(links.active?.state), !!links.active?.state?.follows_class];
      if ((hasLab && !hadLab) || (hasClass && !hadClass)) {
        runInBackground(followCurrent());
      }
      [hadLab, hadClass] = [hasLab, hasClass];
    });
    runInBackground(followCurrent());

    factory.widgetCreated.connect((_, { content: { rendermime }, context }) => {
      const svg = rendermime.getFactory(SVG_MIME);
      if (svg) {
        const host = { changed, pane: () => (pane?.isVisible && pane.lesson?.context === context ? pane : null) };
        paneHosts.set(context, host);
        const createRenderer: typeof svg.createRenderer = options => new PictureStrip(new SafeSvg(() => svg.createRenderer(options), rendermime), host, trans);
        rendermime.addFactory({ ...svg, safe: true, createRenderer }, rendermime.getRank(SVG_MIME));
      }
    });
  }
};
