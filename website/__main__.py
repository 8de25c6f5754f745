"""The command behind `make site`."""

from __future__ import annotations

import shutil
import tempfile
from pathlib import Path

import click
from sphinx.cmd.build import build_main

from natslab.course.lessons.lessons import match_lessons
from natslab.errors import CommandError, NatslabError
from website import front_page, links, previews, search, sources
from website.addresses import AddressError, Repository, parse_both
from website.live import build as live
from website.live import tools
from website.playground_recording import Story, load_story, record_story, save_story
from website.recordings import RecordingCache

HERE = Path(__file__).parent

_NO_REPOSITORY = (
    "It has no link to Binder and no `git clone` command, because the repository's address is not known.\n"
    "To add them, run: make site REPOSITORY=https://github.com/OWNER/NAME"
)


@click.command()
@click.option("--lessons", default="all", help='The lessons to record, such as 00,03; or "all" or "none".')
@click.option("--reuse", is_flag=True, help="Keep recordings that were made before natslab's code changed.")
@click.option("--jobs", type=click.IntRange(1, 16), default=2, help="How many lessons to record at once.")
@click.option(
    "--playground/--no-playground", default=True, help="Build the playground that runs in a browser."
)
@click.option("--repository", "address", default="", help="The public address, for Binder and `git clone`.")
@click.option("--site", "site_address", default="", help="The site's own public address, for link previews.")
@click.option(
    "--root",
    type=click.Path(exists=True, file_okay=False, resolve_path=True, path_type=Path),
    default=HERE.parent,
    help="The folder with README.md, docs and natslab/notebooks.",
)
def main(
    lessons: str, reuse: bool, jobs: int, playground: bool, address: str, site_address: str, root: Path
) -> None:
    """Build the site in build/site, recording whatever is not in build/site-cache."""
    cache, site = root / "build" / "site-cache", root / "build" / "site"
    recordings = RecordingCache(cache, reuse)
    try:
        repository, site_url = parse_both(address, site_address)
        for line in recordings.update(_select_lessons(root / sources.LESSONS, lessons), jobs):
            click.echo(line)
        story = _get_story(root, cache / "playground.json", reuse)
        live_files = _build_playground(cache / "live") if playground and story else {}
        _build_site(root, site, recordings, story, repository, site_url, live_files)
    except AddressError as e:
        raise click.ClickException(str(e)) from None
    except NatslabError as e:
        raise click.ClickException(f"{e.message}\n{e.hint}") from None
    click.echo(f"The site is ready: {site / 'index.html'}")
    if live_files:
        click.echo(
            f"Its playground needs a web server, such as: python -m http.server -b 127.0.0.1 -d {site}"
        )
    click.echo(f"It leads to {repository.url} and to Binder." if repository else _NO_REPOSITORY)


def _get_story(root: Path, path: Path, reuse: bool) -> Story | None:
    """Return the front page's recording from `path`, or else a new one; None if the README needs none."""
    if not front_page.has_animation((root / "README.md").read_text(encoding="utf-8")):
        return None
    if story := load_story(path, reuse):
        return story
    click.echo("Recording the playground for the front page, which takes half a minute.")
    story = record_story()
    save_story(story, path)
    return story


def _build_playground(cache: Path) -> dict[str, bytes]:
    """Return the files of the live playground; none, with a message, if a build tool is missing."""
    if missing := tools.list_missing():
        click.echo(
            f"The site gets only the playground's recording. The live one needs {' and '.join(missing)}."
        )
        return {}
    click.echo("Building the live playground, which takes two minutes the first time.")
    return live.build_files(cache)


def _select_lessons(folder: Path, selection: str) -> list[Path]:
    """Return the lessons in `folder` that a value of `--lessons` selects. Raises CommandError."""
    names = [] if selection == "none" else sorted(path.name for path in folder.glob("*.ipynb"))
    if selection not in ("all", "none"):
        names = sorted({name for word in selection.split(",") for name in match_lessons(word.strip(), names)})
    return [folder / name for name in names]


def _build_site(
    root: Path,
    site: Path,
    recordings: RecordingCache,
    story: Story | None,
    repository: Repository | None,
    site_url: str,
    live_files: dict[str, bytes],
) -> None:
    """Build and check the pages, then replace the folder `site` with them.

    Raises CommandError, and leaves `site` as it was, after a warning of Sphinx or a broken link. It always
    starts from nothing, because an incremental build does not notice that a link's target has gone.
    """
    with tempfile.TemporaryDirectory(prefix="site-", dir=site.parent) as temporary:
        project, pages, doctrees = (Path(temporary) / name for name in ("project", "pages", "doctrees"))
        sources.write_project(root, project, recordings, story, repository, is_live=bool(live_files))
        options = ["--quiet", "--fail-on-warning", "--conf-dir", HERE, "--doctree-dir", doctrees]
        if build_main([str(argument) for argument in (*options, project, pages)]):
            raise CommandError(
                "Sphinx reported the problems above.",
                "Fix them in the files of the same name: index.md is README.md, and a page in notebooks/ "
                "is a lesson.",
            )
        search.write_index(root / sources.LESSONS, pages)
        if story and live_files:
            lessons = [path.name for path in (root / sources.LESSONS).glob("*.ipynb")]
            live.write_folder(pages, live_files, lessons, front_page.render_standalone(story))
        previews.add_to_pages(pages, site_url)
        if problems := list(links.find_problems(pages)):
            raise CommandError("\n".join(["The site has broken links:", *problems]), "Fix or remove them.")
        if site.exists():
            shutil.rmtree(site)
        pages.rename(site)


if __name__ == "__main__":
    main()
