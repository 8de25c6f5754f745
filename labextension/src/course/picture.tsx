// The course page's picture: a diagram of publish and subscribe, which leads to the playground.

import * as React from 'react';
import type { TranslationBundle } from '@jupyterlab/translation';

const SUBSCRIBERS = [
  { name: 'billing', subject: 'orders.>', y: 28, matches: true },
  { name: 'packer', subject: 'orders.new', y: 90, matches: true },
  { name: 'support', subject: 'returns.*', y: 152, matches: false }
];

/** Render a client's box, centred on `x` and `y`. */
function Client({ name, subject, x, y }: { name: string; subject: string; x: number; y: number }) {
  return (
    <g className="nlc-client" transform={`translate(${x} ${y})`}>
      <rect x="-50" y="-24" width="100" height="48" rx="9" />
      <text y="-3">{name}</text>
      <text y="14" className="nlc-subject">
        {subject}
      </text>
    </g>
  );
}

/** Render a connection along the path `d`, with an arrow and a dot if it carries the message. */
function Connection({ d, hasMessage }: { d: string; hasMessage: boolean }) {
  return hasMessage ? (
    <>
      <path d={`${d}m-6 -4l6 4l-6 4`} className="nlc-wire" />
      <path d={d} pathLength="100" className="nlc-message" />
    </>
  ) : (
    <path d={d} className="nlc-wire nlc-idle" />
  );
}

/** Render the diagram and its caption as one button. */
export function Picture({ trans, openPlayground }: { trans: TranslationBundle; openPlayground(): void }) {
  return (
    <button type="button" className="nlc-picture" onClick={openPlayground}>
      <svg viewBox="0 0 420 180" aria-hidden="true">
        <Connection d="M102 90H166" hasMessage />
        <Client name="shop" subject="orders.new" x={52} y={90} />
        {SUBSCRIBERS.map(({ matches, ...client }) => (
          <g key={client.name}>
            <Connection d={`M232 90C278 90 266 ${client.y} 308 ${client.y}h8`} hasMessage={matches} />
            <Client {...client} x={368} />
          </g>
        ))}
        <g className="nlc-server">
          <circle cx="201" cy="90" r="33" />
          <text x="201" y="95">
            NATS
          </text>
        </g>
      </svg>
      <span>{trans.__('One order, and a copy for each matching subscriber.')}</span>
      <strong className="nlc-link">{trans.__('Try it live in the playground')} →</strong>
    </button>
  );
}
