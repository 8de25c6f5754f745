// The commands of a shared link, each with its state and result.

import { h, printable, setAttr, setText } from '../stage/dom';
import { setChildren } from './elements';
import type { Step } from './wire';

export class Steps {
  readonly el: HTMLElement;

  private list = h('ol');
  private rows: ((step: Step) => HTMLElement)[] = [];
  private current = -1;

  constructor() {
    this.el = h('div', { class: 'pg-section pg-steps' }, h('h3', {}, 'The commands of this link'), this.list);
  }

  show(steps: Step[]): void {
    const items = steps.map((step, i) => (this.rows[i] ??= createRow())(step));
    setChildren(this.list, items);
    const current = steps.filter(({ state }) => state !== 'waiting').length - 1;
    if (current !== this.current) {
      this.current = current;
      const panel = this.el.parentElement;
      const hidden =
        (items[current]?.getBoundingClientRect().bottom ?? 0) - (panel?.getBoundingClientRect().bottom ?? 0);
      panel?.scrollBy(0, Math.max(0, hidden + 60)); // scrollIntoView would also move a phone's page
    }
  }
}

/** Return a function that updates and returns one step's item. */
function createRow(): (step: Step) => HTMLElement {
  const [command, output] = [h('code'), h('pre', { tabindex: 0 })];
  const item = h('li', {}, command, output);
  return step => {
    setAttr(item, 'data-state', step.state);
    setText(command, printable(step.text));
    setText(output, step.output);
    output.hidden = !step.output;
    return item;
  };
}
