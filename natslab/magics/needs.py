"""`%%natslab needs PEER…`: runs the cell body as ordinary code, if the command's context manager allows it.

`await`, magics and variables therefore work there as in any other cell.
"""

from __future__ import annotations

import ast
import re

#: Matches the text after `%%natslab` in such a cell's first line, unless it only asks for help.
NEEDS_LINE = re.compile(r"\s*needs\s+(?!(.*\s)?(-h|--help|--explain)\b)\S")
_RUNS = "_natslab_section_runs"


class NeedsTransformer(ast.NodeTransformer):
    """An AST transformer that makes the body of a `%%natslab needs` cell conditional."""

    def visit_Module(self, node: ast.Module) -> ast.Module:
        """Turn a `needs` cell into `with <the magic's call> as runs: if runs: <body>`; return the node."""
        if len(node.body) > 1 and (call := _needs_call(node.body[0])) is not None:
            body = ast.If(ast.Name(_RUNS, ast.Load()), node.body[1:], [])
            block = ast.With([ast.withitem(call, ast.Name(_RUNS, ast.Store()))], [body])
            node.body = [ast.copy_location(block, node.body[0])]
        return ast.fix_missing_locations(node)


def _needs_call(node: ast.stmt) -> ast.Call | None:
    """Return the call if the statement runs `%%natslab needs`, else None; see `register.CellTransformer`."""
    match node:
        case ast.Expr(
            ast.Call(
                ast.Attribute(attr="run_cell_magic"), [ast.Constant("natslab"), ast.Constant(str(line)), _]
            ) as call
        ) if NEEDS_LINE.match(line):
            return call
    return None
