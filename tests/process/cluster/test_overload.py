"""Busy nodes, refusing upstreams, greedy users and broken disks, in the production profile."""

import contextlib
import math
import os
import shutil
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.support.harness import Cluster, Production, digest_of, wait_for
from tests.support.harness.access import basic, push
from tests.support.harness.cpu_limit import cpu_limit
from tests.support.harness.disks import open_removed_files, read_only, small_disk
from tests.support.harness.pulls import check_pull

MB = 1 << 20


def pull_cold(cluster, hosts, tag, size=2 * MB, repository="upstream/app"):
    layers = [os.urandom(size), os.urandom(3000)]
    manifest = cluster.upstream.image(tag, layers)
    with ThreadPoolExecutor(len(hosts)) as pool:
        list(pool.map(lambda host: check_pull(host, repository, tag, manifest, layers), hosts))


def use_blob_disks(stack, cluster, size, *options):
    for node in cluster.nodes:
        stack.enter_context(small_disk(f"{node.folder}/disk", size, *options))
        stack.callback(node.kill)
        config = Path(node.config)
        config.write_text(config.read_text().replace(f"{node.folder}/blobs", f"{node.folder}/disk/blobs").replace(f"{node.folder}/uploads", f"{node.folder}/disk/uploads"))


def total(processes, name, **labels):
    return sum(process.metric(name, **labels) for process in processes)


@pytest.mark.cluster(agents=6)
def test_nodes_short_of_cpu_serve_a_cold_image_and_resume_tls_sessions(cluster):
    before = total(cluster.nodes, "kraken_tls_handshakes_total", session="resumed")
    with cpu_limit(cluster.nodes, 0.05):
        pull_cold(cluster, cluster.agents, "v1")
    assert total(cluster.nodes, "kraken_tls_handshakes_total", session="resumed") >= before + len(cluster.agents)


@pytest.mark.sanitized
@pytest.mark.cluster(agents=1)
def test_a_refusal_pauses_its_kind_of_request_on_all_nodes_and_nothing_else(cluster):
    upstream, agent = cluster.upstream, cluster.agents[0]

    def sent(part):
        return sum(part in path for path in upstream.requests)

    for status in (401, 403, 503):
        upstream.refusals = {f"/r{status}/": status}
        assert agent.pull_manifest(f"upstream/r{status}", "v1").status == (403 if status == 403 else 503)
        assert 0 < sent(f"/r{status}/") <= 3
        pull_cold(cluster, [agent], f"beside-{status}", 1000)

    upstream.refusals = {"/manifests/": 429}
    for index, host in enumerate([agent, *cluster.nodes] * 4):
        assert host.pull_manifest("upstream/limited", f"v{index}").status == 503
    assert sent("/limited/") <= 10
    assert agent.pull_blob("upstream/limited", upstream.put(b"layer")) == b"layer"
    upstream.refusals = {}
    wait_for(lambda: agent.pull_manifest("upstream/limited", "beside-401").status == 200, 60, "the pause ends", 0.5)


def test_an_outdated_password_is_not_tried_again_and_a_new_one_at_once(kraken, tmp_path):
    password = tmp_path / "password"
    password.write_text("outdated")
    with Production(kraken, agents=1) as cluster:
        cluster.settings["backends"][0]["backend"]["registry_blob"]["security"]["basic"] = {"username": "robot", "password_file": str(password)}
        for node in cluster.nodes:
            cluster.write_config(node)
        cluster.upstream.password = "robot:current"
        began = time.monotonic()
        agent = cluster.start().agents[0]
        assert {agent.pull_manifest(f"upstream/app{index}", "v1").status for index in range(16)} == {503}
        # The first pause lasts at least 3.75 s, and each is twice as long as the last. One trial follows each.
        trials = int(math.log2(1 + (time.monotonic() - began) / 3.75))
        assert 0 < cluster.upstream.failed_logins <= 6 + 2 * trials
        password.write_text("current")
        pull_cold(cluster, [agent], "v1", 1000, "upstream/app0")


@pytest.mark.cluster(agents=1)
def test_piece_hashes_of_a_slow_fetch_come_in_one_request(cluster):
    def requests():
        return total(cluster.nodes, "kr_http_requests_total", server="tracker", method="GET", code="200")

    cluster.upstream.rate, before = 2 * MB, requests()
    pull_cold(cluster, cluster.agents, "v1", 8 * MB)
    assert requests() - before <= 8


@pytest.mark.cluster(nodes=1, agents=1, node_yaml="  uploads_max: 8\n")
def test_abandoned_uploads_stop_only_their_own_user(cluster):
    node = cluster.nodes[0]
    while (begun := node.registry("POST", "/v2/team-b/ci/blobs/uploads/", headers=basic("bob"))).status == 202:
        assert node.registry("PATCH", begun.headers["Location"], body=b"x", headers=basic("bob")).status == 202
    assert begun.status == 429 and b"user:bob has reached its share, 4 of 8" in begun.body
    assert push(node, basic("alice"), "team-a/app", "v1", b"layer")[-1].status == 201
    pull_cold(cluster, cluster.agents, "v1")


def test_upstream_pulls_work_on_disks_that_take_no_pushes(kraken):
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(Production(kraken, agents=2))
        use_blob_disks(stack, cluster, "60m")
        cluster.start()
        assert cluster.nodes[0].registry("POST", "/v2/team-a/app/blobs/uploads/").status == 507
        for index in range(12):  # more than fits, so that earlier ones are evicted
            pull_cold(cluster, cluster.agents, f"v{index}", 4 * MB)
        for index in range(4):  # each needs the space of the one that was seeded just before
            pull_cold(cluster, cluster.agents, f"large{index}", 20 * MB)
        wait_for(lambda: not any(map(open_removed_files, cluster.nodes)), 30, "the nodes close evicted files")


def test_eviction_learns_of_a_pull_through_the_swarm(kraken):
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(Cluster(kraken, nodes=1, agents=2))
        use_blob_disks(stack, cluster, "2g", "noatime")
        node, layer = cluster.start().nodes[0], os.urandom(4 * MB)
        node.push_image("team/app", "v1", [layer])
        [file] = node.find(f"**/{digest_of(layer)[7:]}")
        for agent in cluster.agents:  # the second finds the torrent open
            os.utime(file, ns=(0, file.stat().st_mtime_ns))
            assert agent.pull_blob("team/app", digest_of(layer)) == layer
            wait_for(lambda: file.stat().st_atime > 0, 30, "the node notes the read")
            agent.kill()


@pytest.mark.cluster(agents=1)
def test_an_agent_serves_without_its_cache(cluster):
    agent = cluster.agents[0]
    layers = [os.urandom(2 * MB)]
    manifest = cluster.nodes[0].push_image("team-a/app", "v1", layers)[0]
    check_pull(agent, "team-a/app", "v1", manifest, layers)
    with read_only(agent.folder):
        pull_cold(cluster, [agent], "read-only")
        wait_for(lambda: b"cannot be written" in agent.api("GET", "/readiness").body, 30, "the agent reports its disk")
        check_pull(agent, "team-a/app", "v1", manifest, layers)
    wait_for(lambda: agent.api("GET", "/readiness").body == b"OK", 30, "the agent uses its disk again")
    for directory in [*agent.find("**/cache"), *agent.find("**/download")]:
        shutil.rmtree(directory, ignore_errors=True)
    check_pull(agent, "team-a/app", "v1", manifest, layers)
    pull_cold(cluster, [agent], "removed")
    assert agent.bytes_in("**/data") >= 2 * MB


@pytest.mark.cluster(agents=1)
def test_a_node_with_a_broken_disk_hands_writes_on_and_is_not_ready(cluster):
    node, layers = cluster.nodes[0], [os.urandom(2 * MB)]
    with read_only(f"{node.folder}/blobs"):
        wait_for(lambda: not node.is_ready(), 30, "the node notices its blob disk")
        assert "has failed" in str(node.status())
        check_pull(cluster.agents[0], "team-a/app", "v1", node.push_image("team-a/app", "v1", layers)[0], layers)
        for index in range(4):
            pull_cold(cluster, [node, *cluster.agents], f"v{index}")
    cluster.wait_ready()
    shutil.rmtree(node.find("**/CURRENT")[0].parent)
    wait_for(lambda: not node.is_ready(), 30, "the node misses its metadata")
    node.kill()
