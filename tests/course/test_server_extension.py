"""The server extension reaches no files that Jupyter's own contents API would withhold."""

import contextlib
import http.client
import urllib.error
import urllib.request

import pytest

from natslab.course.lessons import course
from tests.browser.jupyter import running
from tests.course.lessons.test_work import SAMPLE

READ_ONLY = """
from jupyter_server.auth import Authorizer

class ReadOnly(Authorizer):
    def is_authorized(self, handler, user, action, resource):
        return resource != "contents" or (action == "read" and "deny" not in handler.request.query)

c.ServerApp.authorizer_class = ReadOnly
"""
# Like the managers for object stores and databases, whose `root_dir` is "/".
NO_FILES = 'c.ServerApp.contents_manager_class = "jupyter_server.services.contents.manager.ContentsManager"'


def configured(root, config):
    (root / "config").mkdir()
    (root / "config" / "jupyter_server_config.py").write_text(config)
    return running(root, "jupyter_server")


def status_of(jupyter, query, body=None, route="work"):
    try:
        with urllib.request.urlopen(
            f"{jupyter.url}/natslab/{route}?token={jupyter.token}&{query}", body, 60
        ) as r:
            return r.status
    except urllib.error.HTTPError as error:
        with error:
            return error.code


def find_first_page(jupyter, path):
    """Return where `natslab/start` redirects to, or else its status."""
    with contextlib.closing(http.client.HTTPConnection(jupyter.url.removeprefix("http://"))) as connection:
        connection.request(
            "GET", f"/natslab/start{path}", headers={"Authorization": f"token {jupyter.token}"}
        )
        with connection.getresponse() as response:
            return response.getheader("Location", response.status)


@pytest.mark.slow
def test_the_first_page_is_chosen_at_each_visit(tmp_path):
    with configured(tmp_path, READ_ONLY) as jupyter:
        folder = jupyter.docs / "my class"
        folder.mkdir()
        (folder / "course.natslab").write_text("{}")
        assert find_first_page(jupyter, "/my%20class?reset") == "/lab?natslab-playground&reset"
        course.write_selection(folder, [])
        assert find_first_page(jupyter, "/my%20class?reset") == "/lab/tree/my%20class/course.natslab?reset"
        (folder / course.FILE).write_text(course.format_course([], course.Plan(playground=5)))
        assert find_first_page(jupyter, "/my%20class") == "/lab?natslab-playground&natslab-folder=my%20class"
        course.write_selection(jupyter.docs, [])
        assert find_first_page(jupyter, "") == "/lab?natslab-playground"  # it has no course page
        (jupyter.docs / "course.natslab").write_text("{}")
        assert find_first_page(jupyter, "") == "/lab/tree/course.natslab"
        assert [find_first_page(jupyter, path) for path in ("?deny", "/..", "/.hidden")] == [403, 404, 404]


@pytest.mark.slow
def test_authorizer_decides_who_may_download_and_restore(tmp_path):
    with configured(tmp_path, READ_ONLY) as jupyter:
        (jupyter.docs / "course.natslab").write_text("{}")
        assert status_of(jupyter, "folder=") == 200
        assert status_of(jupyter, "folder=&deny") == 403
        assert status_of(jupyter, f"folder={'x' * 300}") == 400
        (jupyter.docs / ".hidden").mkdir()
        (jupyter.docs / ".hidden" / "course.natslab").write_text("{}")
        assert status_of(jupyter, "folder=.hidden") == 400
        assert status_of(jupyter, "folder=new", SAMPLE.read_bytes()) == 403
        assert not (jupyter.docs / "new").exists()
        queries = ("question=%22ttl", "question=ttl&deny", "folder=.hidden", "folder=..", "folder=%00")
        for route in ("search", "progress"):
            assert [status_of(jupyter, query, route=route) for query in queries] == [200, 403, 400, 400, 400]


@pytest.mark.soak
def test_server_without_local_files_is_refused(tmp_path):
    with configured(tmp_path, NO_FILES) as jupyter:
        outside = tmp_path / "outside"
        assert status_of(jupyter, f"folder={outside.relative_to('/')}", SAMPLE.read_bytes()) == 400
        assert not outside.exists()
