"""The site's live playground, on a web server of its own."""

import pytest

from tests.browser.site.live import serving, visiting, write_site
from tests.plugins.missing_programs import require


@pytest.fixture(scope="session")
def host(tmp_path_factory):
    require("site-tools")
    write_site(folder := tmp_path_factory.mktemp("site"))
    with serving(folder) as started:
        yield started


@pytest.fixture
def visitor(browser, host):
    with visiting(browser, host) as each:
        yield each
