// Scales a stage to its available width, and decides whether it needs the narrow picture.

export const WIDTH = 900; // of a wide picture
const WRAP_WIDTH = 560; // the bars of a narrower stage take two lines
const MIN_WIDE_WIDTH = 720; // below this a wide picture's text is too small: request a narrow one, or scroll sideways
const HYSTERESIS = 24; // extra px needed to switch back to wide, so that a scroll bar cannot make it flip
const MAX_WIDTH = 1400;
const BASE_SCREEN_HEIGHT = 700; // in full screen, the height at which the bars are as large as in a notebook
const MAX_NARROW_SCALE = 1.1; // a larger narrow picture would have its lower half below the window
const MIN_SIMPLE_WIDTH = 840; // the simple level is for reading at a glance, so its wide picture must hardly shrink
const MIN_SIMPLE_RATIO = 1.3; // of width to height; in a higher pane, the narrow picture of that level fills more
const CELL_CONTEXT = 96; // px of the window that a view in a cell leaves to its command and to the next cell
const APP_BARS = 220; // px of the screen that a browser and a notebook application take

/** Sets a stage's size variables and classes from its width and, in a cell, from the window's height. */
export class Sizing {
  narrow = false; // whether to request the narrow picture
  narrowIfSimple = true; // the same at the simple level

  constructor(
    private el: HTMLElement,
    fontScale: number
  ) {
    this.narrow = el.clientWidth > 0 && el.clientWidth < minWideWidth(fontScale);
    // A cell's output has no width until it is attached. Most are wide, and a wrong guess costs a second scene.
    this.narrowIfSimple = el.clientWidth ? !this.suitsWideSimple(fontScale) : !el.classList.contains('nl-in-cell');
  }

  /**
   * Set the stage's CSS size variables and classes for a picture of this width, and choose the next one's width. Return
   * the pixels per unit, or 0 (changing nothing) if the stage is hidden.
   */
  fit(pictureWidth: number, fontScale: number): number {
    const { el } = this;
    const fullscreen = el.classList.contains('nl-full');
    const width = fullscreen ? el.clientWidth : Math.min(MAX_WIDTH * Math.max(1, fontScale), el.clientWidth);
    if (!width) {
      return 0;
    }
    const wide = pictureWidth === WIDTH;
    const pictureScale = Math.min(wide || fullscreen ? Infinity : MAX_NARROW_SCALE * Math.max(1, fontScale), width / pictureWidth);
    // In full screen and in a lesson's pane, limit the size of the bars so that the picture keeps its height.
    const barScale = fullscreen ? Math.min(pictureScale, el.clientHeight / BASE_SCREEN_HEIGHT) : el.classList.contains('nl-pane') ? 1 : pictureScale;
    const unit = Math.max(barScale, 1, fontScale) * Math.min(1, fontScale);
    el.style.setProperty('--widest', `${Math.round(MAX_WIDTH * Math.max(1, fontScale))}px`);
    el.style.setProperty('--picture', wide || fullscreen ? 'none' : `${Math.round(MAX_NARROW_SCALE * Math.max(1, fontScale) * pictureWidth)}px`);
    el.style.setProperty('--u', `${unit.toFixed(4)}px`);
    // The bars use the same margin as the picture.
    el.style.setProperty('--edge', `${(24 * Math.max(wide ? MIN_WIDE_WIDTH / WIDTH : 0, pictureScale)).toFixed(2)}px`);
    el.classList.toggle('nl-narrow', width < WRAP_WIDTH * unit);
    el.classList.toggle('nl-small', wide && width < MIN_WIDE_WIDTH);
    if (el.classList.contains('nl-in-cell')) {
      const bars = el.offsetHeight - (el.querySelector<HTMLElement>('.nl-body')?.offsetHeight ?? 0);
      el.style.setProperty('--font', String(fontScale));
      el.style.setProperty('--tallest', `${measureWindow(el) - CELL_CONTEXT - bars}px`);
    }
    this.narrow = width < minWideWidth(fontScale) + (this.narrow ? HYSTERESIS : 0);
    this.narrowIfSimple = !this.suitsWideSimple(fontScale);
    return unit;
  }

  /** Return whether the simple level's wide picture fills the stage better than its narrow one. */
  private suitsWideSimple(fontScale: number): boolean {
    const { el } = this;
    const width = el.clientWidth - (this.narrowIfSimple ? HYSTERESIS : 0);
    const height = el.matches('.nl-in-cell:not(.nl-full)') ? 0 : el.clientHeight; // a cell grows with its picture
    const isPresented = el.closest('.jp-mod-presentationMode') !== null; // then large text matters most
    return !isPresented && width >= Math.max(MIN_SIMPLE_WIDTH * fontScale, MIN_SIMPLE_RATIO * height);
  }
}

/** Return the height in px of the part of the window in which the notebook scrolls. */
function measureWindow(el: HTMLElement): number {
  // In Colab and VS Code, an output has a frame that is as high as its content.
  return el.closest('.jp-WindowedPanel-outer')?.clientHeight ?? (window.top === window ? innerHeight : screen.availHeight - APP_BARS);
}

/** Return the width in px that a wide picture needs at this font scale. */
function minWideWidth(fontScale: number): number {
  return fontScale > 1 ? Math.max(MIN_WIDE_WIDTH, WIDTH * fontScale) : MIN_WIDE_WIDTH;
}
