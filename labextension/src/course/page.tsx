// The course page: one next step, a picture and three tracks. The other tracks, the lessons and the search are a click away.

import * as React from 'react';
import { useEffect, useRef, useState } from 'react';
import type { TranslationBundle } from '@jupyterlab/translation';
import type { Lesson } from '../panel/lessons';
import { ClosedLabs, type ClosedLabsProps } from './closed-labs';
import { useOutdated } from './editions';
import type { Track } from './outline';
import { Picture } from './picture';
import { SearchResults, useSearch, type SearchProps } from './search';

const FIRST_TRACKS = 3;
const FIRST_LESSONS = 6; // listed at once if they are the whole course, or if it has no tracks

export interface PageProps extends ClosedLabsProps, SearchProps {
  /** Open a lesson; with `resume`, at the place where the learner stopped. */
  open(lesson: Lesson, resume: boolean): void;
  /** Offer to replace an outdated copy, which is kept under another name. */
  getNewerEdition(lesson: Lesson): void;
  openPlayground(): void;
  downloadWork(): void;
  restoreWork(): void;
}

/** Format the time for some lessons, without and with their optional sections: "20–30 min", or "4–5.5 hours". */
function formatDuration(members: Lesson[], trans: TranslationBundle, extraMinutes = 0): string {
  const sum = (field: 'core_minutes' | 'minutes'): number => members.reduce((total, { outline }) => total + (outline?.[field] ?? 0), extraMinutes);
  const range = (values: number[]): string => [...new Set(values)].join('–');
  const minutes = [sum('core_minutes'), sum('minutes')];
  return minutes[1] < 120 ? trans.__('%1 min', range(minutes)) : trans.__('%1 hours', range(minutes.map(value => Math.round(value / 30) / 2)));
}

/** Render a thin bar that is filled to `fraction`. */
function ProgressBar({ fraction }: { fraction: number }) {
  return (
    <span className="nlc-bar" aria-hidden="true">
      <span style={{ width: `${Math.round(100 * fraction)}%` }} />
    </span>
  );
}

/** Return the lesson in which a cell ran last, and the one to take next: that one or, if it is finished, one of `candidates`. */
function findNextStep({ lessons }: PageProps, candidates: Lesson[]): { latest?: Lesson; next?: Lesson } {
  const [latest] = lessons.list.filter(({ position }) => position.lastRun).sort((a, b) => b.usedAt - a.usedAt);
  const later = latest ? [latest, ...candidates.slice(candidates.indexOf(latest) + 1)] : [];
  return { latest, next: [...later, ...candidates, ...lessons.list].find(lesson => !lessons.isFinished(lesson)) };
}

/** Render the main button, with the lesson that it opens. */
function NextStep({ trans, lessons, open, latest, next }: PageProps & { latest?: Lesson; next?: Lesson }) {
  if (!next) {
    return <p className="nlc-next">{lessons.list.length > 0 && <strong>{trans.__('You have finished every lesson.')}</strong>}</p>;
  }
  const started = !!next.position.lastRun;
  const isFirst = !latest && !lessons.list.some(lesson => lessons.isFinished(lesson));
  return (
    <p className="nlc-next">
      <button type="button" className="nlc-primary" onClick={() => open(next, started)}>
        {next === latest ? trans.__('Continue where I left off') : started ? trans.__('Continue the next lesson') : isFirst ? trans.__('Start the first lesson') : trans.__('Start the next lesson')}
      </button>
      <span>
        <strong>
          {next.number} {next.title}
        </strong>
        {next.outline && !started && <small>{formatDuration([next], trans)}</small>}
      </span>
    </p>
  );
}

/** Render a track as a toggle button, with its duration, prerequisite and progress. */
function TrackCard(props: { trans: TranslationBundle; track: Track; members: Lesson[]; finished: number; selected: boolean; toggle(): void }) {
  const { trans, track, members, finished, selected, toggle } = props;
  return (
    <button type="button" className="nlc-track" aria-pressed={selected} onClick={toggle}>
      <strong>{track.title}</strong>
      <span className="nlc-about">{track.about}</span>
      <small>
        {trans._n('%1 lesson', '%1 lessons', track.lessons.length)} · {formatDuration(members, trans)}
        {track.after && <> · {trans.__('after “%1”', track.after)}</>}
      </small>
      {finished > 0 && (
        <small className="nlc-finished">
          <ProgressBar fraction={finished / track.lessons.length} />
          {trans.__('%1 of %2 finished', finished, track.lessons.length)}
        </small>
      )}
    </button>
  );
}

/** Render a lesson with its summary, duration and progress and, unless `isBrief`, its prerequisites. */
function LessonRow({ trans, lessons, open, getNewerEdition, lesson, isOutdated, isBrief }: PageProps & { lesson: Lesson; isOutdated: boolean; isBrief: boolean }) {
  const { outline, progress, position } = lesson;
  const prerequisites = lessons.list.filter(({ file }) => outline?.after.includes(file));
  const started = !!progress?.done;
  const finished = lessons.isFinished(lesson);
  const unsolved = lessons.tasksOf(lesson).filter(task => !task.solved).length;
  const status = position.reachedEnd ? trans._n('%1 task unsolved', '%1 tasks unsolved', unsolved) : trans.__('%1 of %2 cells', progress?.done, progress?.total);
  const masteries = lesson.exercises.map(exercise => lessons.masteryOf(lesson, exercise));
  const tried = masteries.filter(mastery => mastery !== 'new').length;
  const correct = masteries.filter(mastery => mastery === 'sure').length;
  return (
    <li className="nlc-lesson" data-testid={lesson.file}>
      <span className="nlc-number">{lesson.number}</span>
      <div>
        <button type="button" className="nlc-title" onClick={() => open(lesson, false)}>
          {lesson.title}
        </button>
        {outline?.about && !(isBrief && started) && <p>{outline.about}</p>}
        {!isBrief && prerequisites.length > 0 && (
          <small>{trans.__('Builds on: %1', prerequisites.map(other => (lessons.isFinished(other) ? `${other.title} ✓` : other.title)).join(' · '))}</small>
        )}
        {isOutdated && (
          <small>
            <button type="button" className="nlc-link" onClick={() => getNewerEdition(lesson)}>
              {trans.__('Get the newer edition…')}
            </button>
          </small>
        )}
      </div>
      <div className="nlc-status">
        {outline && <span>{formatDuration([lesson], trans)}</span>}
        {started && <ProgressBar fraction={finished ? 1 : progress.done / (progress.total + unsolved)} />}
        {started && <small>{finished ? trans.__('finished') : status}</small>}
        {started && tried > 0 && <small>{trans.__('%1 tried, %2 correct', tried, correct)}</small>}
      </div>
    </li>
  );
}

/** Render the playground as the first step of a plan. */
function PlaygroundRow({ trans, openPlayground, minutes }: PageProps & { minutes: number }) {
  return (
    <li className="nlc-lesson" data-testid="playground">
      <span className="nlc-number" />
      <div>
        <button type="button" className="nlc-title" onClick={openPlayground}>
          {trans.__('Playground')}
        </button>
      </div>
      <div className="nlc-status">{trans.__('%1 min', minutes)}</div>
    </li>
  );
}

/** Render `members` under the headings of their chapters or, with a plan, as one list. */
function Chapters(props: PageProps & { members: Lesson[]; isBrief: boolean }) {
  const outdated = useOutdated(props, props.members);
  const renderRow = (lesson: Lesson) => <LessonRow key={lesson.path} {...props} lesson={lesson} isOutdated={outdated.includes(lesson.path)} />;
  const plan = props.lessons.outline?.plan;
  if (plan) {
    const { list } = props.lessons;
    return (
      <>
        <ul>
          {plan.playground > 0 && props.members[0] === list[0] && <PlaygroundRow {...props} minutes={plan.playground} />}
          {props.members.map(renderRow)}
        </ul>
        <small className="nlc-note">{props.trans.__('Times are estimates, with the what-if questions: %1 in all.', formatDuration(list, props.trans, plan.playground))}</small>
      </>
    );
  }
  const chapterOf = (lesson: Lesson): string => lesson.outline?.chapter || props.trans.__('Other lessons');
  return (
    <>
      {[...new Set(props.members.map(chapterOf))].map(chapter => (
        <section key={chapter}>
          <h3>{chapter}</h3>
          <ul>{props.members.filter(lesson => chapterOf(lesson) === chapter).map(renderRow)}</ul>
        </section>
      ))}
      <small className="nlc-note">{props.trans.__('Times are estimates, without and with the optional sections.')}</small>
    </>
  );
}

interface TrackProps extends PageProps {
  /** The chosen track's title, or ''. */
  track: string;
  selectTrack(title: string): void;
}

/** Return a track's lessons in its order. */
function membersOf({ lessons }: PageProps, track: Track): Lesson[] {
  return track.lessons.flatMap(name => lessons.list.filter(({ file }) => file === name));
}

/** Render three tracks, preferring the chosen and the unfinished ones, and the lessons that the learner has asked to see. */
function Contents(props: TrackProps & { selected?: Track; next?: Lesson }) {
  const { trans, lessons, selected, selectTrack, next } = props;
  const { list } = lessons;
  const [showsAllTracks, setShowsAllTracks] = useState(false);
  const [listed, setListed] = useState<'track' | 'all' | null>(null);
  const top = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (listed) {
      top.current?.scrollIntoView({ block: 'start' }); // or the list opens below the window's edge
    }
  }, [listed]);

  const tracks = lessons.outline?.tracks ?? [];
  const countFinished = (track: Track): number => membersOf(props, track).filter(lesson => lessons.isFinished(lesson)).length;
  const rank = (track: Track): number => (track === selected ? 0 : countFinished(track) < track.lessons.length ? 1 : 2);
  const shownTracks = showsAllTracks ? tracks : [...tracks].sort((a, b) => rank(a) - rank(b)).slice(0, FIRST_TRACKS);
  const openTrack = listed === 'track' ? selected : undefined;
  const toggle = (track: Track): void => {
    selectTrack(track === openTrack ? '' : track.title);
    setListed(track === openTrack ? null : 'track');
  };
  const start = Math.max(0, Math.min(next ? list.indexOf(next) : 0, list.length - FIRST_LESSONS));
  const preview = tracks.length === 0 || list.length <= FIRST_LESSONS ? list.slice(start, start + FIRST_LESSONS) : [];
  const members = openTrack ? membersOf(props, openTrack) : listed === 'all' ? list : preview;
  return (
    <div ref={top} className="nlc-contents">
      <div className="nlc-heading">
        <h2>{tracks.length > 0 ? trans.__('Choose a track') : lessons.outline?.plan ? trans.__('Your plan') : trans._n('Your lesson', 'Your %1 lessons', list.length)}</h2>
        {tracks.length > FIRST_TRACKS && (
          <button type="button" className="nlc-link" aria-expanded={showsAllTracks} onClick={() => setShowsAllTracks(!showsAllTracks)}>
            {trans.__('All %1 tracks', tracks.length)}
          </button>
        )}
        {preview.length < list.length && (
          <button type="button" className="nlc-link" aria-expanded={listed === 'all'} onClick={() => setListed(listed === 'all' ? null : 'all')}>
            {trans.__('All %1 lessons', list.length)}
          </button>
        )}
      </div>
      <div className="nlc-tracks">
        {tracks
          .filter(track => shownTracks.includes(track))
          .map(track => (
            <TrackCard key={track.title} trans={trans} track={track} members={membersOf(props, track)} finished={countFinished(track)} selected={track === selected} toggle={() => toggle(track)} />
          ))}
      </div>
      {tracks.length > 0 && members.length > 0 && <h2>{openTrack ? trans.__('Lessons in “%1”', openTrack.title) : trans.__('All lessons')}</h2>}
      {members.length > 0 && <Chapters {...props} members={members} isBrief={!listed} />}
    </div>
  );
}

/** Render the whole page. The main button follows the chosen track, and search results replace the rest. */
export function CoursePage(props: TrackProps) {
  const { trans, lessons } = props;
  const [query, setQuery] = useState<string | null>(null); // null until the field is first used
  const reply = useSearch(props, query?.trim() ?? null);
  const selected = lessons.outline?.tracks.find(({ title }) => title === props.track);
  const step = findNextStep(props, selected ? membersOf(props, selected) : lessons.list);
  return (
    <div className="nlc-page">
      <input
        type="search"
        className="nlc-search"
        value={query ?? ''}
        aria-label={trans.__('Search the lessons')}
        placeholder={trans.__('Search: a question, or an error message')}
        onFocus={() => setQuery(query ?? '')}
        onChange={event => setQuery(event.target.value)}
      />
      {query?.trim() ? (
        <SearchResults {...props} reply={reply} />
      ) : (
        <>
          <div className="nlc-opening">
            <div>
              <h1>{lessons.outline?.plan?.title || trans.__('Learn NATS by running it')}</h1>
              <p className="nlc-lead">{lessons.outline?.introduction}</p>
              {lessons.ready && !lessons.outline && (
                <p role="alert">{trans.__('The course outline cannot be read. To write it again, run %1 for this folder.', 'natslab lessons')}</p>
              )}
              <NextStep {...props} {...step} />
            </div>
            <Picture {...props} />
          </div>
          {lessons.list.length > 0 && <Contents {...props} selected={selected} next={step.next} />}
        </>
      )}
      <ClosedLabs {...props} />
      <p className="nlc-footer">
        <button type="button" title={trans.__('Save your notebooks, files and progress as one zip file')} onClick={props.downloadWork}>
          {trans.__('Download my work')}
        </button>
        <button type="button" title={trans.__('Continue from a zip file that you downloaded earlier')} onClick={props.restoreWork}>
          {trans.__('Restore my work')}
        </button>
      </p>
    </div>
  );
}
