import './panel.css';
import './status.css';
import './dock.css';
import './pane.css';
import './editor.css';
import './picture.css';
import './lesson.css';
import './result.css';
import './course.css';
import './playground-tab.css';
import '../../natslab/drawing/static/stage.css'; // cards of a notebook that has no kernel yet
import '../../natslab/drawing/static/card.css';
import './presentation.css';
