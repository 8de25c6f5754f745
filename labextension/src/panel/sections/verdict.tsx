// The panel's section for the problems of an attached NATS, and for what could not be checked.

import * as React from 'react';
import { Footnote, IconButton, Row, Section } from '../components';
import { usePanel } from '../context';
import { viewCommand } from '../commands';
import { formatOmitted } from '../format';
import type { Verdict } from '../wire';

/** Render the verdict's summary, its problems and its gaps, with a button that docks the overview. */
export function Findings({ verdict: { sentence, troubles: problems, gaps } }: { verdict: Verdict }) {
  const { trans, execute, canDock } = usePanel();
  return (
    <Section
      id="verdict"
      title={trans.__('Diagnosis')}
      actions={
        canDock && (
          <IconButton
            icon="dock"
            label={trans.__('Show the overview beside the notebook')}
            command={viewCommand('overview', [], 'right')}
            onClick={() => execute('natslab:dock', { view: 'overview', side: 'right' })}
          />
        )
      }
    >
      <p className="nlp-verdict" role="status">
        {sentence}
      </p>
      <ul className="nlp-list">
        {problems.rows.map((row, i) => (
          <Row key={i} testid={`finding-${row.name}`} name={row.name} title={row.name} details={`${row.kind}: ${row.sentence}`} />
        ))}
      </ul>
      {[formatOmitted(problems, trans), ...gaps].map(text => (
        <Footnote key={text} text={text} />
      ))}
    </Section>
  );
}
