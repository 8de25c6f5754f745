// Finds out whether this browser can run the playground. The front page uses it too.

/** Return why it cannot; '' if it can. */
export function findObstacle(): string {
  if (location.protocol === 'file:') {
    return 'The playground needs a web server, and this page was opened from a file. In the folder of the site, run: python -m http.server -b 127.0.0.1';
  }
  if (typeof WebAssembly === 'undefined') {
    return 'The playground needs WebAssembly, which is turned off in this browser.';
  }
  if (!('Suspending' in WebAssembly)) {
    return 'This browser cannot run the playground, because it lacks JavaScript Promise Integration for WebAssembly. A current Chrome, Edge or Firefox has it.';
  }
  return '';
}
