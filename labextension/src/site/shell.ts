// The site's page around the playground; see website/live/page.html.

import { createButton } from '../playground/elements';
import { h, setText } from '../stage/dom';

const RECORDING_DELAY = 700; // ms; a quicker download needs no entertainment

/** Return one of the page's own elements. */
export function find(id: string): HTMLElement {
  const element = document.getElementById(id);
  if (!element) {
    throw new Error(`The page has no element ${id}`);
  }
  return element;
}

const toMegabytes = (bytes: number): string => (bytes / 1e6).toFixed(1);

export class Shell {
  readonly host = find('playground');

  private waiting = find('waiting');
  private bar = find('progress') as HTMLProgressElement;
  private recordingTimer = 0;
  private dialog = find('share') as HTMLDialogElement;

  showDownload(done: number, total: number): void {
    this.recordingTimer ||= window.setTimeout(() => this.showRecording(), RECORDING_DELAY);
    this.bar.value = done / total;
    setText(find('status'), `Downloading nats-server and Python: ${toMegabytes(done)} of ${toMegabytes(total)} MB`);
  }

  showStarting(): void {
    clearTimeout(this.recordingTimer);
    this.bar.removeAttribute('value');
    setText(find('status'), 'Starting nats-server in this tab…');
  }

  showPlayground(): void {
    this.waiting.hidden = true;
    this.host.hidden = false;
    find('recording').replaceChildren();
  }

  /** Show why the playground does not run, with a way forward and the recording in its place. */
  showProblem(text: string, remedy?: [label: string, action: () => void]): void {
    this.host.hidden = this.bar.hidden = true;
    this.waiting.hidden = false;
    this.showNotice('');
    const buttons = remedy ? [createButton(remedy[0], '', remedy[1])] : [];
    find('status').replaceChildren(h('span', { role: 'alert' }, text), ...buttons);
    this.showRecording();
  }

  /** Show a sentence above the playground; '' removes it. */
  showNotice(text: string): void {
    setText(find('notice'), text);
  }

  /** Show a link to copy, or why there is none. */
  showLink(link: string, problem = ''): void {
    const field = find('link') as HTMLInputElement;
    const result = find('copied');
    field.value = link;
    find('shareable').hidden = !link;
    setText(result, problem);
    this.dialog.showModal();
    if (link) {
      field.select();
      // There is no clipboard without HTTPS.
      void Promise.resolve()
        .then(() => navigator.clipboard.writeText(link))
        .then(
          () => setText(result, 'The link is copied.'),
          () => setText(result, 'Copy the link from this field.')
        );
    }
  }

  /** Open a goal's lesson, or with '' the list of lessons, in a new tab. The playground keeps its state. */
  openLesson(lesson: string): void {
    const links = [...find('lessons').querySelectorAll('a')];
    (links.find(link => link.dataset.lesson === lesson) ?? links[0]).click();
  }

  private showRecording(): void {
    const { content } = find('recorded') as HTMLTemplateElement;
    if (!find('recording').childElementCount) {
      find('recording').append(document.importNode(content, true));
    }
  }
}
