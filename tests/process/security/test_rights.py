"""Users and permissions stored in the cluster, including the commands of docs/guides/access.md."""

import os
import re

from tests.support.harness import Cluster, request
from tests.support.harness.access import basic, push
from tests.support.harness.typist import Typist, code_blocks


def guarded(kraken: str, nodes: int) -> Cluster:
    """With certificates, and nothing said of users or rights."""
    cluster = Cluster(kraken, nodes=nodes)
    for name, folder in cluster.certify().items():
        with open(os.path.join(cluster.folder, f"{name}.yaml"), "a", encoding="utf-8") as file:
            file.write(f"tls: {{dir: {folder}}}\naccess: {{enabled: true}}\n")
    return cluster


def typist_on(cluster: Cluster, node: int = 0) -> Typist:
    """Root there: whoever may read the node's key."""
    typist = Typist(cluster.kraken, os.path.join(cluster.folder, f"typed{node}"))
    folder = os.path.join(cluster.folder, "pki", f"node{node}")
    for found, wanted in ("node.crt", "client.cert"), ("node.key", "client.key"):
        os.symlink(os.path.join(folder, found), os.path.join(typist.folder, wanted))
    typist.environment |= {"KRAKEN_CERT": typist.folder, "KRAKEN_CA": f"{folder}/ca.crt", "KRAKEN_HOST": cluster.nodes[node].host}
    return typist


def test_only_agents_have_a_permission_at_first_and_it_can_be_revoked_for_good(kraken: str) -> None:
    with guarded(kraken, nodes=1) as cluster:
        typist, (node,) = typist_on(cluster.start()), cluster.nodes
        assert typist.type("kraken grant").split()[4:] == ["group:agents", "pull", "**", "command"]
        typist.type("kraken revoke user:alice all '**'", code=5)
        typist.type("kraken revoke group:agents all '**'")
        node.stop()
        cluster.start()
        assert "group:agents" not in typist.type("kraken grant")


def test_the_page_as_it_is_typed(kraken: str) -> None:
    blocks = code_blocks("guides/access.md", "Manage users and permissions with the CLI")
    add, enter, grant, listing, explain, revoke, remove = "".join(blocks).splitlines()
    with guarded(kraken, nodes=3) as cluster:
        cluster.start()
        typist = typist_on(cluster)
        alice = basic("alice", "a long secret")
        tags = iter(range(100))

        def answers(repository: str = "team-a/app") -> list[int]:
            """Of a push to each node: all go by the same at once."""
            return [push(node, alice, repository, f"v{next(tags)}", b"layer")[-1].status for node in cluster.nodes]

        assert answers() == [401] * 3
        typist.type(add, words="a long secret\n")
        assert answers("other/app") == [403] * 3, "no rule, no permission"
        typist.type(enter)
        typist.type(grant)
        listed = typist.type(listing)
        assert re.search(r"group:team-a +push,overwrite +team-a/\*\*", listed) and "group:agents" in listed, listed
        assert answers("other/app") == [403] * 3
        assert answers() == [201] * 3
        explain = explain.replace("10.0.0.1", cluster.nodes[1].host)
        why = typist.type(explain)
        assert "group:team-a" in why, why
        typist.type(revoke)
        assert answers() == [201] * 3
        assert push(cluster.nodes[0], alice, "team-a/app", "v0", b"another")[0].status == 202
        typist.type(explain, code=1)
        typist.type(remove)
        assert answers() == [401] * 3
        assert "group:team-a" not in typist.type("kraken user list")
        refused = typist.type(remove, code=5)
        assert "user alice not found" in refused, refused


def test_a_node_that_was_away_goes_by_it_before_it_answers(kraken: str) -> None:
    with guarded(kraken, nodes=3) as cluster:
        cluster.start()
        typist = typist_on(cluster)
        typist.type("kraken user add alice", words="a long secret\n")
        away = cluster.nodes[2]
        away.stop()
        told = typist.type("kraken user remove alice", code=4)
        assert "origin2" in told, told
        away.start()
        cluster.wait_ready([away])
        assert away.registry("GET", "/v2/", headers=basic("alice", "a long secret")).status == 401
        assert typist_on(cluster, 2).type("kraken user list").split() == ["USER", "GROUPS", "SOURCE"]


def test_who_is_no_administrator_changes_nothing(kraken: str) -> None:
    with guarded(kraken, nodes=1) as cluster:
        cluster.start()
        typist_on(cluster).type("kraken user add alice", words="a long secret\n")
        node = cluster.nodes[0]
        for headers, status in ({}, 401), (basic("alice", "a long secret"), 403):
            for method, path in ("GET", "/rights"), ("PUT", "/rights/rules?to=user:alice&may=admin&repositories=**"), ("DELETE", "/rights/users?name=alice"):
                answer = request(method, node.host, 14002, path, body=b"" if method == "PUT" else None, headers=headers)
                assert answer.status == status, (method, path, answer)
