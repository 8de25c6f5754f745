// Reads an experiment's result from ordinary outputs, so that saved lessons and older kernels get a card too.

import type { Role } from '../lesson/roles';
import { BUTTONS_MIME, CARD_MIME } from '../mime';
import { pictureInfo, type PictureInfo } from '../pane/picture-info';

const STDOUT_MIME = 'application/vnd.jupyter.stdout';
const ERROR_MIME = 'application/vnd.jupyter.error';
const VERDICT = '<p class="natslab-note natslab-verdict';
const CHECK_MARK = '\u2713 ';

/** The part of JupyterLab's output model that is read. */
export interface Output {
  type: string;
  data: Readonly<Record<string, unknown>>;
  metadata: Readonly<Record<string, unknown>>;
}

/** One output as a card shows it. `html` is untrusted. */
export type Part =
  | { kind: 'answer' | 'comparison'; html: string }
  | { kind: 'picture'; picture: PictureInfo }
  | { kind: 'claims'; claims: string[] }
  | { kind: 'note' | 'failure' | 'verdict'; text: string }
  | { kind: 'diverged' | 'nothing' };

/** The outputs of one cell. A null part stays in the cell, as what the code prints and most errors do. */
export interface CellResult {
  role: Role;
  parts: (Part | null)[];
}

export interface Result {
  html: string; // the kernel's comparison or answer
  pictures: PictureInfo[];
  claims: string[];
  verdict: string; // of the tape's check, which stands for the claims and the picture's headline
  notes: string[];
  failures: string[]; // of proofs, where the answer names the cause
  isTested: boolean; // it has proofs, and all of them hold
  isChanged: boolean; // the lesson's predictions and proofs do not apply to this run
}

function readPart({ data, metadata }: Output, role: Role, tape: number): Part | null {
  const html = (data[CARD_MIME] as { html?: unknown } | undefined)?.html;
  if (typeof html === 'string') {
    const isComparison = !!(metadata.natslab as { your_run?: unknown } | undefined)?.your_run;
    return isComparison ? { kind: 'comparison', html } : role === 'answer' ? { kind: 'answer', html } : null;
  }
  if (String(data['text/html']).startsWith('<p class="natslab-note')) {
    const text = String(data['text/plain']);
    if (String(data['text/html']).startsWith(VERDICT)) {
      return { kind: 'verdict', text };
    }
    return role !== 'code' && text.includes('about the original') ? { kind: 'diverged' } : { kind: 'note', text };
  }
  if (role === 'proves' && STDOUT_MIME in data) {
    const lines = String(data[STDOUT_MIME]).split('\n').filter(Boolean);
    const claims = lines.filter(line => line.startsWith(CHECK_MARK)).map(line => line.slice(CHECK_MARK.length));
    return claims.length === lines.length ? { kind: 'claims', claims } : null;
  }
  if (data['text/plain'] === '' && Object.keys(data).length === 1) {
    return { kind: 'nothing' }; // the progress line of a wait that has ended
  }
  const picture = pictureInfo({ metadata });
  return picture?.tape === tape ? { kind: 'picture', picture } : null;
}

/** Return a proof's failure without its hint, if a card among the outputs in `group` names the same cause; else null. */
export function readExplainedFailure({ data }: Output, group: Output[]): Part | null {
  const error = data[ERROR_MIME] as { ename?: unknown; evalue?: unknown } | undefined;
  const lines = error?.ename === 'NotProved' ? String(error.evalue).split('\n') : [];
  const cause = lines.pop()?.split('. ')[0];
  const isExplained =
    cause && group.some(({ data }) => CARD_MIME in data && String(data['text/plain']).includes(cause));
  return isExplained ? { kind: 'failure', text: lines.join('\n') } : null;
}

/**
 * Return a part for each of a cell's outputs. `tape` is the pane's lab, whose pictures need no image; 0 if none.
 * `group` has the outputs of all cells that share the card.
 */
export function readCell(role: Role, outputs: Output[], tape: number, group: Output[] = []): CellResult {
  const parts = outputs.map(output => readPart(output, role, tape) ?? readExplainedFailure(output, group));
  const replacesCard = outputs.some(({ data }) =>
    String(data['text/html']).startsWith(`${VERDICT} natslab-replaces-card`)
  );
  const isRedundant = (i: number): boolean =>
    (parts[i - 1]?.kind === 'picture' && BUTTONS_MIME in outputs[i].data) ||
    (replacesCard && CARD_MIME in outputs[i].data);
  return { role, parts: parts.map((part, i) => (isRedundant(i) ? { kind: 'nothing' } : part)) };
}

/** Return the result of an experiment and its hidden cells. */
export function combine(cells: CellResult[]): Result {
  const parts = cells.flatMap(cell => cell.parts).filter(part => part !== null);
  const proofs = cells.filter(({ role }) => role === 'proves');
  const isChanged = parts.some(({ kind }) => kind === 'diverged');
  const isProved = ({ parts }: CellResult): boolean => parts.every(Boolean) && parts.some(p => p?.kind === 'claims');
  const isTested = proofs.length > 0 && proofs.every(isProved);
  const joinHtml = (kind: string): string => parts.map(p => (p.kind === kind && 'html' in p ? p.html : '')).join('');
  return {
    html: joinHtml('answer') || joinHtml('comparison'),
    pictures: parts.flatMap(part => (part.kind === 'picture' ? [part.picture] : [])),
    claims: parts.flatMap(part => (part.kind === 'claims' ? part.claims : [])),
    verdict: parts.map(part => (part.kind === 'verdict' ? part.text : '')).join(''),
    notes: parts.flatMap(part => (part.kind === 'note' ? [part.text] : [])),
    failures: parts.flatMap(part => (part.kind === 'failure' ? [part.text] : [])),
    isTested,
    // After a cell of the learner's own, the kernel compares the runs although the lesson may still hold.
    isChanged: isChanged || (!!joinHtml('comparison') && !joinHtml('answer') && !isTested)
  };
}

/** Return the ids of the cells whose edits the kernel has reported in these outputs. */
export function listEditedCells(outputs: Output[]): unknown[] {
  return outputs.flatMap(
    ({ metadata }) => (metadata.natslab as { edited_cells?: unknown } | undefined)?.edited_cells ?? []
  );
}
