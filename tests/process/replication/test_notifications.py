"""Endpoints that are told of pushes and deletes: all of them, in order, also those that were away. Those that want it hear of pulls."""

import socket

from tests.support.harness import Cluster, wait_for
from tests.support.harness.webhook import PORT, Listener


def test_each_push_and_delete_is_told_in_order(kraken: str) -> None:
    with Cluster(kraken) as cluster:
        listener = Listener(f"{cluster.subnet.prefix}.200")
        url = f"http://{cluster.subnet.prefix}.200:{PORT}/events"
        settings = f"{{name: ci, url: '{url}', headers: {{Authorization: [Bearer word]}}, repositories: ['team/**'], backoff: 1s}}"
        silent = f"{{name: silent, url: 'http://{cluster.subnet.prefix}.201:1/'}}"
        cluster.node_yaml = f"notifications: {{endpoints: [{silent}, {settings}]}}\n"
        for node in cluster.nodes:
            cluster.write_config(node)
        cluster.start()
        first, second, third = cluster.nodes

        one, _ = first.push_image("team/app", "v1", [b"one"])
        first.push_image("other/app", "v1", [b"one"])
        wait_for(lambda: listener.told() == [("push", "team/app", "v1", one)], 30, "the push is told")
        target = listener.events[0]["target"]
        assert target["size"] == len(first.pull_manifest("team/app", "v1").body)
        assert target["mediaType"] == "application/vnd.oci.image.manifest.v1+json"

        # Away, and the tag moves meanwhile: each value is told all the same, by whoever leads the shard then.
        listener.status = 503
        two, _ = second.push_image("team/app", "v1", [b"two"])
        wait_for(lambda: listener.refused > 0, 30, "it was asked")
        three, _ = third.push_image("team/app", "v1", [b"three"])
        assert third.registry("DELETE", "/v2/team/app/manifests/v1").status == 202
        assert third.registry("DELETE", f"/v2/team/app/manifests/{two}").status == 202
        first.kill()
        first.start()
        cluster.wait_ready()
        listener.status = 200
        expected = [("push", "team/app", "v1", one), ("push", "team/app", "v1", two), ("push", "team/app", "v1", three)]
        expected += [("delete", "team/app", "v1", three), ("delete", "team/app", "", two)]
        wait_for(lambda: listener.told() == expected, 60, "all is told, in order")
        listener.close()


def test_pulls_are_told_to_who_wants_them_and_wait_for_nobody(kraken: str) -> None:
    with Cluster(kraken) as cluster:
        listener = Listener(f"{cluster.subnet.prefix}.200")
        hanging = socket.create_server((f"{cluster.subnet.prefix}.201", PORT))  # takes connections, and answers nothing
        url = f"http://{cluster.subnet.prefix}.200:{PORT}/events"
        settings = f"{{name: use, url: '{url}', headers: {{Authorization: [Bearer word]}}, pulls: true, ignore: {{actions: [push]}}}}"
        hangs = f"{{name: hangs, url: 'http://{cluster.subnet.prefix}.201:{PORT}/', timeout: 1h, pulls: true}}"
        cluster.node_yaml = f"notifications: {{endpoints: [{hangs}, {settings}]}}\n"
        for node in cluster.nodes:
            cluster.write_config(node)
        cluster.start()
        first, second, _ = cluster.nodes

        image, _ = first.push_image("team/app", "v1", [b"one"])
        assert second.registry("HEAD", "/v2/team/app/manifests/v1").status == 200
        assert second.pull_manifest("team/app", "v1").status == 200
        assert second.pull_manifest("team/app", image).status == 200
        expected = [("pull", "team/app", "v1", image), ("pull", "team/app", "", image)]
        wait_for(lambda: listener.told() == expected, 30, "both pulls are told, and nothing else")
        assert listener.events[0]["source"]["addr"] == f"{second.host}:15000"
        wait_for(lambda: second.metric("kraken_notifications_total", endpoint="use", result="told") == 2, 30, "both are counted")
        assert second.metric("kraken_notifications_total", endpoint="hangs", result="told") == 0
        listener.close()
        hanging.close()
