// The pane beside a lesson or any other notebook: one live view, which follows the cells that the learner selects and runs.

import type { Cell } from '@jupyterlab/cells';
import { PathExt } from '@jupyterlab/coreutils';
import { NotebookActions, type NotebookPanel } from '@jupyterlab/notebook';
import { UUID } from '@lumino/coreutils';
import { Signal } from '@lumino/signaling';
import { Panel, Widget } from '@lumino/widgets';
import { runInBackground } from '../background';
import { DockedView, type DockServices, type Invitation } from '../dock/docked';
import { isSameView } from '../dock/placement';
import { hasPictures } from '../lesson/recognition';
import { roleOf } from '../lesson/roles';
import { natsIcon } from '../panel/icons';
import { ranAsExpected } from '../panel/progress';
import { cellsOf, describeCell } from '../resume/run';
import { h, printable } from '../stage/dom';
import { asksForDetail, cueAt, findStart, isExperiment, selectionLeads, type Cue } from './cues';
import type { PictureInfo } from './picture-info';
import { hasOriginalRun, RunSwitch } from './runs';
import { lastPictureOf } from './strip';

const FIRST_CUE: Cue = { view: 'flow', of: [], detail: false };
const OLDER_FIRST_CUE: Cue = { ...FIRST_CUE, view: 'routing' }; // for a kernel whose natslab has no flow view

/** Shows the view that belongs to the current place in one lesson, unless the learner has picked another or follows a teacher's view. */
export class LessonPane extends Panel {
  lesson: NotebookPanel | null = null;
  /** Emitted when it is shown or hidden, or gets another lesson or lab. */
  readonly changed = new Signal<this, void>(this);
  private view: DockedView | null = null;
  private cue: Cue | null = null;
  private part: Cue | null = null; // the view of a part on which the user has clicked
  private back: HTMLElement;
  private sharedLabel = h('strong', { role: 'status' });
  private followsCells = false; // the kernel chooses the view, instead of the notebook's pictures
  private queue: Cell[] = []; // the cells that are running or waiting, in order
  private lastRun: Cell | null = null;
  private onCard: PictureInfo | null = null; // the latest picture, while a card offers the same replay as the pane
  private followOption = h('option', { value: '' });
  private picker: HTMLSelectElement;
  private runs: RunSwitch;

  constructor(private services: DockServices) {
    super();
    this.id = 'natslab-pane';
    this.addClass('natslab-pane');
    this.title.icon = natsIcon;
    this.title.closable = true;
    this.node.tabIndex = -1;
    this.picker = h('select', { 'aria-label': services.trans.__('View') }, this.followOption);
    this.picker.addEventListener('change', () => this.showPart(null));
    this.back = h('button', { type: 'button', hidden: true }, services.trans.__('\u2190 Back'));
    this.back.addEventListener('click', () => {
      this.showPart(null);
      this.picker.focus();
    });
    this.node.addEventListener('natslab:dock', event => {
      event.preventDefault();
      this.showPart({ ...(event as CustomEvent<Cue>).detail, detail: false });
      this.back.focus();
    });
    // From here the learner may act on the lab, or show another run.
    ['focusin', 'pointerdown'].forEach(type => this.node.addEventListener(type, () => this.leaveReplayToCard(null), { capture: true }));
    this.runs = new RunSwitch(services.trans, cellId => this.view?.showOriginal(cellId));
    this.addWidget(this.runs);
    this.addWidget(new Widget({ node: h('div', { class: 'natslab-pane-picker' }, this.back, this.picker) }));
    const unfollow = h('button', { type: 'button' }, services.trans.__('\u2190 My lab'));
    unfollow.addEventListener('click', () => {
      this.view?.unfollow();
      this.node.focus();
    });
    this.addWidget(new Widget({ node: h('div', { class: 'natslab-pane-picker natslab-pane-shared' }, unfollow, this.sharedLabel) }));
    services.links.kernelsChanged.connect(this.onKernelChanged, this);
    NotebookActions.executionScheduled.connect((_, { notebook, cell }) => notebook === this.lesson?.content && this.onScheduled(cell), this);
    NotebookActions.executed.connect((_, { notebook, cell, success }) => notebook === this.lesson?.content && this.onExecuted(cell, success), this);
  }

  /** The start time that identifies the lab in the pane; 0 without one. */
  get tape(): number {
    return this.view?.tape ?? 0;
  }

  /** Return whether this view is on screen in the pane. */
  shows(view: string, filters: string[]): boolean {
    return this.isVisible && !!this.view && isSameView(this.view.docking, { view, of: filters, attached: '' });
  }

  /** Show this lesson from now on. */
  follow(lesson: NotebookPanel): void {
    if (lesson === this.lesson) {
      return;
    }
    const pictured = hasPictures(lesson) ? cueAt(cellsOf(lesson), lesson.content.activeCellIndex) : null;
    const cue = pictured ?? FIRST_CUE;
    this.followsCells = !pictured;
    this.lesson?.content.activeCellChanged.disconnect(this.onSelected, this);
    this.runs.offer(null);
    this.view?.dispose();
    [this.lesson, this.queue, this.lastRun, this.picker.value, this.part] = [lesson, [], null, '', null];
    lesson.content.activeCellChanged.connect(this.onSelected, this);
    const { editorConfig } = lesson.content; // only 80 characters fit beside the pane
    lesson.content.editorConfig = { ...editorConfig, code: { ...editorConfig.code, lineWrap: true } };
    const { path } = lesson.context;
    const setTitle = (): void => {
      this.title.label = this.services.trans.__('Live \u00b7 %1', PathExt.basename(lesson.context.path, '.ipynb'));
    };
    setTitle();
    const docking = { id: UUID.uuid4(), path, view: cue.view, of: cue.of, attached: '', side: 'right', title: '' } as const;
    this.view = new DockedView({ ...docking }, this.services, () => this.invite(lesson), this.followsCells);
    this.view.cued.connect((_, { view, of, needed }) => {
      if (needed) {
        [this.picker.value, this.part] = ['', null];
      }
      this.showCue({ view, of, detail: false });
    });
    this.view.tapeChanged.connect(() => {
      this.leaveReplayToCard(this.onCard);
      if (this.part) {
        this.showPart(null); // it belonged to the previous lab
      }
      this.changed.emit();
    });
    this.view.sharedChanged.connect(this.labelSharedView, this);
    this.labelSharedView();
    this.view.renamed.connect(setTitle);
    this.addWidget(this.view);
    this.showCue(cue);
    this.changed.emit();
  }

  /** Show a picture's view, and replay the events that led to it. */
  replay({ view, of, n }: PictureInfo): void {
    [this.picker.value, this.part] = ['', null];
    this.runs.choose(false);
    this.leaveReplayToCard(null);
    this.showCue({ view, of, detail: view === this.cue?.view && this.cue.detail });
    this.view?.replay(n);
  }

  protected onAfterShow(): void {
    this.changed.emit();
  }

  protected onAfterHide(): void {
    this.changed.emit();
  }

  protected onActivateRequest(): void {
    (this.node.querySelector<HTMLElement>('.nl') ?? this.node).focus();
  }

  protected onCloseRequest(): void {
    this.dispose();
  }

  /** The cell that is running. JupyterLab never reports the end of one that was deleted. */
  private get running(): Cell | undefined {
    return this.queue.find(({ isDisposed }) => !isDisposed);
  }

  /** The views that the kernel has; none until it has reported them. */
  private get views(): { name: string; title: string }[] {
    return (this.lesson && this.services.links.linkFor(this.lesson)?.state?.views_there) || [];
  }

  /** Replace the pane's controls by the name of the teacher's view and the way back, while it shows that view. */
  private labelSharedView(): void {
    const title = this.view?.sharedTitle ?? null;
    this.toggleClass('natslab-shows-shared', title !== null);
    this.sharedLabel.textContent = title === null ? '' : this.services.trans.__("Teacher's view \u00b7 %1", printable(title));
  }

  /** Show a part's own view, until the user goes back or the notebook needs another. */
  private showPart(part: Cue | null): void {
    this.part = part;
    this.showCue(null);
  }

  private showCue(cue: Cue | null): void {
    this.part = cue && cue.view !== this.cue?.view ? null : this.part;
    this.back.hidden = !this.part;
    this.cue = cue ?? this.cue;
    if (this.cue === FIRST_CUE && this.views.length && !this.views.some(({ name }) => name === FIRST_CUE.view)) {
      this.cue = OLDER_FIRST_CUE;
    }
    if (this.cue) {
      this.view?.switchTo(this.part ?? (this.picker.value ? { view: this.picker.value, of: [], detail: false } : this.cue));
      this.updatePicker();
    }
    this.leaveReplayToCard(this.onCard);
  }

  /** Hide the pane's Replay while it shows this picture's view and lab; with null, offer it again. */
  private leaveReplayToCard(picture: PictureInfo | null): void {
    this.onCard = picture;
    this.toggleClass('natslab-card-replays', picture?.tape === this.tape && this.shows(picture.view, picture.of));
  }

  private onSelected(): void {
    // Shift+Enter may select the next cell before it announces the one that it runs.
    setTimeout(() => {
      const { lesson } = this;
      if (lesson?.content.activeCell && !this.isDisposed && !this.running && !this.followsCells) {
        const { activeCellIndex, widgets } = lesson.content;
        const cells = cellsOf(lesson);
        if (selectionLeads(cells, activeCellIndex, widgets.findIndex(cell => cell === this.lastRun))) {
          this.showCue(cueAt(cells, activeCellIndex));
        }
      }
    });
  }

  private onScheduled(cell: Cell): void {
    // An empty cell finishes at once, out of turn.
    if (cell.model.type === 'code' && cell.model.sharedModel.getSource().trim() && !this.queue.includes(cell)) {
      this.queue.push(cell);
      if (this.running === cell) {
        this.onStarted(cell);
      }
    }
  }

  /** Return to the present, in the view of an experiment that is starting. */
  private onStarted(cell: Cell): void {
    const cells = this.lesson ? cellsOf(this.lesson) : [];
    const index = this.lesson?.content.widgets.indexOf(cell) ?? -1;
    if (index >= 0 && isExperiment(cells[index])) {
      this.lastRun = cell;
      this.leaveReplayToCard(null);
      if (roleOf(cells[index]) === 'code') {
        this.runs.offer(null);
      }
      this.view?.endReplay();
      this.showCue(this.followsCells ? null : cueAt(cells, index));
    }
  }

  private onExecuted(cell: Cell, success: boolean): void {
    if (!this.queue.includes(cell)) {
      return;
    }
    // After an error, the kernel aborts the cells that wait.
    const goesOn = cell.isDisposed || ranAsExpected(success, cell.model.getMetadata('tags'));
    this.queue = goesOn ? this.queue.slice(this.queue.indexOf(cell) + 1) : [];
    if (!cell.isDisposed && hasOriginalRun(cell)) {
      this.runs.offer(cell);
    }
    const picture = cell.isDisposed ? null : lastPictureOf(cell);
    if (this.running && isExperiment(describeCell(this.running))) {
      this.onStarted(this.running);
    } else if (picture) {
      this.onCard = this.lesson?.content.hasClass('natslab-has-cards') ? picture : null;
      // The kernel has resolved its expressions and account names.
      this.showCue({ view: picture.view, of: picture.of, detail: asksForDetail(cell.model.toJSON()) });
    }
  }

  private onKernelChanged(): void {
    const phase = this.lesson && this.services.links.linkFor(this.lesson)?.phase;
    if (!phase || phase === 'lost' || phase === 'dead') {
      this.queue = [];
      this.runs.offer(null);
    }
    if (this.cue === FIRST_CUE) {
      this.showCue(null);
    }
    this.updatePicker();
  }

  /** List the kernel's views, to which a cell may add, and name the one that the lesson shows. */
  private updatePicker(): void {
    const { picker, followOption, views } = this;
    const cue = this.part ?? this.cue;
    const listed = [...picker.options].slice(1).map(({ value, textContent }) => [value, textContent]);
    if (views.length && JSON.stringify(listed) !== JSON.stringify(views.map(({ name, title }) => [name, title]))) {
      const chosen = views.some(({ name }) => name === picker.value) ? picker.value : '';
      const options = views.map(({ name, title }) => h('option', { value: name }, title));
      picker.replaceChildren(followOption, h('optgroup', { label: this.services.trans.__('Always show') }, ...options));
      picker.value = chosen;
    }
    picker.hidden = !views.length;
    const { trans } = this.services;
    const filters = cue?.of.map(filter => (filter.startsWith('since=') ? trans.__('this run') : filter));
    const name = [views.find(view => view.name === cue?.view)?.title, filters?.join(', ')].filter(Boolean).join(' \u00b7 ');
    const label = !picker.value ? name : this.followsCells ? trans.__('Follow the last cell') : trans.__('Follow the lesson');
    if (followOption.textContent !== label) {
      followOption.textContent = label;
    }
  }

  /** Return what the pane says until the lesson has a lab. */
  private invite(lesson: NotebookPanel): Invitation {
    const { trans } = this.services;
    const { content } = lesson;
    const start = () => (lesson.isDisposed ? null : findStart(cellsOf(lesson), content.activeCellIndex));
    const command = start()?.command;
    return {
      problem: trans.__('Watch your NATS server here.'),
      advice: command ? trans.__('To start it, run the cell with %1: select it and press Shift+Enter.', command) : trans.__('To start it, run the first cells with Shift+Enter.'),
      label: trans.__('Go to the cell'),
      run: () => {
        content.deselectAll();
        content.activeCellIndex = start()?.index ?? content.widgets.findIndex(({ model }) => model.type === 'code');
        lesson.activate();
        runInBackground(content.scrollToItem(content.activeCellIndex, 'center'));
      }
    };
  }
}
