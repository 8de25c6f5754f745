// The playground's messages. They mirror natslab/course/playground/panel.py and page.py, and share a comm with the stage's.

import type { Model, ToKernel } from '../stage/wire';

export interface Control {
  key: string;
  kind: 'button' | 'slider' | 'choice' | 'text';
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

export interface Panel {
  level: number;
  levels: [title: string, isComplete: boolean][];
  controls: Control[];
  goals: Goal[];
  counts: Count[];
  commands: string[];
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
  | { action: 'level'; level: number }
  | { action: 'part'; view: string[] }
  | { action: 'code' | 'notebook' };

export type FromPlayground = Update | { op: 'stopped' } | ({ op: 'reply'; id: string } & Reply);
export type ToPlayground = { op: 'attend' | 'leave'; page: string } | ({ op: 'request'; id: string } & Request);

export interface PlaygroundModel extends Model {
  send(content: ToKernel | ToPlayground): void;
}

/** The detail of a `natslab:playground` event. The workbench cancels those that it handles. */
export type HostRequest =
  { action: 'probe' | 'course' } | { action: 'lesson'; lesson: string } | { action: 'notebook'; notebook: unknown };
