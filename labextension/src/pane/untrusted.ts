// Shows natslab's pictures in an untrusted notebook, such as a restored lesson, where JupyterLab would show their text.

import { MimeModel, type IRenderMimeRegistry } from '@jupyterlab/rendermime';
import type { IRenderMime } from '@jupyterlab/rendermime-interfaces';
import { Panel } from '@lumino/widgets';
import { SVG_MIME } from '../mime';

/** Renders an SVG output of any notebook. For an untrusted SVG that is not natslab's, JupyterLab's rule holds. */
export class SafeSvg extends Panel implements IRenderMime.IRenderer {
  constructor(
    private createImage: () => IRenderMime.IRenderer,
    private rendermime: IRenderMimeRegistry
  ) {
    super();
  }

  renderModel(model: IRenderMime.IMimeModel): Promise<void> {
    const { [SVG_MIME]: svg, ...others } = model.data;
    const isPicture = typeof svg === 'string' && svg.startsWith('<svg class="natslab');
    const substitute = model.trusted || isPicture ? undefined : this.rendermime.preferredMimeType(others);
    const renderer = substitute ? this.rendermime.createRenderer(substitute) : this.createImage();
    this.widgets[0]?.dispose();
    this.addWidget(renderer);
    // JupyterLab draws an SVG in an <img>, where no script can run.
    return renderer.renderModel(isPicture ? new MimeModel({ data: model.data, trusted: true }) : model);
  }
}
