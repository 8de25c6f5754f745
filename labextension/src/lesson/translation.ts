// Shows a section in the learner's language. Its program is an added cell; the lesson's own cells are only hidden.

import { Notification } from '@jupyterlab/apputils';
import { isCodeCellModel, type Cell, type ICellModel } from '@jupyterlab/cells';
import type { Notebook, NotebookPanel } from '@jupyterlab/notebook';
import type { TranslationBundle } from '@jupyterlab/translation';
import { runInBackground } from '../background';
import { idPrefixOf } from '../panel/progress';
import { beginsSection } from '../resume/plan';
import { describeCell } from '../resume/run';
import { h } from '../stage/dom';
import type { LanguageChoice, LanguageSetting, Translation } from './language-setting';
import { renderInline } from './prediction';

export const REPLACED_CLASS = 'natslab-replaced';
const ORIGINAL_KEY = 'natslab-program'; // in a program's metadata: its source as it came
const EDITS_KEY = 'natslab-programs'; // in the heading's metadata: by language, the edited programs that are not shown

/** Return the lesson's own cells that are hidden because `program` stands for them; none for any other cell. */
export function listReplaced({ widgets }: Notebook, program: Cell): Cell[] {
  const below = program.model.getMetadata(ORIGINAL_KEY) ? widgets.slice(widgets.indexOf(program) + 1) : [];
  const end = below.findIndex(cell => beginsSection(describeCell(cell)));
  return below.filter((cell, i) => i < end && cell.hasClass(REPLACED_CLASS));
}

/** Replace an unedited program with the course's present one. */
function renewProgram(program: ICellModel, source: string): void {
  const original: unknown = program.getMetadata(ORIGINAL_KEY);
  if (source && source !== original && program.sharedModel.getSource() === original) {
    program.sharedModel.setSource(source);
    program.setMetadata(ORIGINAL_KEY, source);
    if (isCodeCellModel(program)) {
      program.clearExecution();
    }
  }
}

/** Give a section the program of the chosen language. An edited one in another language is kept for its return. */
function exchangeProgram({ content }: NotebookPanel, { model }: Cell, choice: LanguageChoice, source: string): void {
  const indexOf = (id: string): number => content.widgets.findIndex(cell => cell.model.id === id);
  const edits = new Map(Object.entries(model.getMetadata(EDITS_KEY) ?? {}));
  for (const language of Object.keys(choice.names)) {
    const id = `${language}-${model.id}`;
    const program = content.widgets[indexOf(id)]?.model;
    if (program && language !== choice.language) {
      const code = program.sharedModel.getSource();
      if (code.trim() && code !== program.getMetadata(ORIGINAL_KEY)) {
        edits.set(language, code);
      }
      content.model?.sharedModel.transact(() => content.model?.sharedModel.deleteCell(indexOf(id)), false);
    } else if (program) {
      renewProgram(program, source);
    } else if (language === choice.language && source) {
      const metadata = { trusted: true, [ORIGINAL_KEY]: source };
      const cell = { id, cell_type: 'code', source: String(edits.get(language) ?? source), metadata };
      content.model?.sharedModel.transact(
        () => content.model?.sharedModel.insertCell(indexOf(model.id) + 1, cell),
        false
      );
      edits.delete(language);
    }
  }
  model.setMetadata(EDITS_KEY, edits.size ? Object.fromEntries(edits) : undefined);
}

/** The menu beside a section's heading, and the text that stands for the section's own. */
class TranslatedSection {
  private menu = h('select', { class: 'natslab-language' });
  private text = h('p', { class: 'natslab-translation' });

  constructor(
    private panel: NotebookPanel,
    private heading: Cell,
    setting: LanguageSetting,
    trans: TranslationBundle
  ) {
    const { menu } = this;
    menu.title = menu.ariaLabel = trans.__('Programming language');
    menu.dataset.lmSuppressShortcuts = 'true'; // the arrow keys would select another cell
    ['mousedown', 'dblclick'].forEach(type => menu.addEventListener(type, event => event.stopPropagation()));
    menu.addEventListener(
      'keydown',
      ({ key, shiftKey }) => key === 'Enter' && shiftKey && delete menu.dataset.lmSuppressShortcuts
    );
    menu.addEventListener('focus', () => (menu.dataset.lmSuppressShortcuts = 'true'));
    menu.addEventListener('change', () => {
      setting.choose(menu.value).catch((error: Error) => {
        Notification.error(error.message, { autoClose: false });
        setting.refresh();
      });
    });
    heading.addClass('natslab-has-languages');
    runInBackground(heading.ready.then(() => heading.node.append(menu, this.text)));
  }

  update(choice: LanguageChoice, { text, source }: Translation): void {
    const { panel, heading, menu } = this;
    const { content } = panel;
    const { activeCell } = content;
    if (!menu.length) {
      menu.append(...Object.entries(choice.names).map(([value, name]) => h('option', { value }, name)));
    }
    menu.value = choice.language;
    this.text.replaceChildren(...renderInline(text));
    heading.toggleClass('natslab-translated', !!source);
    exchangeProgram(panel, heading, choice, source);
    const below = content.widgets.slice(content.widgets.indexOf(heading) + 1);
    const own = below.filter(({ model }) => model.id.startsWith(idPrefixOf(heading.model.id)));
    const end = own.findIndex(cell => beginsSection(describeCell(cell)));
    own.forEach((cell, i) => cell.toggleClass(REPLACED_CLASS, !!source && i < end));
    const isGone = !activeCell || activeCell.isDisposed || activeCell.hasClass(REPLACED_CLASS);
    content.activeCellIndex = content.widgets.indexOf(isGone ? heading : activeCell);
  }
}

/** Keep a learner's copy of a lesson in the chosen language, for as long as it is open. */
export function followLanguage(panel: NotebookPanel, setting: LanguageSetting, trans: TranslationBundle): void {
  const sections = new WeakMap<Cell, TranslatedSection>();
  setting.received.connect((_, choice) => {
    for (const translation of choice.translations) {
      const heading = panel.content.widgets.find(({ model }) => model.id === translation.cell);
      if (heading?.model.sharedModel.getSource().startsWith(`## ${translation.heading}\n`)) {
        const section = sections.get(heading) ?? new TranslatedSection(panel, heading, setting, trans);
        sections.set(heading, section);
        section.update(choice, translation);
      }
    }
  }, panel);
  setting.refresh();
}
