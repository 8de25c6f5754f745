// Renders a view or a card in a cell's output: as a widget while its kernel lives, and otherwise as saved with the
// notebook. JupyterLab alone would show "Error displaying widget: model not found" once the kernel is gone.

import type { JupyterFrontEnd, JupyterFrontEndPlugin } from '@jupyterlab/application';
import { IThemeManager } from '@jupyterlab/apputils';
import { INotebookWidgetFactory, type NotebookPanel, type NotebookWidgetFactory } from '@jupyterlab/notebook';
import { IRenderMimeRegistry } from '@jupyterlab/rendermime';
import type { IRenderMime } from '@jupyterlab/rendermime-interfaces';
import type { TranslationBundle } from '@jupyterlab/translation';
import { Panel, Widget } from '@lumino/widgets';
import { runInBackground } from './background';
import { bufferEarlyDigits } from './card/early-digits';
import { renderSavedCard, serializeCard } from './card/saved';
import { BUTTONS_MIME, CARD_MIME, SVG_MIME } from './mime';
import type { KernelLinks } from './panel/links';
import { h } from './stage/dom';
import { isDarkTheme } from './stage/theme';
import { IWorkbench } from './tokens';

export const VIEW_MIME = 'application/vnd.natslab.view+json';
export const WIDGET_MIME = 'application/vnd.jupyter.widget-view+json';
const SAVE_TIMEOUT_MS = 1500; // how long saving a notebook waits for the static images
const POLL_INTERVAL_MS = 50; // between checks for the ipywidgets renderer

/** A view's entry in an output: its name and its filters (`of`). Earlier releases also saved its image here. */
interface SavedView {
  view: string;
  of: string[];
  svg?: string;
}

interface RendererContext {
  trans: TranslationBundle;
  links: KernelLinks;
  registry: IRenderMimeRegistry;
  panel: NotebookPanel;
}

const renderers = new Set<OutputRenderer>();

/** Renders one output as a live widget if possible, and otherwise as its saved image or card. */
class OutputRenderer extends Panel implements IRenderMime.IRenderer {
  private model: IRenderMime.IMimeModel | null = null;
  private liveWidget: (IRenderMime.IRenderer & Widget) | null = null;
  private phase: 'asking' | 'live' | 'ended' = 'asking';
  private fallback = new Widget({ node: h('figure', { class: 'natslab-still' }) });

  constructor(private context: RendererContext) {
    super();
    this.addWidget(this.fallback);
    renderers.add(this);
  }

  /** Remove this renderer from `renderers` and dispose of it. */
  dispose(): void {
    renderers.delete(this);
    super.dispose();
  }

  /** Store the output's model. If its widget id has changed, show the saved content and try to render the widget. */
  async renderModel(model: IRenderMime.IMimeModel): Promise<void> {
    const previousId = this.widgetId;
    this.model = model;
    if (this.widgetId !== previousId) {
      this.liveWidget?.dispose();
      this.liveWidget = null;
      this.setPhase('asking');
      runInBackground(this.renderWidget());
    }
  }

  /** Return whether this output is in the given notebook. */
  belongsTo(notebook: NotebookPanel['context']): boolean {
    return this.context.panel.context === notebook;
  }

  /** Store the card's current HTML or the view's SVG and text in the output, for readers without the kernel. */
  async saveSnapshot(): Promise<void> {
    const { card, savedView, liveWidget, model, widgetId } = this;
    const html = card && liveWidget ? serializeCard(liveWidget.node) : '';
    if (html && html !== card?.html) {
      model?.setData({ data: { ...model.data, [CARD_MIME]: { html } } });
    }
    const link = this.context.links.linkFor(this.context.panel);
    if (savedView && model && this.phase === 'live' && link?.phase === 'live') {
      const { svg, text } = await link.request('still', { model: widgetId });
      if (typeof text === 'string' && svg !== model.data[SVG_MIME] && !this.isDisposed) {
        model.setData({ data: { ...model.data, [SVG_MIME]: svg, 'text/plain': text } });
      }
    }
  }

  /** Show the saved card or image, with a note if the kernel is gone; hide it while the widget is live. */
  draw(): void {
    const { card, savedView, phase } = this;
    const { registry, trans } = this.context;
    const { node } = this.fallback;
    node.hidden = phase === 'live';
    if (card) {
      node.replaceChildren(...(node.hidden ? [] : [renderSavedCard(card.html, phase === 'ended', registry.sanitizer)]));
    }
    if (!savedView || node.hidden) {
      return;
    }
    const caption = trans.__('This live view stopped with its kernel. Run the cell to see it live again.');
    const saved = (this.model?.data[SVG_MIME] as string | undefined) ?? savedView.svg;
    const svg = saved?.replace('class="natslab', `class="natslab ${isDarkTheme() ? 'dark' : 'light'}`);
    // Inside an <img> no script can run, so an untrusted notebook is safe.
    const picture = svg ? [h('img', { src: `data:image/svg+xml,${encodeURIComponent(svg)}`, alt: trans.__('The view %1, as it was saved', [savedView.view, ...savedView.of].join(' ')) })] : [];
    node.replaceChildren(...picture, ...(phase === 'ended' ? [h('figcaption', {}, caption)] : []));
  }

  /** The output's view entry, or null if it has none. */
  private get savedView(): SavedView | null {
    return (this.model?.data[VIEW_MIME] ?? null) as SavedView | null;
  }

  /** The output's card entry, or null if it has none. */
  private get card(): { html: string } | null {
    return (this.model?.data[CARD_MIME] ?? null) as { html: string } | null;
  }

  /** The id of the output's widget model, or ''. */
  private get widgetId(): string {
    return (this.model?.data[WIDGET_MIME] as { model_id?: string } | undefined)?.model_id ?? '';
  }

  /** Set the phase and redraw the saved content. */
  private setPhase(phase: typeof this.phase): void {
    this.phase = phase;
    this.draw();
  }

  /**
   * Render the live widget through ipywidgets, which registers a renderer per notebook once its kernel is ready. The
   * phase becomes 'live' if the widget appears, and 'ended' if it cannot.
   */
  private async renderWidget(): Promise<void> {
    const { model, widgetId } = this;
    const { registry, panel } = this.context;
    const { rendermime } = panel.content;
    await panel.sessionContext.ready;
    if (!model?.trusted || !widgetId || !panel.sessionContext.session?.kernel || !registry.getFactory(WIDGET_MIME)) {
      this.setPhase('ended');
      return;
    }
    while (!this.isDisposed && rendermime.getFactory(WIDGET_MIME) === registry.getFactory(WIDGET_MIME)) {
      await new Promise(resolve => setTimeout(resolve, POLL_INTERVAL_MS));
    }
    if (this.isDisposed || this.widgetId !== widgetId) {
      return;
    }
    const liveWidget = (this.liveWidget = rendermime.createRenderer(WIDGET_MIME) as IRenderMime.IRenderer & Widget);
    liveWidget.hide();
    this.addWidget(liveWidget);
    // The widget either gets a view inside it, or gets a class that marks it as failed.
    const observer = new MutationObserver(() => {
      if (liveWidget.node.querySelector('.natslab')) {
        observer.disconnect();
        liveWidget.show();
        this.setPhase('live');
      } else if (liveWidget.hasClass('jupyter-widgets')) {
        liveWidget.dispose();
        this.setPhase('ended');
      }
    });
    observer.observe(liveWidget.node, { attributes: true, attributeFilter: ['class'], childList: true, subtree: true });
    liveWidget.disposed.connect(() => observer.disconnect());
    runInBackground(liveWidget.renderModel(model));
  }
}

export const stillPlugin: JupyterFrontEndPlugin<void> = {
  id: 'natslab:still',
  description: 'Shows the saved picture of a live view, and a saved card, whose kernel is gone.',
  autoStart: true,
  requires: [IWorkbench, INotebookWidgetFactory, IRenderMimeRegistry],
  optional: [IThemeManager],
  activate: (
    _: JupyterFrontEnd,
    { trans, links }: IWorkbench,
    notebooks: NotebookWidgetFactory.IFactory,
    registry: IRenderMimeRegistry,
    themes: IThemeManager | null
  ) => {
    bufferEarlyDigits();
    const patchedContexts = new WeakSet<NotebookPanel['context']>();
    notebooks.widgetCreated.connect((_, panel) => {
      const { content, context } = panel;
      // Rank before the widget's own MIME type, which the same output has for other hosts, such as consoles.
      const createRenderer = (): OutputRenderer => new OutputRenderer({ trans, links, registry, panel });
      content.rendermime.addFactory({ safe: true, mimeTypes: [VIEW_MIME, CARD_MIME, BUTTONS_MIME], createRenderer }, -20);
      if (patchedContexts.has(context)) {
        return; // another panel of this notebook has already patched `save`
      }
      patchedContexts.add(context);
      const save = context.save.bind(context);
      context.save = async () => {
        const snapshots = [...renderers]
          .filter(renderer => renderer.belongsTo(context))
          .map(renderer => renderer.saveSnapshot().catch(() => undefined));
        if (snapshots.length) {
          await Promise.race([Promise.all(snapshots), new Promise(resolve => setTimeout(resolve, SAVE_TIMEOUT_MS))]);
        }
        // The notebook may have been closed meanwhile, and JupyterLab would report that in a dialog.
        if (!context.isDisposed) {
          await save();
        }
      };
    });
    themes?.themeChanged.connect(() => renderers.forEach(renderer => renderer.draw()));
  }
};
