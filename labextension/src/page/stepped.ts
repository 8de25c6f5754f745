// A recorded picture of a lesson, with the levels and the steps that the lesson's pane has.

import { RecordingModel, type Playback, type Recording } from '../stage/recording';
import { LocalModel } from '../stage/local-model';
import { WIDTH } from '../stage/sizing';
import type { FromKernel, Step, ToKernel } from '../stage/wire';

/** A picture's steps, and its narrow scenes at each of them; see natslab/playback/html_page.py. */
export interface RecordedSteps {
  steps: Step[];
  simple: Recording;
  narrow?: Recording; // at the detailed level, if that differs
}

/** Serves a stage the recording that suits its level and width, and answers its request for a replay. */
export class SteppedModel extends LocalModel<FromKernel> {
  private model: RecordingModel | null = null;
  private lifetime = new AbortController();
  private table: ToKernel | null = null; // the stage's latest request about its table

  constructor(
    private recorded: RecordedSteps,
    private wide: Recording,
    private playback: Playback,
    private detail: boolean // whether the lesson asks for the detailed level
  ) {
    super();
  }

  get(name: string): unknown {
    return name === 'carried' || name === 'pane' || (name === 'detail' && this.detail);
  }

  send(message: ToKernel): void {
    const { steps, simple, narrow = simple } = this.recorded;
    if (message.op === 'hello') {
      this.use(message.simple ? simple : (message.width ?? WIDTH) < WIDTH ? narrow : this.wide);
    } else if (message.op === 'table') {
      this.table = message;
    } else if (message.op === 'replay') {
      this.deliver({ op: 'steps', steps });
      steps.slice(0, 1).forEach(({ n }) => this.model?.send({ op: 'seek', n }));
    }
    this.model?.send(message);
  }

  private use(recording: Recording): void {
    this.lifetime.abort();
    this.lifetime = new AbortController();
    this.model = new RecordingModel(recording, this.playback, this.lifetime.signal);
    this.model.on('msg:custom', message => this.deliver(message as FromKernel));
    if (this.table) {
      this.model.send(this.table);
    }
  }
}
