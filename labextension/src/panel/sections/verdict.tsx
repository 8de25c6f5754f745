// What needs attention in an attached NATS, and what cannot be seen of it.

import * as React from 'react';
import { IconButton, Rest, Row, Section } from '../parts';
import { useKit } from '../kit';
import { view } from '../lines';
import { missing } from '../words';
import type { Verdict } from '../wire';

export function Findings({ verdict: { sentence, troubles, gaps } }: { verdict: Verdict }) {
  const { trans, command, docks } = useKit();
  return (
    <Section
      id="verdict"
      title={trans.__('Verdict')}
      actions={
        docks && (
          <IconButton
            sign="dock"
            label={trans.__('Show the overview beside the notebook')}
            line={view('overview', [], 'right')}
            onClick={() => command('natslab:dock', { view: 'overview', side: 'right' })}
          />
        )
      }
    >
      <p className="nlp-verdict" role="status">
        {sentence}
      </p>
      <ul className="nlp-list">
        {troubles.rows.map((row, i) => (
          <Row key={i} testid={`finding-${row.name}`} name={row.name} title={row.name} under={`${row.kind}: ${row.sentence}`} />
        ))}
      </ul>
      {[missing(troubles, trans), ...gaps].map(text => (
        <Rest key={text} text={text} />
      ))}
    </Section>
  );
}
