// The user's settings, as declared in schema/plugin.json.

import type { ISettingRegistry } from '@jupyterlab/settingregistry';
import { Signal, type ISignal } from '@lumino/signaling';

/** The current values of the settings, clamped to their valid ranges. */
export class Settings {
  autostart = false;
  lessonPane = true;
  hz = 2; // snapshots per second, at most
  motion: 'system' | 'reduced' = 'system';
  fontScale = 1;
  private _changed = new Signal<this, void>(this);

  /** Emitted when the settings have been loaded or changed. */
  get changed(): ISignal<this, void> {
    return this._changed;
  }

  /** Copy the values from JupyterLab's settings now and on every change, emitting `changed` each time. */
  follow(settings: ISettingRegistry.ISettings): void {
    /** Copy and validate the values, and emit `changed`. */
    const update = (): void => {
      const { autostart, lessonPane, updateRate, motion, fontScale } = settings.composite;
      this.autostart = autostart === true;
      this.lessonPane = lessonPane !== false;
      this.hz = typeof updateRate === 'number' ? Math.min(2, Math.max(0.1, updateRate)) : 2;
      this.motion = motion === 'reduced' ? 'reduced' : 'system';
      this.fontScale = typeof fontScale === 'number' ? Math.min(2.5, Math.max(0.8, fontScale)) : 1;
      this._changed.emit();
    };
    settings.changed.connect(update);
    update();
  }
}
