// Display preferences that a host page can set for all stages: reduced motion and larger text. Both are optional.

const REDUCED_MOTION_QUERY = '(prefers-reduced-motion: reduce)';
const CHANGE_EVENT = 'natslab:wishes'; // dispatched on the document when the preferences change

/** Reads the display preferences from the page and the system, and calls `onChange` when they change. */
export class Preferences {
  private motionQuery = matchMedia(REDUCED_MOTION_QUERY);

  constructor(onChange: () => void, signal: AbortSignal) {
    this.motionQuery.addEventListener('change', onChange, { signal });
    document.addEventListener(CHANGE_EVENT, onChange, { signal });
  }

  /** Whether the system or the host page asks for reduced motion. */
  get reducedMotion(): boolean {
    return this.motionQuery.matches || document.body.dataset.natslabMotion === 'reduced';
  }

  /** The factor by which text is enlarged; 1 if the host sets none. */
  get fontScale(): number {
    const scale = parseFloat(document.documentElement.style.getPropertyValue('--natslab-scale'));
    return scale > 0 ? scale : 1;
  }
}
