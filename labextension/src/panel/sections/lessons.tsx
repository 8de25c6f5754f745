// The panel's section for the lessons, with the learner's progress and mastery.

import * as React from 'react';
import { runInBackground } from '../../background';
import { COMMANDS } from '../../ids';
import { EmptyNote, Section, TextButton } from '../components';
import { usePanel, type PanelContext } from '../context';
import type { Exercise, Mastery } from '../mastery';
import type { Lesson } from '../lessons';
import { asMagic } from '../commands';

const START_OVER = 'natslab lesson --start-over';

/** Render a circle for a bet or a square for a task: filled if 'sure', half filled if 'shaky', and empty if 'new'. */
function MasteryIcon({ kind, mastery }: { kind: Exercise['kind']; mastery: Mastery }) {
  const round = kind === 'bet';
  return (
    <svg className="nlp-pip" viewBox="0 0 10 10" aria-hidden="true">
      {round ? <circle cx="5" cy="5" r="3.5" /> : <rect x="1.5" y="1.5" width="7" height="7" rx="0.5" />}
      {mastery === 'sure' && (round ? <circle cx="5" cy="5" r="4" className="nlp-full" /> : <rect x="1" y="1" width="8" height="8" className="nlp-full" />)}
      {mastery === 'shaky' && <path d={round ? 'M5 1A4 4 0 0 0 5 9Z' : 'M1 1H5V9H1Z'} className="nlp-full" />}
    </svg>
  );
}

/** Save the open lesson, reset it to its original (the learner's version is kept beside it), and reload it. */
async function startOver({ runner, links }: PanelContext): Promise<void> {
  const panel = links.panel;
  await panel?.context.save();
  if (!(await runner.run(START_OVER)).failed) {
    await panel?.context.revert();
    panel?.content.update(); // otherwise only the first cell is drawn until the user scrolls
  }
}

/** Render a lesson's row with its progress; for the active notebook, also its sections, exercises and "Start over". */
function LessonItem({ lesson }: { lesson: Lesson }) {
  const context = usePanel();
  const { trans, execute, links, lessons } = context;
  const { progress, number, title, path, exercises, sections } = lesson;
  const started = !!progress && progress.done > 0;
  const fraction = started ? progress.done / progress.total : 0;
  const progressText = !started ? '' : fraction === 1 ? trans.__('all cells run') : trans.__('%1 of %2 cells', progress.done, progress.total);
  const masteryLabels: Record<Mastery, string> = { sure: trans.__('correct'), shaky: trans.__('to review'), new: trans.__('new') };
  const isActive = links.panel?.context.path === path;
  const minutes = isActive ? sections.reduce((sum, section) => sum + section.minutes, 0) : 0;
  return (
    <li className="nlp-lesson" data-testid={`lesson-${number}`}>
      <button type="button" className="nlp-open" onClick={() => execute('docmanager:open', { path })} title={path}>
        <span className="nlp-number">{number}</span>
        <span className="nlp-name">{title}</span>
      </button>
      {started && (
        <svg className="nlp-bar" viewBox="0 0 100 2" preserveAspectRatio="none" aria-hidden="true">
          <path d="M0 1H100" className="nlp-track" />
          <path d={`M0 1H${(100 * fraction).toFixed(1)}`} className="nlp-part" />
        </svg>
      )}
      {(minutes > 0 || progressText || exercises.length > 0) && (
        <div className="nlp-under">
          {minutes > 0 && <span>{trans.__('about %1 min', minutes)}</span>}
          {progressText && <span>{progressText}</span>}
          <span className="nlp-pips">
            {exercises.map(exercise => (
              <MasteryIcon key={`${exercise.kind}/${exercise.id}`} kind={exercise.kind} mastery={lessons.masteryOf(lesson, exercise)} />
            ))}
          </span>
        </div>
      )}
      {isActive && sections.length > 0 && (
        <ul className="nlp-asked" aria-label={trans.__('Sections')}>
          {sections.map((section, i) => (
            <li key={i}>
              <span>
                {section.title} {section.skippable && <em>{trans.__('optional')}</em>}
              </span>
              <span className="nlp-right">{trans.__('%1 min', section.minutes)}</span>
            </li>
          ))}
        </ul>
      )}
      {isActive && exercises.length > 0 && (
        <ul className="nlp-asked">
          {exercises.map(exercise => {
            const mastery = lessons.masteryOf(lesson, exercise);
            return (
              <li key={`${exercise.kind}/${exercise.id}`} className={`nlp-${mastery}`}>
                <MasteryIcon kind={exercise.kind} mastery={mastery} />
                <span>{exercise.about}</span>
                <span className="nlp-right">{masteryLabels[mastery]}</span>
              </li>
            );
          })}
        </ul>
      )}
      {isActive && links.active?.state && (
        <p className="nlp-over">
          <TextButton title={asMagic(START_OVER)} onClick={() => runInBackground(startOver(context))}>
            {trans.__('Start over')}
          </TextButton>
          {trans.__('your work is kept in a copy')}
        </p>
      )}
    </li>
  );
}

/** Render the section that lists the lessons, or a link that copies them here if there are none. */
export function LessonList() {
  const { trans, lessons, execute } = usePanel();
  const chapterOf = (lesson: Lesson): string => lesson.outline?.chapter ?? '';
  return (
    <Section id="lessons" title={trans.__('Lessons')} total={lessons.list.length}>
      {lessons.list.length === 0 && (
        <EmptyNote>
          {lessons.ready ? (
            <button type="button" className="nlp-link" onClick={() => execute(COMMANDS.lessons)}>
              {trans.__('Copy the lessons into a folder here')}
            </button>
          ) : (
            trans.__('Looking for the lessons\u2026')
          )}
        </EmptyNote>
      )}
      {lessons.outline && (
        <p className="nlp-rest">
          <button type="button" className="nlp-link" onClick={() => execute(COMMANDS.lessons)}>
            {trans.__('Open the course page')}
          </button>
        </p>
      )}
      {[...new Set(lessons.list.map(chapterOf))].map(chapter => (
        <React.Fragment key={chapter}>
          {lessons.outline && <h3>{chapter || trans.__('Other lessons')}</h3>}
          <ul className="nlp-list">
            {lessons.list
              .filter(lesson => chapterOf(lesson) === chapter)
              .map(lesson => (
                <LessonItem key={lesson.path} lesson={lesson} />
              ))}
          </ul>
        </React.Fragment>
      ))}
    </Section>
  );
}
