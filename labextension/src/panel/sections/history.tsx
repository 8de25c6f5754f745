// The panel's footer: the commands that clicks have run, which can be copied or inserted into the notebook.

import * as React from 'react';
import { useState } from 'react';
import { Clipboard } from '@jupyterlab/apputils';
import { IconButton } from '../components';
import { usePanel } from '../context';
import { isFromEarlierLab, type HistoryEntry } from '../history';

/** Render one command with its result, and buttons to copy and insert it; `labStart` is the current target's start time. */
function HistoryItem({ entry, labStart }: { entry: HistoryEntry; labStart: number }) {
  const { trans, runner, links } = usePanel();
  const [copied, setCopied] = useState(false);
  const targetName = runner.attachedNames.get(entry.lab) ?? links.active?.state?.places.find(({ started }) => started === entry.lab)?.name;
  /** Copy the command to the clipboard, and show "Copied" for 1.5 seconds. */
  const copy = (): void => {
    Clipboard.copyToSystem(entry.line); // navigator.clipboard is unavailable without HTTPS
    setCopied(true);
    setTimeout(() => setCopied(false), 1500);
  };
  return (
    <div className={`nlp-done${entry.failed ? ' nlp-failed' : ''}`} data-testid="done">
      <div className="nlp-code">
        <code>{entry.line}</code>
        <IconButton icon="copy" label={copied ? trans.__('Copied') : trans.__('Copy %1', entry.line)} onClick={copy} />
        <IconButton
          icon="insert"
          label={trans.__('Insert %1 into the notebook', entry.line)}
          disabled={!links.panel}
          onClick={() => runner.insertCell(entry.line)}
        />
      </div>
      {targetName && entry.lab !== labStart && <p>{trans.__('on %1', targetName)}</p>}
      {!targetName && isFromEarlierLab(entry, labStart) && <p>{trans.__('in an earlier lab')}</p>}
      {entry.running && <p>{trans.__('running\u2026')}</p>}
      {entry.output && <p>{entry.output}</p>}
      {entry.hint && <p className="nlp-hint">{entry.hint}</p>}
    </div>
  );
}

/** Render the active kernel's latest command, with a toggle that shows the earlier ones. */
export function HistoryFooter() {
  const { trans, runner, links } = usePanel();
  const [expanded, setExpanded] = useState(false);
  const entries = runner.activeHistory;
  const labStart = links.active?.state?.lab?.started ?? 0;
  const visible = expanded ? entries : entries.slice(0, 1);
  return (
    <section className="nlp-footer" aria-label={trans.__('Commands run by your clicks')}>
      {entries.length === 0 ? (
        <p className="nlp-rest">{trans.__('When you click a button, the equivalent command appears here.')}</p>
      ) : (
        <>
          <div className="nlp-footer-head">
            <span>{trans.__('Equivalent command')}</span>
            {entries.length > 1 && (
              <button type="button" className="nlp-link" aria-expanded={expanded} onClick={() => setExpanded(!expanded)}>
                {expanded ? trans.__('latest only') : trans._n('%1 earlier', '%1 earlier', entries.length - 1)}
              </button>
            )}
          </div>
          <div role="status">
            {visible.map(entry => (
              <HistoryItem key={entry.n} entry={entry} labStart={labStart} />
            ))}
          </div>
        </>
      )}
    </section>
  );
}
