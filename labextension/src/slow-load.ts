// anywidget gives a widget's module two seconds to load. If a busy browser takes longer, anywidget still renders the
// widget, but from then on rejects every message from the kernel with "Failed to initialize model". The limit cannot be
// configured, so such a widget's comm is connected to the handler of ipywidgets that anywidget wraps.

interface CommMessage {
  content: { data: { method?: string } };
}

/** The parts of an ipywidgets model that receive the kernel's messages. */
interface WidgetModel {
  comm?: {
    on_msg(handler: (message: CommMessage) => Promise<void>): void;
    send(data: { method: 'request_state' }): void;
  };
  _handle_comm_msg?: (this: WidgetModel, message: CommMessage) => Promise<void>;
}

/** The proxy that anywidget passes to a module in place of the model. */
interface ModelProxy {
  get(name: 'layout'): WidgetModel | undefined;
  /** In ipywidgets, this returns the model behind the proxy. */
  set(changes: Record<string, never>): WidgetModel | undefined;
}

/**
 * The `initialize` hook of every widget: if the module loaded too late, restore the delivery of the kernel's messages.
 * It changes nothing if the module loaded in time, or on a host without ipywidgets, such as marimo.
 */
export function recoverFromSlowLoad({ model }: { model: ModelProxy }): void {
  const plainHandler = model.get('layout')?._handle_comm_msg; // a layout is a model that anywidget does not wrap
  if (!plainHandler) {
    return;
  }
  const widget = model.set({});
  // A message without a method has no effect. It must not be awaited, because anywidget holds it until this hook ends.
  widget?._handle_comm_msg?.({ content: { data: {} } }).catch(() => {
    widget.comm?.on_msg(plainHandler.bind(widget));
    widget.comm?.send({ method: 'request_state' }); // updates may have been dropped
  });
}
