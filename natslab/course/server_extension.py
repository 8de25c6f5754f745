"""The Jupyter server extension behind the first page, the course's search and the learner's work.

`GET natslab/work?folder=F` returns the zip file, and `POST natslab/work?folder=F&name=N` restores the zip
file in its body. `GET natslab/search?folder=F&question=Q` searches the lessons.
`GET natslab/progress?folder=F` returns the lessons that were begun, abridged.
`GET natslab/editions?folder=F` lists the outdated copies, and `POST natslab/editions?folder=F&name=N` resets
one of them. `GET natslab/start/F` redirects to the playground or the course page. F is relative to Jupyter's
root, and no kernel is needed. `PUT natslab/temporary-kernels/ID` ends a kernel once its page is gone.
`GET natslab/language` returns the learner's language with its programs, and `PUT` with `?name=N` sets it.

Jupyter loads this module at every start, so the handlers import the rest of natslab when they are first used.
"""

from __future__ import annotations

import asyncio
import contextlib
import getpass
import itertools
import json
import os
import re
import secrets
import threading
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVar
from urllib.parse import quote

from jupyter_core.utils import ensure_async
from jupyter_server.auth.decorator import authorized
from jupyter_server.base.handlers import APIHandler, JupyterHandler
from jupyter_server.services.contents.fileio import FileManagerMixin
from jupyter_server.utils import url_path_join
from tornado import web

from natslab._system.paths import is_file_name
from natslab.errors import CommandError, NatslabError, render

if TYPE_CHECKING:
    from jupyter_server.serverapp import ServerApp

_T = TypeVar("_T")
_NOTES_HEADER = "X-Natslab-Notes"  # of a download: percent-encoded text about the files that it lacks
_LEARNER_HEADER = "X-Natslab-Learner"  # of a download: a percent-encoded part of its file name
_MAX_LIST_SIZE = 1200  # bytes of names in that header, so that they fit a dialog and a proxy's buffer
ABANDONED_AFTER = 120  # seconds without a connection, after which a temporary kernel is shut down
_SERVER_TAG = secrets.token_hex(3)
_kernel_watchers: dict[str, asyncio.Task[None]] = {}  # by kernel id
_folder_lock = threading.Lock()  # two tabs may send requests at once


def _check_folder_name(name: str) -> None:
    """Raise CommandError unless a path from a request is a visible one inside Jupyter's root folder."""
    parts = filter(None, name.split("/"))
    if name.startswith("/") or any(part.startswith(".") or not is_file_name(part) for part in parts):
        raise CommandError(f"{name} is not a visible folder inside Jupyter's root folder.")


async def _run_in_thread(action: Callable[[], _T], handler: APIHandler) -> _T:
    """Return the result of `action`. After a NatslabError, end the handler's request with it."""
    try:
        return await asyncio.to_thread(action)
    except NatslabError as error:
        handler.set_status(400)
        raise web.Finish(json.dumps({"message": " ".join(render(error))})) from None


class FolderHandler(APIHandler):
    """The base of the handlers that act on a folder, for users who may access Jupyter's files."""

    auth_resource = "contents"

    async def _run(self, action: Callable[[Path, Path], _T]) -> _T:
        """Return `action(folder, root)`, run in a thread. After a NatslabError, end the request with it."""
        root = Path(self.contents_manager.root_dir)
        name = self.get_query_argument("folder", "", strip=False)

        def run_alone() -> _T:
            """Check the folder's name, and run the action while no other one runs."""
            if not isinstance(self.contents_manager, FileManagerMixin):  # then `root` may be "/"
                raise CommandError(
                    "This Jupyter server does not store its files in a folder.",
                    "Use the file browser to download or upload notebooks, and %natslab search to search.",
                )
            _check_folder_name(name)
            with _folder_lock:
                return action(root / name, root)

        return await _run_in_thread(run_alone, self)


class WorkHandler(FolderHandler):
    """Downloads and restores a learner's work."""

    @web.authenticated
    @authorized
    async def get(self) -> None:
        """Reply with the zip file of the folder's work."""
        content, notes = await self._run(_download)
        self.set_header(_NOTES_HEADER, quote(" ".join(notes), errors="replace"))
        self.set_header("Cache-Control", "no-store")
        self.set_header(_LEARNER_HEADER, quote(_name_learner()))
        self.set_attachment_header("natslab-work.zip")
        await self.finish(content, set_content_type="application/zip")

    @web.authenticated
    @authorized
    async def post(self) -> None:
        """Restore the zip file in the request's body; reply with `summary`, `notes` and `written`."""
        label = self.get_query_argument("name", "The file")
        reply = await self._run(lambda folder, _: _restore(self.request.body, label, folder))
        await self.finish(json.dumps(reply))


class SearchHandler(FolderHandler):
    """Searches a folder's lessons."""

    @web.authenticated
    @authorized
    async def get(self) -> None:
        """Reply with `hits` and `problems`. An empty question only prepares the index."""
        question = self.get_query_argument("question", "")
        await self.finish(json.dumps(await self._run(lambda folder, _: _search(question, folder))))


class ProgressHandler(FolderHandler):
    """Reports how far the learner has come in a folder's lessons."""

    @web.authenticated
    @authorized
    async def get(self) -> None:
        """Reply with `notebooks`, the result of `abridge_lessons`."""
        self.set_header("Cache-Control", "no-store")
        await self.finish(json.dumps({"notebooks": await self._run(lambda folder, _: _abridge(folder))}))


class EditionsHandler(FolderHandler):
    """Lists the copies that have a newer edition, and replaces one."""

    @web.authenticated
    @authorized
    async def get(self) -> None:
        """Reply with `outdated`, the file names of those copies. Any `name` arguments limit the search."""
        names = self.get_query_arguments("name") or None
        outdated = await self._run(lambda folder, _: _list_outdated(folder, names))
        self.set_header("Cache-Control", "no-store")
        await self.finish(json.dumps({"outdated": outdated}))

    @web.authenticated
    @authorized
    async def post(self) -> None:
        """Replace the outdated copy `name`; reply with `backup`, the file name under which it was saved."""
        name = self.get_query_argument("name", "")
        await self.finish(json.dumps({"backup": await self._run(lambda folder, _: _renew(name, folder))}))


class LanguageHandler(APIHandler):
    """Reads and sets the language of the lessons' programs."""

    auth_resource = "contents"

    @web.authenticated
    @authorized
    async def get(self) -> None:
        """Reply with the chosen `language`, its `translations`, and the `names` of all languages."""
        self.set_header("Cache-Control", "no-store")
        await self.finish(json.dumps(await _run_in_thread(_describe_language, self)))

    @web.authenticated
    @authorized
    async def put(self) -> None:
        """Save the language `name`, and reply as `get` does."""
        from natslab.course.lessons.languages import save_language

        name = self.get_query_argument("name", "")
        await _run_in_thread(lambda: save_language(name), self)
        await self.finish(json.dumps(await _run_in_thread(_describe_language, self)))


class StartHandler(JupyterHandler):
    """The first page of `natslab lab` and Binder, which is chosen at each visit."""

    auth_resource = "contents"

    @web.authenticated
    @authorized
    async def get(self, name: str | None) -> None:
        """Redirect to the playground, or to the course page of the folder `name`, with the same query."""
        from natslab.course.lessons import course, lessons, outline

        name = name or ""
        try:
            _check_folder_name(name)
        except CommandError as error:
            raise web.HTTPError(404, "%s", error.what) from None
        folder = Path(self.contents_manager.root_dir, name)
        is_local = isinstance(self.contents_manager, FileManagerMixin)
        has_course = is_local and os.path.isfile(folder / outline.FILE)  # noqa: ASYNC240
        if has_course and await asyncio.to_thread(lessons.opens_on_course, folder):
            page = url_path_join("lab/tree", quote(name), outline.FILE) + "?"
        else:
            page = "lab?natslab-playground&"
            plan = await asyncio.to_thread(course.read_plan, folder) if has_course else None
            if plan and name:
                page += (
                    f"natslab-folder={quote(name.rstrip('/'))}&"  # there may be other courses, as on Binder
                )
        self.redirect(f"{self.base_url}{page}{self.request.query}".rstrip("?&"))


class TemporaryKernelHandler(APIHandler):
    """Ends the playground's kernel after its browser tab was closed: it holds nothing worth keeping."""

    auth_resource = "kernels"

    @web.authenticated
    @authorized
    async def put(self, kernel_id: str) -> None:
        """Shut the kernel down once it has had no connection for ABANDONED_AFTER seconds."""
        if kernel_id not in _kernel_watchers:
            watcher = asyncio.create_task(_shut_down_when_abandoned(self.kernel_manager, kernel_id))
            _kernel_watchers[kernel_id] = watcher
            watcher.add_done_callback(lambda _: _kernel_watchers.pop(kernel_id))
        self.set_status(204)
        await self.finish()


async def _shut_down_when_abandoned(kernels: Any, kernel_id: str) -> None:
    """Watch a kernel until it ends. It counts checks, not time, so that a laptop's sleep does not end it."""
    seconds_alone = 0
    with contextlib.suppress(web.HTTPError, KeyError):  # the kernel has ended
        while seconds_alone < ABANDONED_AFTER:
            await asyncio.sleep(1)
            if not (model := await ensure_async(kernels.kernel_model(kernel_id))):
                return  # as a gateway reports its end
            seconds_alone = 0 if model["connections"] else seconds_alone + 1
        await ensure_async(kernels.shutdown_kernel(kernel_id))


def _describe_language() -> dict[str, Any]:
    """Return the fields of LanguageHandler's reply."""
    from natslab.course.lessons.languages import NAMES, list_translations, read_language

    language = read_language()
    return {"language": language, "names": NAMES, "translations": [*map(vars, list_translations(language))]}


def _require_folder(folder: Path) -> None:
    """Raise CommandError unless the lessons' folder exists."""
    if not os.path.isdir(folder):
        raise CommandError("The folder of the lessons no longer exists.", "Open the course page again.")


def _abridge(folder: Path) -> dict[str, dict[str, Any]]:
    """Return the folder's abridged lessons, by file name."""
    from natslab.course.lessons.abridged import abridge_lessons

    _require_folder(folder)
    return abridge_lessons(folder)


def _list_outdated(folder: Path, names: list[str] | None) -> list[str]:
    """Return the file names of the folder's copies that have a newer edition, among `names` if given."""
    from natslab.course.lessons.lessons import list_outdated

    return list_outdated(folder, names)


def _renew(name: str, folder: Path) -> str | None:
    """Reset an outdated copy, and return its backup's file name. Raises CommandError for any other file."""
    from natslab.course.lessons.lessons import list_outdated, reset_lesson

    if not list_outdated(folder, [name]):
        raise CommandError(f"There is no newer edition of {name}.", "Reload the course page.")
    backup = reset_lesson(folder / name)
    return backup.name if backup else None


def _search(question: str, folder: Path) -> dict[str, Any]:
    """Return the reply's fields. Excerpts are in pieces, because JavaScript counts characters differently."""
    from natslab.course.lessons.search import search, split_excerpt

    _require_folder(folder)
    problems: list[str] = []
    hits = search(question, folder, problems=problems)
    return {"hits": [{**vars(hit), "pieces": split_excerpt(hit)} for hit in hits], "problems": problems}


def _name_learner() -> str:
    """Return a word that tells this user's downloads from those of a class's other learners."""
    name = os.environ.get("JUPYTERHUB_USER", "")
    if not name:
        with contextlib.suppress(KeyError, OSError, ImportError):  # a container's user may have no name
            name = getpass.getuser()
        name = f"{name[:40]}-{_SERVER_TAG}"  # a classroom's laptops may share one login
    return re.sub(r"[^\w.@-]+", "-", name)[-80:].strip("-")


def _download(folder: Path, root: Path) -> tuple[bytes, list[str]]:
    """Return the folder's zip file, and sentences about what it lacks, such as notebooks in `root`."""
    from natslab.course.lessons.restoring import list_files
    from natslab.course.lessons.work_archive import describe_upload_limit, group_omitted, pack_work
    from natslab.course.lessons.work_files import INDEX, list_work_outside

    outside = set(omitted := list_work_outside(folder, root))
    content = pack_work(folder, omitted)
    omitted.sort(key=lambda entry: entry in outside)  # the learner expects the folder's own files above all
    sizes = itertools.accumulate(len(quote(f"{entry}, ", errors="replace")) for entry in omitted)
    shown = omitted[: sum(size <= _MAX_LIST_SIZE for size in sizes)]
    if rest := len(omitted) - len(shown):
        shown.append(f"{rest:,} more (see {INDEX} in the zip file)")
    notes = [note for group in group_omitted(shown).items() for note in list_files(*group)]
    return content, [*notes, *describe_upload_limit(len(content))]


def _restore(content: bytes, label: str, folder: Path) -> dict[str, Any]:
    """Restore the zip file `content`, which errors call `label`, and return the reply's fields."""
    from natslab.course.lessons.restoring import restore_work
    from natslab.course.lessons.work_archive import unpack_work

    omitted: list[str] = []
    result = restore_work(unpack_work(content, label, omitted), folder, omitted)
    return {"summary": result.summarize(), "notes": result.list_notes(), "written": result.written}


def _jupyter_server_extension_points() -> list[dict[str, str]]:
    """Name this module as a server extension, for Jupyter."""
    return [{"module": __name__}]


def _load_jupyter_server_extension(server: ServerApp) -> None:
    """Add the handlers below the server's URL prefix."""
    prefix = url_path_join(server.web_app.settings["base_url"], "natslab")
    application: web.Application = server.web_app
    application.add_handlers(
        ".*$",
        [
            (f"{prefix}/work", WorkHandler),
            (f"{prefix}/search", SearchHandler),
            (f"{prefix}/progress", ProgressHandler),
            (f"{prefix}/editions", EditionsHandler),
            (f"{prefix}/language", LanguageHandler),
            (f"{prefix}/start(?:/(.*))?", StartHandler),
            (rf"{prefix}/temporary-kernels/([\w-]+)", TemporaryKernelHandler),
        ],
    )
