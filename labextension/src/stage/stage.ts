// One view on the screen: puts its parts together, follows the kernel, and passes on what people do.

import { Announcer } from './announcer';
import { Banner, Controls, Header, Notice } from './bars';
import { Beside } from './beside';
import { Bubble } from './bubble';
import { Crossing, crosses } from './crossing';
import { h, plain, unique } from './dom';
import { Focus } from './focus';
import { Kernel } from './kernel';
import { KeyRow, press, type Keys } from './keys';
import { Legend } from './legend';
import { menus, opens, presses, type Item } from './marks';
import { Output } from './output';
import { Picture } from './picture';
import { Pointing } from './pointing';
import { Room, WIDTH } from './room';
import { Scrubber } from './scrubber';
import { Table } from './table';
import { textures } from './textures';
import { followTheme } from './theme';
import { Wishes } from './wishes';
import type { Cursor, Delta, FromKernel, Head, Model, SceneData } from './wire';

const TOP = 44; // height of the header
const MOSTLY = 0.6; // of a view, or of the screen, that must be seen for slow motion to start by itself

const EMPTY: Head = {
  view: '',
  title: '',
  width: WIDTH,
  top: TOP,
  height: 140,
  foot: 0,
  now: 0,
  mode: 'live',
  lab: '',
  said: '',
  controls: [],
  burst: null,
  empty: false
};
const START: Cursor = { mode: 'live', n: 0, head: 0, t: 0, now: 0, speed: 1, selection: '' };

/** The lines that crossing these marks stands for. */
function crossed(met: Item[]): string[] {
  return met.map(item => item.mark.actions?.[crosses(item)].line ?? '');
}

export class Stage {
  readonly el: HTMLElement;

  private id = unique(); // the kernel may have several stages for one view
  private head = EMPTY;
  private cursor: Cursor | null = null;
  private newest = 0; // the newest event shown since the view was last live
  private rewound = false;
  private onScreen = true;
  private looked = true; // most of the view is on the screen
  private room: Room;
  private wishes: Wishes;
  private offered = new Set<string>(); // bursts that were seen, or shown slowly

  private kernel: Kernel;
  private picture: Picture;
  private focus: Focus;
  private header: Header;
  private banner: Banner;
  private notice: Notice;
  private output: Output;
  private legend: Legend;
  private controls: Controls;
  private table: Table;
  private scrubber: Scrubber;
  private beside: Beside;
  private announcer: Announcer;
  private bubble = new Bubble();
  private keyRow = new KeyRow();
  private crossing: Crossing;
  private pointing: Pointing;

  constructor(
    private model: Model,
    host: HTMLElement,
    private signal: AbortSignal
  ) {
    this.kernel = new Kernel(
      model,
      this.id,
      {
        narrow: () => this.room.narrow,
        whole: (scene, cursor) => this.whole(scene, cursor),
        change: delta => this.change(delta),
        other: message => this.hear(message),
        over: () => this.over(),
        silent: why => this.picture.say(why)
      },
      signal
    );
    this.wishes = new Wishes(() => this.wish(), signal);
    const questions = { seen: () => this.seen, calm: () => this.wishes.calm, pace: () => this.pacing };
    this.picture = new Picture(questions, signal);
    this.crossing = new Crossing(this.picture, () => this.live, signal);
    // Header and legend are no part of the picture: their keys are not found in it.
    const apart = { ...this.picture.ground, index: new Map<string, Item>() };
    this.header = new Header(apart, this.picture.zoom.el);
    this.legend = new Legend(apart, signal);
    this.banner = new Banner(signal);
    this.notice = new Notice(signal);
    this.output = new Output(signal);
    this.controls = new Controls(signal);
    this.table = new Table(signal);
    this.scrubber = new Scrubber(message => this.kernel.send(message), signal);
    this.beside = new Beside(signal);
    this.announcer = new Announcer(signal);
    const parts = [this.header, this.banner, this.notice, this.picture, this.legend, this.controls, this.table, this.scrubber];
    this.el = h(
      'div',
      { class: 'natslab nl', tabindex: 0, role: 'group', 'data-mode': 'live', 'data-lm-suppress-shortcuts': 'true' },
      ...parts.map(part => part.el),
      this.keyRow.el,
      this.beside.inspector.el,
      this.beside.menu.el,
      this.output.el,
      this.bubble.el,
      this.announcer.el
    );
    this.picture.svg.prepend(textures(this.el, this.id));
    this.focus = new Focus(this.el, this.picture);
    host.append(this.el);

    this.beside.within({
      el: this.el,
      picture: this.picture,
      focus: this.focus,
      bubble: this.bubble,
      floor: this.scrubber.el,
      send: message => this.kernel.send(message),
      live: () => this.live,
      selection: () => this.selection,
      carried: () => model.get('carried') === true,
      closed: () => this.pointing.ring()
    });
    const { picture, focus, legend, table, bubble, beside, crossing } = this;
    const selection = (): string => this.selection;
    this.pointing = new Pointing({ picture, focus, legend, table, bubble, beside, crossing, selection }, signal);
    this.connect();
    this.listen();
    this.watch();
    this.scrubber.show(START);
    this.fit();
    this.room = new Room(this.el, this.wishes.scale);
    this.kernel.begin();
  }

  // --- what the kernel says ---

  private hear(message: FromKernel): void {
    if (message?.op === 'track') {
      this.scrubber.draw(message);
    } else if (message?.op === 'table') {
      this.table.show(message);
    } else if (message?.op === 'said') {
      if (!this.output.done(message.line, message.output ?? '', message.error)) {
        this.notice.done(message.line, message.error);
      }
    } else if (message?.op === 'look') {
      this.el.scrollIntoView({ block: 'nearest', behavior: this.wishes.calm ? 'auto' : 'smooth' });
    }
  }

  private over(): void {
    if (this.cursor) {
      this.cursor = { ...this.cursor, over: true };
      this.notice.hide();
      this.frame();
    }
  }

  private whole(scene: SceneData, cursor?: Cursor): void {
    const { head, marks, flights, legend, ...rest } = scene;
    const before = this.head;
    this.head = { ...EMPTY, ...rest };
    const other = this.head.width !== before.width;
    this.picture.fresh ||= other || this.head.view !== before.view;
    if (this.head.burst) {
      this.offered.add(this.head.burst.key); // it was over before anybody looked
    }
    this.picture.say('');
    this.follow(cursor);
    this.focus.keep(() => this.picture.whole(marks ?? []));
    this.header.show(head ?? []);
    this.legend.show(legend ?? []);
    this.header.legend.setAttribute('aria-pressed', String(!this.legend.el.hidden));
    this.picture.flights.replace(flights ?? []);
    if (other) {
      this.picture.zoom.reset();
      this.resize();
    }
    this.frame();
    this.picture.fresh = false;
  }

  private change(delta: Delta): void {
    this.head = { ...this.head, ...delta.head };
    this.head.controls = delta.controls ?? this.head.controls;
    this.follow(delta.cursor);
    this.focus.keep(() => this.picture.change(delta));
    if (delta.hd) {
      this.header.show(delta.hd);
    }
    if (delta.legend) {
      this.legend.show(delta.legend);
      this.header.legend.setAttribute('aria-pressed', String(!this.legend.el.hidden));
    }
    this.picture.flights.apply(delta.flights ?? [], delta.gone ?? []);
    this.frame();
  }

  private follow(cursor: Cursor | undefined): void {
    if (cursor) {
      // Holding still is not going back: only who has been further, or replays, sees the past.
      const { mode, n, head } = cursor;
      this.newest = mode === 'live' ? n : Math.max(n, this.cursor ? this.newest : head);
      this.rewound = mode === 'replay' || (mode === 'paused' && n < this.newest);
      this.cursor = cursor;
    }
    this.el.dataset.mode = this.cursor?.mode ?? this.head.mode;
  }

  // --- what is shown ---

  private get live(): boolean {
    return this.el.dataset.mode === 'live' && !this.cursor?.over;
  }

  /** How fast messages travel: in their own time while live, as slowly as a replay goes, else not at all. */
  private get pacing(): number {
    if (this.live) {
      return 1;
    }
    return this.cursor?.mode === 'replay' ? this.cursor.speed : 0;
  }

  /** The key that the kernel has selected. */
  private get selection(): string {
    return this.cursor?.selection ?? '';
  }

  private get seen(): boolean {
    return this.onScreen && !document.hidden;
  }

  private frame(): void {
    const { head, el, cursor } = this;
    el.dataset.view = head.view;
    el.setAttribute('aria-label', plain(`${head.title}: ${head.said}`));
    el.toggleAttribute('data-empty', head.empty === true);
    this.fit();
    this.announcer.say(head.said);
    if (cursor) {
      this.scrubber.show(cursor);
    }
    this.scrubber.offer(head.burst);
    this.slowly();
    this.banner.show(this.rewound ? this.scrubber.lag : 0, cursor ?? undefined);
    this.controls.show(head.controls, this.live);
    el.toggleAttribute('data-acts', this.live);
    this.keyRow.cross(this.live ? this.crossing.word : '');
    this.crossing.refresh();
    this.pointing.refresh();
    this.beside.refresh();
    this.pointing.ring();
    this.pointing.name();
  }

  /** The pictures take the size of the scene. */
  private fit(): void {
    this.picture.resize(this.head);
    this.header.resize(this.head);
    this.legend.resize(this.head);
  }

  /** What has just been over too soon is shown slowly, once, to who has it before them and is about nothing else. */
  private slowly(): void {
    const { burst } = this.head;
    if (!burst?.auto || this.offered.has(burst.key)) {
      return;
    }
    this.offered.add(burst.key);
    if (this.live && this.seen && this.looked && !this.wishes.calm && !this.beside.open) {
      this.kernel.send({ op: 'slow', auto: true });
    }
  }

  // --- what people do ---

  private keys: Keys = {
    toggle: () => this.scrubber.toggle(),
    step: (by, burst) => this.kernel.send({ op: 'step', by, burst }),
    pace: by => this.scrubber.pace(by),
    slow: () => this.scrubber.slowMotion(),
    live: () => this.scrubber.live(),
    open: () => {
      const { item } = this.focus;
      if (item && opens(item.mark)) {
        this.open(item);
      }
    },
    table: () => this.toggleTable(),
    legend: () => this.legend.toggleOpen(),
    filter: () => {
      const word = this.legend.next();
      this.announcer.say(word ? `Only ${word}.` : 'Everything.');
    },
    ghosts: () => {
      const hidden = this.el.classList.toggle('nl-ghostless');
      this.announcer.say(hidden ? 'Without what was removed or predicted.' : 'With what was removed or predicted.');
    },
    leave: () => {
      if (this.output.open) {
        this.output.close();
      } else if (this.beside.inspector.open) {
        this.beside.close();
      } else if (this.selection) {
        this.kernel.send({ op: 'select', key: '' });
      } else {
        (this.focus.active as HTMLElement | null)?.blur();
      }
    },
    walk: by => this.focus.walk(by),
    present: () => this.present(),
    zoom: factor => this.picture.zoom.by(factor),
    unzoom: () => this.picture.zoom.reset()
  };

  private toggleTable(): void {
    const open = this.table.el.hidden;
    this.table.el.hidden = !open;
    this.header.table.setAttribute('aria-pressed', String(open));
    this.kernel.send({ op: 'table', stage: this.id, open });
    this.beside.refresh();
  }

  /** Ask whoever is around to show this view beside the notebook. */
  private dock(): void {
    const of = this.model.get('of');
    const attached = this.model.get('attached');
    const detail = { view: this.head.view, of: Array.isArray(of) ? of : [], ...(attached ? { attached } : {}) };
    this.el.dispatchEvent(new CustomEvent('natslab:dock', { bubbles: true, composed: true, detail }));
  }

  /** Whether this view has the screen for itself. */
  private get presented(): boolean {
    return (this.el.getRootNode() as Document | ShadowRoot).fullscreenElement === this.el;
  }

  private present(): void {
    const done = this.presented ? document.exitFullscreen() : this.el.requestFullscreen();
    done.catch(() => this.announcer.say('This page may not fill the screen.'));
  }

  private act(key: string, i: number): void {
    const item = this.picture.ground.index.get(key);
    const acts = key ? item?.mark.actions : this.head.controls;
    if (this.live && acts?.[i]) {
      if (item && acts[i].reads) {
        if (this.beside.inspector.open) {
          this.beside.close();
        }
        this.output.wait(acts[i].line, item.el);
        this.bubble.hide();
      } else {
        this.notice.wait([acts[i].line]);
      }
      this.kernel.send({ op: 'act', key, i });
    }
  }

  /** A line was drawn across these marks. */
  private cross(met: Item[]): void {
    if (this.live && met.length) {
      const lines = crossed(met);
      this.notice.wait(lines, true);
      this.announcer.say(lines.join(', '));
      met.forEach(item => this.kernel.send({ op: 'act', key: item.key, i: crosses(item) }));
    }
  }

  /** A mark that was clicked: a button does its line, a moment is gone to, everything else is looked into. */
  private open(item: Item): void {
    if (this.output.open) {
      this.output.close();
    }
    // A line that reads and cannot run now is still there to be copied.
    if (presses(item.mark) && (this.live || !item.mark.actions?.[0].reads)) {
      this.act(item.key, 0);
    } else if (item.mark.at) {
      this.kernel.send({ op: 'seek', n: item.mark.at });
    } else if (menus(item.mark)) {
      this.beside.choose(item);
    } else {
      this.beside.inspect(item);
    }
  }

  /** The parts tell each other through the stage alone. */
  private connect(): void {
    const { legend, picture } = this;
    const legendChanged = (): void => {
      this.el.classList.toggle('patterns', legend.patterns);
      this.header.legend.setAttribute('aria-pressed', String(!legend.el.hidden));
      this.pointing.fade();
      this.beside.refresh();
    };
    legend.onChange = legendChanged;
    legendChanged();
    this.banner.onBack = () => this.scrubber.live();
    this.controls.onAct = i => this.act('', i);
    this.beside.inspector.onAct = (key, i) => this.act(key, i);
    this.beside.menu.onAct = (key, i) => this.act(key, i);
    this.beside.menu.onInspect = key => {
      const item = picture.ground.index.get(key);
      if (item) {
        this.beside.inspect(item);
      }
    };
    this.table.onOpen = key => {
      const item = picture.ground.index.get(key);
      if (item && opens(item.mark)) {
        this.beside.inspect(item);
      }
    };
    this.scrubber.onBubble = (text, x, y) => this.bubble.show(text, x, y);
    this.scrubber.onBubbleEnd = () => this.bubble.hide();
    this.crossing.onDraw = (met, x, y) => {
      if (this.pointing.any || !met.length) {
        this.pointing.point(null);
      }
      if (met.length) {
        this.bubble.show(crossed(met).join('\n'), x, y - 8);
      }
    };
    this.crossing.onEnd = met => {
      this.bubble.hide();
      this.cross(met);
    };
    picture.clock.moved = () => picture.ringed && this.pointing.ring();
    picture.zoom.onChange = () => {
      this.el.classList.toggle('nl-zooming', picture.zoom.k > 1);
      this.beside.refresh();
      this.pointing.ring();
    };
  }

  private listen(): void {
    const { el, picture, header, bubble } = this;
    const on = { signal: this.signal };
    el.addEventListener(
      'keydown',
      event => {
        if (press(event, this.keys)) {
          event.preventDefault();
          event.stopPropagation();
        }
      },
      on
    );
    // A class, because :has(:focus-visible) would be weighed again with every mark that changes.
    el.addEventListener('focusin', () => el.classList.toggle('nl-focus', el.querySelector(':focus-visible') !== null), on);
    el.addEventListener(
      'focusout',
      event => {
        if (!el.contains(event.relatedTarget as Node | null)) {
          el.classList.remove('nl-focus');
        }
      },
      on
    );
    header.legend.addEventListener('click', () => this.legend.toggleOpen(), on);
    header.table.addEventListener('click', () => this.toggleTable(), on);
    header.dock.hidden = this.model.get('docked') === true;
    header.dock.addEventListener('click', () => this.dock(), on);
    header.screen.hidden = !document.fullscreenEnabled;
    header.screen.addEventListener('click', () => this.present(), on);
    el.addEventListener(
      'fullscreenchange',
      () => {
        el.classList.toggle('nl-full', this.presented);
        header.screen.setAttribute('aria-pressed', String(this.presented));
        this.resize();
      },
      on
    );
    header.picture.addEventListener(
      'pointermove',
      event => {
        const named = (event.target as Element).closest('[aria-label]');
        if (named) {
          bubble.name(named.getAttribute('aria-label') ?? '', named, event);
        } else {
          bubble.hide();
        }
      },
      on
    );
    header.picture.addEventListener('pointerleave', () => bubble.hide(), on);
    picture.svg.addEventListener(
      'click',
      event => {
        const item = picture.under(event);
        if (item) {
          this.open(item);
        } else if (this.beside.inspector.open) {
          this.beside.close();
        } else if (this.selection && !(event.target as Element).closest('[data-key^="card/"]')) {
          this.kernel.send({ op: 'select', key: '' });
        }
      },
      on
    );
  }

  /** Size, theme, and whether anybody looks. */
  private watch(): void {
    const { el, signal, picture } = this;
    followTheme(el, signal);
    const resized = new ResizeObserver(() => this.resize());
    resized.observe(el);
    resized.observe(this.scrubber.el);
    const parts = { threshold: Array.from({ length: 11 }, (_, i) => i / 10) };
    const seen = new IntersectionObserver(entries => {
      const { isIntersecting, boundingClientRect: whole, intersectionRect: part } = entries[entries.length - 1];
      this.onScreen = isIntersecting;
      this.looked =
        part.height > MOSTLY * Math.min(whole.height, innerHeight) && part.width > MOSTLY * Math.min(whole.width, innerWidth);
      if (!this.onScreen) {
        picture.clock.settle();
      }
    }, parts);
    seen.observe(el);
    document.addEventListener('visibilitychange', () => document.hidden && picture.clock.settle(), { signal });
    signal.addEventListener(
      'abort',
      () => {
        resized.disconnect();
        seen.disconnect();
      },
      { once: true }
    );
  }

  private wish(): void {
    this.picture.clock.settle();
    this.resize();
  }

  private resize(): void {
    const { narrow } = this.room;
    const unit = this.room.fit(this.head.width, this.wishes.scale);
    if (!unit) {
      return;
    }
    if (narrow !== this.room.narrow) {
      this.kernel.hello();
    }
    this.scrubber.resize(unit);
    this.beside.refresh();
    this.pointing.ring();
  }
}
