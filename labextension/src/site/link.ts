// The address's fragment: a level, such as #level=4, or a shared sandbox, such as #servers=3&run=nats+pub+a+b&v=1.
// The version comes last, so that a link which was cut off runs nothing.

import type { LevelKey, Script } from '../playground/wire';

export const MAX_LENGTH = 8000; // characters of the fragment
export const MAX_STEPS = 60;
const VERSION = '1';
const LEVELS = ['1', '2', '3', '4', '5', 'sandbox'];

export interface Start {
  level: LevelKey;
  script?: Script;
}

/** A link that cannot be read or written. Its message is for the user. */
export class LinkError extends Error {}

const quote = (text: string): string => `“${text.length > 40 ? `${text.slice(0, 40)}…` : text}”`;

function checkSize(fragment: string, steps: number, remedy: string): void {
  if (fragment.length > MAX_LENGTH || steps > MAX_STEPS) {
    throw new LinkError(
      `A link has room for ${MAX_STEPS} steps and ${MAX_LENGTH.toLocaleString('en')} characters. ${remedy}`
    );
  }
}

/** Return what a fragment, without its "#", asks for. Throws LinkError. */
export function parseFragment(fragment: string): Start {
  const fields = new URLSearchParams(fragment);
  const isShared = ['v', 'run', 'servers'].some(name => fields.has(name));
  const lines = fields.getAll('run');
  checkSize(fragment, lines.length, 'This one has more.');
  if (isShared && !fields.get('v')) {
    throw new LinkError('This link is incomplete: it should end with v=1. Copy all of it.');
  }
  if (isShared && fields.get('v') !== VERSION) {
    throw new LinkError(
      `This link has the version ${quote(fields.get('v') ?? '')}, and this site reads version ${VERSION}.`
    );
  }
  for (const name of new Set(fields.keys())) {
    if (!(isShared ? ['v', 'servers', 'run'] : ['level']).includes(name)) {
      throw new LinkError(`This link has a part ${quote(name)} that the playground does not know.`);
    }
    if (name !== 'run' && fields.getAll(name).length > 1) {
      throw new LinkError(`This link has more than one ${quote(name)}.`);
    }
  }
  if (!isShared) {
    const level = fields.get('level') ?? '1';
    if (!LEVELS.includes(level)) {
      throw new LinkError(`There is no level ${quote(level)}. The levels are 1 to 5, and the sandbox.`);
    }
    return { level: level === 'sandbox' ? level : Number(level) };
  }
  const servers = fields.get('servers') ?? '1';
  if (servers !== '1' && servers !== '3') {
    throw new LinkError(`This link asks for ${quote(servers)} servers, and the sandbox has 1 or 3.`);
  }
  return { level: 'sandbox', script: { servers: Number(servers), lines } };
}

/** Return the fragment of a shared sandbox. Throws LinkError. */
export function formatFragment({ servers, lines }: Script): string {
  const fields = new URLSearchParams([
    ['servers', String(servers)],
    ...lines.map(line => ['run', line]),
    ['v', VERSION]
  ]);
  const fragment = fields.toString().replaceAll('*', '%2A'); // Markdown would take it for emphasis
  checkSize(fragment, lines.length, 'Press Reset, and run only the commands that matter.');
  return fragment;
}
