// Views beside the notebook: from a line, from the button of a view, from palette and panel; there again after a reload.

import { ILabShell, ILayoutRestorer, type JupyterFrontEnd, type JupyterFrontEndPlugin } from '@jupyterlab/application';
import { ICommandPalette, InputDialog, MainAreaWidget, WidgetTracker } from '@jupyterlab/apputils';
import type { NotebookPanel } from '@jupyterlab/notebook';
import { PathExt } from '@jupyterlab/coreutils';
import { UUID } from '@lumino/coreutils';
import type { IDisposable } from '@lumino/disposable';
import { attempt } from '../attempt';
import { CATEGORY, COMMANDS } from '../ids';
import { natsIcon } from '../panel/icons';
import { view as viewLine } from '../panel/lines';
import { has } from '../panel/wire';
import { IWorkbench } from '../tokens';
import { DockedView, type Docking } from './docked';
import { isSide, place, sameView, type Side } from './places';

type Shown = MainAreaWidget<DockedView>;

export const dock: JupyterFrontEndPlugin<void> = {
  id: 'natslab:dock',
  description: 'Puts live views beside the notebook.',
  autoStart: true,
  requires: [IWorkbench],
  optional: [ILabShell, ILayoutRestorer, ICommandPalette],
  activate: (
    app: JupyterFrontEnd,
    workbench: IWorkbench,
    lab: ILabShell | null,
    restorer: ILayoutRestorer | null,
    palette: ICommandPalette | null
  ) => {
    const { commands, shell } = app;
    const { trans, links, acts } = workbench;
    const tracker = new WidgetTracker<Shown>({ namespace: 'natslab-dock' });
    const titles = new Map<string, string>();
    const command = (id: string, args?: Record<string, string>): void => attempt(commands.execute(id, args));

    const titled = (view: string): string => titles.get(view) ?? view;

    const titleOf = ({ title }: Shown, { docking }: DockedView): void => {
      const name = [docking.title, ...docking.of].join(' ');
      title.label = `${name} \u00b7 ${docking.attached || PathExt.basename(docking.path, '.ipynb')}`;
      title.caption = `${name}\n${docking.path}`;
    };

    const made = (docking: Docking): Shown => {
      const reveal = ({ parent }: DockedView): void => shell.activateById(parent?.id ?? '');
      const content = new DockedView(docking, { trans, links, acts, command, reveal });
      const widget = new MainAreaWidget({ content });
      widget.id = `natslab-dock:${docking.id}`;
      widget.title.icon = natsIcon;
      widget.title.closable = true;
      widget.toolbar.hide();
      titleOf(widget, content);
      content.renamed.connect(() => {
        titleOf(widget, content);
        attempt(tracker.save(widget));
      });
      return widget;
    };

    /** `notebook`: where there is one already; after a reload it may come later. */
    const show = (docking: Docking, notebook: NotebookPanel | null): Shown | null => {
      const others: string[] = [];
      let there = '';
      tracker.forEach(({ id, content: { docking: other } }) => {
        if (other.path === docking.path) {
          there ||= sameView(other, docking) ? id : '';
          others.push(...(other.side === docking.side ? [id] : []));
        }
      });
      if (there) {
        shell.activateById(there);
        return null;
      }
      const widget = made(docking);
      if (lab) {
        const { mode, ref } = place(docking.side, notebook?.id ?? '', others);
        shell.add(widget, 'main', notebook || others.length ? { mode, ref, activate: false } : { activate: false });
        if (mode === 'tab-after' && notebook) {
          shell.activateById(widget.id); // a tab behind others would not be seen
          shell.activateById(notebook.id);
        }
      } else {
        // Notebook 7 has one notebook, and room at its sides and below.
        shell.add(widget, docking.side === 'left' ? 'left' : docking.side === 'bottom' ? 'down' : 'right');
        shell.activateById(widget.id);
      }
      attempt(tracker.add(widget));
      return widget;
    };

    /** What comes back with the page stays where a lab still runs; else it would only take the notebook's room. */
    const stay = async (widget: Shown): Promise<void> => {
      await app.restored;
      await links.at(widget.content.docking.path)?.sessionContext.ready;
      const decide = (): void => {
        const panel = links.at(widget.content.docking.path);
        const link = panel && links.of(panel);
        if (link?.phase !== 'connecting') {
          links.kernelsChanged.disconnect(decide);
          if (!has(link?.state, widget.content.docking.attached)) {
            widget.dispose();
          }
        }
      };
      links.kernelsChanged.connect(decide);
      decide();
    };

    /** Beside an open notebook. */
    const beside = (panel: NotebookPanel, view: string, of: string[], attached = '', side: Side = 'right'): Docking => {
      const docking = { id: UUID.uuid4(), path: panel.context.path, view, of, attached, side, title: titled(view) };
      show(docking, panel);
      return docking;
    };

    const tell = ({ view, of, side }: Docking): void => acts.tell(viewLine(view, of, side));

    commands.addCommand(COMMANDS.dock, {
      label: args => {
        const name = typeof args.view === 'string' ? titled(args.view) : '';
        return name ? trans.__('Show the view %1 beside the notebook', name) : trans.__('Show a view beside the notebook\u2026');
      },
      icon: natsIcon,
      describedBy: {
        args: {
          type: 'object',
          properties: {
            view: { type: 'string' },
            of: { type: 'array', items: { type: 'string' } },
            attached: { type: 'string' },
            side: { type: 'string' },
            path: { type: 'string' },
            id: { type: 'string' },
            title: { type: 'string' }
          }
        }
      },
      execute: async args => {
        const of = Array.isArray(args.of) ? args.of.map(String) : [];
        const side = isSide(args.side) ? args.side : 'right';
        if (typeof args.path === 'string' && typeof args.view === 'string') {
          // As it was before a reload.
          const title = typeof args.title === 'string' ? args.title : titled(args.view);
          const id = typeof args.id === 'string' ? args.id : UUID.uuid4();
          const attached = typeof args.attached === 'string' ? args.attached : '';
          const widget = show({ id, path: args.path, view: args.view, of, attached, side, title }, links.at(args.path));
          if (widget) {
            attempt(stay(widget));
          }
          return;
        }
        const { panel } = links;
        const shown = links.active?.state?.lab;
        const view = typeof args.view === 'string' ? args.view : await chosen();
        if (panel && view) {
          tell(beside(panel, view, of, shown?.foreign ? shown.name : '', side));
        }
      }
    });

    const chosen = async (): Promise<string | null> => {
      const offered = links.active?.state?.views_there ?? [];
      const { value } = await InputDialog.getItem({
        title: trans.__('Which view?'),
        items: offered.map(({ title }) => title),
        okLabel: trans.__('Show')
      });
      return offered.find(({ title }) => title === value)?.name ?? null;
    };

    links.docked.connect((_, { panel, view, of, attached, side }) => void beside(panel, view, of, attached, isSide(side) ? side : 'right'));

    // A view in a cell has a button where there is somebody who listens; it says so with an event.
    document.body.dataset.natslabDock = '';
    document.addEventListener('natslab:dock', event => {
      const { view, of, attached } = (event as CustomEvent<{ view: string; of: string[]; attached?: string }>).detail;
      const panel = links.holding(event.target as Node);
      if (panel) {
        tell(beside(panel, view, of, attached));
      }
    });

    palette?.addItem({ command: COMMANDS.dock, category: CATEGORY });
    let offered: IDisposable[] = [];
    links.activeChanged.connect(() => {
      const there = links.active?.state?.views_there ?? [];
      if (there.length && there.some(({ name, title }) => titles.get(name) !== title)) {
        there.forEach(({ name, title }) => titles.set(name, title));
        offered.forEach(item => item.dispose());
        offered = there.flatMap(({ name }) => palette?.addItem({ command: COMMANDS.dock, category: CATEGORY, args: { view: name } }) ?? []);
      }
    });

    if (restorer) {
      const args = ({ content: { docking } }: Shown) => ({ ...docking });
      attempt(restorer.restore(tracker, { command: COMMANDS.dock, args, name: ({ content }) => content.docking.id }));
    }
  }
};
