// Plays a recorded view without a kernel: answers the stage as a kernel would, from scenes embedded in the page.

import { LocalModel } from './local-model';
import type { Cursor, Delta, Flight, FromKernel, Mark, Mode, SceneData, SceneInfo, TableData, ToKernel, Track } from './wire';

/** The changes at tape event `n` (at `t` tape seconds); the first frame has the complete scene. */
export interface RecordedFrame extends Omit<Delta, 'seq' | 'cursor'> {
  n: number;
  t: number;
  scene?: SceneData;
  /** The table's rows, as indices into `Recording.rows`; omitted if unchanged. */
  rows?: number[];
}

/** A view's frames and table rows, as embedded in an exported page. */
export interface Recording {
  frames: RecordedFrame[];
  columns: string[];
  apart: string[]; // keys of the table rows that sorting does not move
  rows: [key: string, cells: string[]][];
  /** The events at which a step ends, and whether each is a turning point. If absent, steps end at each frame. */
  stops?: [n: number, turn: boolean][];
}

/** The complete scene at one position of the tape. */
interface SceneState {
  info: Partial<SceneInfo>;
  header: Mark[];
  legend: Mark[];
  order: string[];
  marks: Map<string, Mark>;
  flights: Map<string, Flight>;
}

const TICK_MS = 50; // between two updates of a replay
const MAX_IDLE = 1; // longest pause in a replay, in real seconds
const BURST_GAP = 0.25; // events at most this many seconds apart belong to one burst

/** The playback position, speed and selection shared by all recorded views of one tape. */
export class Playback {
  mode: Mode = 'live';
  n: number;
  speed = 1;
  selection = '';
  private t = 0;
  private timer = 0;
  private listeners = new Set<() => void>();
  private times: [n: number, t: number][] = [];

  constructor(
    readonly track: Track,
    private signal: AbortSignal
  ) {
    this.n = track.head;
    signal.addEventListener('abort', () => clearInterval(this.timer), { once: true });
  }

  /** Call `listener` after every change of the playback state; return a function that unsubscribes it. */
  subscribe(listener: () => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  /** Add the positions of a view's frames to those that a replay passes through. */
  addFrames(frames: RecordedFrame[]): void {
    const merged = new Map([...this.times, ...frames.map(({ n, t }): [number, number] => [n, t])]);
    this.times = [...merged].sort(([a], [b]) => a - b);
  }

  /** Return the tape time of the last frame at or before event `n`, or the track's start if there is none. */
  timeOf(n: number): number {
    return this.times.filter(([position]) => position <= n).at(-1)?.[1] ?? this.track.t0;
  }

  /** Apply a stage's seek, step, mode, speed or select message; `frames` and `stops` are those of its view. */
  handleMessage(message: ToKernel, frames: RecordedFrame[], stops?: Recording['stops']): void {
    switch (message.op) {
      case 'seek':
        this.moveTo('paused', message.n);
        break;
      case 'step':
        this.moveTo(
          'paused',
          stops
            ? stepByStops(frames, stops, this.n, message.by, message.burst)
            : stepByFrames(frames, this.n, message.by, message.burst)
        );
        break;
      case 'mode':
        this.moveTo(message.mode, message.mode === 'live' ? this.track.head : this.n);
        break;
      case 'speed':
        this.speed = message.speed;
        this.notify();
        break;
      case 'select':
        this.selection = message.key;
        this.notify();
        break;
    }
  }

  /** Set the mode and the position (clamped to the track), start or stop the replay timer, and notify listeners. */
  private moveTo(mode: Mode, n: number): void {
    this.mode = mode;
    this.n = Math.max(this.track.n0 ?? 0, Math.min(n, this.track.head));
    clearInterval(this.timer);
    if (mode === 'replay' && !this.signal.aborted) {
      this.t = this.timeOf(this.n);
      let lastTick = performance.now();
      this.timer = window.setInterval(() => {
        const now = performance.now();
        this.t += ((now - lastTick) / 1000) * this.speed;
        lastTick = now;
        this.advance();
      }, TICK_MS);
    }
    this.notify();
  }

  /** Advance a replay to the frames that are due, shortening idle gaps; switch to live after the last one. */
  private advance(): void {
    const previous = this.n;
    for (const [n, t] of this.times) {
      if (n > this.n) {
        this.t = Math.max(this.t, t - MAX_IDLE * this.speed);
        if (t > this.t) {
          break;
        }
        this.n = n;
      }
    }
    if (this.n >= (this.times.at(-1)?.[0] ?? 0)) {
      this.moveTo('live', this.track.head);
    } else if (this.n !== previous) {
      this.notify();
    }
  }

  /** Call all listeners. */
  private notify(): void {
    this.listeners.forEach(listener => listener());
  }
}

/** Return the event of the next (1) or previous (-1) frame, or with `burst` of that burst's end; `n` if there is none. */
function stepByFrames(frames: RecordedFrame[], n: number, by: 1 | -1, burst: boolean): number {
  const candidates = frames.filter(frame => (by > 0 ? frame.n > n : frame.n < n));
  const ahead = by > 0 ? candidates : candidates.reverse();
  if (!ahead.length) {
    return n;
  }
  if (!burst) {
    return ahead[0].n;
  }
  const end = ahead.findIndex((frame, i) => i + 1 >= ahead.length || Math.abs(ahead[i + 1].t - frame.t) > BURST_GAP);
  return ahead[end].n;
}

/** Return the event of the next (1) or previous (-1) stop; beyond the stops, that of the last or first frame. */
function stepByStops(frames: RecordedFrame[], stops: [n: number, turn: boolean][], n: number, by: 1 | -1, turnsOnly: boolean): number {
  const positions = stops.filter(([, turn]) => turn || !turnsOnly).map(([position]) => position);
  const next = by > 0 ? positions.find(position => position > n) : positions.filter(position => position < n).at(-1);
  return next ?? frames.at(by > 0 ? -1 : 0)?.n ?? n;
}

/** A widget model that serves one recorded view to a stage. */
export class RecordingModel extends LocalModel<FromKernel> {
  private sentState: SceneState | null = null;
  private frameIndex = -1; // of the frame shown
  private seq = 0;
  private tableOpen = false;
  private checkpoints = new Map<number, SceneState>(); // the state after every 20th frame, to resume from
  private frames: RecordedFrame[];

  constructor(
    private recording: Recording,
    private playback: Playback,
    signal: AbortSignal
  ) {
    super();
    this.frames = recording.frames.filter(({ n }) => n <= playback.track.head);
    playback.addFrames(this.frames);
    const unsubscribe = playback.subscribe(() => this.emitFrame());
    signal.addEventListener('abort', unsubscribe, { once: true });
  }

  /** Return true for 'carried', which tells the stage that there is no kernel; undefined for any other name. */
  get(name: string): unknown {
    return name === 'carried' ? true : undefined;
  }

  /** Handle a message from the stage: answer `hello` and `table`, and pass the rest to the shared playback. */
  send(message: ToKernel): void {
    switch (message.op) {
      case 'hello':
        this.sentState = null;
        // Reply asynchronously like a kernel, so that the stage can finish what it is doing.
        queueMicrotask(() => {
          this.emitFrame();
          this.deliver({ op: 'track', ...this.playback.track });
        });
        break;
      case 'table':
        this.tableOpen = message.open;
        this.emitTable();
        break;
      default:
        this.playback.handleMessage(message, this.frames, this.recording.stops);
    }
  }

  /** Return the playback state as the cursor of a finished recording. */
  private cursor(): Cursor {
    const { playback } = this;
    const { mode, n, speed, selection, track } = playback;
    const t = mode === 'live' ? track.t1 : playback.timeOf(n);
    return { mode, n, first: track.n0, head: track.head, t, now: track.t1, speed, selection, over: true, recorded: true };
  }

  /** Send the stage the frame at the playback position (a complete scene, or a delta), and the table if it is due. */
  private emitFrame(): void {
    const { n } = this.playback;
    let i = this.frames.findIndex(frame => frame.n > n) - 1;
    i = i === -2 ? this.frames.length - 1 : Math.max(0, i);
    if (this.playback.mode !== 'live' && i > 0 && this.frames[i - 1].n === this.frames[i].n) {
      i--; // a replay's last step has its caption; the view's own headline follows at the same event
    }
    const { sentState } = this;
    const next = this.stateAt(i);
    this.seq++;
    if (!sentState) {
      const { info, header, legend, marks, order, flights } = next;
      const orderedMarks = order.map(key => marks.get(key)).filter(mark => mark !== undefined);
      const scene = { ...info, head: header, legend, marks: orderedMarks, flights: [...flights.values()] };
      this.deliver({ op: 'scene', seq: this.seq, full: true, scene, cursor: this.cursor() });
    } else {
      this.deliver({ op: 'delta', seq: this.seq, ...diffStates(sentState, next), cursor: this.cursor() });
    }
    this.sentState = next;
    if (i !== this.frameIndex) {
      this.frameIndex = i;
      this.emitTable();
    }
  }

  /** Return the scene after frame `i`, computed from the nearest checkpoint, and store new checkpoints. */
  private stateAt(i: number): SceneState {
    let start = i;
    while (start > 0 && !this.checkpoints.has(start)) {
      start--;
    }
    let state = this.checkpoints.get(start) ?? EMPTY;
    for (let k = this.checkpoints.has(start) ? start + 1 : 0; k <= i; k++) {
      state = applyFrame(state, this.frames[k]);
      if (k % 20 === 0) {
        this.checkpoints.set(k, state);
      }
    }
    return state;
  }

  /** Send the stage the table for the current frame, if the table is open. */
  private emitTable(): void {
    if (this.tableOpen) {
      const { recording, frames, frameIndex } = this;
      const indices = frames.slice(0, frameIndex + 1).filter(({ rows }) => rows).at(-1)?.rows ?? [];
      const rows = indices.map(index => recording.rows[index]);
      const { columns, apart } = recording;
      const table: TableData = { columns, apart, rows: rows.map(([, cells]) => cells), keys: rows.map(([key]) => key) };
      this.deliver({ op: 'table', ...table });
    }
  }
}

const EMPTY: SceneState = { info: {}, header: [], legend: [], order: [], marks: new Map(), flights: new Map() };

/** Return the scene that results from applying `frame` to `state`, which is not modified. */
function applyFrame(state: SceneState, frame: RecordedFrame): SceneState {
  if (frame.scene) {
    const { head = [], legend = [], marks = [], flights = [], ...info } = frame.scene;
    return {
      info,
      header: head,
      legend,
      order: marks.map(({ key }) => key),
      marks: new Map(marks.map(mark => [mark.key, mark])),
      flights: new Map(flights.map(flight => [flight.key, flight]))
    };
  }
  const marks = new Map(state.marks);
  frame.del?.forEach(key => marks.delete(key));
  frame.set?.forEach(mark => marks.set(mark.key, mark));
  const flights = new Map(state.flights);
  frame.gone?.forEach(key => flights.delete(key));
  frame.flights?.forEach(flight => flights.set(flight.key, flight));
  return {
    info: { ...state.info, ...frame.head },
    header: frame.hd ?? state.header,
    legend: frame.legend ?? state.legend,
    order: frame.order ?? state.order.filter(key => marks.has(key)),
    marks,
    flights
  };
}

/** Return the delta that turns the scene `from` into `to`. */
function diffStates(from: SceneState, to: SceneState): Omit<Delta, 'seq'> {
  const changed = <T>(a: Map<string, T>, b: Map<string, T>): T[] => [...b].filter(([key, value]) => a.get(key) !== value).map(([, value]) => value);
  const removed = <T>(a: Map<string, T>, b: Map<string, T>): string[] => [...a.keys()].filter(key => !b.has(key));
  return {
    head: to.info,
    set: changed(from.marks, to.marks),
    del: removed(from.marks, to.marks),
    order: to.order,
    flights: changed(from.flights, to.flights),
    gone: removed(from.flights, to.flights),
    ...(from.header !== to.header ? { hd: to.header } : {}),
    ...(from.legend !== to.legend ? { legend: to.legend } : {})
  };
}
