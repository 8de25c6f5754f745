"""The address of the site's repository, and the links and commands that the pages derive from it."""

from __future__ import annotations

import re
from dataclasses import dataclass
from urllib.parse import quote

from natslab.errors import CommandError

# Its characters need no quoting in Markdown, HTML or a shell. A login is matched only to be left out.
_ADDRESS = re.compile(
    r"https://(?:[^/\s]*@)?(?P<host>[a-z0-9][a-z0-9.-]*(?::\d{1,5})?)/(?P<path>~?\w[\w.-]*(?:/\.?\w[\w.-]*)*)/?",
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


@dataclass(frozen=True)
class Repository:
    """A public git repository at https://HOST/PATH."""

    host: str
    path: str

    @classmethod
    def parse(cls, address: str) -> Repository:
        """Return the repository at `address`, without any login in it.

        Raises CommandError, which does not repeat the address, because that may contain a password.
        """
        remedy = "Give the address that anyone can clone, such as REPOSITORY=https://github.com/OWNER/NAME"
        if not (match := _ADDRESS.fullmatch(address.strip())):
            raise CommandError("The repository's address does not have the form https://HOST/PATH.", remedy)
        host, path = match["host"].lower(), match["path"]
        if host.removeprefix("www.") in ("github.com", "gitlab.com"):
            host, path = host.removeprefix("www."), path.removesuffix(".git")
            if "/" not in path or (host == "github.com" and path.count("/") > 1):
                raise CommandError(f"The address names another page of {host} than a repository.", remedy)
        return cls(host, path)

    @property
    def url(self) -> str:
        """The address to browse and to clone."""
        return f"https://{self.host}/{self.path}"

    def build_binder_url(self, file: str = "") -> str:
        """Return the link that starts natslab on mybinder.org: on the playground, or with `file` open."""
        specs = {"github.com": f"gh/{self.path}", "gitlab.com": f"gl/{quote(self.path, safe='')}"}
        spec = specs.get(self.host, f"git/{quote(self.url, safe='')}")
        return f"https://mybinder.org/v2/{spec}/HEAD" + (f"?urlpath=lab/tree/{quote(file)}" if file else "")

    def add_clone_commands(self, text: str) -> str:
        """Return Markdown in which each "In a clone" has a link to the repository, and the command.

        The command begins the code block that the sentence introduces, or else follows in parentheses.
        """
        command = f"git clone --depth 1 {self.url}"
        folder = self.path.rpartition("/")[2].removesuffix(".git")

        def complete(match: re.Match[str]) -> str:
            if not match["clone"]:
                return match[0]
            rest = f"{match['opening']}{command}\ncd {folder}\n" if match["opening"] else f" (`{command}`)"
            return f"In a [{match['clone']}]({self.url}){rest}"

        return _CODE_OR_PHRASE.sub(complete, text)
