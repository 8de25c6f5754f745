// The panel's section for the servers and the links between them, with their load and their fault commands.

import * as React from 'react';
import { CommandButton, Footnote, IconButton, InlineList, Row, Section, StatusIcon } from '../components';
import { usePanel, useTarget } from '../context';
import { linkCommands, serverCommands } from '../commands';
import { formatCount, formatOmitted, formatServerState, serverTone } from '../format';
import type { LinkRow, ServerRow, Snapshot } from '../wire';

/** Render a server's row: its state, its load and, in a lab, buttons that control it. */
function Server({ row }: { row: ServerRow }) {
  const { trans, runner } = usePanel();
  const { name } = row;
  const managed = !useTarget()?.foreign;
  const running = row.state === 'up' || row.state === 'lame duck';
  const frozen = row.state === 'frozen';
  return (
    <Row
      testid={`server-${name}`}
      icon={<StatusIcon tone={serverTone(row.state)} title={formatServerState(row.state, trans)} />}
      name={name}
      right={running ? undefined : managed ? formatServerState(row.state, trans) : trans.__('not responding')}
      details={
        <>
          <InlineList
            items={[
              row.version,
              row.mem !== undefined && `${row.mem} MB`,
              row.connections !== undefined && trans._n('%1 client', '%1 clients', row.connections),
              managed && running && (row.in || row.out ? trans.__('%1/s in, %2/s out', formatCount(row.in), formatCount(row.out)) : trans.__('idle')),
              !!row.slow && trans._n('%1 slow consumer', '%1 slow consumers', row.slow)
            ]}
          />
          {row.meta && (
            <abbr
              className="nlp-chip"
              title={trans.__('This server leads the meta group, which decides which streams and consumers exist and where they are placed. Each replicated stream has its own leader.')}
            >
              {trans.__('meta leader')}
            </abbr>
          )}
        </>
      }
      actions={
        managed && (
          <>
            {running && <CommandButton icon="freeze" label={trans.__('Freeze %1', name)} command={serverCommands.freeze(name)} />}
            {frozen && <CommandButton icon="thaw" label={trans.__('Thaw %1', name)} command={serverCommands.thaw(name)} />}
            {(running || frozen) && <CommandButton icon="kill" label={trans.__('Kill %1', name)} command={serverCommands.kill(name)} />}
            {running && <CommandButton icon="restart" label={trans.__('Restart %1', name)} command={serverCommands.restart(name)} />}
            {row.state === 'down' && <CommandButton icon="start" label={trans.__('Start %1', name)} command={serverCommands.start(name)} />}
            <IconButton
              icon="log"
              label={trans.__('Insert a cell that shows the log of %1', name)}
              command={serverCommands.log(name)}
              onClick={() => runner.insertCell(`%${serverCommands.log(name)}`)}
            />
          </>
        )
      }
    />
  );
}

/** Render the row of a link between two servers, with buttons to cut, hold and heal it. */
function ServerLink({ row }: { row: LinkRow }) {
  const { trans } = usePanel();
  const { a, b } = row;
  const passing = row.state === 'open' || row.state === 'delayed';
  const labels: Record<string, string> = {
    open: row.connected ? trans.__('open') : trans.__('not connected'),
    cut: trans.__('cut'),
    held: trans.__('held'),
    delayed: trans.__('delayed by %1 ms', Math.round(row.delay * 1000))
  };
  const tone = row.state === 'cut' ? 'bad' : row.state === 'open' && row.connected ? 'good' : row.state === 'open' ? 'off' : 'warn';
  return (
    <Row
      testid={`wire-${a}-${b}`}
      icon={<StatusIcon tone={tone} title={labels[row.state] ?? row.state} />}
      name={`${a} \u2013 ${b}`}
      title={row.type}
      right={row.state === 'open' && row.connected ? undefined : (labels[row.state] ?? row.state)}
      actions={
        <>
          {passing && <CommandButton icon="cut" label={trans.__('Cut the link between %1 and %2', a, b)} command={linkCommands.cut(a, b)} />}
          {row.state === 'open' && (
            <CommandButton icon="freeze" label={trans.__('Hold the traffic between %1 and %2', a, b)} command={linkCommands.hold(a, b)} />
          )}
          {row.state !== 'open' && (
            <CommandButton icon="heal" label={trans.__('Heal the link between %1 and %2', a, b)} command={linkCommands.heal(a, b)} />
          )}
        </>
      }
    />
  );
}

/** Render the section that lists the servers and their links. */
export function Servers({ state: { servers, links, verdict } }: { state: Snapshot }) {
  const { trans } = usePanel();
  return (
    <Section id="servers" title={trans.__('Servers')} total={servers.total}>
      <ul className="nlp-list">
        {servers.rows.map(row => (
          <Server key={row.name} row={row} />
        ))}
      </ul>
      <Footnote text={formatOmitted(servers, trans)} />
      {verdict?.complete && !verdict.all_servers && <Footnote text={trans.__('Without access to the system account, some servers may be missing from this list.')} />}
      {links.total > 0 && (
        <>
          <h3>{trans.__('Links')}</h3>
          <ul className="nlp-list">
            {links.rows.map(row => (
              <ServerLink key={`${row.a} ${row.b}`} row={row} />
            ))}
          </ul>
          <Footnote text={formatOmitted(links, trans)} />
        </>
      )}
    </Section>
  );
}
