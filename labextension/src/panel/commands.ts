// Builds the command behind each button: the text that a learner would type in a cell.

const SAFE_WORD = /^[\w@%+=:,./*>$-]+$/;

/** Return `text` as one argument: quoted if shell rules would change it, and with `{=` escaped so that it is not Python. */
export function quoteArg(text: string): string {
  return SAFE_WORD.test(text) ? text : `'${text.replace(/'/g, `'\\''`).replace(/\{=/g, '{=chr(123)}=')}'`;
}

/** Join a command, its quoted names and its flags. If a name starts with a dash, the names go last, after `--`. */
export function buildCommand(verb: string, names: (string | number)[] = [], flags: (string | number)[] = []): string {
  const args = names.map(arg => quoteArg(String(arg)));
  const flagArgs = flags.map(arg => quoteArg(String(arg)));
  return [verb, ...(names.some(arg => String(arg).startsWith('-')) ? [...flagArgs, '--', ...args] : [...args, ...flagArgs])].join(' ');
}

/** Return a command with the `%` that it has in a cell. */
export function asMagic(command: string): string {
  return command.startsWith('%') ? command : `%${command}`;
}

export const LOAD = '%load_ext natslab';
export const UP = 'natslab up';
export const DOWN = 'natslab down';
export const DETACH = 'natslab detach';

/** Return the command that makes `name` the target of later commands. */
export function selectTargetCommand(name: string): string {
  return buildCommand('natslab use', [name]);
}

/** Return the `natslab attach` command for `target` and the non-empty flags; `masked` hides passwords, also in URLs. */
export function attachCommand({ target, ...flags }: Record<string, string>, masked = false): string {
  /** Return a field's value as a quoted argument, masked if required. */
  const formatValue = (name: string, text: string): string => {
    if (name.endsWith('password')) {
      return masked ? '****' : quoteArg(text);
    }
    const hideUserinfo = masked && (name === 'target' || name === 'system');
    return quoteArg(hideUserinfo ? text.trim().replace(/^(\w+:\/\/)?.*@/, '$1****@') : text.trim());
  };
  const flagArgs = Object.entries(flags).flatMap(([name, text]) => (text ? [`--${name}=${formatValue(name, text)}`] : []));
  const targetArg = formatValue('target', target);
  return ['natslab attach', ...(target.trim().startsWith('-') ? [...flagArgs, '--', targetArg] : [targetArg, ...flagArgs])].join(' ');
}

/** Builders of the commands that act on a server. */
export const serverCommands = {
  start: (name: string) => buildCommand('natslab restart', [name]),
  restart: (name: string) => buildCommand('natslab restart', [name]),
  freeze: (name: string) => buildCommand('natslab freeze', [name]),
  thaw: (name: string) => buildCommand('natslab thaw', [name]),
  kill: (name: string) => buildCommand('natslab kill', [name]),
  log: (name: string) => buildCommand('natslab log', [name], ['--tail', 20])
};

/** Builders of the commands that act on the link between two servers. */
export const linkCommands = {
  cut: (a: string, b: string) => buildCommand('natslab cut', [a, b]),
  hold: (a: string, b: string) => buildCommand('natslab hold', [a, b]),
  heal: (a: string, b: string) => buildCommand('natslab heal', [a, b])
};

/** A stream or bucket: `plain` is its name within its JetStream domain, and `domain` is "" if there is only one. */
export interface StreamRef {
  plain: string;
  domain: string;
}

/** Return the `--js-domain` flag and its value, or an empty array if there is no domain. */
function domainFlags({ domain }: StreamRef): string[] {
  return domain ? ['--js-domain', domain] : [];
}

export const streamCommands = {
  info: (stream: StreamRef) => buildCommand('js stream info', [stream.plain], domainFlags(stream))
};

export const consumerCommands = {
  info: (stream: StreamRef, name: string) => buildCommand('js consumer info', [stream.plain, name], domainFlags(stream)),
  next: (stream: StreamRef, name: string) => buildCommand('js consumer next', [stream.plain, name], ['--hold', ...domainFlags(stream)])
};

export const bucketCommands = {
  list: (kind: string, bucket: StreamRef) => buildCommand(`js ${kind} ls`, [bucket.plain], domainFlags(bucket))
};

/** Return the command that cuts a client's connection. */
export function killCommand(client: string): string {
  return buildCommand('natslab kill', [client]);
}

/** Return the command that stops a background job. */
export function stopCommand(job: number): string {
  return buildCommand('natslab stop', [job]);
}

/** Return the command that shows a view: docked at `side`, or in the notebook if that is "". */
export function viewCommand(name: string, filters: string[] = [], side = ''): string {
  return buildCommand('natslab view', [name, ...filters], side ? ['--dock', side] : []);
}
