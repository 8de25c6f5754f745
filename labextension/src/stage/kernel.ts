// A stage's connection to its view in the kernel: sends requests, checks the order of frames, and detects a lost
// kernel.

import { answerProbes } from './presence';
import type { Cursor, Delta, FromKernel, Model, SceneData, ToKernel } from './wire';

const FIRST_SCENE_TIMEOUT_MS = 1500; // before a missing picture is explained
const HELLO_TIMEOUT_MS = 1000; // before a hello counts as unanswered
const SILENCE_MS = 15_000; // without a frame of a live view, after which the kernel may think that the page is gone
const MAX_LAG = 0.25; // seconds that frames may queue in the browser before the kernel is notified
const LAG_REPORT_INTERVAL = 0.5; // seconds between two such notifications
const PAINT_REPORT_MS = 1000;

/** The callbacks through which a KernelConnection updates its stage. */
export interface KernelListener {
  /** Return the width in px for which the view is to be laid out. */
  availableWidth(): number;
  /** Return whether the stage wants the simple level. */
  isSimple?(): boolean;
  /** Called with a complete scene. */
  onScene(scene: SceneData, cursor?: Cursor): void;
  /** Called with the changes since the previous frame. */
  onDelta(delta: Delta): void;
  /** Called with every message that is neither a scene nor a delta. */
  onMessage(message: FromKernel): void;
  /** Called when the kernel no longer knows this view. */
  onEnded(): void;
  /** Called with a text that explains why there is no picture. */
  onUnavailable(reason: string): void;
}

/** The stage's side of the widget protocol. */
export class KernelConnection {
  private seq = -1; // of the newest frame shown; -1 if a full scene is needed
  private helloSentAt = -Infinity; // ms
  private minOffset = Infinity; // the smallest difference seen between the browser's clock and the tape's, in seconds
  private probeTimer = 0; // fires if the kernel does not answer after a connection change
  private silenceTimer = 0;
  private lagReportedAt = -Infinity; // seconds
  private painted: [seq: number, at: number][] = []; // not reported yet

  constructor(
    private model: Model,
    private stageId: string, // one view in the kernel may have several stages
    private listener: KernelListener,
    private signal: AbortSignal
  ) {}

  /** Subscribe to the model's messages and request the first scene. Unsubscribes and sends `bye` on abort. */
  start(): void {
    const { model, signal } = this;
    const onMessage = (content: unknown): void => this.handleMessage(content as FromKernel);
    model.on('msg:custom', onMessage);
    answerProbes(model, signal);
    const onConnectionChange = (): void => this.probe();
    model.on('comm_live_update', onConnectionChange);
    this.requestScene();
    const timer = setTimeout(() => {
      if (this.seq < 0) {
        this.listener.onUnavailable('The kernel has not sent a picture yet. Run the cell that shows this view.');
      }
    }, FIRST_SCENE_TIMEOUT_MS);
    window.addEventListener('pagehide', this.sendBye, { signal });
    signal.addEventListener(
      'abort',
      () => {
        this.sendBye();
        model.off('msg:custom', onMessage);
        model.off('comm_live_update', onConnectionChange);
        clearTimeout(timer);
        clearInterval(this.silenceTimer);
        clearTimeout(this.probeTimer);
      },
      { once: true }
    );
  }

  /** Send a message to the kernel; if that throws, show that the kernel is gone. */
  send(message: ToKernel): void {
    try {
      this.model.send(message);
    } catch {
      this.reportGone();
    }
  }

  /** Send `hello`, which requests a complete scene in the width and at the level that the stage has. */
  requestScene(): void {
    this.helloSentAt = performance.now();
    const { stageId, listener } = this;
    this.send({ op: 'hello', stage: stageId, width: listener.availableWidth(), ...(listener.isSimple?.() && { simple: true }) });
  }

  /** Notify the kernel whether the stage is on screen; it draws a view that nobody sees less often. */
  reportVisibility(visible: boolean): void {
    this.notify({ op: 'on-screen', stage: this.stageId, visible });
  }

  /** Notify the kernel that it can stop drawing for this stage. */
  private sendBye = (): void => this.notify({ op: 'bye', stage: this.stageId });

  /** Send a message that the user did not ask for; errors are ignored. */
  private notify(message: ToKernel): void {
    try {
      this.model.send(message);
    } catch {
      // The kernel is already gone.
    }
  }

  /** After a connection change, request a scene, and treat the view as ended if no message arrives in time. */
  private probe(): void {
    clearTimeout(this.probeTimer);
    this.requestScene();
    this.probeTimer = window.setTimeout(() => {
      this.listener.onEnded();
      this.seq = -1;
      this.reportGone();
    }, HELLO_TIMEOUT_MS);
  }

  /** Have the listener show that the kernel is gone. */
  private reportGone(): void {
    clearInterval(this.silenceTimer);
    this.listener.onUnavailable('The kernel of this view has stopped. Run the cell again to reconnect.');
  }

  /** Pass a kernel message to the listener. After a gap in the deltas, request a complete scene instead. */
  private handleMessage(message: FromKernel): void {
    clearTimeout(this.probeTimer);
    if (message?.op === 'scene' || message?.op === 'delta') {
      this.watchForSilence(message.cursor);
    }
    if (message?.op === 'scene') {
      this.seq = message.seq;
      this.listener.onScene(message.scene, message.cursor);
      this.minOffset = Infinity;
      this.reportPainted();
    } else if (message?.op !== 'delta') {
      this.listener.onMessage(message);
    } else if (this.seq >= 0 && message.seq === this.seq + 1) {
      this.seq = message.seq;
      this.listener.onDelta(message);
      this.reportLag(message.cursor);
      this.reportPainted();
    } else if (this.seq < 0 ? performance.now() - this.helloSentAt > HELLO_TIMEOUT_MS : message.seq > this.seq) {
      this.seq = -1;
      this.requestScene();
    }
  }

  /** Send `alive` whenever a live view's frames stop, because a probe may have been lost while the page was offline. */
  private watchForSilence(cursor: Cursor | undefined): void {
    clearInterval(this.silenceTimer);
    if (cursor?.mode === 'live' && !cursor.over) {
      this.silenceTimer = window.setInterval(() => this.send({ op: 'alive' }), SILENCE_MS);
    }
  }

  /** Send `behind` if frames arrive faster than this browser draws them, which would show an ever older state. */
  private reportLag(cursor: Cursor | undefined): void {
    if (cursor) {
      // On the site, the kernel's clock can stop.
      const now = performance.now() / 1000 - Number(this.model.get('lostTime') ?? 0);
      // Let the minimum creep upwards, so that a clock adjustment does not look like permanent lag.
      this.minOffset = Math.min(this.minOffset + 0.002, now - cursor.now);
      if (now - cursor.now - this.minOffset > MAX_LAG && now - this.lagReportedAt > LAG_REPORT_INTERVAL) {
        this.lagReportedAt = now;
        this.send({ op: 'behind' });
      }
    }
  }

  /**
   * If the model's `measure` is set, report the time at which the current frame is painted (for benchmarks). Reports
   * are batched, because the kernel replies to each message, which would delay the frames that are being measured.
   */
  private reportPainted(): void {
    if (this.model.get('measure') === true) {
      const { seq } = this;
      requestAnimationFrame(() => {
        if (this.painted.push([seq, performance.timeOrigin + performance.now()]) === 1) {
          setTimeout(() => this.signal.aborted || this.notify({ op: 'painted', frames: this.painted.splice(0) }), PAINT_REPORT_MS);
        }
      });
    }
  }
}
