// The MIME types of cards and of a picture's buttons; see natslab/playback/.

export const CARD_MIME = 'application/vnd.natslab.card+json';
export const BUTTONS_MIME = 'application/vnd.natslab.buttons+json'; // nothing of them is saved
