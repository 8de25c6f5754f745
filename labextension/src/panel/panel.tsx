// The panel as a JupyterLab widget.

import * as React from 'react';
import { ReactWidget, UseSignal } from '@jupyterlab/apputils';
import type { Message } from '@lumino/messaging';
import { natsIcon } from './icons';
import { PanelProvider, type PanelContext } from './context';
import { Root } from './root';

/** The sidebar widget that hosts the panel's React tree. */
export class NatsPanel extends ReactWidget {
  constructor(private context: PanelContext) {
    super();
    this.id = 'natslab-panel';
    this.addClass('natslab-panel');
    this.title.icon = natsIcon;
    this.title.caption = context.trans.__('NATS');
    this.node.setAttribute('role', 'region');
    this.node.setAttribute('aria-label', context.trans.__('NATS'));
  }

  /** Refresh the lessons if the panel is visible when it is attached. */
  protected onAfterAttach(message: Message): void {
    super.onAfterAttach(message);
    this.refreshLessons();
  }

  /** Refresh the lessons when the panel is shown. */
  protected onAfterShow(): void {
    this.refreshLessons();
  }

  /** Refresh the lessons in the background, but only if the panel is visible. */
  private refreshLessons(): void {
    if (this.isVisible) {
      void this.context.lessons.refresh();
    }
  }

  /** Return the panel's root, which re-renders when the active kernel, the history or the lessons change. */
  protected render() {
    const { context } = this;
    return (
      <PanelProvider value={context}>
        <UseSignal signal={context.links.activeChanged} initialSender={context.links}>
          {() => (
            <UseSignal signal={context.runner.changed} initialSender={context.runner}>
              {() => (
                <UseSignal signal={context.lessons.changed} initialSender={context.lessons}>
                  {() => <Root />}
                </UseSignal>
              )}
            </UseSignal>
          )}
        </UseSignal>
      </PanelProvider>
    );
  }
}
