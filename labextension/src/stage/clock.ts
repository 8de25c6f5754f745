// One animation loop for everything that moves in a stage. It runs only while there is something to animate.

/** Draws one frame of an animation, and returns whether it continues. `now` is in ms; Infinity means jump to the end. */
export type FrameJob = (now: number) => boolean;

/** Calls the running animations once per browser frame. */
export class AnimationClock {
  /** Called after every animation frame. */
  onFrame: () => void = () => undefined;
  private jobs = new Set<FrameJob>();
  private frame = 0;
  private stopped = false;

  /** While `isVisible` returns false, new animations jump to their end at once. */
  constructor(private isVisible: () => boolean) {}

  /** Start an animation; finish it at once if the stage is not visible. Does nothing after `stop`. */
  add(job: FrameJob): void {
    if (this.stopped) {
      return;
    }
    if (!this.isVisible()) {
      job(Infinity);
      return;
    }
    this.jobs.add(job);
    if (!this.frame) {
      this.frame = requestAnimationFrame(this.tick);
    }
  }

  /** Remove an animation without drawing its last frame. */
  cancel(job: FrameJob): void {
    this.jobs.delete(job);
  }

  /** Make all running animations jump to their end. */
  finishAll(): void {
    const jobs = [...this.jobs];
    this.jobs.clear();
    for (const job of jobs) {
      job(Infinity);
    }
  }

  /** Cancel all animations and refuse new ones. */
  stop(): void {
    this.stopped = true;
    cancelAnimationFrame(this.frame);
    this.frame = 0;
    this.jobs.clear();
  }

  /** Draw one frame of every animation, drop the finished ones, and request another frame if any remain. */
  private tick = (): void => {
    this.frame = 0;
    const now = performance.now();
    for (const job of [...this.jobs]) {
      if (!job(now)) {
        this.jobs.delete(job);
      }
    }
    this.onFrame();
    // A job that starts another has requested the next frame already.
    if (this.jobs.size && !this.stopped && !this.frame) {
      this.frame = requestAnimationFrame(this.tick);
    }
  };
}
