"""`%%natslab proves SENTENCE`: runs the cell body as ordinary code, inside the command's context manager.

`await`, magics and variables therefore work there as in any other cell.
"""

from __future__ import annotations

import ast
import re

from natslab.magics.asserts import message_call

#: Matches the text after `%%natslab` in a proof's first line, but not `proves --help`.
PROOF_LINE = re.compile(r"\s*proves\s+[^\s-]")


class ProofTransformer(ast.NodeTransformer):
    """An AST transformer that wraps a proof's body in a `with` block, and adds values to its asserts."""

    def visit_Module(self, node: ast.Module) -> ast.Module:
        """If the cell is a proof, move its body into a `with` block on the magic's call; return the node."""
        if len(node.body) > 1 and (proof := _proof_call(node.body[0])) is not None:
            body = [self.visit(part) for part in node.body[1:]]
            node.body = [ast.copy_location(ast.With([ast.withitem(proof)], body), node.body[0])]
        return ast.fix_missing_locations(node)

    def visit_Assert(self, node: ast.Assert) -> ast.Assert:
        """Replace the assert's message with one that also shows the compared values; return the node."""
        node.msg = message_call(node, "found")
        return node


def _proof_call(node: ast.stmt) -> ast.Call | None:
    """Return the call if the statement runs `%%natslab proves`, else None; see `register.CellTransformer`."""
    if not (isinstance(node, ast.Expr) and isinstance(node.value, ast.Call)):
        return None
    call = node.value
    args = [arg.value for arg in call.args if isinstance(arg, ast.Constant)]
    is_cell_magic = isinstance(call.func, ast.Attribute) and call.func.attr == "run_cell_magic"
    return call if is_cell_magic and args[:1] == ["natslab"] and str(args[1]).startswith("proves ") else None
