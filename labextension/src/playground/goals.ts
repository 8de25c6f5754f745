// A level's goals and counts, each with a note: a hint or why a goal was met, and what became of an order.

import { h, setAttr, setText } from '../stage/dom';
import { createButton, keepUnits, setChildren } from './elements';
import type { Count, Goal, LevelKey, Panel } from './wire';

/** Put `text` into a note, with the colour of a message's `state`. */
export function showNote(note: HTMLElement, text: string, state: string): void {
  note.style.setProperty('--c', `var(--${state})`);
  note.replaceChildren(h('p', {}, keepUnits(text)));
}

export class Goals {
  readonly el: HTMLElement;
  /** Opens a lesson's section; null where there is no workbench. */
  openLesson: ((lesson: string) => unknown) | null = null;

  private list = h('ul', { class: 'pg-goals', 'aria-label': 'Goals' });
  private note = h('div', { class: 'pg-note', role: 'status' });
  private answer = h('div', { class: 'pg-note pg-answer', role: 'status' });
  private table = h('div', { class: 'pg-counts' });
  private next: HTMLElement;
  private rows: HTMLElement[] = [];
  private countRows: ((count: Count) => HTMLElement)[] = [];
  private goals: Goal[] = [];
  private level: LevelKey = 0;

  /** `onNext` is called when the user leaves a completed level. */
  constructor(onNext: () => unknown) {
    this.next = createButton('', 'pg-button pg-strong pg-next', onNext);
    this.next.hidden = true;
    this.el = h('div', { class: 'pg-section' }, this.list, this.note, this.next, this.answer, this.table);
  }

  show({ level, levels, goals, counts }: Panel): void {
    if (level !== this.level || goals.length !== this.goals.length) {
      this.level = level;
      this.goals = goals;
      this.rows = goals.map((goal, i) => this.createRow(goal, i));
      this.list.replaceChildren(...this.rows.map(row => h('li', {}, row)));
      this.clearNotes();
    }
    const justMet = goals.findIndex((goal, i) => goal.met && !this.goals[i].met);
    const current = goals.findIndex(goal => !goal.met);
    this.goals = goals;
    this.rows.forEach((row, i) => {
      const { text, met } = goals[i];
      row.toggleAttribute('data-met', met);
      setAttr(row, 'aria-current', i === current ? 'step' : '');
      setAttr(row, 'aria-label', met ? `${text}: done. Show why` : `${text}: show a hint`);
    });
    if (justMet >= 0) {
      this.rows[justMet].classList.add('pg-just-met');
      this.explain(justMet);
    }
    this.next.hidden = current >= 0;
    setText(this.next, `Next: ${levels[Number(level)][1]} →`);
    setChildren(
      this.table,
      counts.map((count, i) => (this.countRows[i] ??= this.createCountRow())(count))
    );
  }

  clearNotes(): void {
    if (this.note.matches(':focus-within')) {
      this.rows[0].focus({ preventScroll: true });
    }
    this.note.replaceChildren();
    this.answer.replaceChildren();
  }

  private createRow({ text }: Goal, i: number): HTMLElement {
    const row = createButton('', 'pg-goal', () => {
      this.explain(i);
    });
    row.append(h('i'), h('span', {}, text), h('small', {}, 'Hint'));
    return row;
  }

  /** Show a goal's hint or, if it is met, the reason and its lesson. */
  private explain(i: number): void {
    const { met, hint, reason, lesson } = this.goals[i];
    this.clearNotes();
    showNote(this.note, met ? reason : hint, met ? 'done' : 'flight');
    if (met) {
      const [number, heading] = lesson.split('#');
      const text = `Lesson ${number.split('-')[0]} · ${heading.replace(/`/g, '')}`;
      this.note.append(this.openLesson ? createButton(text, 'pg-link', () => this.openLesson?.(lesson)) : text);
    }
  }

  /** Return a function that updates and returns one row of the counts. */
  private createCountRow(): (count: Count) => HTMLElement {
    let shown: Count;
    const [label, value] = [h('span'), h('b')];
    const why = createButton('Why?', 'pg-link', () => {
      if (this.answer.textContent === keepUnits(shown.answer)) {
        this.answer.replaceChildren();
      } else {
        this.clearNotes(); // two notes would push the counts out of sight
        showNote(this.answer, shown.answer, shown.state);
      }
    });
    const row = h('div', {}, label, why, value);
    return count => {
      shown = count;
      setText(label, count.label);
      setText(value, String(count.value));
      setAttr(row, 'data-count', count.label);
      setAttr(value, 'class', count.value ? count.state : 'ink3');
      setAttr(why, 'aria-label', count.question);
      setAttr(why, 'title', count.question);
      why.hidden = !count.answer;
      return row;
    };
  }
}
