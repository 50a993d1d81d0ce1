#!/usr/bin/env python3
"""Checks who includes whom against the table of docs/design/architecture.md, and where libraries and impure calls may stand.

usage: include_rules.py [ROOT]
Exit code 1 and one line for each offence. `include_rules.py --self-test` proves that each kind of offence is found.
"""
import os
import re
import sys
import tempfile

# folder -> folders it may include, besides itself; edges are not transitive. GROUND may be used by all but PURE.
GROUND = ["src/base", "src/core", "config"]
EDGES = {
    "src/base": [],
    "src/core": ["src/base"],
    "src/ring": ["src/core", "src/base"],
    "config": ["src/ring", "src/core", "src/base"],
    "src/net": ["config", "src/base"],
    "http": ["src/net"] + GROUND,
    "consensus/raft": [],
    "storage/kv": GROUND,
    "storage/blob": GROUND,
    "storage/backend": ["http", "src/net"] + GROUND,
    "consensus/group": ["consensus/raft", "storage/kv", "src/net", "src/ring"] + GROUND,
    "src/metadata/state": ["src/base", "src/core", "storage/kv", "consensus/group/state_machine.h"],
    "src/metadata": ["src/metadata/state", "consensus/group", "storage/kv", "src/ring", "src/net"] + GROUND,
    "src/blobs": ["src/metadata", "src/metadata/state", "src/ring", "storage/blob", "storage/kv", "storage/backend", "http", "src/net"] + GROUND,
    "src/tasks": ["src/blobs", "src/metadata", "src/metadata/state", "storage/backend", "http", "src/net"] + GROUND,
    "src/remotes": ["src/tasks", "src/blobs", "src/metadata", "src/metadata/state", "storage/backend", "http", "src/net"] + GROUND,
    "src/backup": ["src/access", "src/remotes", "src/tasks", "src/blobs", "src/metadata", "src/metadata/state", "src/ring", "consensus/group", "storage/kv", "storage/backend", "http", "src/net"] + GROUND,
    "src/p2p/swarm": ["src/base", "src/core"],
    "src/p2p": ["src/p2p/swarm", "storage/blob", "src/net"] + GROUND,
    "src/registry": ["http", "src/net"] + GROUND,
    "src/console": ["src/admin", "src/registry", "src/metadata", "http", "src/net"] + GROUND,
    "src/access": ["src/metadata/setting_kinds.h", "src/metadata/settings.h", "src/registry", "http", "src/net"] + GROUND,
    "src/agent": ["src/preheat/protocol.h", "src/access", "src/registry", "src/ring", "src/p2p", "src/p2p/swarm", "storage/blob", "http", "src/net"] + GROUND,
    "src/admin": ["src/access", "http", "src/net", "src/metadata", "src/metadata/state", "consensus/group", "storage/kv", "storage/blob/layout.h", "src/blobs", "src/tasks", "src/remotes", "src/p2p"] + GROUND,
}
ROLE = ["src/blobs", "src/tasks", "src/registry", "src/metadata", "src/metadata/state", "src/ring", "src/p2p", "http", "src/net"] + GROUND
EDGES["src/jobs"] = ["src/metadata", "http", "src/net"] + GROUND
for user in ("src/tasks", "src/remotes", "src/backup", "src/admin"):
    EDGES[user].append("src/jobs")
for role in ("src/proxy", "src/origin", "src/tracker", "src/build_index"):
    EDGES[role] = ROLE
EDGES["src/preheat"] = ROLE + ["src/admin/ask_node.h", "src/tracker/agents.h", "src/jobs"]
EDGES["src/teams"] = ROLE + ["src/access", "src/admin", "src/tasks", "storage/backend", "storage/kv"]
EDGES["src/artifact"] = ["src/base", "src/core"]
EDGES["src/hub"] = ["src/artifact", "src/registry", "http", "src/net"] + GROUND
EDGES["src/hub/import"] = EDGES["src/hub"] + ["src/hub", "src/blobs", "src/metadata", "src/ring", "storage/backend"]
EDGES["src/admin"] += ["src/backup/messages.h"]
EDGES["src/agent"] += ["src/hub"]
EDGES["src/unpack"] = ["http/url.h", "src/net"] + GROUND
EDGES["src/agent"] += ["src/unpack/protocol.h", "src/unpack/docker.h"]
EDGES["src/api"] = ["http", "src/net"] + GROUND
# The CLI and its libraries.
EDGES["src/client"] = ["src/artifact", "storage/backend", "http", "src/net"] + GROUND
EDGES["src/deploy"] = ["src/access", "src/admin", "src/artifact", "src/client/target.h", "src/node/install.h", "src/net"] + GROUND
EDGES["src/inspect"] = ["src/admin", "src/client/target.h", "storage/kv", "storage/blob/layout.h", "http"] + GROUND
EDGES["src/offline_repair"] = ["consensus/group", "src/metadata/state", "src/metadata/worth.h", "src/ring", "storage/blob", "storage/kv"] + GROUND
EDGES["src/runtime"] = ["src/registry/mirror_request.h", "storage/backend/factory.h"] + GROUND
EDGES["src/doctor"] = ["src/access", "src/admin", "src/agent", "src/client/target.h", "src/node", "src/runtime", "storage/kv", "src/net"] + GROUND
EDGES["tools"] = ["src/doctor", "src/registry/mirror_request.h", "src/artifact", "src/client", "src/deploy", "src/inspect", "src/offline_repair", "src/runtime", "src/unpack", "src/access", "src/admin", "src/agent", "src/backup", "src/hub/names.h", "src/jobs/record.h", "src/teams/messages.h", "src/tasks/stored_retention.h", "src/node", "src/ring", "storage/backend", "http", "src/net"] + GROUND
EDGES["src/content"] = ["http", "src/net"] + GROUND
for reader in ("blobs", "registry", "agent", "hub", "hub/import", "console", "remotes", "backup", "proxy", "preheat"):
    EDGES[f"src/{reader}"].append("src/content")  # the other roles share the proxy's list
EDGES["tools"] += ["storage/kv", "consensus/group/recovery.h", "consensus/group/system_state.h"]  # for a stopped node
EDGES["src/migrations"] = ["consensus/group", "src/jobs", "src/metadata", "src/metadata/state", "src/net", "src/tasks", "storage/kv"] + GROUND
for user in ("src/admin", "src/backup"):
    EDGES[user].append("src/migrations/migrations.h")
# The declarations of routes, for all that serve or call them.
for edges in EDGES.values():
    if "http" in edges:
        edges.append("src/api")
ANYTHING = ("src/node", "tests", "bench")

# library header -> folders that may include it
LIBRARIES = [
    (re.compile(r"<boost/url"), ("http",)),
    (re.compile(r"<boost/beast"), ("http",)),
    (re.compile(r"<boost/asio/ssl|<openssl/ssl"), ("src/net",)),
    (re.compile(r"<openssl/"), ("src/core", "src/net")),
    (re.compile(r"<rocksdb/"), ("storage/kv/rocksdb",)),
    (re.compile(r"<yaml-cpp/"), ("config",)),
    (re.compile(r"<CLI/"), ("tools",)),
    (re.compile(r"<murmurhash"), ("src/ring",)),
    (re.compile(r"<nghttp2/"), ("src/unpack",)),
]
# Time, threads, chance, the environment and unordered iteration make a run that cannot be repeated.
PURE = ("src/core", "src/ring", "consensus/raft", "consensus/group", "src/metadata/state", "src/p2p/swarm", "tests/sim")
# The simulator runs all of consensus/group but these. Hash tables with integer keys iterate repeatably, and callers wait on Asio executors.
NOT_SIMULATED = tuple(f"consensus/group/{name}" for name in ("runtime/", "node."))
TOLERATED = {"consensus/group/requests/": "unordered_", "consensus/group/ports/pending.": "<boost/asio"}
IMPURE = re.compile(r"clock::now|steady_now|\b(?:system|steady|high_resolution)_clock\b|random_device|mt19937|\brand\(|std::thread|std::jthread|std::async|this_thread|\bpthread_|\bgetenv\(|gettimeofday|clock_gettime|<boost/asio|std::unordered_|<unordered_|<sys/socket")

INCLUDE = re.compile(r'^\s*#\s*include\s+(["<][^">]+[">])')
FOLDERS = sorted(list(EDGES) + list(ANYTHING), key=len, reverse=True)


def folder_of(path):
    for folder in FOLDERS:
        if path == folder or path.startswith(folder + "/"):
            return folder
    return None


def sources(root):
    for top in ("src", "consensus", "storage", "http", "config", "tools", "tests", "bench"):
        for base, _, names in os.walk(os.path.join(root, top)):
            for name in sorted(names):
                if name.endswith((".h", ".cc")):
                    yield os.path.relpath(os.path.join(base, name), root)


def allowed(folder, target, path):
    if folder in ANYTHING or target == folder:
        return True
    return any(target == edge or path == edge for edge in EDGES[folder])


def check(root):
    offences = []
    includes = {}
    for path in sources(root):
        folder = folder_of(path)
        if folder is None:
            offences.append(f"{path}: its folder is not in the table of tests/lint/include_rules.py")
            continue
        with open(os.path.join(root, path), encoding="utf-8") as file:
            lines = file.readlines()
        if path.endswith(".h") and "#pragma once\n" not in lines:
            offences.append(f"{path}: a header needs #pragma once")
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
                    elif target is not None and not allowed(folder, target, name.strip('"')):
                        offences.append(f"{path}:{number}: {folder} may not include {target}")
                for pattern, places in LIBRARIES:
                    if pattern.search(name) and not path.startswith(tuple(p + "/" for p in places)) and folder not in ("tests", "bench"):
                        offences.append(f"{path}:{number}: {name} belongs in {' or '.join(places)} only")
                        break
            if re.search(r"\b(steady|system|deadline)_timer\b", code) and folder not in ("tests", "bench"):
                offences.append(f"{path}:{number}: use net::Timer, which follows a test's manual clock")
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
        "src/tracker/a.cc": ('#include "src/proxy/routes.h"\n', "may not include"),
        "src/proxy/a.cc": ("#include <boost/beast.hpp>\n", "belongs in"),
        "tools/b.cc": ('#include "src/blobs/service.h"\n', "may not include"),
        "src/deploy/a.cc": ('#include "tools/command.h"\n', "may not include"),
        "src/client/a.cc": ("#include <CLI/CLI.hpp>\n", "belongs in"),
        "tools/a.cc": ("#include <rocksdb/db.h>\n", "belongs in"),
        "consensus/raft/a.cc": ("auto t = std::chrono::steady_clock::now();\n", "repeatable"),
        "src/metadata/state/a.cc": ("std::chrono::system_clock clock;\n", "repeatable"),
        "src/metadata/state/b.cc": ("for (auto& one : std::unordered_map<int, int>{}) use(one);\n", "repeatable"),
        "consensus/raft/b.cc": ("std::random_device device;\n", "repeatable"),
        "consensus/raft/c.cc": ("std::jthread thread;\n", "repeatable"),
        "consensus/group/storage/sessions.cc": ("auto now = std::chrono::steady_clock::now();\n", "repeatable"),
        "src/agent/a.cc": ("asio::steady_timer timer(loop);\n", "net::Timer"),
        "http/a.h": ("int x;\n", "#pragma once"),
        "src/blobs/a.cc": ('#include "service.h"\n', "repository root"),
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
