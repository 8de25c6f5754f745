// The stage renders one view: it assembles the parts, applies the kernel's frames, and forwards user input.

import { Announcer } from './announcer';
import { CommandNotice, Controls, Header, RewindBanner } from './bars';
import { Popovers } from './popovers';
import { Tooltip } from './tooltip';
import { crossActionIndex, CrossGesture } from './cross-gesture';
import { h, printable, uniqueId } from './dom';
import { MarkFocus } from './focus';
import { KernelConnection } from './kernel';
import { handleShortcut, KeyHints, type KeyActions } from './keys';
import { Legend } from './legend';
import { asksWhy, hasMenu, isButton, isInteractive, type MarkItem } from './marks';
import { OutputPopover, WHY } from './output';
import { PaneControls } from './pane-controls';
import { Picture } from './picture';
import { Highlighter } from './highlighter';
import { PICTURE_WIDTH, Sizing, WIDTH } from './sizing';
import { Scrubber } from './scrubber';
import { StepBar } from './step-bar';
import { Table } from './table';
import { createTextures } from './textures';
import { followTheme } from './theme';
import { Preferences } from './preferences';
import type { Cursor, Delta, FromKernel, Model, SceneData, SceneInfo } from './wire';

const HEADER_HEIGHT = 44;
const STEP_FLIGHT_SPEED = 0.1;
const MIN_VISIBLE_SHARE = 0.6; // of the view, or of the window, for slow motion to start automatically
const MIN_ANIMATED_SHARE = 0.3; // less is mostly the header or the buttons, and would slow down the view beside it
const REPEATABLE = /^nats (pub|request) /; // commands that a user may want to click in quick succession

const EMPTY_INFO: SceneInfo = {
  view: '',
  title: '',
  width: WIDTH,
  top: HEADER_HEIGHT,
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
const INITIAL_CURSOR: Cursor = { mode: 'live', n: 0, head: 0, t: 0, now: 0, speed: 1, selection: '' };

/** Return the command that crossing each of these marks runs. */
function crossCommands(items: MarkItem[]): string[] {
  return items.map(item => item.mark.actions?.[crossActionIndex(item)].line ?? '');
}

/** One rendered view: the picture, with its header, legend, table, scrubber and popovers. */
export class Stage {
  readonly el: HTMLElement;

  private id = uniqueId(); // one view in the kernel may have several stages
  private info = EMPTY_INFO;
  private cursor: Cursor | null = null;
  private newest = 0; // the newest event shown since the view was last live
  private rewound = false;
  private awaitsDetail = false; // the next scene has sections that the user has just asked for
  private onScreen = true;
  private mostlyVisible = true;
  private sizing: Sizing;
  private preferences: Preferences;
  private seenBursts = new Set<string>(); // keys of the bursts that must not be replayed automatically (again)
  private lastCommand = ''; // that the current series of clicks, or the key that is down, has run

  private kernel: KernelConnection;
  private picture: Picture;
  private focus: MarkFocus;
  private header: Header;
  private banner: RewindBanner;
  private notice: CommandNotice;
  private output: OutputPopover;
  private legend: Legend;
  private controls: Controls;
  private table: Table;
  private scrubber: Scrubber;
  private popovers: Popovers;
  private announcer: Announcer;
  private tooltip = new Tooltip();
  private keyHints = new KeyHints();
  private crossGesture: CrossGesture;
  private highlighter: Highlighter;
  private pane: PaneControls | null = null; // in the pane, or in a cell

  /** Build the stage inside `host` and request the first scene. Aborting `signal` stops it. */
  constructor(
    private model: Model,
    host: HTMLElement,
    private signal: AbortSignal
  ) {
    this.kernel = new KernelConnection(
      model,
      this.id,
      {
        availableWidth: () => this.availableWidth,
        isSimple: () => this.pane?.detail === false,
        onScene: (scene, cursor) => this.showScene(scene, cursor),
        onDelta: delta => this.applyDelta(delta),
        onMessage: message => this.handleMessage(message),
        onEnded: () => this.markEnded(),
        onUnavailable: reason => this.picture.setMessage(reason)
      },
      signal
    );
    this.preferences = new Preferences(() => this.applyPreferences(), signal);
    const queries = {
      isVisible: () => this.isVisible,
      isMotionReduced: () => this.preferences.reducedMotion,
      flightSpeed: () => this.flightSpeed
    };
    this.picture = new Picture(queries, signal);
    this.crossGesture = new CrossGesture(this.picture, () => this.isLive, signal);
    // The header and the legend get their own key index, so that lookups in the picture do not find their marks.
    const barContext = { ...this.picture.context, itemByKey: new Map<string, MarkItem>() };
    this.header = new Header(barContext, this.picture.zoom.el, signal);
    this.legend = new Legend(barContext, signal);
    this.banner = new RewindBanner(signal);
    this.notice = new CommandNotice(signal);
    this.output = new OutputPopover(signal);
    this.controls = new Controls(signal);
    this.table = new Table(signal);
    this.scrubber = new Scrubber(message => this.kernel.send(message), signal);
    this.popovers = new Popovers(signal);
    this.announcer = new Announcer(signal);
    const parts = [this.header, this.banner, this.notice, this.picture, this.legend, this.controls, this.table, this.scrubber];
    this.el = h(
      'div',
      { class: 'natslab nl', tabindex: 0, role: 'group', 'data-mode': 'live', 'data-lm-suppress-shortcuts': 'true' },
      ...parts.map(part => part.el),
      this.keyHints.el,
      this.popovers.inspector.el,
      this.popovers.menu.el,
      this.output.el,
      this.tooltip.el,
      this.announcer.el
    );
    this.picture.svg.prepend(createTextures(this.el, this.id));
    this.focus = new MarkFocus(this.el, this.picture);
    if (model.get('pane') === true || typeof model.get('replay') === 'number') {
      this.addPaneControls();
    }
    host.append(this.el);

    this.popovers.setHost({
      el: this.el,
      picture: this.picture,
      focus: this.focus,
      tooltip: this.tooltip,
      bottomBar: () => (this.pane?.showsTimeline === false ? this.pane.steps : this.scrubber).el,
      send: message => this.kernel.send(message),
      isLive: () => this.isLive,
      selection: () => this.selection,
      isExported: () => model.get('carried') === true,
      onClosed: () => this.highlighter.updateRings()
    });
    const { picture, focus, legend, table, tooltip, popovers, crossGesture } = this;
    const selection = (): string => this.selection;
    this.highlighter = new Highlighter({ picture, focus, legend, table, tooltip, popovers, crossGesture, selection }, signal);
    this.connectParts();
    this.addListeners();
    this.observeEnvironment();
    this.scrubber.show(INITIAL_CURSOR);
    this.fitToScene();
    this.sizing = new Sizing(this.el, this.preferences.fontScale);
    this.kernel.start();
  }

  /** Whether the view is at the detailed level. */
  get isDetailed(): boolean {
    return this.pane?.detail ?? true;
  }

  /** The width of the layout to request. A replay keeps that of the image that it replaces. */
  private get availableWidth(): number {
    return Math.min(this.sizing.available, this.model.get('picture') ? PICTURE_WIDTH : WIDTH);
  }

  /** Replay the view's experiment, in detail if that is `required` or the learner's choice. */
  startReplay(required: boolean): void {
    this.pane?.requireDetail(required);
    this.pane?.steps.request();
  }

  /** Add More detail to the header and the replay's steps below. In a pane, the stage also fills its area. */
  private addPaneControls(): void {
    const { el, kernel, signal } = this;
    const until = (): number | undefined => Number(this.model.get('replay')) || undefined;
    const steps = new StepBar(message => kernel.send(message.op === 'replay' ? { ...message, n: until() } : message), () => this.preferences.reducedMotion, signal);
    const pane = (this.pane = new PaneControls(steps, this.model.get('timeline') === true, signal));
    const isInCell = this.model.get('pane') !== true;
    const setLayout = (): void => {
      el.classList.toggle('nl-pane', !pane.showsTimeline);
      el.classList.toggle('nl-in-cell', isInCell && !pane.showsTimeline);
    };
    pane.requireDetail(this.model.get('detail') === true);
    setLayout();
    let wasDetailed = pane.detail;
    pane.onLevelChange = () => {
      this.awaitsDetail = pane.detail && !wasDetailed;
      wasDetailed = pane.detail;
      if (pane.showsTimeline) {
        steps.end();
      }
      setLayout();
      this.picture.skipTransitions = true;
      this.sizing.fit(this.info.width, this.preferences.fontScale); // the layout decides which width to request
      kernel.requestScene();
    };
    if (isInCell) {
      const filters = this.model.get('of');
      const name = [this.model.get('title'), Array.isArray(filters) && filters.join(', ')].filter(Boolean).join(' \u00b7 ');
      this.header.el.prepend(h('strong', { class: 'nl-name' }, printable(name)));
    }
    this.header.legend.before(pane.state, pane.toggle);
    this.scrubber.el.after(steps.el);
  }

  // --- kernel messages ---

  /** Apply a kernel message other than a frame, such as a track, a table or a command's result. */
  private handleMessage(message: FromKernel): void {
    if (message?.op === 'track') {
      this.scrubber.setTrack(message);
    } else if (message?.op === 'table') {
      this.table.show(message);
    } else if (message?.op === 'said') {
      if (!this.output.finish(message.line, message.output ?? '', message.error)) {
        this.notice.finish(message.line, message.error);
      }
    } else if (message?.op === 'why') {
      this.output.showFate(message);
    } else if (message?.op === 'steps') {
      this.pane?.steps.start(message.steps);
    } else if (message?.op === 'end-replay') {
      this.pane?.steps.end();
    } else if (message?.op === 'level') {
      this.pane?.requireDetail(message.detail);
    } else if (message?.op === 'look') {
      this.el.scrollIntoView({ block: 'nearest', behavior: this.preferences.reducedMotion ? 'auto' : 'smooth' });
    }
  }

  /** Show the view as ended, because its kernel no longer answers. */
  private markEnded(): void {
    if (this.cursor) {
      this.cursor = { ...this.cursor, over: true };
      this.refresh();
    }
  }

  /** Replace everything that is displayed with a complete scene. */
  private showScene(scene: SceneData, cursor?: Cursor): void {
    const { head, marks, flights, legend, ...rest } = scene;
    const previous = this.info;
    this.info = { ...EMPTY_INFO, ...rest };
    const widthChanged = this.info.width !== previous.width;
    this.picture.skipTransitions ||= widthChanged || this.info.view !== previous.view;
    if (this.info.burst) {
      this.seenBursts.add(this.info.burst.key); // it ended before the view was shown
    }
    this.picture.setMessage('');
    this.updateCursor(cursor);
    this.picture.flights.replace(flights ?? []); // first, because marks may wait for them
    this.focus.preserveDuring(() => this.picture.setMarks(marks ?? []));
    this.header.show(head ?? []);
    this.legend.show(legend ?? []);
    this.header.legend.setAttribute('aria-pressed', String(!this.legend.el.hidden));
    if (widthChanged) {
      this.picture.zoom.reset();
      this.resize();
    }
    this.refresh();
    if (this.awaitsDetail) {
      this.awaitsDetail = false;
      this.picture.revealFirstSection();
    }
    this.picture.skipTransitions = false;
  }

  /** Apply one frame's changes to the picture, the header, the legend and the bars. */
  private applyDelta(delta: Delta): void {
    this.info = { ...this.info, ...delta.head };
    this.info.controls = delta.controls ?? this.info.controls;
    this.updateCursor(delta.cursor);
    this.picture.flights.apply(delta.flights ?? [], delta.gone ?? []);
    this.focus.preserveDuring(() => this.picture.applyDelta(delta));
    if (delta.hd) {
      this.header.show(delta.hd);
    }
    if (delta.legend) {
      this.legend.show(delta.legend);
      this.header.legend.setAttribute('aria-pressed', String(!this.legend.el.hidden));
    }
    this.refresh();
  }

  /** Store a frame's cursor, if it has one, and update `rewound` and the stage's `data-mode`. */
  private updateCursor(cursor: Cursor | undefined): void {
    if (cursor) {
      // Pausing is not rewinding: the view shows the past only in a replay, or after it has shown a later event.
      const { mode, n, head } = cursor;
      this.newest = mode === 'live' ? n : Math.max(n, this.cursor ? this.newest : head);
      this.rewound = mode === 'replay' || (mode === 'paused' && n < this.newest);
      this.cursor = cursor;
    }
    this.el.dataset.mode = this.cursor?.mode ?? this.info.mode;
    const time = this.cursor?.mode === 'live' ? this.cursor.now : this.cursor?.t;
    const { timers } = this.picture.context;
    const wasRunning = timers.isRunning;
    timers.setTime(time ?? this.info.now, this.isLive && !this.preferences.reducedMotion);
    if (wasRunning && !timers.isRunning) {
      this.picture.context.itemByKey.forEach(item => item.applyTimer()); // without their lag
    }
  }

  // --- display ---

  /** Whether the view is in live mode and has not ended, so that actions may run. */
  private get isLive(): boolean {
    return this.el.dataset.mode === 'live' && !this.cursor?.over;
  }

  /** The speed factor of flights: 1 while live, the playback speed in a replay, and otherwise 0. */
  private get flightSpeed(): number {
    if (this.isLive) {
      return 1;
    }
    if (this.pane?.steps.isActive) {
      return STEP_FLIGHT_SPEED;
    }
    return this.cursor?.mode === 'replay' ? this.cursor.speed : 0;
  }

  /** The key that is selected in the kernel, or ''. */
  private get selection(): string {
    return this.cursor?.selection ?? '';
  }

  /** Whether enough of the stage is on screen, in a visible tab. */
  private get isVisible(): boolean {
    return this.onScreen && !document.hidden;
  }

  /** Update everything around the marks (bars, scrubber, highlights, popovers) from the current scene and cursor. */
  private refresh(): void {
    const { info, el, cursor } = this;
    el.dataset.view = info.view;
    el.setAttribute('aria-label', printable(`${info.title}: ${info.said}`));
    el.toggleAttribute('data-empty', info.empty === true);
    this.fitToScene();
    this.announcer.announce(info.said);
    this.notice.follow(`${info.view}: ${info.said}`, cursor?.over === true);
    if (cursor) {
      this.scrubber.show(cursor);
      this.pane?.follow(cursor);
    }
    this.scrubber.offerBurst(info.burst);
    this.autoPlayBurst();
    this.banner.show(this.rewound ? this.scrubber.lag : 0, cursor ?? undefined);
    this.controls.show(info.controls, this.isLive);
    el.toggleAttribute('data-acts', this.isLive);
    this.keyHints.setCrossHint(this.isLive ? this.crossGesture.actionLabel : '');
    this.crossGesture.refresh();
    this.highlighter.refresh();
    this.popovers.refresh();
    this.highlighter.updateRings();
    this.highlighter.updateTooltip();
  }

  /** Resize the picture, the header and the legend to the scene's dimensions. */
  private fitToScene(): void {
    this.picture.resize(this.info, this.pane?.showsTimeline === false && this.isLive);
    this.header.resize(this.info);
    this.legend.resize(this.info);
  }

  /**
   * Request slow motion once for a new `auto` burst, if the view is live and mostly visible, motion is not reduced, and
   * no popover is open. A lesson's pane stays live.
   */
  private autoPlayBurst(): void {
    const { burst } = this.info;
    if (!burst?.auto || this.pane?.showsTimeline === false || this.seenBursts.has(burst.key)) {
      return;
    }
    this.seenBursts.add(burst.key);
    if (this.isLive && this.isVisible && this.mostlyVisible && !this.preferences.reducedMotion && !this.popovers.isOpen) {
      this.kernel.send({ op: 'slow', auto: true });
    }
  }

  // --- user input ---

  private keyActions: KeyActions = {
    togglePause: () => (this.pane?.steps.isActive ? this.pane.steps.togglePlay() : this.scrubber.togglePause()),
    step: (by, burst) => (this.pane?.steps.isActive ? this.pane.steps.move(by) : this.kernel.send({ op: 'step', by, burst })),
    changeSpeed: by => this.scrubber.changeSpeed(by),
    playSlowMotion: () => this.scrubber.playSlowMotion(),
    goLive: () => this.scrubber.goLive(),
    activateMark: () => {
      const { item } = this.focus;
      if (item && isInteractive(item.mark)) {
        this.activateMark(item);
      }
    },
    toggleTable: () => this.toggleTable(),
    toggleLegend: () => this.legend.toggleOpen(),
    cycleFilter: () => {
      const label = this.legend.cycleFilter();
      this.announcer.announce(label ? `Only ${label}.` : 'Everything.');
    },
    toggleGhosts: () => {
      const hidden = this.el.classList.toggle('nl-ghostless');
      this.announcer.announce(hidden ? 'Removed and predicted items are hidden.' : 'Removed and predicted items are shown.');
    },
    dismiss: () => {
      if (this.output.isOpen) {
        this.output.close();
      } else if (this.popovers.inspector.isOpen) {
        this.popovers.closeInspector();
      } else if (this.selection) {
        this.kernel.send({ op: 'select', key: '' });
      } else {
        (this.focus.active as HTMLElement | null)?.blur();
      }
    },
    moveFocus: by => this.focus.move(by),
    toggleFullscreen: () => this.toggleFullscreen(),
    zoom: factor => this.picture.zoom.zoomBy(factor),
    resetZoom: () => this.picture.zoom.reset()
  };

  /** Show or hide the table and notify the kernel, which sends rows only while it is open. */
  private toggleTable(): void {
    const open = this.table.el.hidden;
    this.table.el.hidden = !open;
    this.header.table.setAttribute('aria-pressed', String(open));
    this.kernel.send({ op: 'table', stage: this.id, open });
    this.popovers.refresh();
  }

  /** Dispatch a `natslab:dock` event, which asks the workbench to show a view beside the notebook; return whether it did. */
  private requestDock(view = this.info.view, filters = this.model.get('of')): boolean {
    const attached = this.model.get('attached');
    const detail = { view, of: Array.isArray(filters) ? filters : [], ...(attached ? { attached } : {}) };
    return !this.el.dispatchEvent(new CustomEvent('natslab:dock', { bubbles: true, cancelable: true, composed: true, detail }));
  }

  /** Whether this stage is the full-screen element. */
  private get isFullscreen(): boolean {
    return (this.el.getRootNode() as Document | ShadowRoot).fullscreenElement === this.el;
  }

  /** Enter or leave full screen; a refusal is announced to screen readers. */
  private toggleFullscreen(): void {
    const request = this.isFullscreen ? document.exitFullscreen() : this.el.requestFullscreen();
    request.catch(() => this.announcer.announce('This page is not allowed to use full-screen mode.'));
  }

  /** If live, have the kernel run action `i` of the mark `key` (of the view's controls for ''), and show its progress. */
  private runAction(key: string, i: number): void {
    const item = this.picture.context.itemByKey.get(key);
    const actions = key ? item?.mark.actions : this.info.controls;
    if (this.isLive && actions?.[i]) {
      const { line } = actions[i];
      if (this.lastCommand && line !== this.lastCommand) {
        return;
      }
      this.lastCommand = line;
      if (item && actions[i].reads) {
        if (this.popovers.inspector.isOpen) {
          this.popovers.closeInspector();
        }
        this.output.start(line, item.el);
        this.tooltip.hide();
      } else {
        this.notice.start([line], this.pane?.showsTimeline === false);
      }
      this.kernel.send({ op: 'act', key, i, line });
    }
  }

  /** If live, have the kernel run the cross action of each mark, and show and announce the commands. */
  private runCrossActions(items: MarkItem[]): void {
    if (this.isLive && items.length) {
      const commands = crossCommands(items);
      this.notice.start(commands, true);
      this.announcer.announce(commands.join(', '));
      items.forEach((item, n) => this.kernel.send({ op: 'act', key: item.key, i: crossActionIndex(item), line: commands[n] }));
    }
  }

  /** Handle a click on a mark: run a button's action, ask Why?, seek to its event, or open its menu, view or inspector. */
  private activateMark(item: MarkItem): void {
    if (this.output.isOpen) {
      this.output.close();
    }
    // A read-only command that cannot run now opens the inspector, where it can be copied.
    if (isButton(item.mark) && (this.isLive || !item.mark.actions?.[0].reads)) {
      this.runAction(item.key, 0);
    } else if (asksWhy(item.mark) && this.model.get('carried') !== true) {
      this.tooltip.hide();
      this.askWhy(item.key, item.el, item.mark.message);
    } else if (item.mark.at) {
      this.kernel.send({ op: 'seek', n: item.mark.at });
    } else if (hasMenu(item.mark)) {
      this.popovers.openMenu(item);
    } else if (!item.mark.opens || !this.requestDock(item.mark.opens[0], item.mark.opens.slice(1))) {
      this.popovers.inspect(item);
    }
  }

  /** Set the callbacks of the parts, which communicate only through the stage. */
  private connectParts(): void {
    const { legend, picture } = this;
    /** Apply the legend's patterns switch, visibility and filter to the rest of the stage. */
    const handleLegendChange = (): void => {
      this.el.classList.toggle('patterns', legend.patterns);
      this.header.legend.setAttribute('aria-pressed', String(!legend.el.hidden));
      this.highlighter.updateDimming();
      this.popovers.refresh();
    };
    legend.onChange = handleLegendChange;
    handleLegendChange();
    this.banner.onBack = () => this.scrubber.goLive();
    this.controls.onAction = i => this.runAction('', i);
    this.popovers.inspector.onAction = (key, i) => this.runAction(key, i);
    this.popovers.menu.onAction = (key, i) => this.runAction(key, i);
    this.popovers.menu.onInspect = key => {
      const item = picture.context.itemByKey.get(key);
      if (item) {
        this.popovers.inspect(item);
      }
    };
    this.popovers.onWhy = ({ key, el }) => this.askWhy(key, el);
    this.output.onSeek = n => {
      this.pane?.steps.end();
      this.kernel.send({ op: 'seek', n });
    };
    this.table.onOpen = key => {
      const item = picture.context.itemByKey.get(key);
      if (item && isInteractive(item.mark)) {
        this.popovers.inspect(item);
      }
    };
    this.scrubber.onTooltip = (text, x, y) => this.tooltip.show(text, x, y);
    this.scrubber.onTooltipEnd = () => this.tooltip.hide();
    this.crossGesture.onDraw = (items, x, y) => {
      if (this.highlighter.hasItem || !items.length) {
        this.highlighter.highlight(null);
      }
      if (items.length) {
        this.tooltip.show(crossCommands(items).join('\n'), x, y - 8);
      }
    };
    this.crossGesture.onEnd = items => {
      this.tooltip.hide();
      this.runCrossActions(items);
    };
    picture.clock.onFrame = () => picture.hasRings && this.highlighter.updateRings();
    picture.zoom.onChange = () => {
      this.el.classList.toggle('nl-zooming', picture.zoom.level > 1);
      this.popovers.refresh();
      this.highlighter.updateRings();
    };
  }

  /** Add the keyboard, focus, click, hover and full-screen listeners of the stage, its header and its picture. */
  private addListeners(): void {
    const { el, picture, header, tooltip } = this;
    const options = { signal: this.signal };
    el.addEventListener(
      'keydown',
      event => {
        if (handleShortcut(event, this.keyActions)) {
          event.preventDefault();
          event.stopPropagation();
        }
      },
      options
    );
    // Use a class, because :has(:focus-visible) would be re-evaluated whenever a mark changes.
    el.addEventListener('focusin', () => el.classList.toggle('nl-focus', el.querySelector(':focus-visible') !== null), options);
    el.addEventListener(
      'focusout',
      event => {
        if (!el.contains(event.relatedTarget as Node | null)) {
          el.classList.remove('nl-focus');
        }
      },
      options
    );
    // The key hints take up space while the view has the focus. If they vanished when the mouse button went down on
    // something below, that would move away before the button came up, and the click would be lost.
    const capturing = { ...options, capture: true };
    window.addEventListener('mousedown', () => el.classList.toggle('nl-pressed', el.matches(':focus-within')), capturing);
    window.addEventListener('mouseup', () => el.classList.remove('nl-pressed'), capturing);
    el.addEventListener('click', event => this.limitRepeats(event), capturing);
    el.addEventListener('keydown', event => this.limitRepeats(event), capturing);
    header.legend.addEventListener('click', () => this.legend.toggleOpen(), options);
    header.table.addEventListener('click', () => this.toggleTable(), options);
    header.dock.hidden = this.model.get('docked') === true;
    header.dock.addEventListener('click', () => this.requestDock(), options);
    header.fullscreen.hidden = !document.fullscreenEnabled;
    header.fullscreen.addEventListener('click', () => this.toggleFullscreen(), options);
    el.addEventListener(
      'fullscreenchange',
      () => {
        el.classList.toggle('nl-full', this.isFullscreen);
        header.fullscreen.setAttribute('aria-pressed', String(this.isFullscreen));
        this.resize();
      },
      options
    );
    header.picture.addEventListener(
      'pointermove',
      event => {
        const labelled = (event.target as Element).closest('[aria-label]');
        if (labelled) {
          tooltip.showFor(labelled.getAttribute('aria-label') ?? '', labelled, event);
        } else {
          tooltip.hide();
        }
      },
      options
    );
    header.picture.addEventListener('pointerleave', () => tooltip.hide(), options);
    picture.svg.addEventListener(
      'click',
      event => {
        const item = picture.markNear(event);
        const target = event.target as SVGElement;
        const flight = picture.flightAt(target);
        if (item && !flight?.seconds) {
          this.activateMark(item);
        } else if (flight?.message && this.model.get('carried') !== true) {
          tooltip.hide();
          this.askWhy(flight.key, target.closest<SVGElement>('[data-key]') ?? target, flight.seconds ? flight.message : undefined);
        } else if (this.popovers.inspector.isOpen) {
          this.popovers.closeInspector();
        } else if (this.selection && !target.closest('[data-key^="card/"]')) {
          this.kernel.send({ op: 'select', key: '' });
        }
      },
      options
    );
  }

  /** Let a double click, or a key that is held down, run one command. After an ack, its button is for the next message. */
  private limitRepeats(event: MouseEvent | KeyboardEvent): void {
    const isRepeat = event instanceof KeyboardEvent ? event.repeat : event.detail > 1;
    if (!isRepeat) {
      this.lastCommand = '';
    } else if (this.lastCommand && !REPEATABLE.test(this.lastCommand)) {
      event.preventDefault();
      event.stopPropagation();
    }
  }

  /** Ask what became of the message of a mark or flight, and open the popover for the answer below `el`. */
  private askWhy(key: string, el: SVGElement, message?: string): void {
    this.output.start(WHY, el);
    this.kernel.send({ op: 'why', key, ...(message ? { message } : {}) });
  }

  /** Follow the theme, the stage's size and its visibility, until the signal aborts. */
  private observeEnvironment(): void {
    const { el, signal, picture } = this;
    followTheme(el, signal);
    const resizeObserver = new ResizeObserver(() => this.resize());
    resizeObserver.observe(el);
    resizeObserver.observe(this.scrubber.el);
    const thresholds = { threshold: Array.from({ length: 11 }, (_, i) => i / 10) };
    const visibilityObserver = new IntersectionObserver(entries => {
      const { isIntersecting, boundingClientRect: bounds, intersectionRect: visible } = entries[entries.length - 1];
      const shows = (share: number): boolean =>
        isIntersecting && visible.height >= share * Math.min(bounds.height, innerHeight) && visible.width >= share * Math.min(bounds.width, innerWidth);
      if (shows(MIN_ANIMATED_SHARE) !== this.onScreen) {
        this.onScreen = !this.onScreen;
        this.kernel.reportVisibility(this.onScreen);
      }
      this.mostlyVisible = shows(MIN_VISIBLE_SHARE);
      if (!this.onScreen) {
        picture.clock.finishAll();
      }
    }, thresholds);
    visibilityObserver.observe(el);
    document.addEventListener('visibilitychange', () => document.hidden && picture.clock.finishAll(), { signal });
    signal.addEventListener(
      'abort',
      () => {
        resizeObserver.disconnect();
        visibilityObserver.disconnect();
      },
      { once: true }
    );
  }

  /** Finish all animations and resize, after the motion or font-size preference has changed. */
  private applyPreferences(): void {
    this.picture.clock.finishAll();
    this.resize();
  }

  /** Fit the stage to its available width; request a new scene if that needs another layout. */
  private resize(): void {
    const before = this.availableWidth;
    const unit = this.sizing.fit(this.info.width, this.preferences.fontScale);
    if (!unit) {
      return;
    }
    if (before !== this.availableWidth) {
      this.kernel.requestScene();
    }
    this.scrubber.resize(unit);
    this.popovers.refresh();
    this.highlighter.updateRings();
  }
}
