// Marks the edited experiments of a lesson, and keeps their originals and the learner's own versions one click away.

import { StateField, type Extension } from '@codemirror/state';
import { Decoration, EditorView, type DecorationSet } from '@codemirror/view';
import type { Cell } from '@jupyterlab/cells';
import type { NotebookPanel } from '@jupyterlab/notebook';
import { Signal } from '@lumino/signaling';
import { roleOf } from '../lesson/roles';
import { codeOf, findTitleLine } from '../lesson/title';
import { idPrefixOf, sourceOf } from '../panel/progress';
import { beginsSection, isOriginal, isSolution } from '../resume/plan';
import { cellsOf, describeCell } from '../resume/run';
import { findChangedRanges, type Sources } from './questions';
import { readSavedEdits, writeSavedEdits } from './saved-edits';

const ORIGINALS_KEY = 'originals'; // in the notebook's metadata `natslab`; see natslab/course/lessons/lesson_cells.py
const BUTTON_KEY = 'natslab-button'; // in a cell's metadata: the source that a button has last written
const CHANGED_MARK = Decoration.mark({ class: 'cm-nats-changed' });

/** Return an editor extension that highlights what differs from `original`. */
function highlightChanges(original: string): Extension {
  const decorate = (source: string): DecorationSet =>
    Decoration.set(
      findChangedRanges(findTitleLine(source) + original, source).map(([from, to]) => CHANGED_MARK.range(from, to))
    );
  return StateField.define({
    create: ({ doc }) => decorate(doc.toString()),
    update: (marks, { docChanged, newDoc }) => (docChanged ? decorate(newDoc.toString()) : marks),
    provide: field => EditorView.decorations.from(field)
  });
}

/** Replace a cell's source below any title. */
function setCode({ model: { sharedModel } }: Cell, code: string): void {
  sharedModel.setSource(findTitleLine(sharedModel.getSource()) + code);
}

/** The originals of a learner's copy of a lesson, and the edits to them. */
export class Edits {
  readonly originals: Sources;
  /** Emitted when the source of an experiment has changed. */
  readonly changed = new Signal<this, void>(this);

  constructor(private panel: NotebookPanel) {
    // A copy from an earlier release is taken as it is found, as the kernel does.
    const cells = cellsOf(panel);
    const own = cells.filter(
      (cell, i) => roleOf(cell) === 'code' && isOriginal(cells, i, idPrefixOf(panel.context.path))
    );
    const stored = Object.entries(this.metadata[ORIGINALS_KEY] ?? {}).filter(([, text]) => typeof text === 'string');
    this.originals = Object.fromEntries(stored.length ? stored : own.map(cell => [cell.id, sourceOf(cell)]));
  }

  /** Return the cell with this id, unless it has been deleted. */
  find(id: string): Cell | undefined {
    return this.panel.content.widgets.find(({ model }) => model.id === id);
  }

  /** Return the cells of a section up to the one with this id; none if that has been deleted. */
  listSection(id: string): Cell[] {
    const { widgets } = this.panel.content;
    const above = widgets.slice(0, widgets.findIndex(({ model }) => model.id === id) + 1);
    return above.slice(above.map(cell => beginsSection(describeCell(cell))).lastIndexOf(true) + 1);
  }

  /** Return whether a cell is an experiment that differs from its original. */
  isChanged(cell: Cell): boolean {
    const original = this.originals[cell.model.id];
    const isExperiment = original !== undefined && !isSolution(describeCell(cell));
    return isExperiment && codeOf(cell).trim() !== original.trim();
  }

  /** Replace a cell's code, below any title. What the learner has typed is kept, unless the new source `includesIt`. */
  replace(cell: Cell, source: string, includesIt = false): void {
    const previous = codeOf(cell);
    const isTyped = this.isTyped(cell);
    if (isTyped && !includesIt && previous !== source) {
      writeSavedEdits(cell.model, [previous, ...readSavedEdits(cell.model)]);
    }
    if (!(isTyped && includesIt)) {
      cell.model.setMetadata(BUTTON_KEY, source);
    }
    if (previous !== source) {
      setCode(cell, source);
    }
  }

  /** Return the learner's other versions of a cell, which buttons have replaced. */
  listSaved(cell: Cell): string[] {
    return readSavedEdits(cell.model).filter(edit => edit !== codeOf(cell));
  }

  /** Give a cell its next saved version. The present edit goes last, so that further calls reach every one. */
  bringBack(cell: Cell): void {
    const [next, ...others] = this.listSaved(cell);
    if (next !== undefined) {
      writeSavedEdits(cell.model, this.isTyped(cell) ? [...others, codeOf(cell)] : others);
      setCode(cell, next);
      cell.model.deleteMetadata(BUTTON_KEY);
    }
  }

  /** Highlight the changes to a rendered experiment. */
  decorate(cell: Cell): void {
    const { model, node } = cell;
    const original = this.originals[model.id];
    if (original === undefined || isSolution(describeCell(cell))) {
      return;
    }
    const update = (): void => {
      const isChanged = this.isChanged(cell);
      node.classList.toggle('natslab-changed', isChanged);
      if (isChanged && !this.metadata[ORIGINALS_KEY]) {
        this.panel.context.model.setMetadata('natslab', { ...this.metadata, [ORIGINALS_KEY]: this.originals });
      }
    };
    cell.editor?.injectExtension(highlightChanges(original));
    model.sharedModel.changed.connect((_, { sourceChange }) => {
      if (sourceChange) {
        update();
        this.changed.emit();
      }
    }, cell);
    update();
  }

  /** Return whether a cell has changes that no button has written. */
  private isTyped(cell: Cell): boolean {
    return this.isChanged(cell) && codeOf(cell) !== cell.model.getMetadata(BUTTON_KEY);
  }

  private get metadata(): Record<string, object | undefined> {
    return this.panel.context.model.getMetadata('natslab') ?? {};
  }
}
