"""Refuse the program of a page if it changes files with its language's standard library.

Python and Node.js are also watched while they run, by the two `file_guard` files. Compiled code cannot be, so
it is refused too if it renames such a call, or uses a library of which natslab knows nothing.
"""

from __future__ import annotations

import re

from natslab.tools.snippets.literals import blank_literals
from natslab.tools.snippets.pasting.code import RUN_WITHOUT_PAGE, Code, PasteError

PAGE_REMEDY = "If you do want that, paste only the code, without the page's fences and text."
#: In each language, the ways in which its standard library changes a file or starts a program.
_NODE_CALLS = (
    r"\b(?:(?:rm|rmdir|unlink|rename|truncate|cp|copyFile|writeFile|appendFile|exec|execFile|spawn)Sync"
    r"|rmdir|unlink|copyFile|writeFile|writeTextFile|appendFile|createWriteStream|execFile|spawn)\b"
    r"|(?:(?<![.\w])|\b(?:fs\w*|promises|cp|child_?[pP]rocess|Deno)\.|\"\)\.)"
    r"(?:rm|remove(?:Sync)?|rename|truncate|cp|exec|fork|Command)\(|\bopen(?:Sync)?\([^()]*, *\"[wa]"
)
_LIBRARY_CALLS = {
    "python": r"\b(?:shutil|subprocess|pty)\.(?!which|PIPE)\w+|\bfrom (?:shutil|subprocess) import\b"
    r"|\bimport (?:os|shutil|subprocess) as\b|\bcreate_subprocess_\w+"
    r"|(?:\bos\.|\bfrom os import [\w, (]*?\b)"
    r"(?:remove|unlink|rmdir|rename|replace|f?truncate|open|system|popen|exec|spawn|posix_spawn)\w*"
    r"|\.(?:unlink|rmdir|rmtree|rename|write_text|write_bytes)\b|\bPath\([^()]*\)\.replace\b"
    r"|(?:\.open\(|\bopen\((?:[^()]|\([^()]*\))*?,\s*)(?:mode *= *)?"
    r"[\"'](?:[bt]?[wa][bt+]*|r[bt]?\+b?)[\"']",
    "javascript": _NODE_CALLS,
    "typescript": _NODE_CALLS,
    "go": r"\b(?:os|ioutil|syscall)\.(?:Remove|Rename|Truncate|Create\b|OpenFile|WriteFile"
    r"|StartProcess|Unlink|Rmdir|Exec\b)\w*|\bexec\.Command\w*",
    "java": r"\bFiles(?:\.|::)(?:delete|write|move|copy|newOutputStream|newBufferedWriter)\w*"
    r"|\bFile::delete\b|\.(?:delete\(\)|deleteOnExit|renameTo|exec\()|\bFileUtils\.\w+"
    r"|\bnew (?:[\w.]+\.)?(?:FileOutputStream|FileWriter|RandomAccessFile|ProcessBuilder|PrintWriter\(\")",
    "rust": r"\b(?:remove_file|remove_dir\w*|OpenOptions|File::(?:create|options)|Command::new)\b"
    r"|\bfs::(?:\{[^}]*)?(?:write|rename|copy)\b",
    "csharp": r"\b(?:File|Directory)\.(?:Delete|Move|Copy|Replace|Write|Append|Create(?!Dir))\w*"
    r"|\bFile\.Open(?:Write)?\b|\.Delete\((?:true)?\)"
    r"|\bnew (?:StreamWriter|FileStream|Process)\b|\bProcess\.Start\b",
}
#: In each compiled language, the imports that give those calls other names.
_ALIASES = {
    "go": r"(?m)(?:^|import|[(;])[ \t]*"
    r'(?!import\b)(?:[A-Za-z]\w*|\.)[ \t]*"(?:os|os/exec|io/ioutil|syscall)"',
    "java": r"\bimport\s+static\s+java\.nio\.file\.Files\b",
    "rust": r"\b(?:fs|File|Command|process)\s+as\b|\bfs::(?:\{[^}]*)?(?:\*|self\s+as\b)",
    "csharp": r"\busing\s+(?:static\s+|\w+\s*=\s*)(?:global::)?System\.(?:IO|Diagnostics)\b",
}
#: The libraries other than the standard one, the NATS client and what natslab downloads with it.
_OTHER_LIBRARIES = {
    "go": r'(?m)(?:^|import\s*\(?|;)[ \t]*(?:[\w.]+[ \t]+)?"(?!github\.com/nats-io/)'
    r'([\w-]+\.[\w.-]+/[^"\s]+)"[ \t]*(?:$|[);/])',
    "java": r"(?:\bimport\s+(?:static\s+)?(?!static\b)|(?<![\w.])(?<!package )(?=(?:org|com)\.\w+\.))"
    r"(?!javax?\.|io\.nats\.|com\.google\.gson\.|com\.fasterxml\.jackson\.)(\w+\.\w+)",
    "csharp": r"\busing\s+(?:static\s+|\w+\s*=\s*)?"
    r"(?!System\b|NATS\b|Microsoft\.Extensions\b)([A-Z][\w.]*);",
}
_KNOWN_CRATES = re.compile(
    r"std|core|alloc|crate|self|super|async_nats|nats|nkeys|tokio|futures\w*|serde\w*|bytes|time|rand|anyhow"
    r"|jetstream|stream|consumer|kv|env|fmt|fs|io|mem|thread|[iuf](?:\d+|size)|str|char|bool|clippy"
)


def _find_other_crate(bare: str) -> re.Match[str] | None:
    """Return the first root of a path in Rust code that is no known crate, nor imported or defined there."""
    imports = " ".join(re.findall(r"\buse\s+\w+([^;]*)", bare) + re.findall(r"\bmod\s+(\w+)", bare))
    local = set(re.findall(r"\w+", imports))
    roots = re.finditer(r"(?<![\w:.])([a-z]\w*)::(?!<)", bare)
    return next((root for root in roots if not (root[1] in local or _KNOWN_CRATES.fullmatch(root[1]))), None)


def _check_names(text: str, bare: str, language: str) -> None:
    """Raise PasteError if compiled code could change files under a name that natslab does not know."""
    code = text if language == "go" else bare  # Go's imports are strings
    if alias := re.search(_ALIASES[language], code):
        reason = "gives another name to functions that can delete or overwrite files"
        raise PasteError(code.count("\n", 0, alias.start()), reason, PAGE_REMEDY)
    if (
        library := _find_other_crate(bare)
        if language == "rust"
        else re.search(_OTHER_LIBRARIES[language], code)
    ):
        reason = f"uses {library[1][:80]}, and natslab cannot tell whether that deletes or overwrites files"
        raise PasteError(code.count("\n", 0, library.start(1)), reason, PAGE_REMEDY)


def check_file_calls(code: Code) -> None:
    """Raise PasteError for the first line of a program that changes a file or starts another program."""
    text, language = "\n".join(code.lines), code.language.replace("typescript", "javascript")
    bare = blank_literals(text, language)
    # A short string stays, because it may be the mode in which a file is opened.
    bare = re.sub(r'" {1,3}"', lambda string: f'"{text[string.start() + 1 : string.end() - 1]}"', bare)
    if call := re.search(_LIBRARY_CALLS[code.language], bare):
        name = re.sub(r"(?s)\(.*", "", call[0].lstrip('").'))
        reason = f"uses {name}, which can delete or overwrite files"
        raise PasteError(bare.count("\n", 0, call.start()), reason, RUN_WITHOUT_PAGE)
    if language in _ALIASES:
        _check_names(text, bare, language)
