// The form for attaching a NATS. Its inputs are uncontrolled, so a password is never in React state or an attribute.

import * as React from 'react';
import { useEffect, useId, useState } from 'react';
import { runInBackground } from '../../background';
import { useLink, usePanel } from '../context';
import { attachCommand } from '../commands';
import { TextButton } from '../components';

const ATTACH_PREFIX = '%natslab attach ';

/** Render a labelled input without autocompletion or spell checking. */
function Field({ label, ...input }: { label: string } & React.InputHTMLAttributes<HTMLInputElement>) {
  return (
    <label>
      {label}
      <input autoComplete={input.type === 'password' ? 'new-password' : 'off'} spellCheck={false} {...input} />
    </label>
  );
}

/** Render the form that runs `natslab attach`; `onClose` is called on success and on cancellation. */
export function AttachForm({ onClose }: { onClose: () => void }) {
  const { trans, runner, links } = usePanel();
  const link = useLink();
  const listId = useId();
  const [contexts, setContexts] = useState<string[]>([]);
  const [running, setRunning] = useState(false);
  const [error, setError] = useState('');
  useEffect(() => {
    link.request('complete', { cell: ATTACH_PREFIX, line: 0, column: ATTACH_PREFIX.length }).then(
      ({ items }) => setContexts(items.map(({ text }) => text)),
      () => undefined // without suggestions, a context name can still be typed
    );
  }, [link]);
  /** Run the attach command, recorded with masked passwords; then close the form, or show the error. */
  const submit = async (form: HTMLFormElement): Promise<void> => {
    const fields: Record<string, string> = {};
    new FormData(form).forEach((value, name) => (fields[name] = String(value)));
    const masked = attachCommand(fields, true);
    setRunning(true);
    setError('');
    const { failed, output } = await runner.run(attachCommand(fields), link, { displayed: masked });
    setRunning(false);
    if (failed) {
      setError(output);
    } else {
      onClose();
    }
  };
  return (
    <form
      className="nlp-sorry nlp-form"
      aria-label={trans.__('Attach to a NATS system')}
      onKeyDown={({ key }) => key === 'Escape' && onClose()}
      onSubmit={event => {
        event.preventDefault();
        runInBackground(submit(event.currentTarget));
      }}
    >
      <p className="nlp-what">{trans.__('Attach to a NATS system')}</p>
      <p>{trans.__('natslab reads its monitoring data and changes nothing. To use a token, an nkey or certificates, give a context.')}</p>
      <Field name="target" label={trans.__('URL or context')} placeholder="nats://HOST:4222" list={listId} pattern=".*\S.*" required autoFocus />
      <Field name="user" label={trans.__('User')} />
      <Field name="password" label={trans.__('Password')} type="password" />
      <Field name="creds" label={trans.__('Or a .creds file')} />
      <details>
        <summary>{trans.__('System account (optional)')}</summary>
        <Field name="system-user" label={trans.__('System user')} />
        <Field name="system-password" label={trans.__('System password')} type="password" />
        <Field name="system" label={trans.__('Or a system context')} list={listId} />
      </details>
      <datalist id={listId}>
        {contexts.map(name => (
          <option key={name} value={name} />
        ))}
      </datalist>
      {error && <p className="nlp-failed">{error}</p>}
      <button type="submit" className="nlp-button nlp-strong" disabled={running || links.busy}>
        {running ? trans.__('Attaching\u2026') : trans.__('Attach')}
      </button>{' '}
      <TextButton onClick={onClose}>{trans.__('Cancel')}</TextButton>
      {links.busy && <p>{trans.__('Not available while a cell is running, because its remaining commands would go to the new target.')}</p>}
    </form>
  );
}
