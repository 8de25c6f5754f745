// The panel's section for the clients of the learner's account, and for background jobs.

import * as React from 'react';
import { EmptySection, StaleNote } from './empty';
import { CommandButton, Footnote, InlineList, Row, Section } from '../components';
import { usePanel } from '../context';
import { killCommand, stopCommand } from '../commands';
import { formatBytes, formatOmitted, formatTraffic } from '../format';
import type { Snapshot } from '../wire';

/** Render the section that lists clients and background jobs, with buttons that disconnect or stop them. */
export function Clients({ state }: { state: Snapshot }) {
  const { trans } = usePanel();
  const { clients, jobs, servers } = state;
  return (
    <Section id="clients" title={trans.__('Clients')} total={clients.total}>
      {clients.total === 0 ? (
        <EmptySection
          state={state}
          report="connections"
          reason={trans.__('No clients are connected. The first command that publishes or subscribes opens a connection.')}
          command="inbox = %nats sub 'orders.>' --as billing"
          linkText={trans.__('Insert a command that subscribes')}
        />
      ) : (
        <StaleNote state={state} servers={clients.rows.map(({ server }) => server)} />
      )}
      <ul className="nlp-list">
        {clients.rows.map(row => (
          <Row
            key={`${row.server} ${row.cid}`}
            testid={`client-${row.name}`}
            name={row.name}
            right={formatTraffic(row, trans)}
            details={
              <InlineList
                items={[
                  row.program ? trans.__('program') : row.own ? trans.__('lab client') : row.lang || trans.__('external'),
                  servers.total > 1 && trans.__('on %1', row.server),
                  trans._n('%1 subscription', '%1 subscriptions', row.subscriptions),
                  !!row.reconnected && trans.__('counted since reconnect'),
                  row.waiting > 0 && trans.__('%1 pending', formatBytes(row.waiting))
                ]}
              />
            }
            actions={
              row.own && (
                <CommandButton
                  icon="kill"
                  label={row.program ? trans.__('Kill %1', row.name) : trans.__('Disconnect %1', row.name)}
                  command={killCommand(row.name)}
                />
              )
            }
          />
        ))}
      </ul>
      <Footnote text={formatOmitted(clients, trans)} />
      {jobs.total > 0 && (
        <>
          <h3>{trans.__('Background jobs')}</h3>
          <ul className="nlp-list">
            {jobs.rows.map(job => (
              <Row
                key={job.id}
                testid={`job-${job.id}`}
                name={job.what}
                title={job.what}
                right={trans._n('%1 message', '%1 messages', job.count)}
                details={<InlineList items={[trans.__('job %1', job.id), job.name && trans.__('as %1', job.name)]} />}
                actions={<CommandButton icon="stop" label={trans.__('Stop job %1', job.id)} command={stopCommand(job.id)} />}
              />
            ))}
          </ul>
          <Footnote text={formatOmitted(jobs, trans)} />
        </>
      )}
    </Section>
  );
}
