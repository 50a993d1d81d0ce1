#!/usr/bin/env python3
"""Checks who includes whom against the levels of docs/design/architecture.md, and where libraries and impure calls may stand.

usage: include_rules.py [ROOT]
Exit code 1 and one line for each offence. `include_rules.py --self-test` proves that each kind of offence is found.
"""
import os
import re
import sys
import tempfile

from conditional_awaits import conditional_awaits

# A directory includes only itself and what is on a lower level. The directories of src/node have levels among themselves.
LEVELS = ["src/base", "src/core", "config", "src/net", "http", "storage src/api", "consensus src/p2p src/registry", "src/node src/agent", "tools", "bench", "tests"]
NODE_LEVELS = ["metadata", "jobs peers policy", "blobs access", "catalog tracker", "upkeep", "replication migrations", "backup preheat teams", "health offline", "servers"]
# The CLI reaches a node and an agent only through these.
ENTRY_POINTS = ("src/node/node.h", "src/node/offline/", "src/agent/agent.h", "src/agent/unpack/")

# library header -> folders that may include it
LIBRARIES = [
    (re.compile(r"<boost/url"), ("http",)),
    (re.compile(r"<boost/beast"), ("http",)),
    (re.compile(r"<boost/asio/ssl|<openssl/ssl"), ("src/net",)),
    (re.compile(r"<openssl/"), ("src/core", "src/net")),
    (re.compile(r"<rocksdb/"), ("storage/kv/rocksdb",)),
    (re.compile(r"<yaml-cpp/"), ("config",)),
    (re.compile(r"<CLI/"), ("tools",)),
    (re.compile(r"<archive(_entry)?\.h"), ("tools/client",)),
    (re.compile(r"<murmurhash"), ("src/core/ring",)),
    (re.compile(r"<nghttp2/"), ("src/agent/unpack",)),
]
# Time, threads, chance, the environment and unordered iteration make a run that cannot be repeated.
PURE = ("src/core", "consensus/raft", "consensus/group", "src/node/metadata/state", "src/p2p/swarm", "tests/sim")
# The simulator runs all of consensus/group but these. Hash tables with integer keys iterate repeatably, and callers wait on Asio executors.
NOT_SIMULATED = tuple(f"consensus/group/{name}" for name in ("runtime/", "node.")) + ("tests/sim/model/",)  # an exhaustive search has no order
TOLERATED = {"consensus/group/requests/": "unordered_", "consensus/group/ports/pending.": "<boost/asio"}
IMPURE = re.compile(r"clock::now|steady_now|monotonic_now|\b(?:system|steady|high_resolution)_clock\b|random_device|mt19937|\brand\(|std::thread|std::jthread|std::async|this_thread|\bpthread_|\bgetenv\(|gettimeofday|clock_gettime|<boost/asio|std::unordered_|<unordered_|<sys/socket")

# The library's own readers have no limits of size and depth.
JSON_READER = "src/base/json.cc"
UNBOUNDED_JSON = re.compile(r"\b\w*[jJ]son::(?:parse|accept|from_(?:cbor|msgpack|bson|ubjson|bjdata))\b|\bsax_parse\b|\"_json\b|>> *\w*[jJ]son\b *[;)]")

NAMESPACE_END = re.compile(r"^}  // namespace kraken::(\w+)", re.MULTILINE)
INCLUDE = re.compile(r'^\s*#\s*include\s+(["<][^">]+[">])')


def place(path, levels, parent=""):
    """The level and the directory of a path; above all levels and None if it is in no listed directory."""
    for level, directories in enumerate(levels):
        for directory in directories.split():
            if path.startswith(f"{parent}{directory}/"):
                return level, parent + directory
    return len(levels), None


def folder_of(path):
    below_node = path.startswith("src/node/") and path.count("/") > 2
    return place(path, NODE_LEVELS, "src/node/")[1] if below_node else place(path, LEVELS)[1]


def sources(root):
    for top in ("src", "consensus", "storage", "http", "config", "tools", "tests", "bench"):
        for base, _, names in os.walk(os.path.join(root, top)):
            for name in sorted(names):
                if name.endswith((".h", ".cc")):
                    yield os.path.relpath(os.path.join(base, name), root)


def allowed(path, included):
    source, target = place(path, LEVELS), place(included, LEVELS)
    if source[1] == "tools" and target[1] in ("src/node", "src/agent"):
        return included.startswith(ENTRY_POINTS)
    if source[1] == target[1] == "src/node":
        source, target = place(path, NODE_LEVELS, "src/node/"), place(included, NODE_LEVELS, "src/node/")
    return source == target or source[0] > target[0]


def check(root):
    offences = []
    includes = {}
    for path in sources(root):
        folder = folder_of(path)
        if folder is None:
            offences.append(f"{path}: its folder is on no level of tests/lint/include_rules.py")
            continue
        with open(os.path.join(root, path), encoding="utf-8") as file:
            lines = file.readlines()
        if path.endswith(".h") and "#pragma once\n" not in lines:
            offences.append(f"{path}: a header needs #pragma once")
        for number in conditional_awaits("".join(lines)):
            offences.append(f"{path}:{number}: GCC miscompiles a condition beside co_await; give it a statement of its own (conditional_awaits.py)")
        namespaces = NAMESPACE_END.findall("".join(lines))
        if folder.startswith("src/node/") and namespaces and namespaces[-1] not in path.split("/")[2:-1]:
            offences.append(f"{path}: its namespace, {namespaces[-1]}, must have the name of its directory")
        for number, line in enumerate(lines, 1):
            code = line.split("//")[0]
            found = INCLUDE.match(line)
            if found:
                name = found.group(1)
                if name.startswith('"'):
                    target = folder_of(name.strip('"'))
                    includes.setdefault(path, []).append(name.strip('"'))
                    if target is None and not name.endswith('.pb.h"'):
                        offences.append(f'{path}:{number}: include from the repository root, {name} is not')
                    elif target is not None and not allowed(path, name.strip('"')):
                        offences.append(f"{path}:{number}: {folder} may not include {name}")
                for pattern, places in LIBRARIES:
                    if pattern.search(name) and not path.startswith(tuple(p + "/" for p in places)) and folder not in ("tests", "bench"):
                        offences.append(f"{path}:{number}: {name} belongs in {' or '.join(places)} only")
                        break
            if re.search(r"\b(steady|system|deadline)_timer\b", code) and folder not in ("tests", "bench"):
                offences.append(f"{path}:{number}: use net::Timer, which follows a test's manual clock")
            if UNBOUNDED_JSON.search(code) and path != JSON_READER and folder not in ("tests", "bench"):
                offences.append(f"{path}:{number}: read JSON with parse_message or src/base/json.h, which have limits")
            tolerated = any(path.startswith(prefix) and word in code for prefix, word in TOLERATED.items())
            pure = path.startswith(tuple(p + "/" for p in PURE)) and not path.startswith(NOT_SIMULATED)
            if pure and not tolerated and IMPURE.search(code):
                offences.append(f"{path}:{number}: {IMPURE.search(code).group(0)} in a folder whose runs must be repeatable")
    offences += cycles(includes)
    offences += cycles(by_module(includes, "src/p2p"))
    return offences


def by_module(includes, folder):
    """With each source file and its header as one, a cycle means that two parts call each other."""
    modules = {}
    for path, targets in includes.items():
        module = os.path.splitext(path)[0]
        if os.path.dirname(path) == folder and not module.endswith("_impl"):
            modules.setdefault(module, []).extend({os.path.splitext(target)[0] for target in targets} - {module})
    return modules


def cycles(includes):
    state, offences = {}, []

    def visit(path, trail):
        state[path] = "open"
        for target in includes.get(path, []):
            if target.endswith("_impl.h"):  # the second half of a header of templates
                continue
            if state.get(target) == "open":
                offences.append("include cycle: " + " -> ".join(trail + [path, target]))
            elif target not in state:
                visit(target, trail + [path])
        state[path] = "done"

    for path in sorted(includes):
        if path not in state:
            visit(path, [])
    return offences


def self_test():
    cases = {
        "src/core/a.h": ('#pragma once\n#include "src/net/task.h"\n', "may not include"),
        "src/node/tracker/a.cc": ('#include "src/node/servers/routes.h"\n', "may not include"),
        "src/node/servers/a.cc": ("#include <boost/beast.hpp>\n", "belongs in"),
        "tools/b.cc": ('#include "src/node/blobs/service.h"\n', "may not include"),
        "src/agent/b.cc": ('#include "src/node/node.h"\n', "may not include"),
        "src/node/blobs/b.cc": ('#include "src/node/access/gate.h"\n', "may not include"),
        "src/node/blobs/c.cc": ('#include "src/node/runtime.h"\n', "may not include"),
        "src/node/health/a.cc": ("namespace kraken::admin {\n}  // namespace kraken::admin\n", "name of its directory"),
        "http/c.cc": ("auto x = co_await (last ? std::move(task) : guarded(std::move(task)));\n", "miscompiles"),
        "http/d.cc": ("KR_CO_CHECK(co_await get(key,\n name ? lower(*name) : none));\n", "miscompiles"),
        "http/e.cc": ("void f() { if (known || co_await ask(std::string(name))) return; }\n", "miscompiles"),
        "src/node/new/a.cc": ("", "on no level"),
        "src/agent/c.cc": ("#include <CLI/CLI.hpp>\n", "belongs in"),
        "tools/a.cc": ("#include <rocksdb/db.h>\n", "belongs in"),
        "consensus/raft/a.cc": ("auto t = std::chrono::steady_clock::now();\n", "repeatable"),
        "src/node/metadata/state/a.cc": ("std::chrono::system_clock clock;\n", "repeatable"),
        "src/node/metadata/state/b.cc": ("for (auto& one : std::unordered_map<int, int>{}) use(one);\n", "repeatable"),
        "consensus/raft/b.cc": ("std::random_device device;\n", "repeatable"),
        "consensus/raft/c.cc": ("std::jthread thread;\n", "repeatable"),
        "consensus/group/storage/sessions.cc": ("auto now = std::chrono::steady_clock::now();\n", "repeatable"),
        "src/agent/a.cc": ("asio::steady_timer timer(loop);\n", "net::Timer"),
        "http/b.cc": ("auto tree = nlohmann::json::parse(body);\n", "have limits"),
        "tools/c.cc": ("auto tree = Json::parse(body, nullptr, false);\n", "have limits"),
        "tools/d.cc": ("nlohmann::ordered_json::accept(body);\n", "have limits"),
        "src/core/b.cc": ("Tree::sax_parse(body, &builder);\n", "have limits"),
        "tools/e.cc": ("stream >> json;\n", "have limits"),
        "http/a.h": ("int x;\n", "#pragma once"),
        "src/node/blobs/a.cc": ('#include "service.h"\n', "repository root"),
    }
    for path, (text, expected) in cases.items():
        with tempfile.TemporaryDirectory() as root:
            os.makedirs(os.path.join(root, os.path.dirname(path)))
            with open(os.path.join(root, path), "w", encoding="utf-8") as file:
                file.write(text)
            found = check(root)
            assert any(expected in line for line in found), (path, found)
    with tempfile.TemporaryDirectory() as root:
        os.makedirs(os.path.join(root, "http"))
        for name, other in (("a.h", "b.h"), ("b.h", "a.h")):
            with open(os.path.join(root, "http", name), "w", encoding="utf-8") as file:
                file.write(f'#pragma once\n#include "http/{other}"\n')
        assert any("cycle" in line for line in check(root))
    print("every kind of offence is found")


def main():
    if sys.argv[1:] == ["--self-test"]:
        self_test()
        return 0
    root = sys.argv[1] if len(sys.argv) > 1 else os.path.join(os.path.dirname(__file__), "..", "..")
    offences = check(os.path.abspath(root))
    for line in offences:
        print(line)
    print(f"{len(offences)} offences")
    return 1 if offences else 0


if __name__ == "__main__":
    sys.exit(main())
