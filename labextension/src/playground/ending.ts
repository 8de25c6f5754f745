// The playground's last page: what was learned, and one next step.

import { h } from '../stage/dom';
import { createButton } from './elements';

const LEARNED = [
  ['Subjects', 'decide who gets a message. Core NATS keeps nothing for a subscriber that is away.'],
  ['A queue group', 'shares the work, but a crash loses what its member holds.'],
  ['A stream', 'keeps the messages, and each of its consumers gets them all. Workers can share a consumer.'],
  [
    'An ack',
    'belongs after the work. Make the ack wait longer than the work, but not much: after a crash, the message waits that long.'
  ],
  ['Replicas', 'survive a lost server while a majority remains, and message ids make retries safe.']
];

export class Ending {
  readonly el: HTMLElement;

  private lessons: HTMLElement;
  private terminal = h('p', {}, 'The lessons go on from here. To open them, run ', h('code', {}, 'natslab lab'), '.');

  constructor(openCourse: () => unknown, close: () => unknown) {
    this.lessons = createButton('On to the lessons →', 'pg-button pg-strong', openCourse);
    this.el = h(
      'section',
      { class: 'pg-ending', tabindex: -1, 'aria-label': 'What you have learned', hidden: true },
      h(
        'div',
        {},
        h('h2', {}, 'Your shop has survived the sale'),
        h('p', {}, 'The servers and commands were real, so all of this holds for your own programs:'),
        h('ul', {}, ...LEARNED.map(([term, text]) => h('li', {}, h('b', {}, term), ` ${text}`))),
        this.terminal,
        h('div', { class: 'pg-buttons' }, this.lessons, createButton('Back to the sale', 'pg-link', close))
      )
    );
  }

  /** Show or hide the page. Only a workbench can open the lessons. */
  show(isShown: boolean, hasWorkbench: boolean): void {
    this.el.hidden = !isShown;
    this.lessons.hidden = !hasWorkbench;
    this.terminal.hidden = hasWorkbench;
    if (isShown) {
      this.el.focus({ preventScroll: true });
    }
  }
}
