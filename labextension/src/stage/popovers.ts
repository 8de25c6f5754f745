// The popovers attached to a mark: its action menu and its inspector. One is open at a time, and follows its mark.

import type { Tooltip } from './tooltip';
import type { MarkFocus } from './focus';
import { h } from './dom';
import { Inspector } from './inspector';
import { hasCard, hasMenu, type MarkItem } from './marks';
import { Menu } from './menu';
import type { Picture } from './picture';
import type { ToKernel } from './wire';

const WHY_GAP = 6; // px

/** The parts of the stage that the popovers use. */
export interface PopoverHost {
  el: HTMLElement; // the stage's root element
  picture: Picture;
  focus: MarkFocus;
  tooltip: Tooltip;
  /** Return the element below the picture that must stay visible. */
  bottomBar(): HTMLElement;
  /** Send a message to the kernel. */
  send(message: ToKernel): void;
  /** Return whether the view is live, so that actions may run. */
  isLive(): boolean;
  /** Return the key that is selected in the kernel, or ''. */
  selection(): string;
  /** Return whether this is an exported page, which embeds its scenes and has no kernel. */
  isExported(): boolean;
  /** Called after the inspector has closed. */
  onClosed(): void;
}

/** Opens, positions and closes the action menu and the inspector of marks. */
export class Popovers {
  readonly inspector: Inspector;
  readonly menu: Menu;
  /** For the selected message: in its inspector, or else beside its mark. */
  readonly why = h('button', { type: 'button', class: 'nl-button nl-strong nl-why', hidden: true }, 'Why?');
  onWhy: (item: MarkItem) => void = () => undefined;

  private host!: PopoverHost;

  constructor(signal: AbortSignal) {
    this.inspector = new Inspector(signal);
    this.menu = new Menu(signal);
    this.inspector.onClose = () => this.closeInspector();
    this.menu.onClose = () => this.closeMenu();
    this.menu.onWhy = key => this.askWhy(key);
    this.why.addEventListener('click', () => this.askWhy(this.inspector.key || this.host.selection()), { signal });
  }

  /** Store the other parts of the stage, which are constructed after this object. */
  setHost(host: PopoverHost): void {
    this.host = host;
  }

  /** Whether the inspector or the menu is open. */
  get isOpen(): boolean {
    return this.inspector.isOpen || this.menu.isOpen;
  }

  /** Return whether the inspector or the menu is open for this mark. */
  isOpenFor(item: MarkItem): boolean {
    return item.key === this.inspector.key || item.key === this.menu.key;
  }

  /** Open and focus the action menu of a mark, closing the inspector and the tooltip. */
  openMenu(item: MarkItem): void {
    const { tooltip, focus } = this.host;
    if (this.inspector.isOpen) {
      this.closeInspector();
    }
    tooltip.hide();
    focus.setTabStop(item);
    this.menu.show(item.mark, this.host.isLive(), this.canAskWhy(item));
    this.menu.place(item.el, this.host.bottomBar());
    this.menu.focus();
  }

  /**
   * Select a mark in the kernel and open its inspector. If the view draws the mark's details itself, as a card, only
   * toggle the selection.
   */
  inspect(item: MarkItem): void {
    const { tooltip, focus, send } = this.host;
    // An exported page cannot draw the card: it only has the scenes in which nothing is selected.
    if (hasCard(item.mark) && !this.host.isExported()) {
      if (this.inspector.isOpen) {
        this.closeInspector();
      }
      tooltip.hide();
      focus.setTabStop(item);
      send({ op: 'select', key: this.host.selection() === item.key ? '' : item.key });
      return;
    }
    if (this.inspector.key !== item.key) {
      send({ op: 'select', key: item.key });
    }
    tooltip.hide();
    focus.setTabStop(item);
    this.inspector.show(item.mark, this.host.isLive());
    this.placeWhy();
    this.placeInspector(item);
    this.inspector.el.focus({ preventScroll: true });
  }

  /** Update and reposition the open popover, or close it if its mark is gone. */
  refresh(): void {
    const { itemByKey } = this.host.picture.context;
    if (this.menu.isOpen) {
      const item = itemByKey.get(this.menu.key);
      if (item && hasMenu(item.mark)) {
        this.menu.show(item.mark, this.host.isLive(), this.canAskWhy(item));
        this.menu.place(item.el, this.host.bottomBar());
      } else {
        this.closeMenu();
      }
    }
    this.placeWhy();
    if (!this.inspector.isOpen) {
      return;
    }
    const item = itemByKey.get(this.inspector.key);
    if (item) {
      this.inspector.show(item.mark, this.host.isLive());
      this.placeInspector(item);
    } else {
      this.closeInspector();
    }
  }

  /** Hide the inspector, clear the kernel's selection, and return the focus to the mark. */
  closeInspector(): void {
    const { picture, focus, send } = this.host;
    const { key } = this.inspector;
    const hadFocus = this.inspector.el.contains(focus.active);
    this.inspector.hide();
    picture.el.style.paddingBottom = '';
    send({ op: 'select', key: '' });
    this.restoreFocus(hadFocus, key);
    this.host.onClosed();
  }

  private canAskWhy({ mark }: MarkItem): boolean {
    return !!mark.message && !this.host.isExported();
  }

  private askWhy(key: string): void {
    const item = this.host.picture.context.itemByKey.get(key);
    if (item) {
      this.closeInspector();
      this.onWhy(item);
    }
  }

  /** Show the Why? button if a message is selected. */
  private placeWhy(): void {
    const { why, inspector, host } = this;
    const item = host.picture.context.itemByKey.get(inspector.key || host.selection());
    why.hidden = !item || !this.canAskWhy(item);
    const parent = inspector.isOpen ? inspector.head : host.el;
    if (why.parentElement !== parent) {
      parent.insertBefore(why, parent.lastChild);
    }
    if (item && !why.hidden) {
      const [box, frame] = [item.el.getBoundingClientRect(), host.el.getBoundingClientRect()];
      why.style.left = `${Math.min(box.right - frame.left + WHY_GAP, frame.width - why.offsetWidth - WHY_GAP)}px`;
      why.style.top = `${box.top - frame.top - why.offsetHeight + WHY_GAP}px`;
    }
  }

  /** Hide the menu and return the focus to its mark. */
  private closeMenu(): void {
    const { key } = this.menu;
    const hadFocus = this.menu.el.contains(this.host.focus.active);
    this.menu.hide();
    this.restoreFocus(hadFocus, key);
  }

  /** If the closed popover had the focus, focus the mark `key`, or the stage if that mark is gone. */
  private restoreFocus(hadFocus: boolean, key: string): void {
    if (hadFocus) {
      (this.host.picture.context.itemByKey.get(key)?.el ?? this.host.el).focus({ preventScroll: true });
    }
  }

  /** Position the inspector at a mark, padding the bottom of the picture if it needs more height. */
  private placeInspector(item: MarkItem): void {
    const body = this.host.picture.el;
    const oldPadding = parseFloat(body.style.paddingBottom) || 0;
    const padding = this.inspector.place(item.el, body, this.host.bottomBar(), oldPadding);
    body.style.paddingBottom = padding ? `${Math.ceil(padding)}px` : '';
  }
}
