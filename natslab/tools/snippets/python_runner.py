"""Run a Python snippet as `__main__`, with what a fragment takes for granted.

A copy of this file runs in the user's interpreter, so it imports only the standard library.
"""

from __future__ import annotations

import ast
import builtins
import contextlib
import functools
import os
import sys
import traceback
import types
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING or __package__:
    from natslab.servers.programs.confinement import children, redirect
    from natslab.tools.snippets.file_guard import protect_files
else:
    import sitecustomize as redirect  # Python only warns if its own import of this fails
    from _natslab import children
    from _natslab_file_guard import protect_files

#: What the fragments in NATS's documentation take for granted.
_PRELUDE = {
    **{name: f"import {name}" for name in ("asyncio", "json", "nats", "os", "ssl", "time")},
    "NATS": "from nats.aio.client import Client as NATS",
    "nc": "import nats; nc = await nats.connect()",
    "js": "js = nc.jetstream()",
}


def _write_prelude(tree: ast.Module) -> list[str]:
    """Return the statements that define the usual names which a fragment uses without defining them.

    One that cannot run first is added to `tree`.
    """
    used, bound = set(), set(dir(builtins))
    for node in ast.walk(tree):
        if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Load):
            used.add(node.id)
        elif isinstance(node, ast.alias):
            bound.add((node.asname or node.name).partition(".")[0])
        else:
            bound.update(str(getattr(node, field, "")) for field in ("id", "arg", "name"))
    missing = used - bound
    if any(isinstance(node, ast.Call) and ast.unparse(node.func) == "asyncio.run" for node in ast.walk(tree)):
        missing -= {"nc", "js"}  # a connection would belong to another event loop
    if "js" in missing and "nc" not in bound:
        missing.add("nc")
    elif "js" in missing:  # it must follow the fragment's own connect
        missing.remove("js")
        for index, statement in enumerate(tree.body):
            if isinstance(statement, ast.Assign) and ast.unparse(statement.targets[0]) == "nc":
                tree.body.insert(
                    index + 1, ast.increment_lineno(ast.parse(_PRELUDE["js"]).body[0], statement.lineno - 1)
                )
                redirect.tell(f"this runs after the connect, because the code relies on it: {_PRELUDE['js']}")
                break
    return [statement for name, statement in _PRELUDE.items() if name in missing]


def _replace_nonlocal(tree: ast.Module) -> None:
    """Make `nonlocal` mean `global` in the functions of a fragment that was cut out of a coroutine."""
    functions = (ast.FunctionDef, ast.AsyncFunctionDef)

    def list_scope(scope: ast.AST) -> list[ast.AST]:
        nodes = list(ast.iter_child_nodes(scope))
        for node in nodes:
            nodes += () if isinstance(node, (*functions, ast.ClassDef)) else ast.iter_child_nodes(node)
        return nodes

    outermost = list_scope(tree)
    if any(isinstance(node, (ast.Await, ast.AsyncWith, ast.AsyncFor)) for node in outermost):
        for function in (node for node in outermost if isinstance(node, functions)):
            for node in list_scope(function):
                if isinstance(node, ast.Nonlocal):
                    node.__class__ = ast.Global  # type: ignore[assignment]  # it has the same fields


async def _run_fragment(codes: list[types.CodeType], names: dict[str, Any]) -> None:
    """Run code with top-level awaits. As in a notebook, its handlers and tasks then keep running."""
    import asyncio

    for code in codes:
        if coroutine := eval(code, names):
            await coroutine
    own = [task for task in asyncio.all_tasks() if _is_own_task(task, names["__file__"])]
    if not own and not any(map(redirect.has_handler, redirect.clients)):
        for client in redirect.clients:
            with contextlib.suppress(Exception):  # it is closed already
                await client.flush()
                await client.close()
        return
    while tasks := asyncio.all_tasks() - {asyncio.current_task()}:
        await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)  # asyncio logs a task's error


def _is_own_task(task: Any, path: str) -> bool:
    code = getattr(task.get_coro(), "cr_code", None)
    return code is not None and code.co_filename == path


def _run(copy: str, path: str, names: dict[str, Any]) -> None:
    with open(copy, encoding="utf-8") as file:
        tree = ast.parse(file.read(), path)
    _replace_nonlocal(tree)
    if prelude := _write_prelude(tree):
        redirect.tell(f"this ran first, because the code relies on it: {'; '.join(prelude)}")
    flags, is_coroutine = ast.PyCF_ALLOW_TOP_LEVEL_AWAIT, 0x80
    codes = [compile("\n".join(prelude), "<prelude>", "exec", flags, dont_inherit=True)]
    codes.append(compile(tree, path, "exec", flags, dont_inherit=True))
    if any(code.co_flags & is_coroutine for code in codes):
        import asyncio

        asyncio.run(_run_fragment(codes, names))
    else:
        for code in codes:
            exec(code, names)
    app = next((each for each in names.values() if type(each).__name__.endswith("FastStream")), None)
    if app is not None and not redirect.clients:
        import asyncio

        redirect.tell("starting the application, as `faststream run` would.")
        asyncio.run(app.run())


def _add_folder(folder: str, is_script: bool) -> None:
    """Let the code import from its folder: before all others as a script would, or else as a cell would."""
    # In a kernel, a file in the working folder hides none of Python's modules, or nats.
    packages = [index for index, entry in enumerate(sys.path) if entry.endswith("-packages")]
    is_last = not packages or os.path.isfile(os.path.join(folder, "nats.py"))
    sys.path.insert(0 if is_script else len(sys.path) if is_last else packages[0], folder)


def run_main(is_script: bool = True, page_remedy: str = "") -> None:
    """Run code as `__main__`. The arguments are its copy in UTF-8, its path, its folder, and its own.

    With a `page_remedy`, the code comes from a page, and that advice follows a refusal to change a file.
    """
    if page_remedy:
        announce = functools.partial(children.announce, children.REFUSED)
        protect_files(
            children.LAB["folder"], lambda action: announce(f"a page's code may not {action}.\n{page_remedy}")
        )
    _, copy, path, folder, *arguments = sys.argv
    sys.argv[:] = [path, *arguments]
    _add_folder(folder, is_script)
    main = types.ModuleType("__main__")
    sys.modules["__main__"], main.__file__ = main, path  # pickle and type hints look classes up there
    try:
        _run(copy, path, vars(main))
    except Exception as error:
        trace = error.__traceback__
        while trace is not None and trace.tb_frame.f_code.co_filename != path:
            trace = trace.tb_next
        traceback.print_exception(type(error), error, trace)
        sys.exit(1)
