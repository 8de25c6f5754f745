"""The README as a package index shows it, where a relative link would lead nowhere.

hatch_build.py loads this file where natslab is not installed, so it imports nothing that needs natslab.
"""

from __future__ import annotations

import re

from website.addresses import Repository, replace_blocks

_CODE_OR_LINK = re.compile(
    r"^```.*?^```$|`[^`\n]+`|\[(?P<text>[^][]+)\]\((?!https://)(?P<path>[^)#]*)(?P<anchor>#[^)]*)?\)",
    re.DOTALL | re.MULTILINE,
)
_IMAGE = re.compile(r'^<img src="(?P<path>[^"]+)"(?P<rest>.*>\n\n)', re.MULTILINE)


def list_urls(repository: Repository | None, site: str) -> dict[str, str]:
    """Return the project's addresses by the labels that indexes know."""
    urls = {"Homepage": site, "Documentation": site and f"{site}docs/quick-start.html"}
    if repository:
        urls |= {"Source": repository.url, "Issues": repository.build_page_url("issues")}
    return {label: url for label, url in urls.items() if url}


def build_description(readme: str, repository: Repository | None, site: str) -> str:
    """Return the README with links to the site, or else to the repository, or else with no links."""

    def locate(kind: str, path: str) -> str:
        return repository.build_page_url(f"{kind}/HEAD/{path}") if repository else ""

    def resolve_link(match: re.Match[str]) -> str:
        if not match["text"]:
            return match[0]
        path = match["path"]
        url = site + path.removesuffix(".md") + ".html" if site and path.endswith(".md") else ""
        url = url or locate("blob", path or "README.md")
        return f"[{match['text']}]({url}{match['anchor'] or ''})" if url else match["text"]

    def resolve_image(match: re.Match[str]) -> str:
        return f'<img src="{url}"{match["rest"]}' if (url := locate("raw", match["path"])) else ""

    links = ["[Read the book](notebooks/README.md)", "[Quick start](docs/quick-start.md)"]
    links[:0] = [f"[Play in your browser]({site}play/index.html)"] * bool(site)
    has_links = bool(site or locate("blob", ""))
    text = replace_blocks(readme, "only in the repository", (" · ".join(links) + "\n") * has_links)
    if not has_links:
        text = re.sub(r"^## Documentation\n\n(?:\|.*\n)+", "", text, flags=re.MULTILINE)
    if repository:
        text = repository.complete_commands(text)
    return re.sub(r"\n{3,}", "\n\n", _IMAGE.sub(resolve_image, _CODE_OR_LINK.sub(resolve_link, text)))
