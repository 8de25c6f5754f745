// The panel's section for the open views, and for those that can be opened.

import * as React from 'react';
import { useState } from 'react';
import { EmptyNote, Footnote, IconButton, Row, Section } from '../components';
import { usePanel } from '../context';
import { asMagic, viewCommand } from '../commands';
import { formatOmitted } from '../format';
import type { Snapshot } from '../wire';

interface ViewItemProps {
  name: string;
  of: string[];
  title: string;
  open: boolean;
}

/** Render a view's row, with buttons that dock it, or insert and run a cell that shows it. */
function ViewItem({ name, of: filters, title, open }: ViewItemProps) {
  const { trans, runner, execute, canDock } = usePanel();
  const fullTitle = [title, ...filters].join(' ');
  return (
    <Row
      testid={`${open ? 'view' : 'offer'}-${[name, ...filters].join('-')}`}
      name={title}
      title={asMagic(viewCommand(name, filters))}
      right={filters.join(' ') || (open ? trans.__('open') : '')}
      actions={
        <>
          {canDock && (
            <IconButton
              icon="dock"
              label={trans.__('Show %1 beside the notebook', fullTitle)}
              command={viewCommand(name, filters, 'right')}
              onClick={() => execute('natslab:dock', { view: name, of: filters, side: 'right' })}
            />
          )}
          <IconButton
            icon="insert"
            label={trans.__('Insert a cell that shows %1, and run it', fullTitle)}
            command={viewCommand(name, filters)}
            onClick={() => runner.insertCell(asMagic(viewCommand(name, filters)), true)}
          />
        </>
      }
    />
  );
}

/** Render the section that lists the open views and, on request, all available ones. */
export function Views({ state: { views, views_there: available } }: { state: Snapshot }) {
  const { trans } = usePanel();
  const [showAll, setShowAll] = useState(false);
  return (
    <Section
      id="views"
      title={trans.__('Views')}
      total={views.total}
      actions={
        <button
          type="button"
          className="nlp-icon"
          aria-expanded={showAll}
          aria-label={trans.__('All views')}
          title={trans.__('All views')}
          onClick={() => setShowAll(!showAll)}
        >
          <svg className="nlp-glyph" viewBox="0 0 16 16" aria-hidden="true" focusable="false">
            <path d={showAll ? 'M3 8h10' : 'M8 3v10M3 8h10'} />
          </svg>
        </button>
      }
    >
      {views.total === 0 && !showAll && (
        <EmptyNote>
          {trans.__('No view is open. A view shows what the servers are doing in real time.')}{' '}
          <button type="button" className="nlp-link" onClick={() => setShowAll(true)}>
            {trans.__('Choose one')}
          </button>
        </EmptyNote>
      )}
      <ul className="nlp-list">
        {views.rows.map(row => (
          <ViewItem key={[row.name, ...row.of].join(' ')} {...row} open={true} />
        ))}
      </ul>
      <Footnote text={formatOmitted(views, trans)} />
      {showAll && (
        <>
          <h3>{trans.__('All views')}</h3>
          <ul className="nlp-list">
            {available.map(row => (
              <ViewItem key={row.name} {...row} of={[]} open={false} />
            ))}
          </ul>
        </>
      )}
    </Section>
  );
}
