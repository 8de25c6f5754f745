// The components that the panel's sections are built from.

import * as React from 'react';
import { useId, useState, type ReactNode } from 'react';
import { runInBackground } from '../background';
import { ICON_PATHS, type IconName } from './icons';
import { usePanel, useTarget } from './context';
import { asMagic } from './commands';
import type { Tone } from './format';

/** Render the decorative icon with this name. */
export function Icon({ name }: { name: IconName }) {
  return (
    <svg className="nlp-glyph" viewBox="0 0 16 16" aria-hidden="true" focusable="false">
      <path d={ICON_PATHS[name]} />
    </svg>
  );
}

interface ButtonProps {
  icon: IconName;
  label: string;
  /** The command that the button stands for; shown in its tooltip. */
  command?: string;
  disabled?: boolean;
  onClick: () => void;
}

/** Render an icon button; `label` is its accessible name, and its tooltip has the label and the command. */
export function IconButton({ icon, label, command, disabled, onClick }: ButtonProps) {
  const title = command ? `${label}\n${asMagic(command)}` : label;
  return (
    <button type="button" className="nlp-icon" aria-label={label} title={title} disabled={disabled} onClick={onClick}>
      <Icon name={icon} />
    </button>
  );
}

/** Render an icon button that runs a command on the lab or NATS shown, and is disabled while it runs. */
export function CommandButton({ icon, label, command }: { icon: IconName; label: string; command: string }) {
  const { runner, links } = usePanel();
  const targetStart = useTarget()?.started;
  const [running, setRunning] = useState(false);
  /** Run the command, disabling the button until it has finished. */
  const run = (): void => {
    setRunning(true);
    runInBackground(runner.run(command, links.active, { on: targetStart }).finally(() => setRunning(false)));
  };
  return <IconButton icon={icon} label={label} command={command} disabled={running} onClick={run} />;
}

/** Render a button with a text label; `strong` marks the primary action. */
export function TextButton(props: { children: ReactNode; strong?: boolean; title?: string; onClick: () => void }) {
  return (
    <button type="button" className={`nlp-button${props.strong ? ' nlp-strong' : ''}`} title={props.title} onClick={props.onClick}>
      {props.children}
    </button>
  );
}

/** Render a status icon whose shape and colour both convey `tone`. */
export function StatusIcon({ tone, title }: { tone: Tone; title: string }) {
  return (
    <svg className={`nlp-light nlp-${tone}`} viewBox="0 0 16 16" role="img" aria-label={title}>
      <title>{title}</title>
      {tone === 'good' && <circle cx="8" cy="8" r="5" />}
      {tone === 'bad' && <path d="M4 4l8 8M12 4l-8 8" />}
      {tone === 'warn' && <path d="M5.5 3.5v9M10.5 3.5v9" />}
      {tone === 'off' && <circle cx="8" cy="8" r="4.2" className="nlp-hollow" />}
    </svg>
  );
}

interface SectionProps {
  id: string;
  title: string;
  /** The number of items, shown beside the title unless it is 0. */
  total?: number;
  actions?: ReactNode;
  children: ReactNode;
}

/** Render a collapsible section, whose state is saved under `id`. */
export function Section({ id, title, total, actions, children }: SectionProps) {
  const { panelState } = usePanel();
  const [open, setOpen] = useState(() => panelState.isOpen(id));
  const bodyId = useId();
  /** Collapse or expand the section, and save that. */
  const toggle = (): void => {
    panelState.toggle(id);
    setOpen(!open);
  };
  return (
    <section className="nlp-section" data-section={id}>
      <div className="nlp-head">
        <h2>
          <button type="button" className="nlp-fold" aria-expanded={open} aria-controls={bodyId} onClick={toggle}>
            <Icon name="more" />
            <span>{title}</span>
            {total !== undefined && total > 0 && <span className="nlp-total">{total}</span>}
          </button>
        </h2>
        {open && actions}
      </div>
      <div id={bodyId} className="nlp-body" hidden={!open}>
        {open && children}
      </div>
    </section>
  );
}

/** Render a paragraph that explains why a section is empty, and what to do next. */
export function EmptyNote({ children }: { children: ReactNode }) {
  return <p className="nlp-nothing">{children}</p>;
}

/** Render a note on a list, such as the number of omitted rows; nothing if `text` is empty. */
export function Footnote({ text }: { text: string }) {
  return text ? <p className="nlp-rest">{text}</p> : null;
}

interface RowProps {
  icon?: ReactNode;
  name: ReactNode;
  title?: string;
  right?: ReactNode;
  details?: ReactNode;
  actions?: ReactNode;
  children?: ReactNode;
  testid?: string;
}

/** Render a list row: icon, name, a value at the right that gives way to the action buttons, and details below. */
export function Row({ icon, name, title, right, details, actions, children, testid }: RowProps) {
  return (
    <li className="nlp-row" data-testid={testid}>
      <div className="nlp-main">
        {icon}
        <span className="nlp-name" title={title}>
          {name}
        </span>
        <span className="nlp-right">{right}</span>
        {actions && <span className="nlp-actions">{actions}</span>}
      </div>
      {details && <div className="nlp-under">{details}</div>}
      {children}
    </li>
  );
}

/** Render short texts side by side, skipping false and empty ones. */
export function InlineList({ items }: { items: (string | false | undefined)[] }) {
  const texts = items.filter((text): text is string => !!text);
  return (
    <>
      {texts.map((text, i) => (
        <span key={i} className="nlp-fact">
          {text}
        </span>
      ))}
    </>
  );
}
