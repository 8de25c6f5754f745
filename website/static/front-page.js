// Plays the front page's recording: natslab's renderer gets the frames that a kernel would send it, at their times.

/** Called by the recording's file, with the story (see website/playground_recording.py) and the renderer's source. */
window.natslabPlay = async ([story, source]) => {
  // A page that was opened from disk may not import a file.
  const { default: renderer } = await import(URL.createObjectURL(new Blob([source], { type: 'text/javascript' })));
  const figure = document.querySelector('.front-recording');
  const playButton = figure.querySelector('.front-play');
  const stepButtons = figure.querySelectorAll('.front-step');
  const captions = figure.querySelectorAll('figcaption li');
  const reducedMotion = matchMedia('(prefers-reduced-motion: reduce)');

  let time = 0; // seconds into the story
  let frames = []; // for the stage's width
  let next = 0; // the index of the first frame that is not sent yet
  let sequence = 0;
  let isPlaying = false;
  let animation = 0;
  let removeStage = () => {};
  const listeners = new Set();

  function send(frame) {
    const now = story.start + time;
    const cursor = { mode: isPlaying ? 'live' : 'paused', n: 0, head: 0, t: now, now, speed: 1, selection: '' };
    sequence++;
    listeners.forEach(listener => listener({ ...frame, seq: sequence, cursor }));
  }

  /** Bring the picture, the caption and the steps up to `time`. */
  function update() {
    while (frames[next]?.t <= time) send(frames[next++]);
    story.steps.forEach((step, i) => {
      const share = (time - step.t) / ((story.steps[i + 1]?.t ?? story.duration) - step.t);
      stepButtons[i].style.setProperty('--share', Math.max(0, Math.min(1, share)));
      for (const element of [stepButtons[i], captions[i]]) element.ariaCurrent = share >= 0 && share < 1 ? 'step' : null;
    });
  }

  // The stage says hello at its start, and when it needs the other width.
  const model = {
    get: name => name === 'carried' || undefined,
    on: (event, listener) => event === 'msg:custom' && listeners.add(listener),
    off: (event, listener) => listeners.delete(listener),
    send({ op, width }) {
      if (op !== 'hello') return;
      queueMicrotask(() => {
        frames = width < story.wide[0].scene.width ? story.narrow : story.wide;
        next = frames.findLastIndex(frame => frame.scene && frame.t <= time);
        update();
      });
    }
  };

  /** Jump to a time, in a new stage, so that no dot travels backwards. */
  function seek(seconds) {
    time = seconds;
    frames = [];
    removeStage();
    removeStage = renderer.render({ model, el: figure.querySelector('.front-picture > div') });
  }

  function setPlaying(value) {
    isPlaying = value;
    playButton.ariaLabel = playButton.title = value ? 'Pause' : 'Play';
    figure.classList.toggle('front-playing', value);
    send({ op: 'delta' });
    cancelAnimationFrame(animation);
    let previous;
    const tick = now => {
      time += Math.min(0.25, (now - (previous ?? now)) / 1000); // a hidden tab gets no ticks
      previous = now;
      if (!figure.isConnected) return removeStage(); // the live playground has taken its place
      time < story.duration ? update() : seek(0);
      animation = requestAnimationFrame(tick);
    };
    if (value) animation = requestAnimationFrame(tick);
  }

  playButton.addEventListener('click', () => setPlaying(!isPlaying));
  stepButtons.forEach((button, i) => button.addEventListener('click', () => seek(story.steps[i].t)));
  reducedMotion.addEventListener('change', () => reducedMotion.matches && setPlaying(false));
  figure.querySelector('.front-controls').hidden = false;
  setPlaying(!reducedMotion.matches);
  seek(0);
};

// The playground's page adds the recording later, and then its two scripts could run in any order.
for (const { dataset } of document.querySelectorAll('.front-recording[data-script]')) {
  document.head.append(Object.assign(document.createElement('script'), { src: dataset.script }));
}
