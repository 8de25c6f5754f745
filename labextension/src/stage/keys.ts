// A view's keyboard shortcuts. They work only while it has the focus; other keys propagate to the host.

import { h, printable, setText } from './dom';

/** The operations that keyboard shortcuts trigger. */
export interface KeyActions {
  /** Pause or resume playback. */
  togglePause(): void;
  /** Step forwards (1) or back (-1) on the tape; `burst` makes it a long step. */
  step(by: 1 | -1, burst: boolean): void;
  /** Make playback one notch slower (1) or faster (-1). */
  changeSpeed(by: 1 | -1): void;
  /** Replay the latest burst in slow motion. */
  playSlowMotion(): void;
  /** Return to the newest state. */
  goLive(): void;
  /** Do what a click on the focused mark does. */
  activateMark(): void;
  /** Show or hide the table. */
  toggleTable(): void;
  /** Show or hide the legend. */
  toggleLegend(): void;
  /** Filter by the next legend entry. */
  cycleFilter(): void;
  /** Show or hide the removed and predicted marks. */
  toggleGhosts(): void;
  /** Close the open popover, or else clear the selection, or else give up the focus. */
  dismiss(): void;
  /** Focus the next (1) or previous (-1) mark. */
  moveFocus(by: 1 | -1): void;
  /** Enter or leave full screen. */
  toggleFullscreen(): void;
  /** Multiply the zoom level by `factor`. */
  zoom(factor: number): void;
  /** Show the whole picture. */
  resetZoom(): void;
}

/** Run the action bound to a key, and return whether there was one. Keys with Ctrl, Meta or Alt are ignored. */
export function handleShortcut(event: KeyboardEvent, actions: KeyActions): boolean {
  if (event.ctrlKey || event.metaKey || event.altKey) {
    return false;
  }
  const target = event.target as HTMLElement;
  const onButton = target instanceof HTMLButtonElement;
  if (onButton && (event.key === 'Enter' || event.key === ' ')) {
    return false;
  }
  switch (event.key) {
    case ' ':
      actions.togglePause();
      return true;
    case 'ArrowLeft':
      actions.step(-1, event.shiftKey);
      return true;
    case 'ArrowRight':
      actions.step(1, event.shiftKey);
      return true;
    case 'ArrowUp':
    case 'ArrowDown':
      if (target.classList.contains('nl-table')) {
        return false; // the arrows scroll the table
      }
      actions.moveFocus(event.key === 'ArrowUp' ? -1 : 1);
      return true;
    case '[':
      actions.changeSpeed(1);
      return true;
    case ']':
      actions.changeSpeed(-1);
      return true;
    case 'b':
    case 'B':
      actions.playSlowMotion();
      return true;
    case 'l':
    case 'L':
      actions.goLive();
      return true;
    case 't':
    case 'T':
      actions.toggleTable();
      return true;
    case '?':
      actions.toggleLegend();
      return true;
    case 'f':
    case 'F':
      actions.cycleFilter();
      return true;
    case 'g':
    case 'G':
      actions.toggleGhosts();
      return true;
    case 'p':
    case 'P':
      actions.toggleFullscreen();
      return true;
    case 'Enter':
      actions.activateMark();
      return true;
    case 'Escape':
      actions.dismiss();
      return true;
    case '+':
    case '=':
      actions.zoom(1.25);
      return true;
    case '-':
      actions.zoom(0.8);
      return true;
    case '0':
      actions.resetZoom();
      return true;
    default:
      return false;
  }
}

/** The row that lists the keyboard shortcuts. */
export class KeyHints {
  readonly el: HTMLElement;
  private dragLabel = h('span');
  private dragHint = h('span', { hidden: true }, h('kbd', { class: 'nl-key' }, 'drag'), this.dragLabel);

  constructor() {
    const rows: [keys: string[], does: string, held?: string][] = [
      [['Space'], 'pause', 'resume'],
      [['←', '→'], 'step'],
      [['⇧ ←', '⇧ →'], 'long step'],
      [['[', ']'], 'speed'],
      [['B'], 'slow motion'],
      [['L'], 'live'],
      [['F'], 'filter'],
      [['G'], 'ghosts'],
      [['↑', '↓'], 'walk'],
      [['Enter'], 'inspect'],
      [['+', '−', '0'], 'zoom'],
      [['P'], 'full screen'],
      [['Esc'], 'leave']
    ];
    const hints = rows.map(([keys, label, pausedLabel]) =>
      h(
        'span',
        {},
        ...keys.map(key => h('kbd', { class: 'nl-key' }, key)),
        h('span', { class: pausedLabel ? 'nl-moving' : '' }, label),
        ...(pausedLabel ? [h('span', { class: 'nl-held' }, pausedLabel)] : [])
      )
    );
    this.el = h('div', { class: 'nl-keys', 'aria-hidden': 'true' }, ...hints, this.dragHint);
  }

  /** Show the hint for the cross gesture with its action's label; hide it if `label` is ''. */
  setCrossHint(label: string): void {
    this.dragHint.hidden = !label;
    setText(this.dragLabel, printable(`${label.toLowerCase()} the links that the line crosses`));
  }
}
