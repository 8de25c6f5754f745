// Unpacks a lesson's recorded scenes into the elements that the player of exported pages reads, then starts that player.
{
  const player = new URL('player.js', document.currentScript.src);

  // Views grow as they are drawn, which moves the target of a link. Follow it until the reader takes over.
  const follower = new ResizeObserver(() => document.querySelector(':target')?.scrollIntoView({ behavior: 'instant' }));
  if (performance.getEntriesByType('navigation')[0]?.type === 'navigate') {
    follower.observe(document.querySelector('article'));
  }
  for (const event of ['wheel', 'pointerdown', 'keydown']) {
    addEventListener(event, () => follower.disconnect(), { capture: true, passive: true, once: true });
  }

  /** Called by a lesson's file of scenes, with their JSON by element id, gzipped and in base64. */
  window.natslabReplay = async packed => {
    const bytes = Uint8Array.from(atob(packed), character => character.charCodeAt(0));
    const scenes = await new Response(new Blob([bytes]).stream().pipeThrough(new DecompressionStream('gzip'))).json();
    const addScript = properties => document.body.append(Object.assign(document.createElement('script'), properties));
    for (const [id, content] of Object.entries(scenes)) {
      addScript({ type: 'application/json', id, textContent: JSON.stringify(content) });
    }
    addScript({ src: player });
  };
}
