// Hides a prediction's results until the reader has answered it. Without JavaScript, they are visible.
{
  const parts = [...document.querySelectorAll('article :is(h2, .lesson-prediction, .lesson-output, .lesson-proof)')];

  for (const form of document.querySelectorAll('.lesson-prediction')) {
    const later = parts.slice(parts.indexOf(form) + 1);
    const answer = document.querySelector(`[data-answer="${CSS.escape(form.dataset.id)}"]`);
    const last = later.findIndex(part => answer?.contains(part));
    const end = later.findIndex((part, i) => i > last && !part.matches('.lesson-proof'));
    const results = later.slice(0, end < 0 ? undefined : end).filter(part => part.matches('.lesson-output, .lesson-proof'));
    results.forEach(part => (part.hidden = true));

    let guess = [];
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
      form.querySelector('output').textContent = text && `You predicted: ${text}`;
      form.querySelectorAll('button, input').forEach(control => (control.disabled = true));
      form.tabIndex = -1;
      form.focus({ preventScroll: true }); // a disabled control loses the focus
      results.forEach(part => (part.hidden = false));
      answer?.querySelector('details')?.setAttribute('open', '');
    });
  }
}
