"""A JupyterLab page that many tests share, because loading it takes longer than most of them."""

from tests.browser.jupyter import PANE_KEY, close_notebook, next_notebook, open_notebook, put_away


class SharedPage:
    def __init__(self, browser, jupyter):
        self._browser, self._jupyter = browser, jupyter
        self._notebook = None

    def open(self, name, width):
        """Open and return a notebook, loading the page first if necessary."""
        if self._notebook is None:
            self._notebook = open_notebook(self._browser, self._jupyter, name, width)
        else:
            self._notebook.page.set_viewport_size({"width": width, "height": 1000})
            self._notebook = next_notebook(self._notebook, name)
        return self._notebook

    def clear(self, passed):
        """Close the tabs for the next test. After a failure, print the logs and close the page."""
        if self._notebook is None:
            return
        page = self._notebook.page
        if passed:
            put_away(self._notebook)
            page.evaluate(f"{PANE_KEY} = 'true'")
            page.mouse.move(0, 0)
            page.evaluate("window.jupyterapp.shell.activateById('filebrowser')")
            return
        try:
            print((self._jupyter.docs.parent / "jupyter.log").read_text()[-3000:])
            print(*self._notebook.console, " ".join(page.inner_text("body").split()), sep="\n")
        finally:
            self.close()

    def close(self):
        if self._notebook is not None:
            close_notebook(self._notebook)
            self._notebook = None
