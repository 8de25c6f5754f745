// The form that attaches a NATS. Its fields are uncontrolled, so a password is in no state and no attribute.

import * as React from 'react';
import { useEffect, useId, useState } from 'react';
import { attempt } from '../../attempt';
import { useKit, useLink } from '../kit';
import { attach } from '../lines';
import { TextButton } from '../parts';

const TYPED = '%natslab attach ';

function Field({ label, ...input }: { label: string } & React.InputHTMLAttributes<HTMLInputElement>) {
  return (
    <label>
      {label}
      <input autoComplete={input.type === 'password' ? 'new-password' : 'off'} spellCheck={false} {...input} />
    </label>
  );
}

export function AttachForm({ onClose }: { onClose: () => void }) {
  const { trans, acts, links } = useKit();
  const link = useLink();
  const list = useId();
  const [contexts, setContexts] = useState<string[]>([]);
  const [running, setRunning] = useState(false);
  const [refusal, setRefusal] = useState('');
  useEffect(() => {
    link.ask('complete', { cell: TYPED, line: 0, column: TYPED.length }).then(
      ({ items }) => setContexts(items.map(({ text }) => text)),
      () => undefined // a name can still be typed
    );
  }, [link]);
  const submit = async (form: HTMLFormElement): Promise<void> => {
    const fields: Record<string, string> = {};
    new FormData(form).forEach((value, name) => (fields[name] = String(value)));
    const shown = attach(fields, true);
    setRunning(true);
    setRefusal('');
    const { failed, said } = await acts.run(attach(fields), link, { shown });
    setRunning(false);
    if (failed) {
      setRefusal(said);
    } else {
      onClose();
    }
  };
  return (
    <form
      className="nlp-sorry nlp-form"
      aria-label={trans.__('Attach a NATS')}
      onKeyDown={({ key }) => key === 'Escape' && onClose()}
      onSubmit={event => {
        event.preventDefault();
        attempt(submit(event.currentTarget));
      }}
    >
      <p className="nlp-what">{trans.__('Attach a NATS')}</p>
      <p>{trans.__('natslab reads its reports and changes nothing. For a token, an nkey or certificates, use a context.')}</p>
      <Field name="target" label={trans.__('URL or context')} placeholder="nats://HOST:4222" list={list} pattern=".*\S.*" required autoFocus />
      <Field name="user" label={trans.__('User')} />
      <Field name="password" label={trans.__('Password')} type="password" />
      <Field name="creds" label={trans.__('Or a .creds file')} />
      <details>
        <summary>{trans.__('System account (optional)')}</summary>
        <Field name="system-user" label={trans.__('System user')} />
        <Field name="system-password" label={trans.__('System password')} type="password" />
        <Field name="system" label={trans.__('Or its context')} list={list} />
      </details>
      <datalist id={list}>
        {contexts.map(name => (
          <option key={name} value={name} />
        ))}
      </datalist>
      {refusal && <p className="nlp-failed">{refusal}</p>}
      <button type="submit" className="nlp-button nlp-strong" disabled={running || links.busy}>
        {running ? trans.__('Attaching\u2026') : trans.__('Attach')}
      </button>{' '}
      <TextButton onClick={onClose}>{trans.__('Cancel')}</TextButton>
      {links.busy && <p>{trans.__('Not while a cell runs: its next lines would go there.')}</p>}
    </form>
  );
}
