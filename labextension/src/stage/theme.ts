// Detects the light or dark theme: the host's (JupyterLab, VS Code, others), or else the operating system's.

const DARK_QUERY = '(prefers-color-scheme: dark)';

/** Return whether the host's theme is dark or, if the host declares none, the operating system's. */
export function isDarkTheme(): boolean {
  const { body, documentElement: page } = document;
  if (body.dataset.jpThemeLight !== undefined) {
    return body.dataset.jpThemeLight === 'false';
  }
  const vscodeTheme = body.dataset.vscodeThemeKind ?? [...body.classList].find(name => name.startsWith('vscode-'));
  if (vscodeTheme !== undefined) {
    return vscodeTheme !== 'vscode-light' && vscodeTheme !== 'vscode-high-contrast-light';
  }
  const theme = page.getAttribute('theme') ?? page.dataset.theme ?? body.dataset.theme;
  if (theme === 'dark' || theme === 'light') {
    return theme === 'dark';
  }
  return matchMedia(DARK_QUERY).matches;
}

/** Keep the class `light` or `dark` on an element in step with the theme, until the signal aborts. */
export function followTheme(el: Element, signal: AbortSignal): void {
  /** Set the element's class from the current theme. */
  const applyTheme = (): void => {
    const isDark = isDarkTheme();
    el.classList.toggle('dark', isDark);
    el.classList.toggle('light', !isDark);
  };
  const observer = new MutationObserver(applyTheme);
  const options = { attributes: true, attributeFilter: ['class', 'theme', 'data-theme', 'data-jp-theme-light', 'data-vscode-theme-kind'] };
  observer.observe(document.body, options);
  observer.observe(document.documentElement, options);
  matchMedia(DARK_QUERY).addEventListener('change', applyTheme, { signal });
  signal.addEventListener('abort', () => observer.disconnect(), { once: true });
  applyTheme();
}
