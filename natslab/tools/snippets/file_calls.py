"""Refuse the program of a page if it changes files with its language's standard library."""

from __future__ import annotations

import re

from natslab.tools.snippets.literals import blank_literals
from natslab.tools.snippets.pasting.code import RUN_WITHOUT_PAGE, Code, PasteError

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
