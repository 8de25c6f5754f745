// The wire format between the kernel (natslab/magics/panel/) and the workbench.

export const VERSION = 1;

/** The first rows of a list, and its full length. */
export interface Truncated<T> {
  total: number;
  rows: T[];
}

export interface ServerRow {
  name: string;
  state: string;
  version: string;
  meta: boolean; // it is running, and leads the JetStream meta group
  in: number; // messages per second
  out: number;
  mem?: number; // MB
  connections?: number;
  slow?: number; // slow consumers
}

export interface LinkRow {
  a: string;
  b: string;
  type: string;
  state: string;
  delay: number;
  connected: boolean;
}

/** The leader and replicas of a stream, consumer or bucket. */
export interface Replication {
  leader: string;
  domain: string; // the JetStream domain; "" if there is only one
  current: number; // replicas that are up to date, including the leader
  reach: number; // replicas that the leader can reach, including itself (inferred)
  mute: boolean; // the leader is not reporting
  elsewhere?: boolean; // in an account or domain that commands do not go to
}

export interface ConsumerRow extends Replication {
  name: string;
  push: boolean;
  pending: number;
  ack_pending: number;
  redelivered: number;
  waiting: number;
  paused: boolean;
}

export interface StreamRow extends Replication {
  name: string;
  plain: string; // the name within its own domain
  subjects: string[];
  more: number; // number of subjects omitted
  storage: string;
  retention: string;
  replicas: number;
  messages: number;
  bytes: number;
  origin: string;
  consumers: Truncated<ConsumerRow>;
}

export interface BucketRow extends Replication {
  name: string;
  plain: string; // the name within its own domain
  kind: string;
  revisions: number;
  bytes: number;
  history: number;
  storage: string;
  replicas: number;
}

export interface ClientRow {
  name: string;
  cid: number;
  server: string;
  own: boolean; // one of the lab's own clients, or a program
  program?: boolean; // a connection of a program from `program add`
  lang: string;
  subscriptions: number;
  in: number; // messages that the client sent to the server
  out: number;
  waiting: number; // bytes pending for the client
  reconnected?: boolean; // then `in` and `out` count only since the last reconnect
}

export interface ViewRow {
  name: string;
  of: string[]; // the view's filters
  title: string;
}

export interface JobRow {
  id: number;
  verb: string;
  name: string;
  what: string; // description of the job
  count: number;
}

export interface Alarm {
  kind: string; // quorum, slow, down, frozen
  of: string; // the affected server or RAFT group
}

/** A lab or an attached NATS. */
export interface Target {
  name: string;
  started: number; // start time in Unix seconds, which also identifies it
  foreign?: boolean; // true for an attached NATS
}

/** The target that commands go to; `watched` is false if it has no sources, and `mode` is its playback mode. */
export interface CurrentTarget extends Target {
  watched: boolean;
  mode: string;
}

/** The doctor's assessment of an attached NATS. */
export interface Verdict {
  sentence: string;
  complete: boolean;
  all_servers: boolean; // the system account reports all servers
  troubles: Truncated<{ name: string; kind: string; sentence: string }>; // the problems found
  gaps: string[]; // what could not be checked
  seen: string[]; // the available kinds of report: streams, connections
}

/** Everything that the panel shows of one kernel. */
export interface Snapshot {
  seq: number;
  version: number;
  lab: CurrentTarget | null; // the target of commands
  places: Target[]; // all possible targets
  verdict?: Verdict; // only for an attached NATS
  every?: number; // seconds between the reports of an attached NATS
  fault?: string;
  follows_class?: boolean; // a pane would show the teacher's view
  views_there: { name: string; title: string }[]; // the views that can be opened
  servers: Truncated<ServerRow>;
  links: Truncated<LinkRow>;
  streams: Truncated<StreamRow>;
  buckets: Truncated<BucketRow>;
  clients: Truncated<ClientRow>;
  views: Truncated<ViewRow>;
  jobs: Truncated<JobRow>;
  /** `all`: no server is reporting. `since`: the frozen servers, whose reports are stale. */
  silent: { all: boolean; since: string[] };
  rate: { in: number; out: number };
  alarms: Alarm[];
}

const NO_ROWS = { total: 0, rows: [] };
const EMPTY_SNAPSHOT: Omit<Snapshot, 'seq' | 'version'> = {
  lab: null,
  places: [],
  views_there: [],
  servers: NO_ROWS,
  links: NO_ROWS,
  streams: NO_ROWS,
  buckets: NO_ROWS,
  clients: NO_ROWS,
  views: NO_ROWS,
  jobs: NO_ROWS,
  silent: { all: false, since: [] },
  rate: { in: 0, out: 0 },
  alarms: []
};

/** Return a snapshot from a kernel message, with empty defaults for missing fields. */
export function parseSnapshot(data: object): Snapshot {
  const state = { seq: 0, version: 0, ...EMPTY_SNAPSHOT, ...data };
  return state.lab && !state.places.length ? { ...state, places: [state.lab] } : state; // older kernels send no `places`
}

/** Return whether the kernel has a lab or, given `attached`, the attached NATS of that name, current or not. */
export function hasTarget(state: Snapshot | null | undefined, attached = ''): boolean {
  return !!state?.places.some(({ name, foreign }) => (foreign ? name : '') === attached);
}

/** A cell's source, and a 0-based line and column in it. */
export interface CellPosition {
  cell: string;
  line: number;
  column: number;
}

/** An error in a command: its 0-based line, its columns, its message (`what`) and a hint. */
export interface CommandProblem {
  line: number;
  from: number;
  to: number;
  what: string;
  hint: string;
}

/** The help for the word between the columns `from` and `to`; `says` is the description. */
export interface Help {
  from: number;
  to: number;
  title: string;
  says: string;
  usage: string;
  example: string;
}

/** The parameters (`needs`) and the reply (`gets`) of each request. */
export interface Requests {
  run: { needs: { line: string; on?: number }; gets: { said: string; lab: number } };
  inspect: { needs: { kind: string; name: string; of: string }; gets: { facts: [string, string][] } };
  still: { needs: { model: string }; gets: { svg: string; text?: string } };
  complete: { needs: CellPosition; gets: { items: { text: string; says: string }[]; from: number } };
  help: { needs: CellPosition; gets: { help: Help | null } };
  check: { needs: { cell: string }; gets: { found: CommandProblem[] } };
}

/** A request to dock a view; `of` has its filters. */
export interface DockRequest {
  view: string;
  of: string[];
  side: string;
  attached?: string;
}

/** The command (`line`) that a click in a view ran, and its output (`said`) or error. */
export interface ActionResult {
  act: number;
  line: string;
  lab: number; // the lab's start time; 0 if there is none
  said: string;
  error: string;
  hint: string;
}

export type FromKernel =
  | { op: 'probe' }
  | ({ op: 'state' } & Snapshot)
  | ({ op: 'answer'; id: number; error?: string; hint?: string } & Record<string, unknown>)
  | ({ op: 'acted' } & ActionResult)
  | ({ op: 'dock' } & DockRequest);
