// Saves and reloads the open documents in all of this server's browser tabs. Notebook 7 has a tab for each notebook.

import type { JupyterFrontEnd } from '@jupyterlab/application';
import { DocumentWidget, type DocumentRegistry } from '@jupyterlab/docregistry';
import { PromiseDelegate, UUID } from '@lumino/coreutils';
import { runInBackground } from '../background';

const REPLY_TIMEOUT_MS = 30_000;
const BLIND_WAIT_MS = 2000; // for the other tabs' replies, if the browser cannot list those tabs

type Action = { kind: 'save'; folder: string } | { kind: 'reload'; paths: string[] };
type Message = { id: string; action: Action } | { id: string; tab: string; outcome: Outcome };

/** The result of saving or reloading. */
export interface Outcome {
  /** Whether every document was saved or reloaded, and every tab replied. */
  complete: boolean;
  /** The paths of the open notebooks outside the folder that was saved. */
  outside: string[];
}

/** The open documents of this tab, and through a broadcast channel those of the other tabs. */
export class OpenDocuments {
  private channel: BroadcastChannel;
  private tab: string; // also the name of a lock that this tab holds, so that the others can list it
  private replyHandlers = new Map<string, (tab: string, outcome: Outcome) => void>(); // by request id

  /** `usedAt` returns when a path was last worked on. `onReload` is called in each tab after files have changed. */
  constructor(
    private app: JupyterFrontEnd,
    private usedAt: (path: string) => number,
    private onReload: () => Promise<void>
  ) {
    this.channel = new BroadcastChannel(`natslab:documents:${app.serviceManager.serverSettings.baseUrl}`);
    this.tab = `${this.channel.name} ${UUID.uuid4()}`;
    this.channel.onmessage = ({ data }: MessageEvent<Message>) => {
      if ('action' in data) {
        runInBackground(this.perform(data.action).then(outcome => this.channel.postMessage({ id: data.id, tab: this.tab, outcome })));
      } else {
        this.replyHandlers.get(data.id)?.(data.tab, data.outcome);
      }
    };
    if (navigator.locks) {
      runInBackground(navigator.locks.request(this.tab, () => new Promise(() => undefined)));
    }
  }

  /** Save the changed documents in `folder`, which is '' or ends in a slash. */
  save(folder: string): Promise<Outcome> {
    return this.performEverywhere({ kind: 'save', folder });
  }

  /** Reload the documents with these paths from disk. */
  reload(paths: string[]): Promise<Outcome> {
    return this.performEverywhere({ kind: 'reload', paths });
  }

  /** Perform an action in all tabs, and combine the outcomes. */
  private async performEverywhere(action: Action): Promise<Outcome> {
    const outcomes = (await Promise.all([this.perform(action), this.askOtherTabs(action)])).flat();
    return { complete: outcomes.every(({ complete }) => complete), outside: [...new Set(outcomes.flatMap(({ outside }) => outside))] };
  }

  /** Return the names of the other open tabs; null on plain HTTP from another host, where browsers have no locks. */
  private async listOtherTabs(): Promise<string[] | null> {
    const locks = await navigator.locks?.query().catch(() => null);
    return locks?.held?.map(({ name }) => name ?? '').filter(name => name.startsWith(`${this.channel.name} `) && name !== this.tab) ?? null;
  }

  /** Ask the other tabs to perform an action, and return their outcomes. A tab that does not reply is a failure. */
  private async askOtherTabs(action: Action): Promise<Outcome[]> {
    const id = UUID.uuid4();
    const expected = await this.listOtherTabs();
    const replies = new Map<string, Outcome>();
    const finished = new PromiseDelegate<void>();
    const check = (): void => (expected?.every(tab => replies.has(tab)) ? finished.resolve() : undefined);
    this.replyHandlers.set(id, (tab, outcome) => {
      replies.set(tab, outcome);
      check();
    });
    const timer = setTimeout(() => finished.resolve(), expected ? REPLY_TIMEOUT_MS : BLIND_WAIT_MS);
    this.channel.postMessage({ id, action });
    check();
    await finished.promise;
    clearTimeout(timer);
    this.replyHandlers.delete(id);
    const stillOpen = await this.listOtherTabs();
    const silent = (expected ?? []).filter(tab => !replies.has(tab) && stillOpen?.includes(tab));
    return [...replies.values(), { complete: silent.length === 0, outside: [] }];
  }

  /** Perform an action on this tab's documents. */
  private async perform(action: Action): Promise<Outcome> {
    const widgets = [...this.app.shell.widgets('main')];
    const contexts = [...new Set(widgets.flatMap(widget => (widget instanceof DocumentWidget ? [widget.context as DocumentRegistry.Context] : [])))];
    const outcome: Outcome = { complete: true, outside: [] };
    const fail = (): void => void (outcome.complete = false);
    // The lesson in use is saved last, because the course page continues with the newest file.
    for (const context of contexts.sort((a, b) => this.usedAt(a.path) - this.usedAt(b.path))) {
      if (action.kind === 'reload') {
        if (action.paths.includes(context.path)) {
          await context.revert().catch(fail);
        }
      } else if (!context.path.startsWith(action.folder)) {
        outcome.outside.push(...(context.path.endsWith('.ipynb') ? [context.path] : []));
      } else if (context.isReady && context.model.dirty && !context.model.readOnly) {
        await context.save().catch(fail);
      }
    }
    if (action.kind === 'reload') {
      await this.onReload().catch(fail);
    }
    return outcome;
  }
}
