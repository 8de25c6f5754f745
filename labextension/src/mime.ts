// The MIME types of cards, pictures and their buttons; see natslab/playback/.

export const CARD_MIME = 'application/vnd.natslab.card+json';
export const BUTTONS_MIME = 'application/vnd.natslab.buttons+json'; // nothing of them is saved
export const SVG_MIME = 'image/svg+xml';
