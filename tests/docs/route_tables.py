"""Reads the HTTP route tables from the C++ source.

The binary cannot list its routes, so this interprets the functions that build them. It supports the C++ they use: calls, local
lambdas, constants, `if`, and loops over literal lists. Any other statement that could affect a router raises Unsupported, as does
a function that takes a router and is never reached.
"""

import re
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
NODE_PORTS = {"admin": 14002, "proxy": 15000, "origin": 15002, "tracker": 15003, "build_index": 15004}
AGENT_PORTS = {"agent_registry": 16000, "agent_api": 16002}

# Where servers are constructed.
ENTRY_POINTS = {"src/node/listeners.cc": "make_servers", "src/agent/agent.cc": "start"}
# Run-time conditions. The tables describe a process with authentication and the referrers API enabled.
ASSUMED_TRUE = {"gate_", "runtime_.gate", "interfaces.referrers != nullptr"}
# Handlers registered only to return a specific 4xx. Their routes are not part of the API.
REJECTING_HANDLERS = {"not_here", "only_post", "pull_only", "refuse_here", "unknown"}
PERMISSIONS = {"nothing": "none", "a_login": "token", "a_name": "authenticated", "a_monitor": "monitor", "an_agent": "agent", "a_node": "admin", "a_team_admin": "team admin"}

LITERAL = r"""R"(?P<delimiter>\w*)\(.*?\)(?P=delimiter)"|"(?:\\.|[^"\\])*"|(?<!\w)'(?:\\.|[^'\\])'"""
FUNCTION = r"^ *[\w:<>]+ (?:\w+::)*(\w+)\(([^;{}]*)\)(?: const| override)* \{"
# The remaining patterns apply to the result of mask().
STATEMENT = r"(?:(?:for|if|while) \(#*\) )*\{#*\}|[^; ][^;]*;"
CALL = r"([\w:.<>-]+)\((#*)\)"


class Unsupported(Exception):
    pass


@dataclass
class Router:
    # (method, pattern) -> permission, or None if the handler only rejects requests.
    routes: dict = field(default_factory=dict)


@dataclass
class Server:
    routes: dict
    checks_permissions: bool


@dataclass(eq=False)
class Function:
    path: str
    parameters: str
    body: str
    captured: dict = field(default_factory=dict)


@dataclass
class Opaque:
    """An expression whose value is unknown. It may be passed around, but cannot decide anything."""

    text: str


@cache
def mask(code):
    """Replaces the contents of literals and brackets with '#', so that a regular expression sees only the top level."""
    code = re.sub(LITERAL, lambda literal: '"' + "#" * (len(literal[0]) - 2) + '"', code, flags=re.DOTALL)
    masked, depth = [], 0
    for char in code:
        depth -= char in ")]}"
        masked.append("#" if depth else char)
        depth += char in "([{"
    return "".join(masked)


def match(pattern, code):
    found = re.fullmatch(pattern, mask(code))
    return found and [code[slice(*found.span(i + 1))].strip() for i in range(found.re.groups)]


def split(code, pattern=r"[^,]+"):
    return [code[slice(*found.span())].strip() for found in re.finditer(pattern, mask(code))]


def require(kind, value):
    if not isinstance(value, kind):
        raise Unsupported(f"expected {kind.__name__}, got {value}")
    return value


def touches_router(code, scope):
    code = re.sub(rf"{LITERAL}|\w+\.entries\(\)", "", code)
    return any(word in ("Router", "Server") or isinstance(scope.get(word), (Router, Function)) for word in re.findall(r"\w+", code))


class Reader:
    def __init__(self, sources):
        self.sources = {
            path: re.sub(rf"({LITERAL})|//[^\n]*|/\*.*?\*/", lambda found: found[1] or "", text, flags=re.DOTALL) for path, text in sources.items()
        }
        self.functions = {}  # by (namespace, name)
        self.unreached = {}
        self.servers = {}
        for path, text in self.sources.items():
            if re.search(r"(?:make_\w+<|new )http::Server\b|http::Server \w+[({]", text) and path not in ENTRY_POINTS:
                raise Unsupported(f"{path} constructs a server but is not in ENTRY_POINTS")
            if re.search(r"\bRouter\b", text):
                self.index(path, text)

    def index(self, path, text):
        for found in re.finditer(FUNCTION, text, re.MULTILINE):
            name, parameters = found.groups()
            # Predicates are included because registrations branch on them.
            if "Router" in found[0] or found[0].startswith("bool ") or name == ENTRY_POINTS.get(path):
                rest = text[found.end() - 1 :]
                function = Function(path, parameters, " ".join(rest[1 : mask(rest).index("}")].split()))
                self.functions[self.namespace(path), name] = function
                if re.search(r"(?:^|,)\s*(?:http::)?Router&[^&]", parameters):
                    self.unreached[function] = f"{path}: {name}"

    def namespace(self, path):
        return re.findall(r"^namespace kraken::(\w+)", self.sources[path], re.MULTILINE)[-1]

    def call(self, function, arguments):
        self.unreached.pop(function, None)
        constants = re.findall(r'constexpr std::string_view (k\w+) = "([^"]*)";', self.sources[function.path])
        scope = {**dict(constants), **function.captured, "__file__": function.path}
        for i, parameter in enumerate(split(function.parameters)):
            name = re.search(r"(\w+)(?:\)\(.*\))?$", parameter, re.DOTALL)[1]  # also matches function pointers
            scope[name] = arguments[i] if i < len(arguments) else self.default_argument(function, parameter, scope)
        return self.run(function.body, scope)

    def default_argument(self, function, parameter, scope):
        header = self.sources.get(function.path.removesuffix(".cc") + ".h", "")
        found = re.search(re.escape(parameter) + r" = ([^,)]+)", header)
        return self.evaluate(found[1], scope) if found else Opaque(parameter)

    def run(self, block, scope):
        """Returns the value of the `return` statement that ended the block, or None."""
        scope = dict(scope)
        for statement in split(block, STATEMENT):
            try:
                result = self.execute(statement, scope)
            except Unsupported as error:
                error.add_note(f"{scope['__file__']}: {statement[:160]}")
                raise
            if result is not None:
                return result
        return None

    def execute(self, statement, scope):
        relevant = touches_router(statement, scope) or re.search(r"\b(return|break|continue)\b", mask(statement))
        if parts := match(r"\{(#*)\}", statement):
            return self.run(parts[0], scope)
        if parts := match(r"if \((#*)\) (.*)", statement):
            condition = self.evaluate(parts[0], scope)
            if not isinstance(condition, bool) and not relevant and self.run(parts[1], scope) is None:
                return None
            return self.run(parts[1], scope) if require(bool, condition) else None
        if relevant and (parts := match(r"for \((#*)\) (.*)", statement)) and (loop := match(r".* (\w+) : \{(#*)\}", parts[0])):
            results = (self.run(parts[1], {**scope, loop[0]: self.evaluate(item, scope)}) for item in split(loop[1]))
            return next((result for result in results if result is not None), None)
        if parts := match(r"return\b(.*);", statement):
            return self.evaluate(parts[0], scope)
        if parts := match(r"http::Router (\w+);", statement):
            scope[parts[0]] = Router()
        elif parts := match(r"const [\w:]+ (\w+) = (.*);", statement):
            scope[parts[0]] = self.evaluate(parts[1], scope)
        elif (parts := match(r"(\w+) \+?= .*", statement)) and parts[0] in scope:
            raise Unsupported(f"{parts[0]} is reassigned")
        elif parts := match(rf"(?:\w+_ = )?({CALL});", statement):
            self.evaluate(parts[0], scope)
        elif relevant:
            raise Unsupported("unknown statement")
        return None

    def evaluate(self, code, scope):
        if code in ASSUMED_TRUE:
            return True
        if code in REJECTING_HANDLERS:
            return Opaque(code)
        if code in scope:
            return scope[code]
        if parts := match(r'"(#*)"', code) or match(r"(?:\w+::)*(?:Method|Verb|Mode|Door)::k(\w+)", code) or match(r"k(Get|Head|Post|Put|Patch|Delete)", code):
            return parts[0]
        if parts := match(r"(?:std::move|std::string|http::Handler)?\((#*)\)", code) or match(r"\*(\w+)", code):
            return self.evaluate(parts[0], scope)
        if parts := match(r"\[#*\]\((#*)\)[^{]*\{(#*)\}", code):
            is_handler = re.fullmatch(r"(http::)?Exchange& \w+", parts[0])  # runs per request, after the tables are final
            return Function(scope["__file__"], *parts, dict(scope)) if not is_handler and touches_router(code, scope) else Opaque(code)
        if parts := match(CALL, code):
            return self.invoke(parts[0], split(parts[1]), scope)
        if touches_router(code, scope):
            raise Unsupported(f"unknown expression: {code}")
        try:
            return self.apply_operator(code, scope)
        except Unsupported:
            return Opaque(code)

    def apply_operator(self, code, scope):
        def operands(kind, parts):
            return [require(kind, self.evaluate(part, scope)) for part in parts]

        if parts := match(r"(.+?) \? (.+?) : (.+)", code):
            return self.evaluate(parts[1] if all(operands(bool, parts[:1])) else parts[2], scope)
        if parts := match(r"(.+) \|\| (.+)", code):
            return any(operands(bool, parts))
        if parts := match(r"(.+) && (.+)", code):
            return all(operands(bool, parts))
        if parts := match(r"(.+) == (.+)", code):
            return len(set(operands(str, parts))) == 1
        if parts := match(r"(.+) \+ (.+)", code):
            return "".join(operands(str, parts))
        if parts := match(r"!(.+)", code):
            return not all(operands(bool, parts))
        return Opaque(code)

    def invoke(self, callee, argument_code, scope):
        arguments = [self.evaluate(code, scope) for code in argument_code]
        owner, name = [self.namespace(scope["__file__"]), *re.split(r"::|\.|->", callee)][-2:]
        target = scope.get(owner)
        function = scope.get(callee) or self.functions.get((owner, name))
        if isinstance(function, Function):
            result = self.call(function, arguments)
            return Opaque(callee) if result is None else result
        if callee == "std::make_shared<http::Router>":
            return Router()
        if callee == "fmt::format" and all(isinstance(argument, str) for argument in arguments):
            return arguments[0].format(*arguments[1:])
        if isinstance(target, str) and name == "starts_with":
            return target.startswith(require(str, arguments[0]))
        if owner == "Need" and name in PERMISSIONS:
            return PERMISSIONS[name]
        if owner == "Need" and name in ("right", "to_go_on"):
            return require(str, arguments[0]).lower()
        if isinstance(target, Router) and name == "add":
            method, pattern, *need, handler = arguments
            permission = require(str, need[0]) if need else "undeclared"
            rejects = require(Opaque, handler).text in REJECTING_HANDLERS
            target.routes[require(str, method).upper(), require(str, pattern)] = None if rejects else permission
        elif isinstance(target, Router) and name == "merge":
            target.routes = require(Router, arguments[0]).routes | target.routes
        elif isinstance(target, Router) and name == "wrap":
            pass  # changes only the handlers
        elif callee == "std::make_unique<http::Server>":
            _loops, _pool, router, _limits, _error_writer, server, security = arguments
            routes = {route: permission for route, permission in require(Router, router).routes.items() if permission}
            self.servers[require(str, server)] = Server(routes, ".guard =" in security.text)
        elif touches_router(callee, scope) or any(isinstance(argument, (Router, Function)) for argument in arguments):
            raise Unsupported(f"unknown function: {callee}")
        return Opaque(callee)


def read_sources():
    paths = [path for directory in ("src", "http") for path in (ROOT / directory).rglob("*") if path.suffix in (".cc", ".h")]
    texts = {str(path.relative_to(ROOT)): path.read_text(encoding="utf-8") for path in paths}
    return {path: text for path, text in texts.items() if "Router" in text or "http::Server" in text}


def read_servers(sources):
    """Maps each server's name to its Server. `sources` maps repository paths to C++ text."""
    reader = Reader(sources)
    for path, name in ENTRY_POINTS.items():
        reader.call(reader.functions[reader.namespace(path), name], [])
    if reader.unreached:
        raise Unsupported(f"never reached from ENTRY_POINTS: {sorted(reader.unreached.values())}")
    return reader.servers
