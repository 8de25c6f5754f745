"""The addresses of natslab's repository and site, and the links and commands that pages derive from them.

hatch_build.py loads this file where natslab is not installed, so it imports only the standard library.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from urllib.parse import quote

# Its characters need no quoting in Markdown, HTML or a shell. A login is matched only to be left out.
_ADDRESS = re.compile(
    r"https://(?:[^/\s]*@)?(?P<host>[a-z0-9][a-z0-9.-]*(?::\d{1,5})?)"
    r"(?:/(?P<path>~?\w[\w.-]*(?:/\.?\w[\w.-]*)*))?/?",
    re.ASCII | re.IGNORECASE,
)
_FENCED_BLOCK = r"^ *(?P<fence>`{3,})[^`\n]*\n.*?^ *(?P=fence)$"
#: Code, which stays as it is; or the phrase, with the rest of its paragraph if that introduces a code block.
_CODE_OR_PHRASE = re.compile(
    rf"{_FENCED_BLOCK}|`[^`\n]+`"
    r"|\bIn\s+a\s+(?P<clone>clone(?:\s+of\s+th(?:is|e)\s+repository)?)\b"
    r"(?P<opening>(?:(?!\n\n).)*:\n\n```\w*\n)?",
    re.DOTALL | re.MULTILINE,
)
_SOURCE = re.compile(r"(?<=@ )\$SOURCE\b")


class AddressError(ValueError):
    """An address is invalid. The message does not repeat it, because it may contain a password."""


def parse_both(repository: str, site: str) -> tuple[Repository | None, str]:
    """Return the values of REPOSITORY and SITE; None and "" for empty ones. Raises AddressError."""
    return Repository.parse(repository) if repository else None, site and _parse_site(site)


def _parse_site(address: str) -> str:
    """Return the address of the site's folder, with a final slash and no login. Raises AddressError."""
    match = _ADDRESS.fullmatch(address.strip())
    if not match or (match["path"] or "").endswith(".html"):
        raise AddressError(
            "The site's address does not have the form https://HOST/FOLDER.\n"
            "Give the address of its front page without a file name, such as SITE=https://example.org/natslab"
        )
    return f"https://{match['host'].lower()}/{match['path'] or ''}".removesuffix("/") + "/"


def replace_blocks(text: str, condition: str, replacement: str = "") -> str:
    """Return Markdown without the lines from `<!-- CONDITION -->` to `<!-- end -->`.

    The first such block gives way to `replacement`.
    """
    block = re.compile(rf"^<!-- {condition} -->\n.*?^<!-- end -->\n", re.DOTALL | re.MULTILINE)
    return block.sub("", block.sub(lambda _: replacement, text, count=1))


@dataclass(frozen=True)
class Repository:
    """A public git repository at https://HOST/PATH."""

    host: str
    path: str

    @classmethod
    def parse(cls, address: str) -> Repository:
        """Return the repository at `address`, without any login in it. Raises AddressError."""
        remedy = "Give the address that anyone can clone, such as REPOSITORY=https://github.com/OWNER/NAME"
        if not (match := _ADDRESS.fullmatch(address.strip())) or not match["path"]:
            raise AddressError(
                f"The repository's address does not have the form https://HOST/PATH.\n{remedy}"
            )
        host, path = match["host"].lower(), match["path"]
        if host.removeprefix("www.") in ("github.com", "gitlab.com"):
            host, path = host.removeprefix("www."), path.removesuffix(".git")
            if "/" not in path or (host == "github.com" and path.count("/") > 1):
                raise AddressError(f"The address names another page of {host} than a repository.\n{remedy}")
        return cls(host, path)

    @property
    def url(self) -> str:
        """The address to browse and to clone."""
        return f"https://{self.host}/{self.path}"

    def build_page_url(self, page: str) -> str:
        """Return the address of a page such as `blob/HEAD/README.md`; "" on a host with unknown paths."""
        prefix = {"github.com": "", "gitlab.com": "-/"}.get(self.host)
        return "" if prefix is None else f"{self.url}/{prefix}{page}"

    def build_binder_url(self, file: str = "") -> str:
        """Return the link that starts natslab on mybinder.org: on the playground, or with `file` open."""
        specs = {"github.com": f"gh/{self.path}", "gitlab.com": f"gl/{quote(self.path, safe='')}"}
        spec = specs.get(self.host, f"git/{quote(self.url, safe='')}")
        return f"https://mybinder.org/v2/{spec}/HEAD" + (f"?urlpath=lab/tree/{quote(file)}" if file else "")

    def complete_commands(self, text: str) -> str:
        """Return Markdown whose commands have this address, in place of `$SOURCE` and after "In a clone".

        `git clone` begins the code block that this phrase introduces, or else follows it in parentheses.
        """
        text = _SOURCE.sub(f"git+{self.url}", replace_blocks(text, "without a repository's address"))
        command = f"git clone --depth 1 {self.url}"
        folder = self.path.rpartition("/")[2].removesuffix(".git")

        def complete(match: re.Match[str]) -> str:
            if not match["clone"]:
                return match[0]
            if match["opening"]:
                return f"From [the repository]({self.url}){match['opening']}{command}\ncd {folder}\n"
            return f"In a [{match['clone']}]({self.url}) (`{command}`)"

        return _CODE_OR_PHRASE.sub(complete, text)
