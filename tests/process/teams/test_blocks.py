"""A block also stops what is already on its way: downloads and replication."""

import contextlib
import http.client

import pytest

from tests.process.replication.test_replication import has
from tests.support.harness import Cluster, digest_of, random_bytes, wait_for
from tests.support.harness.two_clusters import Two


def test_running_downloads_are_aborted(kraken):
    layer = random_bytes(1 << 20, 1) * 48  # more than one slice and the sockets' buffers
    digest = digest_of(layer)
    with Cluster(kraken, nodes=1, agents=1) as cluster, contextlib.ExitStack() as stack:
        node, agent = cluster.start().nodes[0], cluster.agents[0]
        node.push_image("app", "v1", [layer])
        assert agent.pull_blob("app", digest) == layer
        wait_for(lambda: node.status()["agents"], 40, "the agent has reported")
        responses = []
        for host, port, prefix in (
            (node.host, 15000, "v2"),
            (node.host, 15002, "namespace"),
            (agent.host, 16000, "v2"),
            (agent.host, 16002, "namespace"),
        ):
            connection = stack.enter_context(contextlib.closing(http.client.HTTPConnection(host, port, timeout=30)))
            connection.request("GET", f"/{prefix}/app/blobs/{digest}")
            responses.append(connection.getresponse())
            assert responses[-1].read(100) == layer[:100]

        assert "1 of 1" in cluster.run("block", digest, "--reason", "backdoor").stdout
        for response in responses:
            with pytest.raises((http.client.IncompleteRead, ConnectionResetError)):
                response.read()


def test_replication_waits_until_the_content_is_unblocked(kraken):
    with Two(kraken, ("kraken", None)) as two:
        two.there.kill()
        manifest, (layer,) = two.here.push_image("app", "v1", [b"backdoor"])
        assert two.clusters[0].run("block", layer, "--reason", "backdoor").returncode == 0
        two.clusters[1].wait_ready([two.there.start()])
        wait_for(lambda: "is blocked" in str(two.here.status()["remotes"]), 40, "the status says why the image waits")
        assert two.there.registry("GET", f"/v2/app/blobs/{layer}").status == 404
        assert two.there.pull_manifest("app", "v1").status == 404

        assert two.clusters[0].run("unblock", layer).returncode == 0
        wait_for(lambda: has(two.there, "app", "v1", manifest), 40, "the image has arrived")
