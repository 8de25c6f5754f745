// The bar below a lesson's pane, which walks through the steps of a replay.

import { h, printable, setText } from './dom';
import { formatDuration } from './track';
import type { Cursor, Step, ToKernel } from './wire';

const LEAD_IN_MS = 700; // for which the state before the first step is shown
const STEP_MS = 2500; // for which Play shows a step: enough to read its sentence
const MAX_LABEL_LENGTH = 30; // a longer summary is a headline, which the picture shows anyway

/** Return a duration in seconds as text, in milliseconds if it is short. */
function formatSpan(seconds: number): string {
  return seconds >= 1 ? formatDuration(seconds) : seconds < 0.001 ? 'under 1 ms' : `${Math.round(1000 * seconds)} ms`;
}

/** Offers a replay while the view is live, and then Back, Next, Play and a button for each step. */
export class StepBar {
  readonly el: HTMLElement;
  private steps: Step[] = []; // the first is the state before the experiment
  private index = 0;
  private timer = 0;
  private playing = false;
  private list = h('ol', { 'aria-label': 'Steps' });
  private status = h('span', { class: 'nl-step-status' });
  private buttons: Record<'replay' | 'back' | 'next' | 'play' | 'live', HTMLButtonElement>;

  constructor(
    private send: (message: ToKernel) => void,
    private isMotionReduced: () => boolean,
    signal: AbortSignal
  ) {
    const button = (label: string, onClick: () => void): HTMLButtonElement => {
      const el = h('button', { type: 'button', class: 'nl-button' }, label);
      el.addEventListener('click', onClick, { signal });
      return el;
    };
    this.buttons = {
      replay: button('↻ Replay', () => this.request()),
      back: button('← Back', () => this.move(-1)),
      next: button('Next step →', () => this.move(1)),
      play: button('Play', () => this.togglePlay()),
      live: button('Live', () => send({ op: 'mode', mode: 'live' }))
    };
    const { replay, back, next, play, live } = this.buttons;
    next.classList.add('nl-strong');
    this.el = h('div', { class: 'nl-steps' }, this.list, h('div', {}, replay, back, next, play, this.status, live));
    signal.addEventListener('abort', () => clearTimeout(this.timer), { once: true });
    addEventListener('resize', () => this.measureLabels(), { signal });
    this.draw();
  }

  /** Whether a replay is being shown. */
  get isActive(): boolean {
    return this.steps.length > 0;
  }

  /** Request the steps of a replay from the kernel. */
  request(): void {
    this.send({ op: 'replay' });
  }

  /** Show the steps of a replay, at whose beginning the kernel has paused, and move on to the first. */
  start(steps: Step[]): void {
    this.setSteps(steps);
    if (this.isActive) {
      if (!document.activeElement?.matches('input, textarea, [contenteditable]')) {
        this.buttons.next.focus({ preventScroll: true });
      }
      this.timer = window.setTimeout(() => this.goTo(1), this.isMotionReduced() ? 0 : LEAD_IN_MS);
    } else {
      setText(this.status, 'Nothing has happened in this view yet.');
      this.timer = window.setTimeout(() => this.draw(), 2 * STEP_MS);
    }
  }

  /** Stop playing, and remove the steps. */
  end(): void {
    this.setSteps([]);
  }

  /** End the replay once the cursor has left its steps. */
  follow({ mode, n, over }: Cursor): void {
    const { replay, live } = this.buttons;
    const hadFocus = this.el.matches(':focus-within');
    if (this.isActive && (mode !== 'paused' || !this.steps.some(step => step.n === n))) {
      this.end();
    }
    setText(live, over ? 'To the end' : 'Live');
    live.hidden = mode === 'live';
    if (hadFocus && live.hidden) {
      replay.focus({ preventScroll: true });
    }
  }

  /** Go to the next or the previous step, and stop playing. */
  move(by: 1 | -1): void {
    this.goTo(this.index + by);
  }

  /** Start or stop going through the steps; after the last one, start from the beginning. */
  togglePlay(): void {
    this.goTo(this.playing ? this.index : (this.index + 1) % this.steps.length, !this.playing);
  }

  private setSteps(steps: Step[]): void {
    clearTimeout(this.timer);
    [this.steps, this.index, this.playing] = [steps, 0, false];
    const items = steps.map(({ summary }, i) => {
      const title = printable(summary);
      const button = h('button', { type: 'button', title }, h('span', {}, title.length > MAX_LABEL_LENGTH ? String(i) : title));
      button.addEventListener('click', () => this.goTo(i));
      return h('li', {}, button);
    });
    this.list.replaceChildren(...items);
    this.draw();
    this.measureLabels();
  }

  /** Give the list the class `nl-crowded` if a label is cut off. */
  private measureLabels(): void {
    this.list.classList.remove('nl-crowded');
    const isCut = (el: Element): boolean => el.scrollWidth > el.clientWidth || el.scrollHeight > el.clientHeight + 2;
    this.list.classList.toggle('nl-crowded', [...this.list.querySelectorAll('span')].some(isCut));
  }

  private goTo(index: number, play = false): void {
    clearTimeout(this.timer);
    this.index = Math.max(0, Math.min(index, this.steps.length - 1));
    this.playing = play && this.index < this.steps.length - 1;
    if (this.playing) {
      this.timer = window.setTimeout(() => this.goTo(this.index + 1, true), this.index ? STEP_MS : LEAD_IN_MS);
    }
    this.send({ op: 'seek', n: this.steps[this.index].n });
    this.draw();
  }

  private draw(): void {
    const { steps, index, isActive } = this;
    const { replay, back, next, play, live } = this.buttons;
    replay.hidden = isActive;
    this.list.hidden = back.hidden = next.hidden = play.hidden = live.hidden = !isActive;
    // A disabled button would lose the focus, and with it the arrow keys.
    back.setAttribute('aria-disabled', String(index === 0));
    next.setAttribute('aria-disabled', String(index === steps.length - 1));
    setText(play, this.playing ? 'Pause' : 'Play');
    [...this.list.children].forEach((item, i) => {
      item.classList.toggle('nl-passed', i <= index);
      item.setAttribute('aria-current', i === index ? 'step' : 'false');
    });
    setText(this.status, isActive ? this.describePosition() : '');
  }

  /** Return the step's number with the real time since the previous one or, at first, that of all steps. */
  private describePosition(): string {
    const { steps, index } = this;
    const count = steps.length - 1;
    const time = index > 1 ? `${formatSpan(steps[index].t - steps[index - 1].t)} later` : `${formatSpan(steps[count].t - steps[0].t)} in all`;
    return index ? `Step ${index} of ${count} · ${time}` : time;
  }
}
