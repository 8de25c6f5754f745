// The panel's layout: a header that names the lab, the sections, and the history of commands.

import * as React from 'react';
import { useEffect, useState, type ReactNode } from 'react';
import { runInBackground } from '../background';
import { stopRepeatedClick } from '../stage/dom';
import { usePanel } from './context';
import type { Phase } from './link';
import { asMagic, DETACH, DOWN, LOAD, selectTargetCommand, UP } from './commands';
import { CommandButton, Icon, IconButton, TextButton } from './components';
import { AttachForm } from './sections/attach';
import { Buckets } from './sections/buckets';
import { Clients } from './sections/clients';
import { HistoryFooter } from './sections/history';
import { LessonList } from './sections/lessons';
import { Servers } from './sections/servers';
import { Streams } from './sections/streams';
import { Findings } from './sections/verdict';
import { Views } from './sections/views';
import { formatAlarms, placeholderFor, type Placeholder } from './format';
import { hasTarget, type Snapshot } from './wire';

/** Render why there is no lab to show, with a button for the remedy and, given `onAttach`, one to attach a NATS. */
function PlaceholderView({ placeholder, onAttach }: { placeholder: Placeholder; onAttach?: () => void }) {
  const { trans, runner, execute } = usePanel();
  const buttons: Record<NonNullable<Placeholder['remedy']>, ReactNode> = {
    load: (
      <TextButton strong title={LOAD} onClick={() => runInBackground(runner.loadExtension())}>
        {trans.__('Load natslab')}
      </TextButton>
    ),
    up: (
      <TextButton strong title={`%${UP}`} onClick={() => runInBackground(runner.run(UP))}>
        {trans.__('Start a lab')}
      </TextButton>
    ),
    restart: (
      <TextButton strong onClick={() => execute('notebook:restart-kernel')}>
        {trans.__('Restart the kernel\u2026')}
      </TextButton>
    ),
    notebook: (
      <TextButton strong onClick={() => execute('natslab:new-lab')}>
        {trans.__('New scratch notebook')}
      </TextButton>
    ),
    lessons: (
      <TextButton strong onClick={() => execute('natslab:open-lessons')}>
        {trans.__('Open the course')}
      </TextButton>
    )
  };
  return (
    <div className="nlp-sorry" data-testid="sorry" data-offer={placeholder.remedy} role="status">
      <p className="nlp-what">{placeholder.problem}</p>
      <p>{placeholder.advice}</p>
      {placeholder.remedy && buttons[placeholder.remedy]}{' '}
      {onAttach && <TextButton onClick={onAttach}>{trans.__('Attach\u2026')}</TextButton>}
    </div>
  );
}

/** Render buttons that choose the target of commands; nothing if there is no target besides the current one. */
function TargetSwitch({ state: { lab, places } }: { state: Snapshot }) {
  const { trans, runner, links } = usePanel();
  if (places.every(({ started }) => started === lab?.started)) {
    return null;
  }
  return (
    <div className="nlp-switch" role="group" aria-label={trans.__('Target of commands')}>
      <span>{lab ? trans.__('Commands go to') : trans.__('Continue with')}</span>
      {places.map(({ name, started, foreign }) => {
        const command = selectTargetCommand(foreign ? name : 'lab');
        const isCurrent = started === lab?.started;
        const blocked = foreign && !isCurrent && links.busy; // the rest of the running cell would go to the attached NATS
        return (
          <button
            key={started}
            type="button"
            aria-pressed={isCurrent}
            disabled={blocked}
            title={blocked ? trans.__('Not available while a cell is running, because its remaining commands would go to the new target.') : asMagic(command)}
            onClick={() => runInBackground(runner.run(command))}
          >
            {name}
          </button>
        );
      })}
    </div>
  );
}

/** Render the panel's header: the target's name, its badges and buttons, the target switch, and the alarms. */
function Heading({ state, onAttach }: { state: Snapshot | null; onAttach?: () => void }) {
  const { trans, links, runner } = usePanel();
  const name = links.panel?.title.label.replace(/\.ipynb$/, '') ?? '';
  return (
    <header className="nlp-header">
      <div className="nlp-title">
        <h1>{state?.lab?.name ?? trans.__('NATS')}</h1>
        {state?.lab?.foreign && (
          <span className="nlp-chip nlp-badge" title={trans.__('This is an external system. Buttons never change it, and commands that do need -f.')}>
            <Icon name="lock" />
            {trans.__('external')}
          </span>
        )}
        {links.busy && <span className="nlp-chip">{trans.__('kernel busy')}</span>}
        {state?.lab && state.lab.mode !== 'live' && (
          <span className="nlp-chip" title={trans.__('The views show an earlier moment. The servers keep running.')}>
            {state.lab.mode === 'paused' ? trans.__('views paused') : trans.__('views replaying')}
          </span>
        )}
        {state?.lab && (
          <span className="nlp-tools" key={state.lab.started}>
            {!hasTarget(state) && <IconButton icon="start" label={trans.__('Start a lab as well')} command={UP} onClick={() => runInBackground(runner.run(UP))} />}
            {state.lab.foreign ? (
              <CommandButton icon="detach" label={trans.__('Detach')} command={DETACH} />
            ) : (
              <CommandButton icon="stop" label={trans.__('Stop the lab')} command={DOWN} />
            )}
            {onAttach && <IconButton icon="attach" label={trans.__('Attach an external NATS system')} onClick={onAttach} />}
          </span>
        )}
      </div>
      {name && <p className="nlp-of">{state?.lab ? trans.__('in %1', name) : name}</p>}
      {state?.every && <p className="nlp-of">{trans.__('polled every %1 s', state.every)}</p>}
      {state && <TargetSwitch state={state} />}
      {state && state.alarms.length > 0 && (
        <div className="nlp-alarms" role="alert">
          <ul>
            {formatAlarms(state.alarms, trans).map(({ kind, text }) => (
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

/** Render the whole panel for the active notebook's kernel. */
export function Root() {
  const { trans, links } = usePanel();
  const { active, panel } = links;
  const phase: Phase | 'no notebook' | 'no kernel' = active?.phase ?? (panel ? 'no kernel' : 'no notebook');
  const state = active?.phase === 'live' ? active.state : null;
  const placeholder = placeholderFor(phase, !!state?.lab, links.busy, trans);
  const [attaching, setAttaching] = useState(false);
  useEffect(() => setAttaching(false), [active, phase]);
  const onAttach = state && !state.places.some(({ foreign }) => foreign) ? () => setAttaching(true) : undefined;
  return (
    <div className="nlp-root" data-phase={phase} data-lab={state?.lab ? 'up' : ''} onClickCapture={stopRepeatedClick}>
      <Heading state={state} onAttach={onAttach} />
      <div className="nlp-scroll" tabIndex={-1}>
        {state && attaching ? <AttachForm onClose={() => setAttaching(false)} /> : placeholder && <PlaceholderView placeholder={placeholder} onAttach={onAttach} />}
        {state?.fault && <p className="nlp-rest">{trans.__('The lab could not be read: %1.', state.fault)}</p>}
        {state?.lab && (
          <React.Fragment key={state.lab.started}>
            {state.verdict && <Findings verdict={state.verdict} />}
            {/* An attached NATS has long lists, so its views come first. */}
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
      <HistoryFooter />
    </div>
  );
}
