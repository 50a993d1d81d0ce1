"""What deployments need from a running node."""

import signal
import socket
from pathlib import Path

import pytest

from tests.support.harness import SLACK, Node, Production, wait_for


@pytest.mark.cluster(agents=0, settings={"raft": {"adopt_after": "1s"}})
@pytest.mark.sanitized
def test_nodes_take_a_hashstate_on_sighup(cluster):
    first = cluster.nodes[0]
    digest, _ = first.push_image("team-a/app", "v1", [b"layer"])
    config = Path(first.config)
    config.write_text(config.read_text().replace('"origin0"', '"renamed"'))
    first.running.send_signal(signal.SIGHUP)
    wait_for(lambda: "no longer lists this node as origin0" in first.log_text(), 30, "the refusal")

    added = Node(cluster, "node", 3, f"{cluster.subnet.prefix}.4")
    cluster.nodes.append(added)
    for node in cluster.nodes:
        cluster.write_config(node)
    added.start()
    for node in cluster.nodes[:3]:
        node.running.send_signal(signal.SIGHUP)
    cluster.wait_ready(seconds=180)
    assert 'config.reloaded changed="hashstate"' in first.log_text()
    assert added.pull_manifest("team-a/app", "v1").headers["Docker-Content-Digest"] == digest
    health = cluster.run("health", "--wait", "60")
    assert health.returncode == 0 and "origin3" in health.stdout
    assert first.registry("GET", "/install/package").status == 404


def test_watchdog_log_file_and_unusable_key(kraken):
    with Production(kraken, nodes=1, agents=0) as cluster, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        (node,), log = cluster.nodes, Path(cluster.folder, "node.log")
        log.write_bytes(bytes(16 << 20))
        systemd.bind(f"{cluster.folder}/notify")
        systemd.settimeout(60 * SLACK)
        node.environment.update(NOTIFY_SOCKET=systemd.getsockname(), WATCHDOG_USEC="600000", LOGS_DIRECTORY=cluster.folder)
        node.start()
        for _ in range(3):
            wait_for(lambda: systemd.recv(1000) == b"WATCHDOG=1", 60, "the watchdog is fed")
        systemd.close()
        assert node.stop() == 0
        assert "node.listening" in log.read_text() and log.with_suffix(".log.1").stat().st_size == 16 << 20

        next(Path(cluster.pki).glob("*/node.key")).write_text("not a key")
        checked = cluster.run("config", "check", node.config)
        assert checked.returncode == 3 and "node.key" in checked.stdout
        assert node.start().wait_exit() == 3


@pytest.mark.full
def test_a_node_starts_while_dns_has_its_previous_address(sandbox):
    sandbox.run("echo 10.88.0.99 sandbox.pods >>/etc/hosts")
    sandbox.write("node.yaml", "node: {host: sandbox.pods}\nmetadata: {ballast: 1MB}\nraft: {shards: 1}\ntls: {server: {disabled: true}}\naccess: {open: true}\n")
    sandbox.start("node", "kraken node --config node.yaml")
    sandbox.wait("curl -fs http://sandbox:14002/readyz", 60)
