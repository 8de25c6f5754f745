// Lays a level's controls out: in the slots that the picture keeps free, or in rows below it.

import { h, setAttr } from '../stage/dom';
import { setChildren } from './elements';
import { INPUTS, type Input, type Use } from './inputs';
import type { Control } from './wire';

/** A rectangle in the picture's units. */
export type Slot = Record<'x' | 'y' | 'w' | 'h', number>;

export class Controls {
  readonly row = h('fieldset', { class: 'pg-row' });
  readonly overlay = h('fieldset', { class: 'pg-overlay' });

  /** The place of the sale's button, which is not on the board. */
  readonly sale = h('fieldset', { class: 'pg-run' });

  /** Controls that belong beside the picture. */
  readonly side = h('fieldset', { class: 'pg-extras' });

  private isLocked = false;
  private rows = new Map<string, HTMLElement>(); // by slot
  private inputs = new Map<string, Input>();
  private boxes = new Map<string, HTMLElement>(); // by slot

  constructor(private use: Use) {}

  /** Show exactly these controls. */
  show(controls: Control[]): void {
    const inputs = new Map<string, Input>();
    const boxes = new Map<string, HTMLElement>();
    const rows = new Map<string, HTMLElement>();
    let loose: HTMLElement[] = [];
    for (const slot of new Set(['sale', 'side', ...controls.map(control => control.slot)])) {
      const members = controls.filter(control => control.slot === slot);
      const elements = members.map((control, i) => {
        // Restart takes over the element of Kill, and with it the keyboard's focus.
        const place = slot.startsWith('server/') ? i : members.length - i; // from the top, or from the right
        const id = ['button', 'fill'].includes(control.kind) ? [slot, place].join(' ') : control.key;
        const input = this.inputs.get(id) ?? new INPUTS[control.kind](control, this.use);
        inputs.set(id, input);
        input.update(control);
        return input.el;
      });
      if (!slot) {
        loose = elements;
        continue;
      }
      if (slot.startsWith('row/')) {
        rows.set(slot, this.rows.get(slot) ?? h('div', { class: 'pg-group', 'data-slot': slot }));
      } else if (slot !== 'sale' && slot !== 'side') {
        boxes.set(slot, this.boxes.get(slot) ?? h('div', { class: 'pg-slot', 'data-slot': slot, hidden: true }));
      }
      setChildren(boxes.get(slot) ?? rows.get(slot) ?? this[slot === 'sale' ? slot : 'side'], elements);
    }
    setChildren(this.row, [...rows.values(), ...loose]);
    this.rows = rows;
    setChildren(this.overlay, [...boxes.values()]);
    this.inputs = inputs;
    this.boxes = boxes;
  }

  /** Move the controls onto those slots that are in sight; `matrix` maps the picture's units to the overlay's parent. */
  place(slots: ReadonlyMap<string, Slot>, matrix: DOMMatrix, isInSight: (slot: Slot) => boolean): void {
    this.overlay.style.transform = matrix.toString();
    for (const [name, box] of this.boxes) {
      const slot = slots.get(name);
      box.hidden = !slot || !isInSight(slot);
      if (slot) {
        setAttr(box, 'style', `left:${slot.x}px;top:${slot.y}px;width:${slot.w}px;height:${slot.h}px`);
      }
    }
  }

  setEnabled(isEnabled: boolean): void {
    this.overlay.disabled = this.sale.disabled = this.side.disabled = !isEnabled;
    this.setLocked(this.isLocked);
  }

  /** Disable the rows, or enable them again, as at the start and end of a sale. */
  setLocked(isLocked: boolean): void {
    this.isLocked = isLocked;
    this.row.disabled = isLocked || this.overlay.disabled;
  }
}
