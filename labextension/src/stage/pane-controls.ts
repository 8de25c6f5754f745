// What a stage adds in a lesson's pane: the choice of level, whether it is live, and the steps of a replay.

import { h, setText } from './dom';
import type { StepBar } from './step-bar';
import { openStorage } from './storage';
import type { Cursor } from './wire';

const DETAIL_KEY = 'natslab:more-detail'; // in the browser's storage
const storage = openStorage();

/** Return whether the learner has chosen More detail. */
export function prefersDetail(): boolean {
  return storage.getItem(DETAIL_KEY) === 'true';
}

/** Remember the learner's choice of More detail. */
export function chooseDetail(detail: boolean): void {
  storage.setItem(DETAIL_KEY, String(detail));
}

/** The pane's part of the header. The learner's choice of More detail is remembered for all lessons, unless it adds the timeline. */
export class PaneControls {
  readonly state = h('span', { class: 'nl-state' });
  readonly toggle = h('button', { type: 'button', class: 'nl-button nl-detail', hidden: true }, 'More detail');
  detail = false;
  onLevelChange: () => void = () => undefined;

  constructor(
    readonly steps: StepBar,
    private addsTimeline: boolean,
    signal: AbortSignal
  ) {
    const choose = (): void => {
      if (!addsTimeline) {
        chooseDetail(!this.detail);
      }
      this.requireDetail(addsTimeline && !this.detail);
    };
    this.toggle.addEventListener('click', choose, { signal });
  }

  /** Whether the stage has its timeline, table and keys, in place of the replay's steps. */
  get showsTimeline(): boolean {
    return this.addsTimeline && this.detail;
  }

  /** Show the detailed level if the lesson asks for it, and otherwise the one that the learner chose. */
  requireDetail(required: boolean): void {
    this.detail = required || (!this.addsTimeline && prefersDetail());
    this.toggle.setAttribute('aria-pressed', String(this.detail));
    this.onLevelChange();
  }

  /** Say whether the view shows the present, and offer More detail if it has a simple level. */
  follow(cursor: Cursor): void {
    this.steps.follow(cursor);
    this.toggle.hidden = !cursor.levels && !cursor.recorded && !this.addsTimeline; // a recording's details include its timeline
    this.state.hidden = !!cursor.recorded;
    const state = this.steps.isActive ? 'replay' : cursor.mode === 'live' && cursor.over ? 'stopped' : cursor.mode;
    this.state.dataset.state = state;
    setText(this.state, cursor.foreign ? `${state}, external` : state);
  }
}
