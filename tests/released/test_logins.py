"""A cluster of version 6 with logins and no rules keeps exactly its permissions (src/node/migrations/README.md)."""

import functools
import shutil
import ssl
from pathlib import Path
from typing import Any

import pytest

from tests.process.security.test_rights import guarded, typist_on
from tests.released.archive import Archive
from tests.released.test_upgrade import replace
from tests.support.harness import Cluster, Node, request, wait_for
from tests.support.harness.access import HASH, basic, push
from tests.support.harness.released import released_binary, unpack

LOGINS = "863d2d4-logins"
MANIFEST = "/v2/team-a/app/manifests/v1"
GRANTS = [["group:agents", "pull", "**", "command"], ["group:users", "push,overwrite", "**", "command"]]
administrator_of = functools.cache(typist_on)  # A cluster can have only one.


def require_logins(site: Archive) -> None:
    """Gives the nodes a new CA, and the `access` section that the archive was written with."""
    site.certify()
    site.command("cert", "issue", "agent", "--dir", f"{site.folder}/pki", "--label", "app1", "--host", "127.0.0.1", "--out", f"{site.folder}/pki/app1")
    Path(site.folder, "users").write_text(f"alice:{HASH}\n")
    site.configure(tls={"dir": f"{site.folder}/pki/${{NAME}}"}, access={"htpasswd": f"{site.folder}/users"})


def set_access(site: Archive, node: Node, section: dict[str, Any] | None) -> None:
    """Only in this node's file."""
    shared = site.settings
    site.settings = {key: value for key, value in (shared | {"access": section}).items() if value is not None}
    site.write_config(node)
    site.settings = shared


def statuses(site: Cluster, node: Node) -> dict[str, int]:
    """What a client without a login, a user and an agent get for each kind of request."""
    anyone, agent = (ssl.create_default_context(cafile=f"{site.folder}/pki/ca.crt") for _ in range(2))
    agent.load_cert_chain(f"{site.folder}/pki/app1/agent.crt", f"{site.folder}/pki/app1/agent.key")
    requests = {
        "pull": ("GET", 15000, MANIFEST),
        "list": ("GET", 15000, "/v2/team-a/app/tags/list"),
        "push": ("POST", 15000, "/v2/team-a/app/blobs/uploads/"),
        "delete": ("DELETE", 15000, MANIFEST),
        "administer": ("GET", 14002, "/rights"),
    }
    found = {
        f"{who} {verb}": request(method, node.host, port, target, headers=headers, tls=tls).status
        for who, headers, tls in (("anyone", {}, anyone), ("user", basic("alice"), anyone), ("agent", {}, agent))
        for verb, (method, port, target) in requests.items()
    }
    # The same tag gets two images in turn, so at least one of these overwrites it.
    return found | {"user overwrite": max(push(node, basic("alice"), "team-a/app", "moving", layer)[-1].status for layer in (b"one", b"two"))}


def check_permissions(site: Archive) -> None:
    for node in site.nodes:
        assert statuses(site, node) == site.kept["statuses"], node.name


def grants(site: Cluster) -> list[list[str]]:
    return sorted(line.split() for line in administrator_of(site).type("kraken grant").splitlines()[1:])


def pushes(site: Cluster) -> set[int]:
    return {push(node, basic("alice"), "team-a/app", "v2", b"layer")[-1].status for node in site.nodes}


@pytest.mark.parametrize("killed_at", ["", "migration.raised"])
def test_the_default_rules_become_grants_once(kraken: str, killed_at: str) -> None:
    with Archive(kraken, LOGINS) as site:
        require_logins(site)
        if killed_at:
            for node in site.nodes:
                node.start()
            wait_for(lambda: any(killed_at in node.log_text() for node in site.nodes), 60, killed_at, interval=0.001)
            site.kill()
        check_permissions(site.start())
        assert grants(site) == GRANTS

        typist = administrator_of(site)
        typist.type("kraken rollout finish")
        site.kill()
        check_permissions(site.start())
        typist.type("kraken revoke group:users all '**'")
        site.kill()
        assert pushes(site.start()) == {403}


def test_a_node_that_starts_empty_has_the_same_permissions(kraken: str) -> None:
    with Archive(kraken, LOGINS) as site:
        require_logins(site)
        lost = site.nodes[2]
        shutil.rmtree(lost.folder)
        for node in site.nodes:
            node.start(*(["--replace"] if node is lost else []))
        site.wait_ready()
        check_permissions(site)


def test_a_node_without_logins_never_serves_the_data(kraken: str) -> None:
    with Archive(kraken, LOGINS) as site:
        require_logins(site)
        careless, *others = site.nodes
        set_access(site, careless, None)
        careless.start()
        others[0].start()
        wait_for(lambda: "node.listening" in careless.log_text(), 60, "the node without logins listens")
        assert careless.registry("GET", MANIFEST).status == 503
        others[1].start()
        assert careless.wait_exit(60) == 3 and "requires logins" in careless.log_text()

        site.write_config(careless)
        careless.start()
        site.wait_ready()
        check_permissions(site)


def test_a_user_is_not_denied_while_the_raise_waits(kraken: str) -> None:
    with Archive(kraken, LOGINS) as site:
        require_logins(site)
        first, second, late = site.nodes
        first.start()
        second.start()
        wait_for(lambda: "node.listening" in first.log_text(), 60, "the node listens")
        anyone = ssl.create_default_context(cafile=f"{site.folder}/pki/ca.crt")
        assert [request("GET", first.host, 15000, MANIFEST, headers=login, tls=anyone).status for login in (basic("alice"), {})] == [503, 401]
        late.start()
        site.wait_ready()
        check_permissions(site)


def test_a_rule_in_one_file_keeps_the_default_rules_from_every_node(kraken: str) -> None:
    with Archive(kraken, LOGINS) as site:
        require_logins(site)
        rule = {"repositories": ["team-a/**"], "to": ["user:alice"], "may": ["pull"]}
        set_access(site, site.nodes[2], site.settings["access"] | {"rules": [rule]})
        assert pushes(site.start()) == {403}
        assert grants(site) == []


def test_the_latest_release_at_version_6_is_upgraded_and_rolled_back(kraken: str, tmp_path: Path) -> None:
    old = released_binary(str(tmp_path))
    with Archive(old, LOGINS) as site:
        require_logins(site)
        check_permissions(site.start())

        # The release has noted on each node that it had logins.
        wait_for(Path(site.nodes[0].folder, "metadata/access-mode").exists, 20, "the note is written")
        assert site.nodes[0].stop() == 0
        site.kraken = kraken
        set_access(site, site.nodes[0], None)
        assert site.nodes[0].start().wait_exit() == 3
        site.write_config(site.nodes[0])
        site.wait_ready([site.nodes[0].start()])
        check_permissions(site)

        for binary, nodes in ((kraken, site.nodes[1:]), (old, site.nodes)):
            replace(site, nodes, binary)
            check_permissions(site)
            assert grants(site) == GRANTS


def test_a_cluster_that_the_latest_release_ran_open_gets_no_default_rules(kraken: str, tmp_path: Path) -> None:
    with Archive(released_binary(str(tmp_path)), LOGINS) as site:
        for node in site.start().nodes:
            wait_for(Path(node.folder, "metadata/access-mode").exists, 20, f"{node.name} notes that it has no logins")
        site.kill()
        site.kraken = kraken
        require_logins(site)
        assert pushes(site.start()) == {403}
        assert grants(site) == GRANTS[:1]


def test_the_backup_brings_the_default_rules_and_needs_logins(kraken: str, tmp_path: Path) -> None:
    unpack(str(tmp_path), LOGINS)
    backups = tmp_path / "backups"
    with guarded(kraken, nodes=1) as cluster:
        typist = administrator_of(cluster.start())
        assert grants(cluster) == GRANTS[:1]
        typist.type(f"kraken backup restore {backups} --yes")
        wait_for(lambda: grants(cluster) == GRANTS, 20, "the backup's rules apply", interval=0.2)

    with Cluster(kraken, nodes=1) as cluster:
        cluster.start().nodes[0].push_image("other/app", "v1", [b"layer"])
        refused = cluster.run("backup", "restore", str(backups), "--yes", "--from-other")
        assert refused.returncode != 0 and "would let anyone pull" in refused.stdout, refused
