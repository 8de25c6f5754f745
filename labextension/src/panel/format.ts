// Formats the workbench's numbers, states, alarms and placeholder texts.

import type { TranslationBundle } from '@jupyterlab/translation';
import type { Phase } from './link';
import type { Alarm, Replication, ServerRow, Snapshot, Truncated, Verdict } from './wire';

type Trans = Pick<TranslationBundle, '__' | '_n'>;

const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];

/** Format a byte count with about three digits: 39 B, 1.5 KiB, 20 MiB. */
export function formatBytes(count: number): string {
  let size = Math.max(0, count);
  let unit = 0;
  while (size >= 999.5 && unit < UNITS.length - 1) {
    size /= 1024;
    unit++;
  }
  const digits = unit === 0 || size >= 99.95 ? 0 : 1;
  return `${size.toFixed(digits).replace(/\.0$/, '')} ${UNITS[unit]}`;
}

/** Format a count with thin spaces between thousands; from a million on, as "2.5 M". */
export function formatCount(value: number): string {
  if (value >= 1e6) {
    const millions = value / 1e6;
    return `${millions.toFixed(millions < 100 ? 1 : 0)} M`;
  }
  return String(Math.round(value)).replace(/\B(?=(\d{3})+$)/g, '\u202f');
}

/** Return a note on how many rows of a list are not shown; "" if all are. */
export function formatOmitted({ total, rows }: Truncated<unknown>, trans: Trans): string {
  const omitted = total - rows.length;
  return omitted > 0 ? trans.__('%1 more are not shown', formatCount(omitted)) : '';
}

/** Format a client's message counts as "5 sent, 1 received"; `in` and `out` are from the server's point of view. */
export function formatTraffic(row: { in: number; out: number }, trans: Trans): string {
  const parts = [row.in > 0 && trans.__('%1 sent', formatCount(row.in)), row.out > 0 && trans.__('%1 received', formatCount(row.out))];
  return parts.filter(Boolean).join(', ') || trans.__('no messages');
}

export type Tone = 'good' | 'off' | 'warn' | 'bad';

/** Return the tone (colour and icon shape) for a server's state. */
export function serverTone(state: string): Tone {
  if (state === 'up') {
    return 'good';
  }
  return state === 'down' ? 'bad' : state === 'frozen' || state === 'lame duck' ? 'warn' : 'off';
}

/** Return the translated name of a server's state; an unknown state is returned as it is. */
export function formatServerState(state: string, trans: Trans): string {
  switch (state) {
    case 'up':
      return trans.__('up');
    case 'down':
      return trans.__('down');
    case 'frozen':
      return trans.__('frozen');
    case 'starting':
      return trans.__('starting');
    case 'lame duck':
      return trans.__('lame duck');
    default:
      return state;
  }
}

const LISTED_NAMES = 3;

/** Join names as "a, b and c"; more than four become "a, b, c and 2 more". Returns "" for none. */
function formatNames(names: string[], trans: Trans): string {
  const listed = names.slice(0, names.length > LISTED_NAMES + 1 ? LISTED_NAMES : LISTED_NAMES + 1);
  const omitted = names.length - listed.length;
  if (omitted) {
    return trans.__('%1 and %2 more', listed.join(', '), omitted);
  }
  const last = listed.pop() ?? '';
  return listed.length ? trans.__('%1 and %2', listed.join(', '), last) : last;
}

/** Return short texts on a stream's or bucket's domain, leader and replicas; none for a healthy R1 without a domain. */
export function describeReplication(row: Replication & { replicas: number }, trans: Trans): string[] {
  const { domain, leader, mute, replicas, reach, current } = row;
  const domainText = domain ? [trans.__('domain %1', domain)] : [];
  if (replicas === 1) {
    return mute ? [...domainText, trans.__('%1 is not responding', leader)] : domainText;
  }
  if (mute || !leader) {
    return [...domainText, trans.__('R%1, no leader responds', replicas)];
  }
  if (2 * reach <= replicas) {
    // The leader itself notices this only after a few seconds.
    const noQuorum = trans.__('reaches %1 of %2 replicas: cannot commit (inferred)', reach, replicas);
    return [...domainText, trans.__('R%1, %2 claims to be leader', replicas, leader), noQuorum];
  }
  const lagging = current < replicas ? [trans.__('%1 of %2 current', current, replicas)] : [];
  return [...domainText, trans.__('R%1, leader %2', replicas, leader), ...lagging];
}

/** Return a warning that the data is stale, if no server reports or any of `servers` is frozen; otherwise "". */
export function formatStaleNote({ all: allSilent, since }: Snapshot['silent'], servers: string[], trans: Trans): string {
  if (allSilent) {
    return trans.__('No server is responding. These are their last reports.');
  }
  const frozen = since.filter(name => servers.includes(name));
  const names = formatNames(frozen, trans);
  return names && trans._n('%2 is frozen. This is its last report.', '%2 are frozen. These are their last reports.', frozen.length, names);
}

/** Return one sentence for each kind of alarm, in the order of `alarms`, which has the worst first. */
export function formatAlarms(alarms: Alarm[], trans: Trans): { kind: string; text: string }[] {
  const namesByKind = new Map<string, string[]>();
  for (const { kind, of: affected } of alarms) {
    const name = affected === '_meta_' ? trans.__('the meta group') : affected;
    namesByKind.set(kind, [...(namesByKind.get(kind) ?? []), name]);
  }
  return [...namesByKind].map(([kind, names]) => {
    const joined = formatNames(names, trans);
    // Capitalise "the meta group" at the start of a sentence, but never a name.
    const text = alarms[0].of === '_meta_' && kind === alarms[0].kind ? joined.charAt(0).toUpperCase() + joined.slice(1) : joined;
    const n = names.length;
    switch (kind) {
      case 'quorum':
        return { kind, text: trans._n('%2 has no quorum', '%2 have no quorum', n, text) };
      case 'slow':
        return { kind, text: trans._n('%2 has disconnected a slow consumer', '%2 have disconnected slow consumers', n, text) };
      case 'down':
        return { kind, text: trans._n('%2 is down', '%2 are down', n, text) };
      case 'frozen':
        return { kind, text: trans._n('%2 is frozen', '%2 are frozen', n, text) };
      default:
        return { kind, text: `${text}: ${kind}` };
    }
  });
}

/** Return whether any alarm is a lost quorum or a slow consumer, which the status bar shows in a warning colour. */
export function hasSevereAlarm(alarms: Alarm[]): boolean {
  return alarms.some(({ kind }) => kind === 'quorum' || kind === 'slow');
}

/** Return the status bar text for a lab: servers up, and messages per second. */
export function formatLabStatus(servers: Truncated<ServerRow>, rate: { in: number; out: number }, trans: Trans): string {
  const up = servers.rows.filter(server => server.state === 'up').length;
  const serversText =
    up === servers.total
      ? trans._n('%1 server up', '%1 servers up', up)
      : trans.__('%1 of %2 servers up', up, servers.total);
  return `NATS ${serversText} \u00b7 ${trans.__('%1 msg/s', formatCount(rate.in))}`;
}

/** Return the status bar text for an attached NATS: its name, and a summary of the verdict. */
export function formatAttachedStatus(name: string, { troubles: { total }, complete }: Verdict, servers: Truncated<ServerRow>, trans: Trans): string {
  const unreachable = servers.rows.filter(server => server.state !== 'up').length;
  const summary =
    (total && trans._n('%1 problem', '%1 problems', total)) ||
    (unreachable && trans._n('%1 server is not responding', '%1 servers are not responding', unreachable)) ||
    (complete ? trans.__('no problems') : trans.__('not checked yet'));
  return `NATS ${trans.__('%1, external', name)} \u00b7 ${summary}`;
}

/** What is shown in place of a lab or a view: the problem, and what to do about it. */
export interface Placeholder {
  problem: string;
  advice: string;
  /** What the placeholder's button does, if it has one. */
  remedy?: 'load' | 'up' | 'restart' | 'notebook' | 'lessons';
}

/** Return the placeholder that explains why no lab can be shown in this phase; null if the link is live and has one. */
export function placeholderFor(phase: Phase | 'no notebook' | 'no kernel', hasLab: boolean, busy: boolean, trans: Trans): Placeholder | null {
  switch (phase) {
    case 'no notebook':
      return {
        problem: trans.__('No notebook is open.'),
        advice: trans.__('A lab runs in the kernel of a notebook. Open a lesson or a new notebook.'),
        remedy: 'notebook'
      };
    case 'no kernel':
      return {
        problem: trans.__('This notebook has no kernel.'),
        advice: trans.__('To start one, choose Kernel > Change Kernel\u2026'),
        remedy: 'restart'
      };
    case 'connecting':
      return busy
        ? { problem: trans.__('A cell is running.'), advice: trans.__('The lab will appear here when the cell has finished.') }
        : {
            problem: trans.__('The kernel has not responded yet.'),
            advice: trans.__('It is starting or running a cell. Its lab will appear here as soon as it responds.')
          };
    case 'foreign':
      return {
        problem: trans.__('This notebook does not use a Python kernel.'),
        advice: trans.__('A lab needs a Python kernel. Open a lesson or a new notebook.'),
        remedy: 'notebook'
      };
    case 'mute':
      return {
        problem: trans.__('The panel cannot connect to this kernel.'),
        advice: trans.__('A console or another notebook may have connected to it first. The %natslab commands still work in cells.')
      };
    case 'lost':
      return {
        problem: trans.__('The kernel is restarting or unreachable.'),
        advice: trans.__('A lab stops with its kernel. When the kernel is back, run the cells again.')
      };
    case 'dead':
      return {
        problem: trans.__('The kernel has stopped, and so have its servers.'),
        advice: trans.__('Restart the kernel, then start a lab.'),
        remedy: 'restart'
      };
    case 'absent':
      return {
        problem: trans.__('natslab is not loaded in this kernel.'),
        advice: busy
          ? trans.__('The kernel is busy. You can load natslab when the cell has finished.')
          : trans.__('Load it to see servers, streams and views here.'),
        remedy: 'load'
      };
    default:
      return hasLab
        ? null
        : { problem: trans.__('No lab is running in this kernel.'), advice: trans.__('Start a lab to get your own nats-server.'), remedy: 'up' };
  }
}
