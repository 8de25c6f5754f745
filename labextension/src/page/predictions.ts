// Shows what waits for a prediction once the reader has answered it; see natslab/course/authoring/lesson_html.py.

function setUpPrediction(form: HTMLFormElement): void {
  const selector = `.lesson-gate[data-after="${CSS.escape(form.dataset.id ?? '')}"]`;
  const gates = [...document.querySelectorAll<HTMLDetailsElement>(selector)];
  let guess: Element[] = [];

  const reveal = (): void => {
    form.querySelectorAll<HTMLButtonElement>('button, input').forEach(control => (control.disabled = true));
    gates.forEach(gate => (gate.open = true));
  };
  gates.forEach(gate => gate.addEventListener('toggle', reveal, { once: true }));

  for (const option of form.querySelectorAll('[aria-pressed]')) {
    option.addEventListener('click', () => {
      guess = guess.includes(option) ? guess.filter(other => other !== option) : [...guess, option];
      option.setAttribute('aria-pressed', String(guess.includes(option)));
      if (form.dataset.kind === 'one') {
        form.requestSubmit();
      }
    });
  }
  form.addEventListener('submit', event => {
    event.preventDefault();
    const text = form.querySelector('input')?.value ?? guess.map(option => option.textContent).join(', ');
    form.querySelector('output')?.replaceChildren(text && `You predicted: ${text}`);
    reveal();
    form.tabIndex = -1;
    form.focus({ preventScroll: true }); // a disabled control loses the focus
  });
}

/** Make the page's predictions answerable. */
export function setUpPredictions(): void {
  document.querySelectorAll<HTMLFormElement>('.lesson-prediction').forEach(setUpPrediction);
}
