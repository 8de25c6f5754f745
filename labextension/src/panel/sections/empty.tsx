// Notes for sections that are empty, or whose data is stale.

import * as React from 'react';
import { EmptyNote, Footnote } from '../components';
import { usePanel } from '../context';
import { formatStaleNote } from '../format';
import type { Snapshot } from '../wire';

interface EmptyProps {
  state: Snapshot;
  /** The kind of report that an attached NATS must provide for this section. */
  report?: string;
  /** The explanation to show if the servers are reporting, and there really are no items. */
  reason: string;
  /** A command that creates an item; the link labelled `linkText` inserts it into the notebook. */
  command: string;
  linkText: string;
}

/** Render why a section is empty; in a lab whose servers are reporting, add a link that inserts `command`. */
export function EmptySection({ state: { lab, silent, verdict }, report = 'streams', reason, command, linkText }: EmptyProps) {
  const { trans, runner } = usePanel();
  if (verdict) {
    return <EmptyNote>{verdict.seen.includes(report) ? trans.__('The servers report none.') : trans.__('No monitoring data is available.')}</EmptyNote>;
  }
  if (lab?.watched === false) {
    return <EmptyNote>{trans.__('This lab was started with --no-watch, so it is not monitored.')}</EmptyNote>;
  }
  if (silent.all) {
    return <EmptyNote>{trans.__('No server is responding, so there is no data. Start a server above.')}</EmptyNote>;
  }
  return (
    <EmptyNote>
      {reason}{' '}
      <button type="button" className="nlp-link" title={command} onClick={() => runner.insertCell(command)}>
        {linkText}
      </button>
    </EmptyNote>
  );
}

/** Render a warning if no server is reporting or any of `servers` is frozen; otherwise nothing. */
export function StaleNote({ state: { silent }, servers }: { state: Snapshot; servers: string[] }) {
  const { trans } = usePanel();
  return <Footnote text={formatStaleNote(silent, servers, trans)} />;
}
