"""Reads table-driven tests from Go source with tree-sitter. It never runs Go code."""

# The linters run outside the venv.
# mypy: disable-error-code="import-not-found"

import ast
from collections.abc import Iterator

import tree_sitter_go
from tree_sitter import Language, Node, Parser

# Values of a struct literal, by field name.
Fields = dict[str, Node]


def table(source: bytes, row_type: str) -> list[Fields]:
    """Rows of all `[]row_type{...}` literals. Raises ValueError if there are none, or the source is invalid."""
    root = Parser(Language(tree_sitter_go.language())).parse(source).root_node
    if root.has_error:
        raise ValueError("invalid Go syntax")

    rows = [
        fields(row)
        for node in descendants(root)
        if node.type == "composite_literal" and text(children(node)[0]) == f"[]{row_type}"
        for row in elements(node)
    ]
    if not rows:
        raise ValueError(f"no table of type []{row_type}")
    return rows


def fields(struct: Node) -> Fields:
    result = {}
    for element in elements(struct):
        expect(element, "keyed_element", "a named field")
        name, value = children(element)
        result[text(name)] = value
    return result


def elements(literal: Node) -> list[Node]:
    """Elements of `Type{...}` or `{...}`."""
    if literal.type == "composite_literal":
        _, literal = children(literal)
    expect(literal, "literal_value", "a composite literal")
    return children(literal)


def arguments(call: Node) -> list[Node]:
    expect(call, "call_expression", "a function call")
    return children(children(call)[-1])


def string(node: Node) -> str:
    """Value of a string literal, or of several that are joined with `+`."""
    if node.type == "binary_expression":
        return "".join(string(operand) for operand in children(node))
    if node.type == "raw_string_literal":
        return text(node)[1:-1].replace("\r", "")
    expect(node, "interpreted_string_literal", "a string literal")
    return b"".join(unescape(text(part)) for part in children(node)).decode()


def unescape(part: str) -> bytes:
    if not part.startswith("\\"):
        return part.encode()
    # Python has the same escapes. In Go, only \u and \U are code points; the others are bytes.
    character: str = ast.literal_eval(f'"{part}"')
    return character.encode("utf-8" if part[1] in "uU" else "latin-1")


def text(node: Node) -> str:
    return (node.text or b"").decode()


def children(node: Node) -> list[Node]:
    """Child nodes without punctuation, comments, and the wrapper around each element of a literal."""
    nodes = [child for child in node.named_children if child.type != "comment"]
    return [children(child)[0] if child.type == "literal_element" else child for child in nodes]


def descendants(node: Node) -> Iterator[Node]:
    for child in node.named_children:
        yield child
        yield from descendants(child)


def expect(node: Node, node_type: str, description: str) -> None:
    if node.type != node_type:
        row, _ = node.start_point
        raise ValueError(f"line {row + 1}: expected {description}, found {text(node).splitlines()[0]}")
