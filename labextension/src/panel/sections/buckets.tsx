// The panel's section for key-value and object store buckets.

import * as React from 'react';
import { EmptySection, StaleNote } from './empty';
import { Footnote, IconButton, InlineList, Row, Section } from '../components';
import { usePanel } from '../context';
import { asMagic, bucketCommands, viewCommand } from '../commands';
import { describeReplication, formatBytes, formatCount, formatOmitted } from '../format';
import type { BucketRow, Snapshot } from '../wire';

/** Render a bucket's row, with buttons that dock its view and insert a cell that lists it. */
function Bucket({ row }: { row: BucketRow }) {
  const { trans, runner, execute, canDock } = usePanel();
  const isKv = row.kind === 'kv';
  const viewName = isKv ? 'kv' : 'objects';
  const listCommand = bucketCommands.list(row.kind, row);
  return (
    <Row
      testid={`bucket-${row.name}`}
      name={row.name}
      right={isKv ? trans.__('%1 stored', formatCount(row.revisions)) : formatBytes(row.bytes)}
      details={
        <InlineList
          items={[
            isKv ? trans.__('key-value') : trans.__('objects'),
            isKv && formatBytes(row.bytes),
            isKv && row.history > 1 && trans.__('history %1', row.history),
            row.storage === 'memory' && trans.__('in memory'),
            ...describeReplication(row, trans)
          ]}
        />
      }
      actions={
        !row.elsewhere && (
          <>
            {canDock && (
              <IconButton
                icon="dock"
                label={trans.__('Show the view of bucket %1 beside the notebook', row.name)}
                command={viewCommand(viewName, [row.name], 'right')}
                onClick={() => execute('natslab:dock', { view: viewName, of: [row.name], side: 'right' })}
              />
            )}
            <IconButton
              icon="insert"
              label={trans.__('Insert a cell that lists %1', row.name)}
              command={listCommand}
              onClick={() => runner.insertCell(asMagic(listCommand))}
            />
          </>
        )
      }
    />
  );
}

/** Render the section that lists the buckets. */
export function Buckets({ state }: { state: Snapshot }) {
  const { trans } = usePanel();
  const { buckets } = state;
  return (
    <Section id="buckets" title={trans.__('Buckets')} total={buckets.total}>
      {buckets.total === 0 ? (
        <EmptySection
          state={state}
          reason={trans.__('There are no buckets yet. A key-value bucket is a stream that keeps the latest values of each key.')}
          command="%js kv add CONFIG --history 5"
          linkText={trans.__('Insert a command that creates one')}
        />
      ) : (
        <StaleNote state={state} servers={buckets.rows.map(({ leader }) => leader)} />
      )}
      <ul className="nlp-list">
        {buckets.rows.map(row => (
          <Bucket key={`${row.kind} ${row.name}`} row={row} />
        ))}
      </ul>
      <Footnote text={formatOmitted(buckets, trans)} />
    </Section>
  );
}
