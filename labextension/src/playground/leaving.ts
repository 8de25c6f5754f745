// Asks before a change of level discards what the visitor has built.

import { h, setText } from '../stage/dom';
import { createButton } from './elements';

export class Leaving {
  readonly el: HTMLDialogElement;

  private title = h('h2');
  private leave: () => unknown = () => undefined;

  constructor() {
    const stay = createButton('Stay', 'pg-button pg-strong', () => this.el.close());
    const discard = createButton('Discard and go on', 'pg-button', () => {
      this.el.close();
      this.leave();
    });
    this.el = h(
      'dialog',
      { class: 'pg-leaving', 'aria-label': 'Discard your work?' },
      this.title,
      h('p', {}, 'Each level starts on new servers. To keep a copy, stay and press Open as a notebook.'),
      h('div', { class: 'pg-buttons' }, stay, discard)
    );
  }

  /** Call `leave` if the visitor agrees to lose `work`, such as "your sandbox"; at once if that is ''. */
  confirm(work: string, leave: () => unknown): void {
    if (!work) {
      leave();
      return;
    }
    this.leave = leave;
    setText(this.title, `Discard ${work}?`);
    this.el.showModal();
  }
}
