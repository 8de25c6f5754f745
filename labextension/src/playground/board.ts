// The playground's picture and timeline, which are an ordinary stage, with the controls on top.

import { h, setText } from '../stage/dom';
import { Stage } from '../stage/stage';
import type { FromKernel, Mark, Model } from '../stage/wire';
import { Chart } from './chart';
import { Controls, type Slot } from './controls';
import { createButton } from './elements';
import type { Use } from './inputs';
import type { LevelKey, Update } from './wire';

const SLOT = 'slot/';

export class Board {
  readonly el = h('div', { class: 'pg-board', tabindex: -1 });

  readonly controls: Controls;

  private chart = new Chart();
  private pastText = h('span');
  private past: HTMLElement;
  private back: HTMLElement;
  private stage: Stage | null = null;
  private lifetime = new AbortController(); // of the stage
  private picture = 0;
  private level: LevelKey = 0;
  private isPart = false;
  private slots = new Map<string, Slot>();
  private placement = 0; // the requested animation frame

  /** `showPart` requests a view by its name and filters in place of the shop; with none, the shop. */
  constructor(
    private model: Model,
    use: Use,
    showPart: (view: string[]) => unknown,
    signal: AbortSignal
  ) {
    this.controls = new Controls(use);
    const resume = createButton('Back to live', 'pg-button pg-strong', () => {
      model.send({ op: 'mode', mode: 'live' });
      this.el.focus({ preventScroll: true });
    });
    const replay = (speed: number) => (): void => {
      model.send({ op: 'speed', speed });
      model.send({ op: 'mode', mode: 'replay' });
    };
    const replays = [createButton('Replay', 'pg-button', replay(1)), createButton('Slowly', 'pg-button', replay(0.2))];
    this.past = h('p', { class: 'pg-past', hidden: true }, this.pastText, ...replays, resume);
    this.back = createButton('', 'pg-button pg-strong pg-back', () => showPart([]));
    this.back.hidden = true;
    const below = h('div', { class: 'pg-below' }, this.chart.el, this.controls.row, this.past);
    this.el.append(this.controls.overlay, below, this.back);
    this.el.addEventListener('natslab:dock', event => {
      event.stopPropagation(); // the workbench would show the notebook's lab
      event.preventDefault();
      const { view, of } = (event as CustomEvent<{ view: string; of: string[] }>).detail;
      showPart([view, ...of]);
    });
    this.el.addEventListener(
      'keydown',
      event => {
        if (
          event.key === 'Escape' &&
          this.isPart &&
          !this.el.querySelector(':is(.nl-card, .nl-output, .nl-menu):not([hidden])')
        ) {
          event.stopPropagation(); // the stage would give up the focus
          showPart([]);
        }
      },
      { capture: true }
    );
    const follow = (message: unknown): void => {
      this.followFrame(message as FromKernel);
    };
    model.on('msg:custom', follow);
    this.el.addEventListener('scroll', this.requestPlacement, { capture: true, passive: true });
    const observer = new ResizeObserver(this.requestPlacement);
    observer.observe(this.el);
    signal.addEventListener('abort', () => {
      model.off('msg:custom', follow);
      observer.disconnect();
      this.freeze();
    });
  }

  show({ panel, picture, part }: Update): void {
    if (panel.level !== this.level) {
      this.level = panel.level;
      this.controls.show([]); // another level may use a key for other options
    }
    const isShop = panel.level !== 'sandbox';
    const isSelling = typeof panel.sale?.now === 'number';
    const pauses = isShop && !isSelling;
    setText(this.pastText, `This is the past.${pauses ? ' Meanwhile, the shop takes no new orders.' : ''}`);
    setText(this.back, `← Back to the ${isShop ? 'shop' : 'sandbox'}`);
    this.controls.show(panel.controls);
    this.controls.setLocked(isSelling);
    this.chart.show(panel.sale);
    if (picture !== this.picture) {
      this.startStage(part.length > 0);
      this.picture = picture;
    }
    this.requestPlacement();
  }

  /** Disconnect the picture, which stays on screen until the next `show`. */
  freeze(): void {
    this.lifetime.abort();
    this.picture = 0;
    this.controls.setEnabled(false);
  }

  private startStage(isPart: boolean): void {
    const { model } = this;
    const hadFocus = isPart !== this.isPart && this.el.matches(':focus-within');
    this.lifetime.abort();
    this.lifetime = new AbortController();
    this.stage?.el.remove();
    this.slots.clear();
    this.isPart = isPart;
    this.back.hidden = !isPart;
    this.el.classList.toggle('pg-part', isPart);
    const settings: Record<string, unknown> = { docked: true, pane: isPart };
    const stageModel: Model = {
      get: name => (name === 'lostTime' ? model.get(name) : settings[name]),
      send: model.send.bind(model),
      on: model.on.bind(model),
      off: model.off.bind(model)
    };
    this.stage = new Stage(stageModel, this.el, this.lifetime.signal);
    if (hadFocus) {
      (isPart ? this.back : this.el).focus({ preventScroll: true });
    }
  }

  /** Note the slots of a frame, and whether it shows the present. */
  private followFrame(frame: FromKernel): void {
    if (!this.picture || (frame.op !== 'scene' && frame.op !== 'delta')) {
      return;
    }
    let marks: Mark[] | undefined;
    if (frame.op === 'scene') {
      this.slots.clear();
      marks = frame.scene.marks;
    } else {
      frame.del?.filter(key => key.startsWith(SLOT)).forEach(key => this.slots.delete(key.slice(SLOT.length)));
      marks = frame.set;
    }
    for (const mark of marks ?? []) {
      if (mark.kind === 'rect' && mark.key.startsWith(SLOT)) {
        this.slots.set(mark.key.slice(SLOT.length), mark);
      }
    }
    const isLive = frame.cursor?.mode === 'live';
    this.controls.setEnabled(isLive);
    this.past.hidden = isLive || this.isPart;
    this.el.classList.toggle('pg-rewound', !isLive);
    this.requestPlacement();
  }

  private requestPlacement = (): void => {
    this.placement ||= requestAnimationFrame(() => {
      this.placement = 0;
      const toScreen = this.el.querySelector<SVGGElement>('.nl-world')?.getScreenCTM();
      const frame = this.el.querySelector('.nl-body > .nl-scroll')?.getBoundingClientRect();
      if (toScreen && frame) {
        const { left, top } = this.el.getBoundingClientRect();
        const { d: scale, f: offset } = toScreen;
        const isInSight = ({ y, h }: Slot): boolean =>
          scale * y + offset >= frame.top && scale * (y + h) + offset <= frame.bottom;
        this.controls.place(this.slots, new DOMMatrix().translate(-left, -top).multiply(toScreen), isInSight);
      }
    });
  };
}
