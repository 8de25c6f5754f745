// The kinds of control. Each shows the user's input at once, and the kernel's value after its command has ended.

import { h, setAttr, setText, uniqueId } from '../stage/dom';
import { createButton } from './elements';
import type { Control } from './wire';

/** Runs or fills in a control's command, and resolves to whether it succeeded. */
export type Use = (control: Control, value: string) => Promise<boolean>;

export abstract class Input {
  abstract readonly el: HTMLElement;
  /** Whether the user is dragging or typing, which an update must not disturb. */
  protected isEditing = false;
  protected pending = 0;

  constructor(
    protected control: Control,
    private use: Use
  ) {}

  /** Show the kernel's state of the control, as soon as that does not overwrite the user's input. */
  update(control = this.control): void {
    this.control = control;
    if (!this.pending && !this.isEditing) {
      setAttr(this.el, 'data-control', control.key);
      this.show(control);
    }
  }

  protected abstract show(control: Control): void;

  /** Run the command with `value`. If that fails, call `onFailure` before the kernel's value returns. */
  protected submit(value: string, onFailure?: () => void): void {
    this.isEditing = false;
    this.pending++;
    this.show({ ...this.control, value });
    setAttr(this.el, 'aria-busy', 'true');
    void this.use(this.control, value).then(succeeded => {
      setAttr(this.el, 'aria-busy', --this.pending ? 'true' : '');
      if (!succeeded) {
        onFailure?.();
      }
      this.update();
    });
  }

  protected cancelEdit = (): void => {
    this.isEditing = false;
    this.update();
  };
}

class Button extends Input {
  private clickedKey = '';
  readonly el = createButton('', 'pg-button', event => {
    // The second half of a double click on Kill would land on Restart.
    if (!this.pending && (event.detail < 2 || this.clickedKey === this.control.key)) {
      this.clickedKey = this.control.key;
      this.submit('');
    }
  });

  protected show({ label, title, is_destructive }: Control): void {
    setText(this.el, label);
    setAttr(this.el, 'aria-label', title);
    setAttr(this.el, 'title', title);
    this.el.classList.toggle('pg-destructive', is_destructive);
  }
}

class Slider extends Input {
  private label = h('span', { class: 'pg-label' });
  private range = h('input', { type: 'range', min: 0 });
  private value = h('b');
  private stops = h('span', { class: 'pg-stops', 'aria-hidden': 'true' });
  readonly el = h(
    'label',
    { class: 'pg-slider' },
    this.label,
    h('span', { class: 'pg-scale' }, this.range, this.stops),
    this.value
  );

  constructor(control: Control, use: Use) {
    super(control, use);
    const chosen = (): string => this.control.options[this.range.valueAsNumber];
    this.range.addEventListener('input', () => {
      this.isEditing = true;
      this.show({ ...this.control, value: chosen() });
    });
    this.range.addEventListener('change', () => {
      this.submit(chosen());
    });
    this.range.addEventListener('blur', this.cancelEdit); // a drag that ends where it began fires no change
  }

  protected show({ label, title, value, options }: Control): void {
    setText(this.label, label);
    setText(this.value, value);
    setAttr(this.el, 'title', title);
    setAttr(this.range, 'aria-label', title || label);
    setAttr(this.range, 'aria-valuetext', value);
    setAttr(this.range, 'max', String(options.length - 1));
    this.range.valueAsNumber = options.indexOf(value);
    const numbers = options.map(option => option.split(' ')[0]);
    if (this.stops.textContent !== numbers.join('')) {
      this.stops.replaceChildren(...numbers.map(number => h('span', {}, number)));
    }
  }
}

class Choice extends Input {
  private buttons = this.control.options.map(option =>
    createButton(option, 'pg-button', () => {
      this.submit(option);
    })
  );
  readonly el = h(
    'div',
    { class: 'pg-choice', role: 'group', 'aria-label': this.control.title || this.control.label },
    h('span', { class: 'pg-label' }, this.control.label),
    h('div', {}, ...this.buttons)
  );

  protected show({ value }: Control): void {
    for (const button of this.buttons) {
      setAttr(button, 'aria-pressed', String(button.textContent === value));
    }
  }
}

class Menu extends Input {
  private label = h('span', { class: 'pg-label' });
  private select = h('select');
  readonly el = h('label', { class: 'pg-menu' }, this.label, this.select);

  constructor(control: Control, use: Use) {
    super(control, use);
    this.select.addEventListener('change', () => {
      this.submit(this.select.value);
    });
  }

  protected show({ label, title, value, options }: Control): void {
    setText(this.label, label);
    setAttr(this.select, 'aria-label', title);
    if ([...this.select.options].map(option => option.value).join('\n') !== options.join('\n')) {
      this.select.replaceChildren(...options.map(option => h('option', { value: option }, option)));
    }
    if (this.select.value !== value) {
      this.select.value = value;
    }
  }
}

/** A text field with suggestions. A datalist would hide those that do not contain the present text. */
class Field extends Input {
  private options = this.control.options.map(option => h('li', { role: 'option', id: uniqueId() }, option));
  private list = h('ul', { role: 'listbox', id: uniqueId(), hidden: true }, ...this.options);
  private field = h('input', {
    type: 'text',
    role: 'combobox',
    spellcheck: 'false',
    autocomplete: 'off',
    autocapitalize: 'off',
    'aria-controls': this.list.id,
    'aria-expanded': 'false'
  });
  readonly el = h(
    'div',
    { class: 'pg-field' },
    h('span', { class: 'pg-label' }, this.control.label),
    this.field,
    this.list
  );

  constructor(control: Control, use: Use) {
    super(control, use);
    const { field } = this;
    field.addEventListener('click', () => {
      this.setOpen(true);
    });
    field.addEventListener('input', () => {
      this.edit(field.value);
    });
    field.addEventListener('keydown', event => {
      this.handleKey(event);
    });
    field.addEventListener('blur', () => {
      this.commit(field.value);
    });
    this.list.addEventListener('mousedown', event => {
      event.preventDefault();
    }); // the field keeps the focus
    this.options.forEach((option, i) => {
      option.addEventListener('click', () => {
        this.commit(control.options[i]);
      });
    });
  }

  protected show({ label, title, value }: Control): void {
    setAttr(this.field, 'aria-invalid', '');
    setAttr(this.field, 'aria-label', title || label);
    if (this.field.value !== value) {
      this.field.value = value;
    }
    const selected = this.options.find(option => option.textContent === value);
    setAttr(this.field, 'aria-activedescendant', selected?.id ?? '');
    for (const option of this.options) {
      setAttr(option, 'aria-selected', String(option === selected));
    }
  }

  private handleKey(event: KeyboardEvent): void {
    const { options } = this.control;
    const at = options.indexOf(this.field.value);
    if (event.key === 'Enter') {
      this.commit(this.field.value);
    } else if (event.key === 'Escape') {
      this.setOpen(false);
      this.cancelEdit();
    } else if (event.key === 'ArrowDown' || event.key === 'ArrowUp') {
      const next = event.key === 'ArrowDown' ? at + 1 : Math.max(0, at) + options.length - 1;
      this.edit(options[next % options.length]);
    } else {
      return;
    }
    event.preventDefault();
  }

  private edit(value: string): void {
    this.isEditing = true;
    this.setOpen(true);
    this.show({ ...this.control, value });
  }

  private commit(value: string): void {
    this.setOpen(false);
    if (value === this.control.value && !this.pending) {
      this.cancelEdit();
    } else if (this.isEditing || value !== this.field.value) {
      // A refused text stays while the user is there to correct it.
      this.submit(value.trim(), () => {
        this.isEditing = this.field.matches(':focus');
        setAttr(this.field, 'aria-invalid', 'true');
      });
    }
  }

  private setOpen(isOpen: boolean): void {
    this.list.hidden = !isOpen;
    setAttr(this.field, 'aria-expanded', String(isOpen));
  }
}

export const INPUTS = { button: Button, fill: Button, slider: Slider, choice: Choice, menu: Menu, text: Field };
