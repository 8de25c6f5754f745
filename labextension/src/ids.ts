// The ids under which the plugin and its commands are registered in JupyterLab.

export const PLUGIN_ID = 'natslab:plugin'; // also the id of the settings
export const PLAYGROUND_ID = 'natslab-playground'; // of its tab

export const COMMANDS = {
  panel: 'natslab:open',
  pane: 'natslab:pane',
  lessons: 'natslab:open-lessons',
  section: 'natslab:open-section',
  playground: 'natslab:open-playground',
  resume: 'natslab:resume',
  machinery: 'natslab:show-hidden-code',
  step: 'natslab:run-step',
  download: 'natslab:download-work',
  restore: 'natslab:restore-work',
  newerEdition: 'natslab:get-newer-edition',
  newLab: 'natslab:new-lab',
  newCluster: 'natslab:new-cluster',
  up: 'natslab:up',
  down: 'natslab:down',
  dock: 'natslab:dock'
} as const;

export const CATEGORY = 'NATS';
