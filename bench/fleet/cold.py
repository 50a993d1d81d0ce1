"""Images that no node holds: in Debian's docker-registry as the upstream, or evicted to `kraken testfs` as the bucket."""

import contextlib
import copy
import json
import socket
from collections.abc import Sequence
from pathlib import Path

from bench.clients import REGISTRY_PORT
from bench.fleet import image
from bench.fleet.links import inside
from bench.peers.process import serving
from tests.support.harness import Cluster, wait_for
from tests.support.harness.link import Link
from tests.support.harness.netns import Place

EVICTED_ABOVE = 64 << 10  # bytes
SO_MAX_PACING_RATE = 47


def start_registry(cluster: Cluster, place: Place) -> None:
    """All of a cluster's share one directory."""
    config = Path(cluster.folder, "registry.yml")
    settings = {"version": "0.1", "storage": {"filesystem": {"rootdirectory": cluster.folder}}, "http": {"addr": f":{REGISTRY_PORT}"}}
    config.write_text(json.dumps(settings), encoding="utf-8")
    with inside(place.name):
        cluster.cleanup.enter_context(serving(["docker-registry", "serve", str(config)], place.address, REGISTRY_PORT))


def start_store(cluster: Cluster, place: Place, kind: str, flow_rate: int = 0) -> None:
    """Before the nodes are configured. `flow_rate`: bytes per second of each connection to an upstream."""
    address = f"{place.address}:{REGISTRY_PORT}"
    if kind == "upstream":
        start_registry(cluster, place)
        if flow_rate:
            with inside(place.name):
                relay = cluster.cleanup.enter_context(contextlib.closing(Link(place.address, (place.address, REGISTRY_PORT))))
            relay.listener.setsockopt(socket.SOL_SOCKET, SO_MAX_PACING_RATE, flow_rate)
            address = relay.address
        cluster.node_yaml += f"backends: [{{namespace: '.*', backend: {{registry_blob: {{address: 'http://{address}'}}}}}}]\n"
        return
    command = [cluster.kraken, "testfs", "--port", str(REGISTRY_PORT), "--root", cluster.folder]
    with inside(place.name):
        cluster.cleanup.enter_context(serving(command, "127.0.0.1", REGISTRY_PORT))
        relay = Link(place.address, ("127.0.0.1", REGISTRY_PORT))  # testfs binds only loopback addresses
        cluster.cleanup.callback(relay.close)
    cluster.node_yaml += f"backends: [{{namespace: '.*', durable: true, backend: {{testfs: {{addr: '{relay.address}'}}}}}}]\n"


def restart_nodes(cluster: Cluster, yaml: str) -> None:
    cluster.node_yaml = yaml
    for node in cluster.nodes:
        node.stop()
        cluster.write_config(node)
        node.start()
        cluster.wait_ready()


def fill_store(cluster: Cluster, place: Place, kind: str, tags: Sequence[str], sizes: Sequence[int]) -> None:
    target = copy.copy(cluster.nodes[0])
    if kind == "upstream":
        target.host = place.address
    large = [digest for tag in tags for digest, size in zip(image.push(target, tag, sizes), sizes, strict=True) if size > EVICTED_ABOVE]
    if kind == "bucket":
        usual = cluster.node_yaml
        restart_nodes(cluster, f"  eviction: {{idle: 1s, interval: 1s}}\n{usual}")
        wait_for(lambda: not any(node.has_file(digest) for node in cluster.nodes for digest in large), 120, "the nodes have evicted the image")
        restart_nodes(cluster, usual)
