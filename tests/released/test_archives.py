"""The data in tests/released opens with this binary (docs/operations/upgrade.md). These tests share one subnet, so they run one at a time."""

import json
import os
import re
import shutil
import signal
import time
from pathlib import Path

import pytest

from tests.released.archive import Archive, pull_whole
from tests.released.test_upgrade import roll_under_load
from tests.support.harness import SLACK, Cluster, Node, digest_of, request, wait_for
from tests.support.harness.disks import blobs_on_disk
from tests.support.harness.health import status_of
from tests.support.harness.pulls import check_pull
from tests.support.harness.released import LATEST, NEXT_VERSION, RELEASES, released_binary
from tests.support.harness.webhook import Listener
from tests.support.harness.workload import Writers

RAISED = RELEASES[LATEST]  # the version that old data reaches without a command
INDEX, ELSEWHERE = "a5d13ac-index", "3a4cc6c-elsewhere"
QUICK_GC = {"hold": "1s", "grace": "1s"}
ROOT_RULE = {"repositories": ["**"], "to": ["user:root"], "may": ["overwrite", "delete", "admin"]}


def start_outside_services(site: Archive) -> Listener:
    """Starts the backend, the remote cluster and the webhook endpoint that the archive's tasks wait for."""
    host = site.backend.start().host
    far = Node(site, "node", 21, host)
    sections = {"hashstate": {host: {"label": "origin0"}}, "node": {"host": host}, "raft": {"shards": 4}}
    paths = {part: {"path": f"{far.folder}/{part}", "reserve": "64MB"} for part in ("metadata", "blobs")}
    Path(far.config).write_text(json.dumps(sections | paths))
    site.cleanup.callback(far.kill)
    site.wait_ready([far.start()])
    endpoint = Listener(host)
    site.cleanup.callback(endpoint.close)
    return endpoint


def wait_for_tasks(site: Archive, endpoint: Listener) -> None:
    for digest in (digest for digests in site.kept["pending"].values() for digest in digests):
        wait_for(lambda digest=digest: site.nodes[2].has_file(digest), 90, f"origin2 has its copy of {digest}")
    if waiting := site.kept.get("version2", {}).get("waiting"):
        for kind, port, target, digest in waiting["arrive"]:
            arrived = lambda port=port, target=target, digest=digest: digest_of(request("GET", site.backend.host, port, target).body) == digest
            wait_for(arrived, 90, f"the {kind} of {target}", interval=0.2)
        wait_for(lambda: [list(event) for event in endpoint.told()] == waiting["events"], 90, "the notifications arrive in order")


def finish_rollout(site: Archive) -> None:
    wait_for(lambda: site.run("rollout", "finish").returncode == 0, 60, "the rollout ends", interval=0.2)
    wait_for(lambda: site.versions() == {NEXT_VERSION}, 30, f"all nodes have version {NEXT_VERSION}")


@pytest.mark.parametrize("release", RELEASES)
def test_the_data_of_each_release_opens(kraken: str, release: str) -> None:
    with Archive(kraken, release) as site:
        endpoint = start_outside_services(site)
        nodes = site.start().nodes
        assert site.versions() == {RAISED}
        assert any("migration.raised" in node.log_text() for node in nodes) == (release != LATEST)
        site.check_promises()
        wait_for_tasks(site, endpoint)
        site.wait_until_migrated()
        assert ("paused" in site.command("gc", "status")) == (RELEASES[release] == 1)
        manifest, _ = nodes[0].push_image("library/new", "v1", [b"written after the upgrade"])
        check_pull(nodes[2], "library/new", "v1", manifest, [b"written after the upgrade"])

        # A tag that the release wrote can be reverted to.
        name, before = next((name, tag["digest"]) for name, tag in site.kept["tags"].items() if name.startswith("library/"))
        assert before in site.command("tag", "ls", name.split(":")[0])
        nodes[0].push_image(*name.split(":"), [b"a mistake"])
        site.command("tag", "revert", name)
        assert nodes[1].get_tag(name).body.decode() == before
        assert site.versions() == {RAISED}, "only a command ends the way back"
        finish_rollout(site)
        site.check_replicas()


@pytest.mark.sanitized
def test_the_raise_waits_for_a_late_node(kraken: str) -> None:
    with Archive(kraken, "a5d0580") as site:
        *early, late = site.nodes
        for node in early:
            node.start()
        for node in early:
            reason = f"origin2 is unreachable from origin{node.index}"
            waiting = {"version": 4, "next": RAISED, "waits_for": [reason]}
            wait_for(lambda node=node, waiting=waiting: (status_of(node) or {}).get("rollout") == waiting, 60, f"{node.name} waits for origin2 alone")
            answer = request("GET", node.host, 14002, "/readyz")
            assert answer.status == 503 and b"cluster version 4" in answer.body and reason.encode() in answer.body, answer
            for command in (["status"], ["rollout", "status"]):
                assert reason in site.run(*command, "--host", node.host).stdout
        assert early[0].put_tag("library/app:late", site.kept["tags"]["library/app:v1"]["digest"]).status == 503
        assert early[1].registry("POST", f"/v2/library/app/blobs/uploads/?digest={digest_of(b'late')}", body=b"late").status == 503
        refused = site.run("rollout", "finish")
        assert refused.returncode == 4 and "once every node runs this release" in refused.stdout, refused
        assert "pushes are refused" in site.run("status").stdout.splitlines()[0]
        assert "Garbage collection: off" in site.run("gc", "status").stdout
        assert site.versions() == {4} and not any(node.is_ready() for node in early)

        late.start()
        site.wait_ready()
        assert site.versions() == {RAISED} and late.get_tag("library/app:late").status == 404
        site.check_promises()
        site.check_replicas()


def collect_garbage(site: Archive) -> None:
    """Starts the paused collection, which must leave exactly what the manifests reach."""
    needed = set().union(*(pull_whole(site.nodes[0], *name.split("@")) for name in site.kept["manifests"]))
    garbage = set(site.kept["blobs"]) - needed
    assert garbage and garbage <= blobs_on_disk(site)
    assert garbage <= set(re.findall(r"collect digest=(\S+)", site.rows("task"))), "as the changelog lists them"
    site.command("gc", "run")
    assert "paused" not in site.command("gc", "status")
    wait_for(lambda: blobs_on_disk(site) <= needed, 60, "what no manifest reaches is gone", interval=0.2)
    for name in site.kept["tags"]:
        assert pull_whole(site.nodes[2], *name.split(":")) <= needed


@pytest.mark.parametrize("archive", [INDEX, pytest.param("a5d13ac", marks=pytest.mark.full)])
def test_the_first_collection_waits_for_an_operator(kraken: str, archive: str) -> None:
    with Archive(kraken, archive, gc=QUICK_GC) as site:
        stored = blobs_on_disk(site)

        def check_paused() -> None:
            site.wait_until_migrated()
            site.run("gc", "run", "--dry-run")
            refused = site.run("gc", "free", "library/**", "--yes")
            assert refused.returncode != 0 and "paused" in refused.stdout, refused
            time.sleep(4 * SLACK)  # twice the hold and the grace period
            status = site.command("gc", "status")
            assert "paused since the upgrade" in status and "`kraken gc run` starts it" in status and "Marked for deletion: none" in status, status
            assert blobs_on_disk(site) == stored

        site.start()
        check_paused()
        site.kill()
        site.start()
        check_paused()
        collect_garbage(site)
        site.kill()
        assert "paused" not in site.start().command("gc", "status")


@pytest.mark.parametrize(("archive", "step"), [(INDEX, "raised"), (INDEX, "walk"), (ELSEWHERE, "elsewhere"), ("a5d0580", "usage")])
def test_a_migration_resumes_after_all_nodes_are_killed(kraken: str, archive: str, step: str) -> None:
    words = ["migration.raised"] if step == "raised" else ["migration.done", f"name={step} "]
    with Archive(kraken, archive, log={"level": "debug"}, **({"gc": QUICK_GC} if archive == INDEX else {})) as site:

        def logged() -> int:
            return sum(all(word in line + " " for word in words) for node in site.nodes for line in node.log_text().splitlines())

        site.backend.start()
        for node in site.nodes:
            node.start()
        wait_for(logged, 60, f"a node logs {words}", interval=0.001)
        site.kill()
        print(f"  killed after {logged()} such lines, with {site.shards} shards", flush=True)
        site.start().wait_until_migrated()
        assert site.versions() == {RAISED}
        site.check_promises()
        if archive == INDEX:
            collect_garbage(site)
        if step == "usage":
            check_usage(site)
        site.check_replicas()


def check_usage(site: Archive) -> None:
    """Nothing was counted twice or left out, in a repository whose images share no blob."""
    needed = set().union(*(pull_whole(site.nodes[0], *name.split("@")) for name in site.kept["manifests"] if name.startswith("library/multi@")))
    sizes = {name.split("@")[-1]: row["bytes"] for name, row in (site.kept["blobs"] | site.kept["manifests"]).items()}
    (usage,) = json.loads(site.command("usage", "library/multi", "-o", "json"))["repositories"]
    assert usage["stored_bytes"] == sum(sizes[digest] for digest in needed)


def test_tags_of_a_backend_are_imported_without_delaying_readiness(kraken: str) -> None:
    with Archive(kraken, ELSEWHERE) as site:
        site.start()  # the backend is down, and the upstream registry stays so
        assert site.versions() == {RAISED}
        site.nodes[0].push_image("library/new", "v1", [b"written while the backend is down"])
        site.backend.start()
        site.wait_until_migrated()
        rows = site.rows("tag")
        assert all(f" {name} ==> digest={digest} " in rows for name, digest in site.kept["elsewhere"].items()), rows
        site.check_promises()
        site.check_replicas()

        # The backend gets the names and links that it lacks, so a new cluster finds them there.
        signed, root = site.kept["signed"], Path(site.backend.root, "store")
        site.command("repair", "--backend")
        wait_for(lambda: list(root.glob("_kraken/backed/signed/_referrers/*/*")), 30, "the referrer is in the backend")
        wait_for(lambda: len(list(root.glob("_kraken/_aliases/*"))) == 3, 30, "the SHA-512 names are in the backend")
        assert not (root / "docker/registry/v2/repositories/hub").exists()
        site.kill()
        for node in site.nodes:
            shutil.rmtree(node.folder)
        node = site.start().nodes[0]
        pull_whole(node, "backed/signed", signed["image"])
        assert [one["digest"] for one in node.registry("GET", f"/v2/backed/signed/referrers/{signed['image']}").json()["manifests"]] == [signed["signature"]]


@pytest.mark.parametrize("remedy", ["replace", "remove"])
def test_a_lost_member_does_not_block_the_raise(kraken: str, remedy: str) -> None:
    with Archive(kraken, INDEX, raft={"adopt_after": "1s"}) as site:
        lost = site.nodes[2]
        shutil.rmtree(lost.folder)
        if remedy == "remove":
            site.nodes.remove(lost)
            site.configure(hashstate={node.host: site.settings["hashstate"][node.host] for node in site.nodes})
        for node in site.nodes:
            node.start(*(["--replace"] if node is lost else []))
        site.wait_ready()
        assert site.versions() == {RAISED}
        site.check_promises()
        site.wait_until_migrated()
        site.command("repair")
        ring = request("GET", site.nodes[0].host, 14002, "/status?scope=node").json()["ring"]
        assert sorted(one["host"] for one in ring["nodes"] if one["state"] == "active") == [node.host for node in site.nodes], ring
        assert all(sum(node.has_file(digest) for node in site.nodes) >= 2 for digest in site.kept["blobs"])
        site.check_replicas()


def test_inspect_and_offline_repair_read_an_unraised_directory(kraken: str) -> None:
    with Archive(kraken, INDEX) as site:
        node = site.nodes[0]
        data = ["--data", f"{node.folder}/metadata"]
        rows = site.command("inspect", "dump", *data)
        assert all(f" {name} ==> digest={tag['digest']} " in rows for name, tag in site.kept["tags"].items()), rows
        site.command("inspect", "check", *data)
        site.command("inspect", "log", "--shard", "1", *data)

        digest = next(digest for digest in site.kept["blobs"] if node.has_file(digest))
        os.unlink(node.blob_file(digest))
        repair = ["repair", "--offline", "--config", node.config, *(f"--data=origin{one.index}={one.folder}/metadata,{one.folder}/blobs" for one in site.nodes)]
        assert site.run(*repair).returncode == 6
        site.command(*repair, "--apply")
        assert digest_of(Path(node.blob_file(digest)).read_bytes()) == digest
        assert site.command("inspect", "dump", *data) == rows, "neither command changes the metadata"
        site.start().check_promises()


@pytest.mark.parametrize("release", [LATEST, "863d2d4", pytest.param("a5d0580", marks=pytest.mark.long)])
def test_the_latest_release_is_upgraded_and_rolled_back_at_any_version(kraken: str, tmp_path: Path, release: str) -> None:
    old = released_binary(str(tmp_path))
    with Archive(old, release) as site:
        site.backend.start()
        writers = Writers(site.start(), threads=2, blob_bytes=2_000).start()
        assert site.versions() == {max(RELEASES[release], RAISED - 1)}, "the release raises older data too"
        roll_under_load(site, kraken, writers, site.nodes[:1])
        wait_for(lambda: site.versions() == {RAISED}, 30, "the first new node raises the cluster")
        for binary, nodes in ((kraken, site.nodes[1:]), (old, site.nodes)):
            roll_under_load(site, binary, writers, nodes)
            site.check_promises()
        writers.stop()
        writers.check(site.nodes)
        assert site.versions() == {RAISED}
        site.check_replicas()


def give_on_a_pattern(site: Archive, permission: str) -> None:
    site.configure(access={"rules": [ROOT_RULE, {"repositories": ["library/**"], "to": ["user:lead"], "may": [permission]}]})


def is_team_administrator(site: Cluster, node: Node) -> bool:
    """Whether `lead`, who may preheat in any case, can also grant permissions."""
    root = site.cli_environment
    site.cli_environment = root | {"KRAKEN_CERT": f"{site.folder}/pki/lead", "KRAKEN_HOST": f"{node.host}:5000"}
    try:
        preheated, granted = site.run("preheat", "start", "library/app:v1"), site.run("grant", "user:guest", "pull", "library/**")
    finally:
        site.cli_environment = root
    assert preheated.returncode == 0, preheated
    return granted.returncode == 0


def check_refusal(text: str) -> None:
    assert "write `preheat` instead" in text and "kraken rollout finish" in text, text[-2000:]


def check_refused_start(site: Archive, node: Node) -> None:
    assert node.start().wait_exit() == 3
    check_refusal(node.log_text())
    assert "node.listening" not in node.log_text()
    checked = site.run("config", "check", node.config)
    assert checked.returncode != 0
    check_refusal(checked.stdout)


def reload(node: Node, outcome: str) -> str:
    """Returns what the node logged meanwhile."""
    begin = len(node.log_text())
    node.running.send_signal(signal.SIGHUP)
    wait_for(lambda: outcome in node.log_text()[begin:], 20, outcome)
    return node.log_text()[begin:]


def test_admin_on_a_pattern_is_refused_where_it_allowed_only_preheating(kraken: str) -> None:
    with Archive(kraken, "a5d0580") as site:
        first, _, last = site.nodes
        site.secure()
        site.issue_client("lead")
        give_on_a_pattern(site, "admin")
        check_refused_start(site, first)

        give_on_a_pattern(site, "preheat")
        first.start()
        wait_for(lambda: "node.listening" in first.log_text(), 60, "the first node listens")
        give_on_a_pattern(site, "admin")
        check_refusal(reload(first, "config.not_reloaded"))
        give_on_a_pattern(site, "preheat")
        for node in site.nodes[1:]:
            node.start()
        site.wait_ready()
        assert site.versions() == {RAISED} and not is_team_administrator(site, first)
        assert "upgrade/preheat-only" in site.rows("tag")

        # The raise changes nothing about that, because no operator has asked for it.
        give_on_a_pattern(site, "admin")
        check_refusal(reload(first, "config.not_reloaded"))
        assert not is_team_administrator(site, first)
        assert last.stop() == 0
        os.unlink(last.log)
        check_refused_start(site, last)

        # An empty directory has no version, so this node finds out when it joins.
        shutil.rmtree(last.folder)
        os.unlink(last.log)
        assert last.start("--replace").wait_exit(60) == 3
        check_refusal(last.log_text())
        give_on_a_pattern(site, "preheat")
        site.wait_ready([last.start("--replace")])

        finish_rollout(site)
        give_on_a_pattern(site, "admin")
        site.command("config", "check", first.config)
        reload(first, "config.reloaded")
        assert last.stop() == 0
        site.wait_ready([last.start()])
        assert is_team_administrator(site, first) and is_team_administrator(site, last)
        wait_for(lambda: "upgrade/preheat-only" not in site.rows("tag"), 30, "the note is removed", interval=0.2)


def test_team_administrators_stay_across_the_raise(kraken: str) -> None:
    with Archive(kraken, "97493ef") as site:
        site.secure()
        site.issue_client("lead")
        give_on_a_pattern(site, "admin")
        for _ in range(2):
            for node in site.nodes:
                site.command("config", "check", node.config)
            site.start()
            assert site.versions() == {RAISED} and all(is_team_administrator(site, node) for node in site.nodes)
            site.kill()
