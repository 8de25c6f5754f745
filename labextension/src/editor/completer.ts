// Completes natslab commands from the kernel's command tree and the state of its lab, even while a cell runs.

import { ContextCompleterProvider, KernelCompleterProvider, type CompletionHandler, type ICompletionContext, type ICompletionProvider } from '@jupyterlab/completer';
import { NotebookPanel } from '@jupyterlab/notebook';
import { natsIcon } from '../panel/icons';
import type { KernelLink } from '../panel/link';
import type { KernelLinks } from '../panel/links';
import { parseMagic } from './tokenizer';

const SCRIPT_CELL = /^\s*%%nats\s+script\b/;

/** Return whether the cursor is in a natslab command: after the name of a magic, or in the body of `%%nats script`. */
export function isInCommand(cellText: string, beforeCursor: string): boolean {
  const magic = parseMagic(beforeCursor);
  return magic ? beforeCursor.length > magic.start : SCRIPT_CELL.test(cellText) && !beforeCursor.trimStart().startsWith('%');
}

type Reply = CompletionHandler.ICompletionItemsReply;

/** The JupyterLab completion provider for natslab commands. */
export class CommandCompleter implements ICompletionProvider {
  readonly identifier = 'natslab';
  readonly rank = 700; // above the kernel's provider, which has the same items without descriptions
  readonly renderer = null;
  private replies = new WeakMap<CompletionHandler.IRequest, Promise<Reply>>();

  constructor(private links: KernelLinks) {
    this.patchBuiltinProviders();
  }

  /** Return whether the editor is in a notebook whose kernel has natslab loaded. */
  async isApplicable({ widget, editor }: ICompletionContext): Promise<boolean> {
    return !!editor && widget instanceof NotebookPanel && this.links.linkFor(widget)?.phase === 'live';
  }

  /** Return the completions for a request. The reply is cached, because the patched built-in providers read it too. */
  fetch(request: CompletionHandler.IRequest, { widget, editor }: ICompletionContext): Promise<Reply> {
    const cached = this.replies.get(request);
    const reply = cached ?? this.requestCompletions(request, editor, widget instanceof NotebookPanel ? this.links.linkFor(widget) : null);
    this.replies.set(request, reply);
    return reply;
  }

  /** Ask the kernel for completions at the cursor; return no items outside a command or without a live link. */
  private async requestCompletions(
    { text, offset }: CompletionHandler.IRequest,
    editor: ICompletionContext['editor'],
    link: KernelLink | null
  ): Promise<Reply> {
    const emptyReply = { start: offset, end: offset, items: [] };
    // Some versions count the offset in code points, others in UTF-16 units; the cursor position is the same in all.
    const { line, column } = editor?.getCursorPosition() ?? { line: 0, column: 0 };
    const beforeCursor = editor?.getLine(line)?.slice(0, column) ?? '';
    if (link?.phase !== 'live' || !isInCommand(text, beforeCursor)) {
      return emptyReply;
    }
    const { items, from } = await link.request('complete', { cell: text, line, column });
    return {
      start: offset - column + from,
      end: offset,
      items: items.map(({ text: label, says: description }) => ({ label, type: description, documentation: description, icon: natsIcon }))
    };
  }

  /**
   * Patch JupyterLab's kernel and context providers to return nothing when this provider has items. JupyterLab waits
   * for every provider, and a busy kernel does not answer; words that merely occur in the notebook are irrelevant then
   * too. If this provider is disabled or called later, there is no cached reply, and they run as usual.
   */
  private patchBuiltinProviders(): void {
    const { replies } = this;
    for (const provider of [KernelCompleterProvider.prototype, ContextCompleterProvider.prototype]) {
      const fetch = provider.fetch;
      provider.fetch = async function (request: CompletionHandler.IRequest, context: ICompletionContext) {
        await null; // all providers are called in the same tick, in any order
        const reply = await replies.get(request)?.catch(() => null);
        return reply?.items.length ? { ...reply, items: [] } : fetch.call(this as never, request, context);
      };
    }
  }
}
