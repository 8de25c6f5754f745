// The site's playground: downloads its files, starts the Python worker, and connects natslab's renderer to it.

import playground from '../playground/index';
import type { HostRequest, PlaygroundModel, Script, Update } from '../playground/wire';
import { download, type Manifest } from './download';
import { formatFragment, LinkError, parseFragment, type Start } from './link';
import type { Files, FromPython, ToPython } from './messages';
import { Pace } from './pace';
import { readProgress, writeProgress } from './saved-goals';
import { find, Shell } from './shell';
import { findObstacle } from './support';

/** Those of natslab/course/playground/site_page.py, beside the renderer's. */
type FromSitePage = { op: 'started' } | { op: 'progress'; text: string } | { op: 'failed'; error: string } | Update;

const UNSAVED = 'This browser does not let the page store your goals, so they are lost when you close it.';
const DISK_FULL = "The servers' disk of 256 MB is full, so they cannot store anything. Reload the page to start again.";
const MAX_SILENCE = 20; // seconds without a message from the worker, which reports every second

const shell = new Shell();
const lifetime = new AbortController();

function fail(reason: string): void {
  lifetime.abort();
  shell.showProblem(`The playground has failed. ${reason}`, ['Start again', () => location.reload()]);
}

function restartEmpty(): void {
  history.replaceState(null, '', '#level=sandbox');
  location.reload();
}

function share(script: Script): void {
  try {
    shell.showLink(new URL(`#${formatFragment(script)}`, location.href).href);
    find('elections').hidden = script.servers === 1;
    find('shortened').hidden = !script.is_shortened;
  } catch (error) {
    shell.showLink('', (error as LinkError).message);
  }
}

function serveRenderer(event: Event): void {
  const request = (event as CustomEvent<HostRequest>).detail;
  if (request.action === 'share') {
    share(request.script);
  } else if (request.action === 'lesson' || request.action === 'course') {
    shell.openLesson(request.action === 'lesson' ? request.lesson : '');
  } else if (request.action === 'notebook') {
    return; // the renderer downloads it
  }
  event.preventDefault();
}

/** Keep the address in step, so that a reload or a bookmark opens the same level. */
function followLevel({ panel }: Update): void {
  const fragment = `#level=${panel.level}`;
  if (!panel.steps.length && location.hash !== fragment) {
    history.replaceState(null, '', fragment);
  }
}

function run(files: Files, manifest: Manifest, start: Start): void {
  const worker = new Worker(URL.createObjectURL(files['python-worker.js']), { type: 'module', name: 'python' });
  const post = (message: ToPython): void => worker.postMessage(message);
  const listeners = new Set<(message: unknown) => void>();
  const settings: Record<string, unknown> = { tab: true, shares: true, lostTime: 0 };
  const model: PlaygroundModel = {
    get: name => settings[name],
    send: message => post({ op: 'page', json: JSON.stringify(message) }),
    on: (event, listener) => event === 'msg:custom' && listeners.add(listener),
    off: (_, listener) => listeners.delete(listener)
  };
  const pace = new Pace();
  let [isStarted, isSaved, hasWork, silence] = [false, true, false, 0];
  const followVisibility = (): void => {
    if (document.hidden) {
      pace.noteHidden();
    }
    post({ op: 'pause', isPaused: document.hidden });
  };
  const handle = (message: FromSitePage): void => {
    if (message.op === 'started') {
      isStarted = true;
      shell.showPlayground();
      playground.render({ model, el: shell.host, signal: lifetime.signal });
      document.addEventListener('visibilitychange', followVisibility);
      followVisibility();
    } else if (message.op === 'progress') {
      isSaved = writeProgress(message.text);
    } else if (message.op === 'failed') {
      fail(message.error);
    } else {
      [...listeners].forEach(listener => listener(message));
      if (message.op === 'panel') {
        followLevel(message);
        hasWork = message.panel.work !== '';
      }
    }
  };
  worker.onmessage = ({ data }: MessageEvent<FromPython>) => {
    silence = 0;
    if (data.op === 'page') {
      settings.lostTime = data.lost / 1000;
      handle(JSON.parse(data.json) as FromSitePage);
    } else if (data.op === 'failed') {
      fail(data.reason);
    } else if (isStarted && !document.hidden) {
      shell.showNotice(pace.describe(data.real, data.lost) || (data.isDiskFull ? DISK_FULL : isSaved ? '' : UNSAVED));
    }
  };
  // It counts its own ticks, so that a computer's sleep is not taken for silence.
  const watchdog = setInterval(() => {
    silence = isStarted && !document.hidden ? silence + 1 : 0;
    if (silence > MAX_SILENCE) {
      lifetime.abort();
      shell.showProblem(
        `The playground did not answer for ${MAX_SILENCE} seconds, so it was stopped. A very large command can cause that.`,
        start.script ? ['Open an empty sandbox', restartEmpty] : ['Start again', () => location.reload()]
      );
    }
  }, 1000);
  lifetime.signal.addEventListener('abort', () => clearInterval(watchdog));
  worker.onerror = event => fail(event.message || 'Its worker did not start.');
  lifetime.signal.addEventListener('abort', () => worker.terminate());
  window.addEventListener('beforeunload', event => hasWork && event.preventDefault(), { signal: lifetime.signal });
  shell.host.addEventListener('natslab:playground', serveRenderer);
  const servers = start.script?.servers ?? (start.level === 4 ? 3 : 1);
  post({ op: 'boot', files, serverVersion: manifest.serverVersion, servers });
  post({ op: 'page', json: JSON.stringify({ ...start, progress: readProgress() }) });
}

async function main(): Promise<void> {
  window.addEventListener('hashchange', () => location.reload());
  const obstacle = findObstacle();
  if (obstacle) {
    shell.showProblem(obstacle);
    return;
  }
  const start = parseFragment(location.hash.slice(1));
  const manifest = JSON.parse(find('manifest').textContent) as Manifest;
  shell.showStarting();
  const files = await download(
    manifest,
    (done, total) => lifetime.signal.aborted || shell.showDownload(done, total)
  ).catch((error: unknown) => {
    throw new Error(`Its files could not be downloaded (${(error as Error).message}). Check your connection.`);
  });
  shell.showStarting();
  run(files, manifest, start);
}

main().catch((error: unknown) => {
  if (error instanceof LinkError) {
    shell.showProblem(`${error.message} Nothing was run.`, ['Open level 1', () => location.assign('#level=1')]);
  } else {
    fail((error as Error).message);
  }
});
