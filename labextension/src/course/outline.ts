// The outline of a course, which natslab/learning/outline.py writes beside the lessons, and the search in it.

export const OUTLINE_FILE = 'course.natslab';
const FORMAT = 1;

export interface LessonOutline {
  file: string;
  title: string;
  minutes: number;
  /** Without the sections that can be skipped. */
  core_minutes: number;
  sections: string[];
  /** The definition of each key term. */
  terms: Record<string, string>;
  chapter: string;
  about: string;
  /** The file names of the prerequisites. */
  after: string[];
}

export interface Track {
  title: string;
  about: string;
  /** File names. */
  lessons: string[];
  /** The title of the track to take first, or ''. */
  after: string;
}

export interface Outline {
  introduction: string;
  tracks: Track[];
  lessons: LessonOutline[];
}

const isText = (value: unknown): boolean => typeof value === 'string';
const isTextList = (value: unknown): boolean => Array.isArray(value) && value.every(isText);

/** Return the outline in a file's text; null if the file is damaged or has an unknown format. */
export function parseOutline(text: string): Outline | null {
  try {
    const outline = JSON.parse(text) as Outline & { format: number };
    const valid =
      outline.format === FORMAT &&
      isText(outline.introduction) &&
      outline.tracks.every(({ title, about, after, lessons }) => isTextList([title, about, after]) && isTextList(lessons)) &&
      outline.lessons.every(
        ({ file, title, chapter, about, minutes, core_minutes, sections, after, terms }) =>
          [[file, title, chapter, about], sections, after, Object.values(terms)].every(isTextList) && [minutes, core_minutes].every(Number.isFinite)
      );
    return valid ? outline : null;
  } catch {
    return null;
  }
}

/** Why a lesson matches a search. A lower `rank` is a better match. */
export interface Match {
  rank: number;
  /** The matching key terms, each with its definition. */
  terms: [string, string][];
  sections: string[];
}

/** Return `text` in lower case, with one space in place of each run of punctuation other than wildcards. */
function normalize(text: string): string {
  return ` ${text.toLowerCase().replace(/[^\p{L}\p{N}*>]+/gu, ' ').trim()}`;
}

/** Return where a lesson has all words of `query`, each at the start of a word; null if it does not. */
export function matchLesson(lesson: Pick<LessonOutline, 'title' | 'about' | 'sections' | 'terms'>, query: string): Match | null {
  const words = normalize(query).trim().split(' ');
  // The singular also finds the plural, because it is a prefix of it.
  const stems = words.map(word => ` ${word.length > 3 ? word.replace(/(ies|y|s)$/, '') : word}`);
  const matches = (text: string): boolean => {
    const normalized = normalize(text);
    return stems.every(stem => normalized.includes(stem)) || normalized.replace(/ /g, '').startsWith(words.join(''));
  };
  const entries = Object.entries(lesson.terms);
  const named = entries.filter(([term]) => matches(term));
  const defined = entries.filter(([, definition]) => matches(definition));
  const sections = lesson.sections.filter(matches);
  const rank = [matches(lesson.title), named.length > 0, sections.length > 0 || matches(lesson.about), defined.length > 0].indexOf(true);
  return rank < 0 || !words[0] ? null : { rank, terms: named.length ? named : defined.slice(0, 1), sections };
}
