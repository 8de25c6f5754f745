// The playground's messages. They mirror natslab/course/playground/panel.py and page.py, and share a comm with the stage's.

import type { Model, ToKernel } from '../stage/wire';

export type LevelKey = number | 'sandbox';

export interface Control {
  key: string;
  kind: 'button' | 'fill' | 'slider' | 'choice' | 'menu' | 'text';
  label: string;
  title: string;
  slot: string;
  value: string;
  options: string[];
  is_destructive: boolean;
}

export interface Goal {
  text: string;
  met: boolean;
  hint: string;
  reason: string;
  lesson: string;
}

export interface Count {
  label: string;
  value: number;
  state: 'done' | 'retry' | 'dead';
  question: string;
  answer: string;
}

export type Bar = [at: number, wait: number, state: 'waiting' | 'done' | 'late' | 'twice' | 'lost', reason: string];

export interface Run {
  design: string;
  state: 'running' | 'passed' | 'failed' | 'unscored';
  lost: number;
  twice: number;
  wait: number;
  is_waiting: boolean;
  verdict: string;
  hints: string[];
}

export interface Sale {
  runs: Run[];
  first: number;
  bars: Bar[];
  now: number | null;
  length: number;
  limit: number;
  troubles: [start: number, end: number, name: string][];
  best: string;
  advice: string;
}

export interface Example {
  title: string;
  text: string;
  commands: string[];
}

export interface Line {
  id: number;
  text: string;
  state: 'running' | 'done' | 'failed' | 'stopped';
  output: string;
  is_answer: boolean;
}

export interface Step {
  text: string;
  state: Line['state'] | 'waiting';
  output: string;
}

/** A sandbox as a link shares it. */
export interface Script {
  servers: number;
  lines: string[];
  is_shortened?: boolean; // a pause of its author was longer than a link allows
}

export interface Panel {
  level: LevelKey;
  levels: [key: LevelKey, title: string, isComplete: boolean][];
  intro: string;
  controls: Control[];
  goals: Goal[];
  counts: Count[];
  sale: Sale | null;
  examples: Example[];
  steps: Step[];
  /** What a change of level would discard, such as "your sandbox"; else ''. */
  work: string;
  warning: string;
}

export interface Update {
  op: 'panel';
  panel: Panel;
  /** Changes when the picture needs a new stage. */
  picture: number;
  /** The name and filters of a view that is shown in place of the shop. */
  part: string[];
  /** The seconds that a dot takes from the shop to a receiver. */
  travel: number;
}

export interface Reply {
  result?: unknown;
  error?: string;
}

export type Request =
  | { action: 'use'; key: string; value: string }
  | { action: 'level'; level: LevelKey }
  | { action: 'command' | 'complete'; line: string }
  | { action: 'stop'; line: number }
  | { action: 'example'; index: number }
  | { action: 'part'; view: string[] }
  | { action: 'code' | 'notebook' | 'share' };

/** The running commands and the latest one, or the lines that were typed. */
export type ConsoleUpdate = { op: 'lines'; lines: Line[] } | { op: 'history'; history: string[] };

export type FromPlayground = Update | ConsoleUpdate | { op: 'stopped' } | ({ op: 'reply'; id: string } & Reply);
export type ToPlayground = { op: 'attend' | 'leave'; page: string } | ({ op: 'request'; id: string } & Request);

export interface PlaygroundModel extends Model {
  send(content: ToKernel | ToPlayground): void;
}

/** The detail of a `natslab:playground` event. The workbench, or the site, cancels those that it handles. */
export type HostRequest =
  | { action: 'probe' | 'course' }
  | { action: 'share'; script: Script }
  | { action: 'lesson'; lesson: string }
  | { action: 'notebook'; notebook: unknown; stem?: string };
