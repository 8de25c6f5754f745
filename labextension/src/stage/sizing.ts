// Chooses the width for which the kernel lays out a view, and scales the stage's bars to match.

export const WIDTH = 900; // of the widest layout
export const PICTURE_WIDTH = 600; // of a static picture
const MIN_WIDTH = 340; // of the narrowest layout
const STEP = 20; // layouts differ by this many px, so that dragging a divider does not request one per pixel
const OVERHANG = 8; // px of a picture's empty margin that may be hidden
const HYSTERESIS = 16; // extra px needed to switch to a wider layout, so that a scroll bar cannot make it flip
const WRAP_WIDTH = 560; // the bars of a narrower stage take two lines
const MAX_WIDTH = 1400;
const BASE_SCREEN_HEIGHT = 700; // in full screen, the height at which the bars are as large as in a notebook
const MAX_NARROW_SCALE = 1.1; // a larger narrow picture would have its lower half below the window
const PRESENTATION_SCALE = 1.4;
const MAX_BAR_PICTURE_SCALE = 1.3; // in full screen, where a tall picture is not enlarged, a legend stays smaller than its headline
const CELL_CONTEXT = 72; // px of the window that a view in a cell leaves to its command and to the next cell
const APP_BARS = 220; // px of the screen that a browser and a notebook application take

/** Sets a stage's size variables and classes from its width. A picture may be enlarged, but is never scaled down. */
export class Sizing {
  /** The width of the layout to request. A cell's output has none until it is attached, and most are wide. */
  available = WIDTH;

  constructor(
    private el: HTMLElement,
    fontScale: number
  ) {
    if (el.clientWidth) {
      this.available = this.chooseLayout(el.clientWidth, fontScale);
    }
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
    const maxScale = pictureWidth === WIDTH || fullscreen ? Infinity : MAX_NARROW_SCALE * this.findEnlargement(fontScale);
    const pictureScale = Math.max(1, Math.min(maxScale, width / pictureWidth));
    // In full screen and in a lesson's pane, limit the size of the bars so that the picture keeps its height.
    const barScale = fullscreen ? Math.min(pictureScale, el.clientHeight / BASE_SCREEN_HEIGHT) : el.classList.contains('nl-pane') ? 1 : pictureScale;
    const unit = Math.max(barScale, 1, fontScale) * Math.min(1, fontScale);
    el.style.setProperty('--widest', `${Math.round(MAX_WIDTH * Math.max(1, fontScale))}px`);
    el.style.setProperty('--natural', `${pictureWidth}px`);
    el.style.setProperty('--picture', maxScale === Infinity ? 'none' : `${Math.round(maxScale * pictureWidth)}px`);
    el.style.setProperty('--bar-picture', `${Math.round(Math.min(unit, MAX_BAR_PICTURE_SCALE * this.findEnlargement(fontScale)) * pictureWidth)}px`);
    el.style.setProperty('--enlarged', String(this.findEnlargement(fontScale)));
    el.style.setProperty('--u', `${unit.toFixed(4)}px`);
    // The bars use the same margin as the picture.
    el.style.setProperty('--edge', `${(24 * pictureScale).toFixed(2)}px`);
    el.classList.toggle('nl-narrow', width < WRAP_WIDTH * unit);
    el.classList.toggle('nl-small', width + OVERHANG < pictureWidth);
    if (el.classList.contains('nl-in-cell')) {
      const bars = el.offsetHeight - (el.querySelector<HTMLElement>('.nl-body')?.offsetHeight ?? 0);
      el.style.setProperty('--tallest', `${measureWindow(el) - CELL_CONTEXT - bars}px`);
    }
    const fitting = this.chooseLayout(width, fontScale);
    const isRoomy = this.chooseLayout(width - HYSTERESIS, fontScale) > this.available || width >= WIDTH * this.findEnlargement(fontScale) - 2;
    if (fitting < this.available || isRoomy) {
      this.available = fitting;
    }
    return unit;
  }

  /** Return the factor by which the user wants pictures enlarged. */
  private findEnlargement(fontScale: number): number {
    return Math.max(1, fontScale, this.el.closest('.jp-mod-presentationMode') ? PRESENTATION_SCALE : 1);
  }

  /** Return the widest layout that fits `width` px once it is enlarged. */
  private chooseLayout(width: number, fontScale: number): number {
    const fitting = STEP * Math.floor((width / this.findEnlargement(fontScale) + OVERHANG) / STEP);
    return Math.max(MIN_WIDTH, Math.min(WIDTH, fitting));
  }
}

/** Return the height in px of the part of the window in which the notebook scrolls. */
function measureWindow(el: HTMLElement): number {
  // In Colab and VS Code, an output has a frame that is as high as its content.
  return el.closest('.jp-WindowedPanel-outer')?.clientHeight ?? (window.top === window ? innerHeight : screen.availHeight - APP_BARS);
}
