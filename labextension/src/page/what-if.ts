// Opens a card's recorded answers from its what-if buttons, one at a time; see natslab/course/authoring/card_html.py.

import { loadScenes } from './scenes';

const ANSWER_ROOM = 320; // pixels below the buttons in which an answer's change and outcome can be read

function setUpCard(card: HTMLElement, row: HTMLElement): void {
  const answers = [...card.querySelectorAll<HTMLDetailsElement>('.lesson-change')];
  const buttons = [...row.querySelectorAll<HTMLElement>('[data-change]')];
  const loaded = new Set<HTMLElement>();

  const open = (chosen: number): void => {
    answers.forEach((answer, i) => {
      answer.open = i === chosen;
      buttons[i].setAttribute('aria-expanded', String(answer.open));
      if (answer.open && answer.dataset.scenes && !loaded.has(answer)) {
        loaded.add(answer);
        loadScenes(answer.dataset.scenes, [...answer.querySelectorAll<HTMLElement>('.natslab-place')]);
      }
    });
  };
  buttons.forEach((button, i) =>
    button.addEventListener('click', () => {
      open(answers[i].open ? -1 : i);
      const missing = row.getBoundingClientRect().bottom + ANSWER_ROOM - innerHeight;
      if (answers[i].open && missing > 0) {
        scrollBy({ top: missing });
      }
    })
  );
  for (const button of card.querySelectorAll('[data-original]')) {
    button.addEventListener('click', () => {
      open(-1);
      card.tabIndex = -1;
      card.focus({ preventScroll: true });
      card.scrollIntoView({ block: card.offsetHeight < innerHeight * 0.8 ? 'nearest' : 'start' });
    });
  }
}

/** Make the page's what-if buttons work. */
export function setUpWhatIf(): void {
  for (const row of document.querySelectorAll<HTMLElement>('.lesson-what-if')) {
    setUpCard(row.parentElement ?? row, row);
  }
}
