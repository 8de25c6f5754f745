// The lessons, with what somebody knows of each and how far they have come.

import * as React from 'react';
import { attempt } from '../../attempt';
import { Nothing, Section, TextButton } from '../parts';
import { useKit, type Kit } from '../kit';
import type { Asked, Standing } from '../known';
import type { Lesson } from '../lessons';
import { magic } from '../lines';

const OVER = 'natslab lesson --start-over';

/** Round for a bet, square for a task; full when it is sure, half when it is shaky. */
function Pip({ kind, standing }: { kind: Asked['kind']; standing: Standing }) {
  const round = kind === 'bet';
  return (
    <svg className="nlp-pip" viewBox="0 0 10 10" aria-hidden="true">
      {round ? <circle cx="5" cy="5" r="3.5" /> : <rect x="1.5" y="1.5" width="7" height="7" rx="0.5" />}
      {standing === 'sure' && (round ? <circle cx="5" cy="5" r="4" className="nlp-full" /> : <rect x="1" y="1" width="8" height="8" className="nlp-full" />)}
      {standing === 'shaky' && <path d={round ? 'M5 1A4 4 0 0 0 5 9Z' : 'M1 1H5V9H1Z'} className="nlp-full" />}
    </svg>
  );
}

/** Put the open lesson back as it came; what was written, saved or not, is kept beside it. */
async function startOver({ acts, links }: Kit): Promise<void> {
  const panel = links.panel;
  await panel?.context.save();
  if (!(await acts.run(OVER)).failed) {
    await panel?.context.revert();
    panel?.content.update(); // or only the first cell is drawn until somebody scrolls
  }
}

function Entry({ lesson }: { lesson: Lesson }) {
  const kit = useKit();
  const { trans, command, links, lessons } = kit;
  const { progress, title, path, asked } = lesson;
  const begun = !!progress && progress.done > 0;
  const part = begun ? progress.done / progress.of : 0;
  const cells = !begun ? '' : part === 1 ? trans.__('all cells run') : trans.__('%1 of %2 cells', progress.done, progress.of);
  const words: Record<Standing, string> = { sure: trans.__('sure'), shaky: trans.__('shaky'), new: trans.__('new') };
  const here = links.panel?.context.path === path;
  const number = title.slice(0, 2);
  const sections = lessons.sections(lesson);
  const minutes = sections.reduce((sum, one) => sum + one.minutes, 0);
  return (
    <li className="nlp-lesson" data-testid={`lesson-${number}`}>
      <button type="button" className="nlp-open" onClick={() => command('docmanager:open', { path })} title={path}>
        <span className="nlp-number">{number}</span>
        <span className="nlp-name">{title.slice(3)}</span>
        <span className="nlp-right">
          {asked.map(one => (
            <Pip key={`${one.kind}/${one.id}`} kind={one.kind} standing={lessons.standing(lesson, one)} />
          ))}
        </span>
      </button>
      {begun && (
        <svg className="nlp-bar" viewBox="0 0 100 2" preserveAspectRatio="none" aria-hidden="true">
          <path d="M0 1H100" className="nlp-track" />
          <path d={`M0 1H${(100 * part).toFixed(1)}`} className="nlp-part" />
        </svg>
      )}
      {(minutes > 0 || cells) && (
        <div className="nlp-under">
          {minutes > 0 && <span>{trans.__('about %1 min', minutes)}</span>}
          {cells && <span>{cells}</span>}
        </div>
      )}
      {here && sections.length > 0 && (
        <ul className="nlp-asked" aria-label={trans.__('Sections')}>
          {sections.map((one, place) => (
            <li key={place}>
              <span>
                {one.title} {one.skippable && <em>{trans.__('can be skipped')}</em>}
              </span>
              <span className="nlp-right">{trans.__('%1 min', one.minutes)}</span>
            </li>
          ))}
        </ul>
      )}
      {here && asked.length > 0 && (
        <ul className="nlp-asked">
          {asked.map(one => {
            const standing = lessons.standing(lesson, one);
            return (
              <li key={`${one.kind}/${one.id}`} className={`nlp-${standing}`}>
                <Pip kind={one.kind} standing={standing} />
                <span>{one.about}</span>
                <span className="nlp-right">{words[standing]}</span>
              </li>
            );
          })}
        </ul>
      )}
      {here && links.active?.state && (
        <p className="nlp-over">
          <TextButton title={magic(OVER)} onClick={() => attempt(startOver(kit))}>
            {trans.__('Start over')}
          </TextButton>
          {trans.__('your lines are kept')}
        </p>
      )}
    </li>
  );
}

export function LessonList() {
  const { trans, lessons, command } = useKit();
  const begun = lessons.list.filter(
    lesson => (lesson.progress?.done ?? 0) > 0 || lesson.asked.some(one => lessons.standing(lesson, one) !== 'new')
  ).length;
  return (
    <Section id="lessons" title={trans.__('Lessons')} total={lessons.list.length}>
      {lessons.list.length === 0 && (
        <Nothing>
          {lessons.ready ? (
            <button type="button" className="nlp-link" onClick={() => command('natslab:open-lessons')}>
              {trans.__('Copy the lessons into a folder here')}
            </button>
          ) : (
            trans.__('Looking for the lessons\u2026')
          )}
        </Nothing>
      )}
      {begun === 0 && lessons.list.length > 0 && (
        <p className="nlp-rest">{trans.__('Nothing begun yet: the first one is a good start.')}</p>
      )}
      <ul className="nlp-list">
        {lessons.list.map(lesson => (
          <Entry key={lesson.path} lesson={lesson} />
        ))}
      </ul>
    </Section>
  );
}
