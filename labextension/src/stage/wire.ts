// The wire format between the kernel and the stage: the scene of natslab/drawing/scene.py as JSON.
// The kernel omits fields that have their default value, so most are optional here.

/** An action that a click can run. */
export interface Action {
  line: string; // the command, as a learner would type it
  label: string;
  key?: string; // shortcut letter while the mark's menu is open
  sign?: string; // one character before the label in a menu
  cross?: boolean; // dragging a line across the mark also runs it
  reads?: boolean; // read-only, and its output is shown
}

/** The fields shared by all marks (the drawable elements of a scene). */
interface MarkBase {
  key: string;
  classes?: string;
  title?: string;
  state?: Record<string, unknown>;
  actions?: Action[];
  opacity?: number;
  light?: string[]; // keys of the marks that are highlighted together with this one
  at?: number; // the tape event that it shows; a click seeks there
  message?: string; // the message that it shows, about which the kernel can tell why
  after?: string; // it appears or changes only when this paced flight has arrived
  opens?: string[]; // a view and its filters, which a click opens
  /** Its history: start and end in tape seconds (equal for an instant), classes, and text. */
  life?: [t0: number, t1: number, classes: string, words: string][];
}

interface Stroke {
  width?: number;
  dash?: string;
}

export type TextRun = [text: string, classes: string];
export type RectMark = MarkBase & Stroke & { kind: 'rect'; x: number; y: number; w: number; h: number; r?: number };
export type CircleMark = MarkBase & Stroke & { kind: 'circle'; x: number; y: number; r: number };
export type PathMark = MarkBase & Stroke & { kind: 'path'; d: string; arrow?: boolean; span?: [from: number, to: number] };
export type TextMark = MarkBase & { kind: 'text'; x: number; y: number; runs: TextRun[] };
export type GroupMark = MarkBase & { kind: 'group'; x?: number; y?: number; lag?: number; marks: Mark[] };
export type Mark = RectMark | CircleMark | PathMark | TextMark | GroupMark;

/** A message that travels along the path `d` from `t0` to `t1` (tape seconds), and then rests at (x, y). */
export interface Flight {
  key: string;
  d: string;
  x: number;
  y: number;
  t0: number;
  t1?: number | null;
  end?: 'delivered' | 'lost' | 'refused' | 'late' | 'open';
  stop?: number; // fraction of the path that a lost message travelled
  r?: number;
  classes?: string;
  title?: string;
  label?: string;
  sign?: string; // drawn inside the dot
  delay?: number; // fraction of its group's duration after which it starts
  group?: string; // flights of one group are copies of one message
  exact?: boolean; // animate it for its real duration
  message?: string; // a click on the dot asks Why?
  seconds?: number; // it is paced: it travels for this long, and is not seen at rest
  after?: string; // the paced flight whose arrival it waits for
}

export type Mode = 'live' | 'paused' | 'replay';

/** A scene's fields other than its marks. */
export interface SceneInfo {
  view: string;
  title: string;
  width: number; // of the picture
  top: number; // y at which the picture begins, below the header
  height: number; // y at which it ends
  foot: number; // height of the legend
  now: number;
  mode: Mode;
  lab: string;
  said: string; // the summary, for screen readers
  controls: Action[];
  burst: Burst | null;
  empty: boolean;
}

/** A run of events too quick to see live. `words` describes it; with `auto` it is replayed slowly without a request. */
export interface Burst {
  key: string;
  words: string;
  auto?: boolean;
}

/** A complete scene; `head` has the marks of the header. */
export interface SceneData extends Partial<SceneInfo> {
  head?: Mark[];
  marks?: Mark[];
  flights?: Flight[];
  legend?: Mark[];
}

/** The playback position shared by all views of a lab. Times are tape seconds; `head` is the newest event. */
export interface Cursor {
  mode: Mode;
  n: number; // the event shown
  first?: number; // only later events can be shown
  head: number;
  t: number;
  now: number;
  speed: number;
  selection: string;
  shows?: string; // description of the slow motion in progress, for all views
  levels?: boolean; // the view has a simple level
  over?: boolean; // the lab has ended, so no more events will come
  foreign?: boolean; // the tape is of an attached NATS, not of a lab
  recorded?: boolean; // a saved tape, or a part of one, that was never live here
}

/** A notable event, drawn as a glyph on the track. */
export interface Sign {
  n: number;
  t: number;
  glyph: string;
  text?: string;
  name?: string; // label beside the glyph
}

/** A period in which one server was the leader; without `t1`, it still is. */
export interface Band {
  n: number;
  t0: number;
  t1?: number;
  name: string;
  term: number;
  text: string;
}

/** A summary of the tape for the scrubber: events `n0` to `head`, from `t0` to `t1` in tape seconds. */
export interface Track {
  n0?: number;
  head: number;
  t0: number;
  t1: number;
  pubs: [n: number, t: number, count: number][];
  beats?: [n: number, t: number][]; // deliveries, acks, drops and RAFT activity
  signs: Sign[];
  bands?: Band[];
}

/** A point at which a replay rests: right after event `n`, at `t` tape seconds. */
export interface Step {
  n: number;
  summary: string;
  t: number;
}

export interface TableData {
  columns: string[];
  rows: string[][];
  keys: string[];
  apart?: string[]; // keys of the rows that sorting does not move
}

/** The changes since the previous frame. */
export interface Delta {
  seq: number;
  head?: Partial<SceneInfo>;
  set?: Mark[];
  del?: string[];
  order?: string[];
  flights?: Flight[];
  gone?: string[]; // keys of removed flights
  legend?: Mark[];
  hd?: Mark[]; // the header's new marks
  controls?: Action[];
  cursor?: Cursor;
}

/** What became of a message: the command that tells it, its steps with their events, and what the tape cannot tell. */
export interface Fate {
  key: string; // of the mark
  line: string;
  steps: { text: string; advice: string; n: number }[];
  notes: string[];
}

export type FromKernel =
  | { op: 'scene'; seq: number; full: true; scene: SceneData; cursor?: Cursor }
  | ({ op: 'delta' } & Delta)
  | ({ op: 'track' } & Track)
  | ({ op: 'table' } & TableData)
  | { op: 'said'; line: string; error: string; output?: string }
  | ({ op: 'why' } & Fate)
  | { op: 'probe' }
  | { op: 'steps'; steps: Step[] }
  /** From the workbench: whether the lesson asks for the detailed level. */
  | { op: 'level'; detail: boolean }
  /** From the workbench: a cell is about to run. */
  | { op: 'end-replay' }
  /** Scroll this view into sight: the user was referred to it from elsewhere on the page. */
  | { op: 'look' };

export type ToKernel =
  /** Requests a complete scene. `stage` tells the stages of one view apart; `width` is the room for its picture. */
  | { op: 'hello'; stage: string; width?: number; simple?: true }
  | { op: 'bye'; stage: string }
  | { op: 'alive' }
  | { op: 'seek'; n: number }
  | { op: 'step'; by: 1 | -1; burst: boolean }
  | { op: 'mode'; mode: Mode }
  /** Requests the steps that led to event `n`, by default the newest. */
  | { op: 'replay'; n?: number }
  | { op: 'end-replay' }
  /** The replay below a lesson's picture has opened. */
  | { op: 'unfold' }
  /** Requests that picture at a level. */
  | { op: 'picture-level'; detail: boolean }
  | { op: 'speed'; speed: number }
  | { op: 'slow'; auto: boolean }
  | { op: 'table'; stage: string; open: boolean }
  /** The stage has come into view or left it. */
  | { op: 'on-screen'; stage: string; visible: boolean }
  | { op: 'act'; key: string; i: number; line: string }
  | { op: 'select'; key: string }
  /** Requests the fate of a mark's message; with `message` if the mark may show an earlier one than the kernel's scene. */
  | { op: 'why'; key: string; message?: string }
  | { op: 'painted'; frames: [seq: number, at: number][] }
  /** Frames arrive faster than this browser can draw them. */
  | { op: 'behind' };

/** The part of an anywidget model that the stage uses. */
export interface Model {
  /** Return the value of a widget attribute. */
  get(name: string): unknown;
  /** Send a custom message to the kernel. */
  send(content: ToKernel): void;
  /** Add a listener for a model event, such as 'msg:custom'. */
  on(event: string, listener: (content: unknown) => void): void;
  /** Remove a listener. */
  off(event: string, listener: (content: unknown) => void): void;
}
