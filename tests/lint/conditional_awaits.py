"""Finds statements that GCC 16 miscompiles: those with a co_await, in which `?:`, `&&` or `||` decides whether something is computed.

GCC moves the temporaries of such a statement into the coroutine's frame, and creates them before it evaluates the condition. So
`co_await (is_last ? std::move(task) : guarded(std::move(task)))` always moves the task into the second branch, and
`co_await get(name ? lower(*name) : "")` always dereferences the name. A choice between plain names and literals is harmless. Any
other condition needs a statement of its own."""

import re
from collections.abc import Iterator

TOKEN = re.compile(r"""R"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\])*"|//[^\n]*|/\*.*?\*/|\d[\w']*|'(?:\\.|[^'\\])+'|\w+|(?<=\s)&&|\|\||->|\S""", re.DOTALL)
CONDITIONAL = {"?", "&&", "||"}
COMPUTING = {"(", "{", "[", "*", "->", "+", "/", "co_await"}
CONTROL = {"if", "for", "while", "switch"}


def computes_conditionally(statement: list[str]) -> bool:
    is_conditional = False
    for word in statement:
        if is_conditional and word in COMPUTING:
            return True
        is_conditional = word in CONDITIONAL or (is_conditional and word not in (",", ")", "}"))
    return False


def conditional_awaits(text: str) -> Iterator[int]:
    """The line of each such statement. The body of a lambda and the head of an `if` or a loop count as statements of their own."""
    tokens = (match for match in TOKEN.finditer(text) if not match[0].startswith(("//", "/*")))

    def scan() -> Iterator[list[re.Match[str]]]:
        """Yields the tokens of each statement up to the closing bracket, and last those that no semicolon has ended."""
        statement: list[re.Match[str]] = []
        for token in tokens:
            statement.append(token)
            if token[0] in (")", "}"):
                break
            if token[0] == ";":
                yield statement
                statement = []
            elif token[0] in ("(", "{"):
                *inner, rest = scan()
                yield from inner
                if len(statement) > 1 and statement[-2][0] in CONTROL:
                    yield rest
                else:
                    statement += rest
        yield statement

    for statement in scan():
        words = [token[0] for token in statement]
        if "co_await" in words and computes_conditionally(words):
            yield text.count("\n", 0, statement[words.index("co_await")].start()) + 1
