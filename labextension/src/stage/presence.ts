// The kernel stops sending when no page answers its probes: see natslab/playback/presence.py.

/** The messaging part of a widget's model. */
export interface ProbedModel {
  /** Add a listener for the kernel's messages. */
  on(event: 'msg:custom', listener: (content: unknown) => void): void;
  /** Remove a listener. */
  off(event: 'msg:custom', listener: (content: unknown) => void): void;
  /** Send a message to the kernel. */
  send(message: { op: 'alive' }): void;
}

/** Reply to the kernel's probes until `signal` aborts. */
export function answerProbes(model: ProbedModel, signal: AbortSignal): void {
  const reply = (content: unknown): void => {
    if ((content as { op?: string } | null)?.op === 'probe') {
      model.send({ op: 'alive' });
    }
  };
  model.on('msg:custom', reply);
  signal.addEventListener('abort', () => model.off('msg:custom', reply), { once: true });
}
