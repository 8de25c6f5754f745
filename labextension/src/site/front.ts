// On the front page: replaces the button that starts the playground with the reason, if it cannot run here.

import { findObstacle } from './support';

const obstacle = findObstacle();
const button = document.querySelector('.front-links a[href^="play/"]');
if (obstacle && button) {
  button.parentElement?.after(
    Object.assign(document.createElement('p'), { className: 'front-obstacle', textContent: obstacle })
  );
  button.remove();
}
