// The outline of a course, which natslab/course/lessons/outline.py writes beside the lessons.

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

/** A workshop's plan. Its cuts are already in the lessons and their minutes. */
export interface Plan {
  title: string;
  /** The minutes in the playground, before the first lesson. */
  playground: number;
}

export interface Outline {
  introduction: string;
  tracks: Track[];
  lessons: LessonOutline[];
  plan?: Plan | null;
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
      (!outline.plan || (isText(outline.plan.title) && Number.isFinite(outline.plan.playground))) &&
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

/** Return `files` in the order of the outline. Others are placed by name, as `order_key` in outline.py does. */
export function sortLessons<T extends { name: string }>(files: T[], outline: Pick<Outline, 'lessons'> | null): T[] {
  const names = outline?.lessons.map(({ file }) => file) ?? [];
  const keys = new Map<string, [string, number]>();
  names.forEach((name, index) => {
    const lowest = names.slice(index).reduce((a, b) => (a < b ? a : b));
    keys.set(name, [name === lowest ? name : lowest.slice(0, 2), index]);
  });
  const keyOf = ({ name }: T): [string, number] => keys.get(name) ?? [name, names.length];
  return [...files].sort((a, b) => {
    const [[nameA, indexA], [nameB, indexB]] = [keyOf(a), keyOf(b)];
    return nameA === nameB ? indexA - indexB : nameA < nameB ? -1 : 1;
  });
}
