// The panel beside the picture: a level's goals, the sale's runs, or the sandbox's examples.

import { h, setText } from '../stage/dom';
import { createButton, setChildren } from './elements';
import { Goals } from './goals';
import { SaleTable } from './sale';
import { Steps } from './steps';
import type { Example, Panel } from './wire';

export interface SideOptions {
  /** The element that has the sale's own control. */
  runButton: HTMLElement;
  /** The element that has a level's other controls for this panel. */
  controls: HTMLElement;
  reset: () => unknown;
  next: () => unknown;
  finish: () => unknown;
  fill: (command: string) => unknown;
  runExample: (index: number) => unknown;
}

export class Side {
  readonly el = h('aside', { class: 'pg-side' });
  readonly goals: Goals;

  private sale: SaleTable;
  private examples = h('div', { class: 'pg-section pg-examples' }, h('h3', {}, 'Examples'));
  private steps = new Steps();
  private title = h('h2');
  private header: HTMLElement;
  private intro = h('p', { class: 'pg-intro' });
  private warning = h('p', { class: 'pg-warning', role: 'status' });

  constructor(private options: SideOptions) {
    this.goals = new Goals(options.next);
    this.sale = new SaleTable(options.runButton, options.finish);
    const reset = createButton('Reset', 'pg-link', options.reset);
    reset.title = 'Start again with new servers. Finished goals are kept.';
    this.header = h('header', {}, this.title, reset);
  }

  show(panel: Panel): void {
    const { sale, examples, goals } = panel;
    let section: HTMLElement = this.examples;
    if (sale) {
      this.sale.show(sale);
      section = this.sale.el;
    } else if (goals.length) {
      this.goals.show(panel);
      section = this.goals.el;
    } else if (panel.steps.length) {
      this.steps.show(panel.steps);
      section = this.steps.el;
    } else if (!this.examples.querySelector('details')) {
      this.examples.append(...examples.map((example, i) => this.createExample(example, i)));
    }
    setText(this.title, sale ? goals[0].text : goals.length ? 'Goals' : 'Sandbox');
    setText(this.intro, panel.intro);
    setText(this.warning, panel.warning);
    setChildren(this.el, [this.header, this.intro, this.options.controls, section, this.warning]);
  }

  private createExample({ title, text, commands }: Example, index: number): HTMLElement {
    const steps = commands.map(command => {
      const step = createButton('', 'pg-step', () => this.options.fill(command));
      step.append(...command.split(' ').flatMap(word => [h('span', {}, word), ' '])); // no break inside a flag
      step.title = 'Fill in this command';
      return step;
    });
    const run = createButton('Run these commands', 'pg-button pg-strong', () => this.options.runExample(index));
    return h('details', { name: 'natslab-example' }, h('summary', {}, title), h('p', {}, text), ...steps, run);
  }
}
