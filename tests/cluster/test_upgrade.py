"""Upgrades from the releases in tests/released, and rollbacks to them (docs/operations/upgrade.md)."""
import hashlib
import json
import os
import subprocess
from pathlib import Path

import pytest

from tests.harness import DEFAULT_SHARDS, OCI_MANIFEST, SLACK, Cluster, Production, digest_of, image_manifest, random_bytes, request, wait_for
from tests.harness.disks import QUICK, blobs_on_disk
from tests.harness.pulls import check_pull
from tests.harness.released import LATEST, NEXT_VERSION, RELEASES, ReleasedSubnet, released_binary, unpack
from tests.harness.testfs import PORT, TestFs
from tests.harness.workload import Writers


def check_promises(nodes, kept):
    """Every tag on every node; every manifest and blob on one."""
    for node in nodes:
        for name, tag in kept["tags"].items():
            repository, _, short = name.rpartition(":")
            answer = node.pull_manifest(repository, short)
            assert answer.status == 200 and digest_of(answer.body) == tag["digest"], (node.name, name, answer)
            assert answer.headers["Kraken-Tag-Revision"] == str(tag["revision"]), (node.name, name, dict(answer.headers))
        for name in kept["gone"]:
            repository, _, short = name.rpartition(":")
            assert node.pull_manifest(repository, short).status == 404, (node.name, name)
    for number, name in enumerate(kept["manifests"]):
        answer = nodes[number % len(nodes)].pull_manifest(*name.split("@"))
        assert answer.status == 200 and digest_of(answer.body) == name.split("@")[1], (name, answer)
    for number, (digest, blob) in enumerate(kept["blobs"].items()):
        content = nodes[number % len(nodes)].pull_blob(blob["repository"], digest)
        assert len(content) == blob["bytes"] and digest_of(content) == digest, digest
    if "version2" in kept:
        check_version_2(nodes, kept["version2"])


def check_version_2(nodes, kept):
    """Referrers, SHA-512 digests, and the requests that protection and references make the cluster refuse."""
    for node in nodes:
        for target, descriptors in kept["referrers"].items():
            listed = node.registry("GET", target).json()["manifests"]
            assert len(listed) == len(descriptors) and all(one in listed for one in descriptors), (node.name, target, listed)
        for target, digest in kept["sha512"].items():
            body = node.registry("GET", target, headers={"Accept": OCI_MANIFEST}).body
            assert "sha512:" + hashlib.sha512(body).hexdigest() == digest, (node.name, target)
        for reason, method, target, body, status in kept["refused"]:
            assert node.registry(method, target, body=body, headers={"Content-Type": OCI_MANIFEST}).status == status, (node.name, reason, target)


def restore(cluster, release):
    """Gives the nodes the release's data and the configuration that it was written with."""
    kept = unpack(cluster.folder, release)
    for node in cluster.nodes:
        Path(node.config).write_text(Path(cluster.folder, "node.yaml").read_text() + f"node: {{host: {node.host}}}\n")
        node.environment.update(KRAKEN_DATA=node.folder, KRAKEN_FOLDER=cluster.folder)
    if Path(cluster.folder, "testfs21").exists():  # the release's backend
        backend = TestFs(cluster)
        backend.host, backend.root = f"{cluster.subnet.prefix}.21", f"{cluster.folder}/testfs21"
        cluster.cleanup.callback(backend.start().stop)
    return kept


def start(cluster, node, binary):
    cluster.kraken = binary
    node.start()
    return node


def replace(cluster, nodes, binary):
    for node in nodes:
        assert node.stop() == 0, node.log_text()[-2000:]
        start(cluster, node, binary)
        cluster.wait_ready([node])


def rollout(new, node, what):
    done = subprocess.run([new, "rollout", what, "--host", node.host], capture_output=True, text=True, timeout=60 * SLACK, check=False)
    return done.returncode, done.stdout + done.stderr


def push_by_sha512(node, status):
    name = "sha512:" + hashlib.sha512(b"content").hexdigest()
    answer = node.registry("POST", f"/v2/r/x/blobs/uploads/?digest={name}", body=b"content")
    assert answer.status == status, answer
    return name


def roll_under_load(cluster, binary, writers):
    """Replaces one process at a time. Writes must succeed in every mix of versions."""
    for process in cluster.nodes + cluster.agents:
        replace(cluster, [process], binary)
        assert os.path.samefile(f"/proc/{process.running.pid}/exe", binary)
        writers.wait_for_more(5)


@pytest.mark.parametrize("release", RELEASES)
def test_the_data_of_each_release_opens(kraken, release):
    with Cluster(kraken, subnet=ReleasedSubnet(), shards=DEFAULT_SHARDS) as cluster:
        kept = restore(cluster, release)
        nodes = cluster.start().nodes
        check_promises(nodes, kept)
        assert nodes[0].status()["rollout"]["version"] == RELEASES[release]
        manifest, _ = nodes[0].push_image("library/new", "v1", [b"written after the upgrade"])
        check_pull(nodes[2], "library/new", "v1", manifest, [b"written after the upgrade"])

        # A tag that the release wrote can be reverted to, once history is recorded.
        name, before = next((name, tag["digest"]) for name, tag in kept["tags"].items() if name.startswith("library/"))
        if RELEASES[release] < 3:
            for command in (["tag", "history", name], ["preheat", "start", name]):
                assert "requires cluster version 3" in cluster.run(*command).stdout
        assert before in cluster.run("tag", "ls", name.split(":")[0]).stdout
        wait_for(lambda: rollout(kraken, nodes[0], "finish")[0] == 0 and cluster.run("tag", "history", name).returncode == 0, 60, f"version {NEXT_VERSION}")
        nodes[0].push_image(*name.split(":"), [b"a mistake"])
        assert cluster.run("tag", "revert", name).returncode == 0
        assert nodes[1].get_tag(name).body.decode() == before


def test_the_data_of_the_latest_release_survives_upgrade_and_rollback(kraken, tmp_path):
    old = released_binary(str(tmp_path), LATEST)
    with Cluster(old, subnet=ReleasedSubnet(), shards=DEFAULT_SHARDS) as cluster:
        kept = restore(cluster, LATEST)
        writers = Writers(cluster.start(), threads=2, blob_bytes=2_000).start()
        for binary in (kraken, old):
            roll_under_load(cluster, binary, writers)
            check_promises(cluster.nodes, kept)
        writers.stop()
        writers.check(cluster.nodes)


@pytest.mark.sanitized
def test_a_production_cluster_of_the_latest_release_is_upgraded_and_rolled_back(kraken, tmp_path):
    old = released_binary(str(tmp_path), LATEST)
    with Production(old, agents=1) as cluster:
        writers = Writers(cluster.start(), threads=2, blob_bytes=2_000).start()
        for tag, binary in (("before-upgrade", kraken), ("before-rollback", old)):
            layers = [random_bytes(2_000_000, tag)]
            manifest, _ = cluster.nodes[0].push_image("team-a/app", tag, layers)
            roll_under_load(cluster, binary, writers)
            check_pull(cluster.agents[0], "team-a/app", tag, manifest, layers)
        writers.stop()
        writers.check(cluster.nodes)


def test_released_folders_open_and_nodes_go_forth_and_back(kraken):
    new = os.path.abspath(kraken)
    with Cluster(new, nodes=3, max_replica=2, subnet=ReleasedSubnet(), shards=DEFAULT_SHARDS) as cluster:
        old, kept = released_binary(cluster.folder), unpack(cluster.folder)
        nodes = cluster.nodes
        cluster.start()
        check_promises(nodes, kept)
        assert nodes[0].status()["rollout"]["version"] == 1

        writers = Writers(cluster, threads=2, blob_bytes=2_000).start()
        replace(cluster, nodes, old)  # the released binary reads all that the new one wrote
        wait_for(lambda: writers.acknowledged()[1] > 5, 60, "writes go on with the released binary")
        replace(cluster, nodes[:2], new)
        code, said = rollout(new, nodes[0], "finish")
        assert code == 1 and "origin2 runs an older binary (version 1)" in said, (code, said)
        assert f"version {NEXT_VERSION} is blocked: origin2 runs an older binary" in rollout(new, nodes[0], "status")[1]
        replace(cluster, nodes[2:], new)
        gap = writers.stop()
        print(f"  {writers.acknowledged()[0]} blobs written meanwhile; the longest pause of a client was {gap:.1f} s", flush=True)
        writers.check(nodes)
        check_promises(nodes, kept)

        wait_for(lambda: "activate it with `kraken rollout finish`" in rollout(new, nodes[1], "status")[1], 30, "every node is known to be new")
        code, said = rollout(new, nodes[1], "finish")
        assert code == 0 and f"version {NEXT_VERSION} is active" in said, (code, said)
        for node in nodes:
            wait_for(lambda node=node: node.status()["rollout"]["version"] == NEXT_VERSION, 30, f"{node.name} knows that version {NEXT_VERSION} is in force")
        assert rollout(new, nodes[0], "finish")[0] == 0, "to say it twice is no error"
        name = push_by_sha512(nodes[0], 201)
        assert all(node.registry("GET", f"/v2/r/x/blobs/{name}").body == b"content" for node in nodes)

        # The released binary does not start on folders that have gone on, and is told why when it comes with an empty one.
        last = nodes[2]
        assert last.stop() == 0
        assert start(cluster, last, old).wait_exit() != 0
        assert "system state: version 2, known is 1" in last.log_text(), last.log_text()[-2000:]
        os.rename(f"{last.folder}/metadata", f"{last.folder}/kept")
        began = len(last.log_text())
        start(cluster, last, old)
        wait_for(lambda: "origin2 runs an older binary (version 1) than the cluster needs" in last.log_text(), 30, "the released node says why it is refused")
        wait_for(lambda: "node.listening" in last.log_text()[began:], 30, "it listens")
        assert request("GET", last.host, 14002, "/readyz").status == 503
        last.stop()
        subprocess.run(["rm", "-r", f"{last.folder}/metadata"], check=True)
        os.rename(f"{last.folder}/kept", f"{last.folder}/metadata")
        start(cluster, last, new)
        cluster.wait_ready([last])
        writers.check([last])


def test_one_older_binary_among_the_founders_begins_with_its_version(kraken):
    new = os.path.abspath(kraken)
    with Cluster(new, nodes=3) as cluster:
        old = released_binary(cluster.folder)
        for node, binary in zip(cluster.nodes, (new, old, new)):
            start(cluster, node, binary)
        cluster.wait_ready()
        rollouts = [cluster.nodes[number].status()["rollout"] for number in (0, 2)]
        assert all(one["version"] == 1 and one["next"] == NEXT_VERSION for one in rollouts), rollouts
        assert all("origin1 runs an older binary (version 1)" in one["waits_for"] for one in rollouts), rollouts
        for node, unknown in zip(cluster.nodes, (404, 400, 404)):  # origin1 has never heard of such a name
            name = push_by_sha512(node, 400)
            assert node.registry("GET", f"/v2/r/x/blobs/{name}").status == unknown


def test_a_released_cluster_takes_a_backend_while_clients_write(kraken):
    new = os.path.abspath(kraken)
    with Cluster(new, nodes=3) as cluster:
        store = TestFs(cluster).start()
        try:
            cluster.kraken = released_binary(cluster.folder)
            cluster.start()
            writers = Writers(cluster, threads=2, blob_bytes=2_000).start()
            wait_for(lambda: writers.acknowledged()[1] > 5, 60, "tags from before the upgrade")
            cluster.node_yaml = f"backends: [{{namespace: .*, backend: {{testfs: {{addr: '{store.host}:{PORT}'}}}}}}]\n"
            for node in cluster.nodes:
                cluster.write_config(node)
                replace(cluster, [node], new)
            wait_for(lambda: rollout(new, cluster.nodes[0], "finish")[0] == 0, 60, f"version {NEXT_VERSION} is in force")
            gap = writers.stop()
            print(f"  the longest pause of a client was {gap:.1f} s", flush=True)
            # What was pushed before there was a backend is brought there when somebody asks for it.
            done = subprocess.run([new, "repair", "--backend", "--host", cluster.nodes[0].host], capture_output=True, text=True, timeout=60 * SLACK, check=False)
            assert done.returncode == 0, done.stdout + done.stderr
            for name in writers.tags:
                repository, _, tag = name.rpartition(":")
                answer = cluster.nodes[0].get_tag(name)
                here = answer.body.decode() if answer.status == 200 else None
                wait_for(lambda: store.tag(repository, tag) == here, 90, f"{name} is in the backend")  # noqa: B023 (called before the next round)
            writers.check(cluster.nodes)
        finally:
            store.stop()


def pull_whole(node, repository, reference):
    """As a client does; the digests that it needed."""
    answer = node.pull_manifest(repository, reference)
    assert answer.status == 200, (repository, reference, answer)
    needed = {digest_of(answer.body)}
    manifest = json.loads(answer.body)
    for child in manifest.get("manifests", []):
        needed |= pull_whole(node, repository, child["digest"])
    for blob in [manifest["config"], *manifest["layers"]] if "config" in manifest else []:
        assert digest_of(node.pull_blob(repository, blob["digest"])) == blob["digest"], (repository, reference, blob)
        needed.add(blob["digest"])
    return needed


def push_index_of_blobs(node, repository, tag):
    """An image as stock's proxy pushes it, a blob like its layers, which version 1 took in an index so. The digests of all of it."""
    config, layer = b'{"architecture":"arm64"}', random_bytes(5_000, repository)
    image = image_manifest((digest_of(config), len(config)), [(digest_of(layer), len(layer))])
    for blob in (config, layer, image):
        node.push_blob(repository, blob)
    kind = "application/vnd.oci.image.index.v1+json"
    named = {"mediaType": "application/vnd.oci.image.manifest.v1+json", "digest": digest_of(image), "size": len(image)}
    index = json.dumps({"schemaVersion": 2, "mediaType": kind, "manifests": [named]}).encode()
    pushed = node.registry("PUT", f"/v2/{repository}/manifests/{tag}", body=index, headers={"Content-Type": kind})
    assert pushed.status == 201, pushed
    return {digest_of(blob) for blob in (config, layer, image, index)}


def test_garbage_of_the_released_version_goes_and_nothing_that_a_tag_reaches(kraken):
    new = os.path.abspath(kraken)
    with Cluster(new, nodes=3, max_replica=2, subnet=ReleasedSubnet(), shards=DEFAULT_SHARDS) as cluster:
        cluster.kraken, kept = released_binary(cluster.folder), unpack(cluster.folder)
        nodes = cluster.start().nodes
        needed = push_index_of_blobs(nodes[0], "library/copied", "v1")
        loose = random_bytes(5_000, "named by nothing")
        nodes[1].push_blob("library/copied", loose)
        for node in nodes:
            assert node.stop() == 0
        cluster.node_yaml = QUICK
        for node in nodes:
            cluster.write_config(node)
            start(cluster, node, new)
        cluster.wait_ready()
        wait_for(lambda: rollout(new, nodes[0], "finish")[0] == 0, 60, f"version {NEXT_VERSION} is in force")

        needed = needed.union(*(pull_whole(nodes[0], *name.split("@")) for name in kept["manifests"]))
        garbage = {digest_of(loose)} | set(kept["blobs"]) - needed
        print(f"  {len(garbage)} blobs that nothing names, {len(needed)} that a manifest does", flush=True)
        wait_for(lambda: not garbage & blobs_on_disk(cluster), 60, "what nothing names has gone")
        wait_for(lambda: blobs_on_disk(cluster) <= needed, 60, "and everything else that is not needed")
        for name in [*kept["tags"], "library/copied:v1"]:
            repository, _, tag = name.rpartition(":")
            assert pull_whole(nodes[2], repository, tag) <= needed
