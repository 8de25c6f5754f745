// The details of a stream or consumer, requested from the kernel when they are opened and after every new snapshot.

import * as React from 'react';
import { useEffect, useState } from 'react';
import { usePanel } from '../context';

interface DetailsProps {
  kind: string;
  name: string;
  stream?: string; // of a consumer
}

/** Request and render the fields of a stream or consumer; nothing while loading, and a note if it is gone. */
export function Details({ kind, name, stream = '' }: DetailsProps) {
  const { trans, links } = usePanel();
  const [fields, setFields] = useState<[string, string][] | null>(null);
  const seq = links.active?.state?.seq;
  useEffect(() => {
    let current = true;
    links.active
      ?.request('inspect', { kind, name, of: stream })
      .then(reply => current && setFields(reply.facts))
      .catch(() => current && setFields([]));
    return () => {
      current = false;
    };
  }, [links, kind, name, stream, seq]);
  if (!fields) {
    return null;
  }
  if (!fields.length) {
    return <p className="nlp-rest">{trans.__('It no longer exists.')}</p>;
  }
  return (
    <dl className="nlp-details">
      {fields.map(([key, value], i) => (
        <div key={i}>
          <dt>{key}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}
