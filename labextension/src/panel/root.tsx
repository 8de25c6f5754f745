// The panel: whose lab it shows, the sections, and the lines of what was clicked.

import * as React from 'react';
import { useEffect, useState, type ReactNode } from 'react';
import { attempt } from '../attempt';
import { useKit } from './kit';
import type { Phase } from './link';
import { DETACH, DOWN, LOAD, magic, UP, use } from './lines';
import { Glyph, IconButton, LineButton, TextButton } from './parts';
import { AttachForm } from './sections/attach';
import { Buckets } from './sections/buckets';
import { Clients } from './sections/clients';
import { DoneLines } from './sections/done';
import { LessonList } from './sections/lessons';
import { Servers } from './sections/servers';
import { Streams } from './sections/streams';
import { Findings } from './sections/verdict';
import { Views } from './sections/views';
import { alarms, why, type Sorry } from './words';
import { has, type Snapshot } from './wire';

function Offer({ sorry, onAttach }: { sorry: Sorry; onAttach?: () => void }) {
  const { trans, acts, command } = useKit();
  const offers: Record<NonNullable<Sorry['offer']>, ReactNode> = {
    load: (
      <TextButton strong title={LOAD} onClick={() => attempt(acts.load())}>
        {trans.__('Load natslab')}
      </TextButton>
    ),
    up: (
      <TextButton strong title={`%${UP}`} onClick={() => attempt(acts.run(UP))}>
        {trans.__('Start a lab')}
      </TextButton>
    ),
    restart: (
      <TextButton strong onClick={() => command('notebook:restart-kernel')}>
        {trans.__('Restart the kernel\u2026')}
      </TextButton>
    ),
    notebook: (
      <TextButton strong onClick={() => command('natslab:new-lab')}>
        {trans.__('New lab notebook')}
      </TextButton>
    ),
    lessons: (
      <TextButton strong onClick={() => command('natslab:open-lessons')}>
        {trans.__('Open the lessons')}
      </TextButton>
    )
  };
  return (
    <div className="nlp-sorry" data-testid="sorry" data-offer={sorry.offer} role="status">
      <p className="nlp-what">{sorry.what}</p>
      <p>{sorry.next}</p>
      {sorry.offer && offers[sorry.offer]}{' '}
      {onAttach && <TextButton onClick={onAttach}>{trans.__('Attach\u2026')}</TextButton>}
    </div>
  );
}

/** Where lines go, if there is a choice. */
function Switch({ state: { lab, places } }: { state: Snapshot }) {
  const { trans, acts, links } = useKit();
  if (places.every(({ started }) => started === lab?.started)) {
    return null;
  }
  return (
    <div className="nlp-switch" role="group" aria-label={trans.__('Where lines go')}>
      <span>{lab ? trans.__('Lines go to') : trans.__('Go on with')}</span>
      {places.map(({ name, started, foreign }) => {
        const line = use(foreign ? name : 'lab');
        const chosen = started === lab?.started;
        const waits = foreign && !chosen && links.busy; // the rest of that cell would run there
        return (
          <button
            key={started}
            type="button"
            aria-pressed={chosen}
            disabled={waits}
            title={waits ? trans.__('Not while a cell runs: its next lines would go there.') : magic(line)}
            onClick={() => attempt(acts.run(line))}
          >
            {name}
          </button>
        );
      })}
    </div>
  );
}

function Heading({ state, onAttach }: { state: Snapshot | null; onAttach?: () => void }) {
  const { trans, links, acts } = useKit();
  const name = links.panel?.title.label.replace(/\.ipynb$/, '') ?? '';
  return (
    <header className="nlp-header">
      <div className="nlp-title">
        <h1>{state?.lab?.name ?? trans.__('NATS')}</h1>
        {state?.lab?.foreign && (
          <span className="nlp-chip nlp-badge" title={trans.__('This NATS is attached: no click changes it, and a line that does needs -f.')}>
            <Glyph sign="lock" />
            {trans.__('not ours')}
          </span>
        )}
        {links.busy && <span className="nlp-chip">{trans.__('kernel busy')}</span>}
        {state?.lab && state.lab.mode !== 'live' && (
          <span className="nlp-chip" title={trans.__('The views show the past; the servers go on.')}>
            {state.lab.mode === 'paused' ? trans.__('views paused') : trans.__('views replay')}
          </span>
        )}
        {state?.lab && (
          <span className="nlp-tools" key={state.lab.started}>
            {!has(state) && <IconButton sign="start" label={trans.__('Start a lab beside it')} line={UP} onClick={() => attempt(acts.run(UP))} />}
            {state.lab.foreign ? (
              <LineButton sign="detach" label={trans.__('Detach')} line={DETACH} />
            ) : (
              <LineButton sign="stop" label={trans.__('Stop the lab')} line={DOWN} />
            )}
            {/* Last, so that a double click on Detach does not stop the lab. */}
            {onAttach && <IconButton sign="attach" label={trans.__('Attach a NATS beside the lab')} onClick={onAttach} />}
          </span>
        )}
      </div>
      {name && <p className="nlp-of">{state?.lab ? trans.__('in %1', name) : name}</p>}
      {state?.every && <p className="nlp-of">{trans.__('reports every %1 s', state.every)}</p>}
      {state && <Switch state={state} />}
      {state && state.alarms.length > 0 && (
        <div className="nlp-alarms" role="alert">
          <ul>
            {alarms(state.alarms, trans).map(({ kind, text }) => (
              <li key={kind} data-kind={kind}>
                {text}
              </li>
            ))}
          </ul>
        </div>
      )}
    </header>
  );
}

export function Root() {
  const { trans, links } = useKit();
  const { active, panel } = links;
  const phase: Phase | 'no notebook' | 'no kernel' = active?.phase ?? (panel ? 'no kernel' : 'no notebook');
  const state = active?.phase === 'live' ? active.state : null;
  const sorry = why(phase, !!state?.lab, links.busy, trans);
  const [attaching, setAttaching] = useState(false);
  useEffect(() => setAttaching(false), [active, phase]);
  const onAttach = state && !state.places.some(({ foreign }) => foreign) ? () => setAttaching(true) : undefined;
  return (
    <div className="nlp-root" data-phase={phase} data-lab={state?.lab ? 'up' : ''}>
      <Heading state={state} onAttach={onAttach} />
      <div className="nlp-scroll" tabIndex={-1}>
        {state && attaching ? <AttachForm onClose={() => setAttaching(false)} /> : sorry && <Offer sorry={sorry} onAttach={onAttach} />}
        {state?.fault && <p className="nlp-rest">{trans.__('The lab could not be read: %1.', state.fault)}</p>}
        {state?.lab && (
          <React.Fragment key={state.lab.started}>
            {state.verdict && <Findings verdict={state.verdict} />}
            {/* Its lists are long: the views stand above them. */}
            {state.lab.foreign && <Views state={state} />}
            <Servers state={state} />
            <Streams state={state} />
            <Buckets state={state} />
            <Clients state={state} />
            {!state.lab.foreign && <Views state={state} />}
          </React.Fragment>
        )}
        <LessonList />
      </div>
      <DoneLines />
    </div>
  );
}
