// Opens the playground's tab: from the launcher, the palette, the menu or the URL, and again after a reload.

import { ILabShell, ILayoutRestorer, type JupyterFrontEnd, type JupyterFrontEndPlugin } from '@jupyterlab/application';
import { ICommandPalette, WidgetTracker } from '@jupyterlab/apputils';
import { PageConfig, URLExt } from '@jupyterlab/coreutils';
import { ILauncher } from '@jupyterlab/launcher';
import { runInBackground } from '../background';
import { CATEGORY, COMMANDS, PLAYGROUND_ID } from '../ids';
import { SIDEBAR_WINDOW_WIDTH } from '../pane/plugin';
import { playgroundIcon } from '../panel/icons';
import { IWorkbench } from '../tokens';
import { PlaygroundConnection } from './connection';
import { handleRequests } from './requests';
import { PlaygroundTab } from './tab';

const PARAMETER = 'natslab-playground'; // of a URL; its value may be a level
const STORAGE_KEY = 'natslab:playground-tab';

/** The tab as it was when this browser tab's previous page was left. */
interface SavedTab {
  level: string;
  isVisible: boolean;
}

/** Return a level's number or `sandbox`; '' for anything else, which leaves the choice to the kernel. */
const parseLevel = (level: unknown): string => /^([1-5]|sandbox)$/.exec(String(level))?.[0] ?? '';

/** Return the tab that was open before a reload, and save the one that `find` returns for the next. */
function keepAcrossReloads(find: () => PlaygroundTab | null): SavedTab | null {
  try {
    const saved = JSON.parse(sessionStorage.getItem(STORAGE_KEY) ?? 'null') as SavedTab | null;
    window.addEventListener('pagehide', () => {
      const tab = find();
      sessionStorage.setItem(STORAGE_KEY, JSON.stringify(tab && { level: tab.level, isVisible: !tab.isHidden }));
    });
    const [navigation] = performance.getEntriesByType('navigation') as PerformanceNavigationTiming[];
    return navigation?.type === 'navigate' ? null : saved;
  } catch {
    return null; // the browser denies storage
  }
}

export const playgroundPlugin: JupyterFrontEndPlugin<void> = {
  id: 'natslab:playground',
  description: 'The playground in a tab of its own.',
  autoStart: true,
  requires: [IWorkbench],
  optional: [ILabShell, ILayoutRestorer, ICommandPalette, ILauncher],
  activate: (
    app: JupyterFrontEnd,
    workbench: IWorkbench,
    labShell: ILabShell | null,
    restorer: ILayoutRestorer | null,
    palette: ICommandPalette | null,
    launcher: ILauncher | null
  ) => {
    const { commands, shell } = app;
    const { trans, links, lessons } = workbench;
    const label = trans.__('NATS playground');
    const tracker = new WidgetTracker<PlaygroundTab>({ namespace: PLAYGROUND_ID });
    const connection = new PlaygroundConnection(app.serviceManager, links.pageId, label);
    let tab: PlaygroundTab | null = null;
    const saved = keepAcrossReloads(() => tab);
    const requested = new URLSearchParams(location.search).get(PARAMETER);

    /** Lead from the tab to the first unfinished lesson, if the folder's plan begins with the playground. */
    const showPlan = (): void => {
      const plan = lessons.outline?.plan;
      const next = lessons.list.find(lesson => !lessons.isFinished(lesson));
      if (plan?.playground && next) {
        const text = trans.__('Play for about %1 minutes, then go on.', plan.playground);
        tab?.showPlan(
          plan.title ? `${plan.title} · ${text}` : text,
          trans.__('Next: %1 →', `${next.number} ${next.title}`),
          () =>
            runInBackground(commands.execute('docmanager:open', { path: next.path }), trans.__('Open %1', next.path))
        );
      }
    };
    lessons.changed.connect(showPlan);

    /** Return the tab. A new one starts its kernel at once, even while JupyterLab is still loading. */
    const ensureTab = (level: unknown): PlaygroundTab => {
      if (!tab) {
        const openCourse = (): void => runInBackground(commands.execute(COMMANDS.lessons));
        tab = new PlaygroundTab(connection, trans, parseLevel(level), openCourse);
        tab.disposed.connect(() => (tab = null));
        runInBackground(lessons.refresh());
      }
      return tab;
    };

    const attach = (widget: PlaygroundTab): void => {
      if (!widget.parent) {
        shell.add(widget, 'main', { activate: false });
      }
      if (!tracker.has(widget)) {
        runInBackground(tracker.add(widget));
      }
    };

    /** Bring the tab to the front, and give it the sidebars' room unless the window is wide. */
    const show = (widget: PlaygroundTab): void => {
      attach(widget);
      shell.activateById(widget.id);
      if (innerWidth < SIDEBAR_WINDOW_WIDTH) {
        labShell?.collapseLeft();
        labShell?.collapseRight();
      }
    };

    commands.addCommand(COMMANDS.playground, {
      label,
      caption: trans.__('A running shop on real NATS servers, for you to break'),
      icon: playgroundIcon,
      describedBy: {
        args: { type: 'object', properties: { level: { type: ['number', 'string'] }, restore: { type: 'boolean' } } }
      },
      execute: ({ level, restore }) => {
        if (restore) {
          // Only after a reload: a workspace from another day starts no kernel.
          return tab && attach(tab);
        }
        if (labShell || tab) {
          return show(ensureTab(level));
        }
        // Notebook 7 shows one thing in each browser tab, and its editor's page is empty without a file.
        window.open(
          `${URLExt.join(PageConfig.getBaseUrl(), 'edit')}?${PARAMETER}=${parseLevel(level)}`,
          '_blank',
          'noopener'
        );
      }
    });
    palette?.addItem({ command: COMMANDS.playground, category: CATEGORY });
    launcher?.add({ command: COMMANDS.playground, category: CATEGORY, rank: 0 });
    handleRequests(app, workbench);

    /** Show the tab that the URL asks for, or that was open before a reload, which the layout may not have saved yet. */
    const openAtStart = async (): Promise<void> => {
      const widget = ensureTab(saved?.level ?? requested);
      await (labShell ? app.restored : app.started);
      (saved?.isVisible === false ? attach : show)(widget);
      const url = new URL(location.href);
      if (!labShell) {
        document.title = label;
      } else if (url.searchParams.has(PARAMETER)) {
        url.searchParams.delete(PARAMETER); // or a reload would open a tab that was closed
        history.replaceState(history.state, '', url);
      }
    };
    if (saved || requested !== null) {
      runInBackground(openAtStart());
    }
    if (labShell && restorer) {
      runInBackground(
        restorer.restore(tracker, { command: COMMANDS.playground, args: () => ({ restore: true }), name: () => 'tab' })
      );
    }
  }
};
