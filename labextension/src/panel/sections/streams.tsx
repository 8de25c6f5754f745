// The panel's section for JetStream streams and their consumers.

import * as React from 'react';
import { useState } from 'react';
import { Details } from './details';
import { EmptySection, StaleNote } from './empty';
import { CommandButton, Footnote, Icon, IconButton, InlineList, Row, Section } from '../components';
import { usePanel, useTarget } from '../context';
import { asMagic, consumerCommands, streamCommands, viewCommand } from '../commands';
import { describeReplication, formatBytes, formatCount, formatOmitted } from '../format';
import type { ConsumerRow, Snapshot, StreamRow } from '../wire';

/** Render a consumer's row: its counters, its buttons, and expandable details. */
function Consumer({ row, stream }: { row: ConsumerRow; stream: StreamRow }) {
  const { trans, runner } = usePanel();
  const managed = !useTarget()?.foreign;
  const [open, setOpen] = useState(false);
  return (
    <Row
      testid={`consumer-${row.name}`}
      name={<Disclosure open={open} onToggle={() => setOpen(!open)} text={row.name} />}
      right={trans.__('%1 pending', formatCount(row.pending))}
      details={
        <InlineList
          items={[
            row.push ? trans.__('push') : trans.__('pull'),
            row.ack_pending > 0 && trans.__('%1 ack pending', formatCount(row.ack_pending)),
            row.redelivered > 0 && trans.__('%1 redelivered', formatCount(row.redelivered)),
            row.waiting > 0 && trans._n('%1 waiting pull', '%1 waiting pulls', row.waiting),
            row.paused && trans.__('paused'),
            row.mute && trans.__('%1 is not responding', row.leader)
          ]}
        />
      }
      actions={
        !row.elsewhere && (
          <>
            {managed && !row.push && (
              <CommandButton
                icon="next"
                label={trans.__('Fetch the next message of %1 without acknowledging it', row.name)}
                command={consumerCommands.next(stream, row.name)}
              />
            )}
            <IconButton
              icon="insert"
              label={trans.__('Insert a cell that shows %1', row.name)}
              command={consumerCommands.info(stream, row.name)}
              onClick={() => runner.insertCell(asMagic(consumerCommands.info(stream, row.name)))}
            />
          </>
        )
      }
    >
      {open && <Details kind="consumer" name={row.name} stream={stream.name} />}
    </Row>
  );
}

/** Render a name as a button that expands or collapses its details. */
export function Disclosure({ open, text, onToggle }: { open: boolean; text: string; onToggle: () => void }) {
  return (
    <button type="button" className="nlp-opener" aria-expanded={open} onClick={onToggle}>
      <Icon name="more" />
      {text}
    </button>
  );
}

/** Render a stream's row: its subjects, size, replication, buttons, expandable details and consumers. */
function Stream({ row }: { row: StreamRow }) {
  const { trans, runner, execute, canDock } = usePanel();
  const [open, setOpen] = useState(false);
  return (
    <Row
      testid={`stream-${row.name}`}
      name={<Disclosure open={open} onToggle={() => setOpen(!open)} text={row.name} />}
      right={trans._n('%1 message', '%1 messages', row.messages).replace(String(row.messages), formatCount(row.messages))}
      details={
        <>
          <span className="nlp-subjects">
            {row.subjects.join(' ') || row.origin}
            {row.more > 0 && ` +${row.more}`}
          </span>
          <InlineList
            items={[
              formatBytes(row.bytes),
              row.storage === 'memory' && trans.__('in memory'),
              row.retention !== 'limits' && row.retention,
              ...describeReplication(row, trans)
            ]}
          />
        </>
      }
      actions={
        !row.elsewhere && (
          <>
            {canDock && (
              <IconButton
                icon="dock"
                label={trans.__('Show the stream view of %1 beside the notebook', row.name)}
                command={viewCommand('stream', [row.name], 'right')}
                onClick={() => execute('natslab:dock', { view: 'stream', of: [row.name], side: 'right' })}
              />
            )}
            <IconButton
              icon="insert"
              label={trans.__('Insert a cell that shows %1', row.name)}
              command={streamCommands.info(row)}
              onClick={() => runner.insertCell(asMagic(streamCommands.info(row)))}
            />
          </>
        )
      }
    >
      {open && <Details kind="stream" name={row.name} />}
      {row.consumers.total > 0 && (
        <ul className="nlp-list nlp-inner">
          {row.consumers.rows.map(consumer => (
            <Consumer key={consumer.name} row={consumer} stream={row} />
          ))}
        </ul>
      )}
      <Footnote text={formatOmitted(row.consumers, trans)} />
    </Row>
  );
}

/** Render the section that lists the streams and their consumers. */
export function Streams({ state }: { state: Snapshot }) {
  const { trans } = usePanel();
  const { streams } = state;
  return (
    <Section id="streams" title={trans.__('Streams and consumers')} total={streams.total}>
      {streams.total === 0 ? (
        <EmptySection
          state={state}
          reason={trans.__('There are no streams yet. A stream stores the messages that are published to its subjects.')}
          command="%js stream add ORDERS --subjects 'orders.>' --defaults"
          linkText={trans.__('Insert a command that creates one')}
        />
      ) : (
        <StaleNote state={state} servers={streams.rows.flatMap(({ leader, consumers }) => [leader, ...consumers.rows.map(consumer => consumer.leader)])} />
      )}
      <ul className="nlp-list">
        {streams.rows.map(row => (
          <Stream key={row.name} row={row} />
        ))}
      </ul>
      <Footnote text={formatOmitted(streams, trans)} />
    </Section>
  );
}
