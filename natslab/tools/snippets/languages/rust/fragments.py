"""Turn a fragment of Rust into a program, whose errors keep the fragment's line numbers."""

from __future__ import annotations

import re
from collections.abc import Collection
from pathlib import Path

from natslab._util.text import join_names
from natslab.errors import CommandError
from natslab.tools.snippets.literals import blank_literals, split_program

_MAIN = Path(__file__).with_name("main.rs")
#: These are imported outside the fragment's function, so its own imports take precedence.
_IMPORTS = {
    "std": "env error::Error collections::HashMap collections::HashSet str::from_utf8 sync::Arc "
    "sync::atomic::AtomicUsize sync::atomic::AtomicU64 path::PathBuf time::Duration time::Instant",
    "async_nats": "Client ConnectOptions Event HeaderMap HeaderName HeaderValue Request RequestErrorKind "
    "ServerAddr Subject Subscriber header jetstream",
    "async_nats::jetstream": "AckKind ErrorCode consumer kv object_store stream message::PublishMessage",
    "async_nats::jetstream::consumer": "AckPolicy Consumer DeliverPolicy PullConsumer PushConsumer "
    "ReplayPolicy pull push",
    "async_nats::jetstream::stream": "DiscardPolicy Republish RetentionPolicy Source StorageType "
    "SubjectTransform",
    "bytes": "Bytes",
    "serde": "Deserialize Serialize",
    "serde_json": "json",
    "tokio::time": "sleep timeout",
}
_TRAITS = {
    "futures::StreamExt": r"\.",
    "futures::TryStreamExt": r"\.try_",
    "futures_util::StreamExt": r"\.",
    "futures_util::TryStreamExt": r"\.try_",
    "std::str::FromStr": r"::from_str\(",
    "tokio::io::AsyncReadExt": r"\.read_to_\w+\(",
    "async_nats::service::ServiceExt": r"\.(?:service_builder|add_service)\(",
}
_CLIENTS, _CONTEXTS = ("client", "nc"), ("js", "jetstream", "context")
_HIDDEN_LINE = re.compile(r"(?m)^ *#(?= |$)")  # rustdoc's mark
_RESULT = re.compile(r"(?<=[;}])\s*Ok(?:::<.*>)?\(\(\)\)\s*\Z")
_ITEMS = re.compile(
    r"(?:(?:# (?:! )?\[ )*(?:pub (?:\( )?)?(?:(?:use|const|static|type) [^;]*; "
    r"|(?:async fn|fn|struct|enum|impl|trait|mod) [^;{]*[;{] ))*+"
)


def find_import(name: str) -> str | None:
    """Return the path by which a module of async-nats or of the standard library is usually imported."""
    paths = (f"{parent}::{each}" for parent, names in _IMPORTS.items() for each in names.split())
    if name in ("fs", "io", "process", "str", "thread", "fmt", "net", "mem"):
        return f"std::{name}"
    return next((path for path in (*paths, "async_nats::service") if path.endswith(f"::{name}")), None)


def complete(code: str, crates: Collection[str]) -> tuple[str, list[str]]:
    """Return a whole program that may use the `crates`, and notes on what it adds.

    Raises CommandError if nothing would run.
    """
    code = _blank(code, _HIDDEN_LINE)
    if re.search(r"\bfn main\s*\(", blank_literals(code, "rust")):
        return code, []
    code = _blank(code, _RESULT)
    bare, notes = blank_literals(code, "rust"), []
    if call := _find_call(bare):
        notes.append(f"natslab called {call}.")
    if supplied := [f"{name} = {value}" for name, value in _list_supplied(bare).items()]:
        notes.append(f"natslab supplied {join_names(supplied)}.")
    opening = "#![allow(warnings)] async fn natslab_fragment() -> Result<(), NatslabError> { "
    # The inner `natslab_finish` is for the fragment's own clients; the outer one also follows a `return`.
    lines = [
        opening + "".join(f"let mut {each}; " for each in supplied) + "natslab_finish(async { " + code,
        f"; {call}; natslab_finish(Ok(())).await }}.await).await }}",
        f"const NATSLAB_LAST_LINE: u32 = {len(code.splitlines())};",
        *(f"use {path};" for path in _list_imports(bare) if path.partition("::")[0] in {"std", *crates}),
        _MAIN.read_text(encoding="utf-8"),
    ]
    return "\n".join(lines), notes


def _blank(code: str, pattern: re.Pattern[str]) -> str:
    """Return code with spaces for each match outside its strings and comments."""
    characters = [*code]
    for match in pattern.finditer(blank_literals(code, "rust")):
        characters[slice(*match.span())] = re.sub(".", " ", match[0])
    return "".join(characters)


def _list_imports(bare: str) -> list[str]:
    # A name in lower case is only a variable, unless it is called or begins a path.
    used = {*re.findall(r"(?<![\w.])(?<!::)([A-Z]\w*|\w+(?=::|[(!]))", bare)}
    declared = {*re.findall(r"\w+", " ".join(re.findall(r"\buse [^;]*", bare)))}
    paths = [f"{module}::{name}" for module, names in _IMPORTS.items() for name in names.split()]
    traits = [path for path, pattern in _TRAITS.items() if re.search(pattern, bare)]
    return [path for path in paths if path.rpartition(":")[2] in used] + [
        f"{path} as _" for path in traits if path.rpartition(":")[2] not in declared
    ]


def _find_call(bare: str) -> str:
    """Return the call of the only function without parameters; "" if the code has statements of its own."""
    tokens, _ = split_program(bare, "rust", (0, len(bare)))
    if not _ITEMS.fullmatch("".join(f"{token.word} " for token in tokens if token.word != "\n")):
        return ""
    if len(functions := re.findall(r"(?m)^(?:pub )?(async )?fn (\w+)\(\)([^{]*)", bare)) != 1:
        raise CommandError(
            "Nothing was run, because this Rust code has only declarations.",
            "Below them, add a line that calls a function.",
        )
    is_async, name, result = functions[0]
    return f"{name}()" + ".await" * bool(is_async) + "?" * ("Result" in result)


def _is_free(name: str, bare: str) -> bool:
    """Return whether code uses a variable before a `let` has declared it."""
    bare = re.sub(r"\buse [^;]*", "", bare)
    if declaration := re.search(rf"\blet (?:mut )?{name}\b([^;]*)", bare):
        bare = bare[: declaration.start()] + declaration[1]
    return bool(re.search(rf"(?<![\w.:]){name}\b(?!\s*[:(])", bare))


def _list_supplied(bare: str) -> dict[str, str]:
    """Return the expression for each client and JetStream context that the code relies on."""
    clients, contexts = ([name for name in names if _is_free(name, bare)] for names in (_CLIENTS, _CONTEXTS))
    if not (clients or contexts):
        return {}
    first, *others = clients or ["client"]
    return {
        first: 'async_nats::connect(std::env::var("NATS_URL")?).await?',
        **dict.fromkeys(others, f"{first}.clone()"),
        **dict.fromkeys(contexts, f"async_nats::jetstream::new({first}.clone())"),
    }
