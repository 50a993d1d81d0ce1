"""A cluster remembers that it requires logins (docs/design/access.md), also during an upgrade."""

import re
import shutil
import signal
import subprocess
from pathlib import Path

from tests.support.harness import SLACK, Cluster, Node, answers, request, wait_for
from tests.support.harness.access import basic, guarded, push
from tests.support.harness.environment import isolated_environment
from tests.support.harness.netns import Network
from tests.support.harness.released import released_binary

OPEN = "access: {open: true}\n"
MANIFEST = "/v2/team-a/app/manifests/v1"


def set_access(node: Node, section: str) -> str:
    """Replaces the end of the node's file, and returns what stood there."""
    before, key, after = Path(node.config).read_text().partition("access:")
    Path(node.config).write_text(before + section)
    return key + after


def restart(node: Node, section: str) -> None:
    node.stop()
    set_access(node, section)
    node.start()


def wait_until_it_says(node: Node, pattern: str) -> None:
    def says() -> bool:
        return answers(node.host, 15000, "/health") and re.search(pattern, request("GET", node.host, 14002, "/readyz").body.decode()) is not None

    wait_for(says, 30, f"{node.name} says {pattern}")


def check_serves_nothing(node: Node) -> None:
    for port, target in ((15000, MANIFEST), (15004, "/tags/team-a%2Fapp:v1"), (14002, "/inspect?shard=0"), (14002, "/servingz")):
        assert request("GET", node.host, port, target).status == 503, target


def test_a_cluster_stays_closed_until_every_node_is_open(kraken: str) -> None:
    with guarded(kraken, nodes=3) as cluster:
        first, second, third = cluster.start().nodes
        assert push(first, basic("alice"), "team-a/app", "v1", b"private")[-1].status == 201

        logins = set_access(first, "")
        first.running.send_signal(signal.SIGHUP)
        wait_for(lambda: re.search("config.not_reloaded.*requires logins", first.log_text()), 20, "the reload is refused")
        checked = cluster.run("config", "check", first.config)
        assert checked.returncode == 3 and "requires logins" in checked.stdout, checked
        first.stop()
        assert first.start().wait_exit() == 3 and first.log_text().count("node.listening") == 1

        shutil.rmtree(first.folder)
        assert first.start("--replace").wait_exit(60) == 3, "an empty node finds out when it joins"
        set_access(first, logins)
        cluster.wait_ready([first.start("--replace")])

        restart(first, OPEN)
        wait_until_it_says(first, "access.open: true; waiting for origin1, origin2$")
        check_serves_nothing(first)
        assert second.registry("GET", MANIFEST).status == 401
        restart(second, OPEN)
        wait_until_it_says(second, "waiting for origin2$")
        restart(third, OPEN)
        cluster.wait_ready()
        assert [node.registry("GET", MANIFEST).status for node in cluster.nodes] == [200] * 3
        assert cluster.run("status").stdout.count("\nOpen: anyone") == 1


def test_a_cluster_is_closed_one_node_at_a_time(kraken: str) -> None:
    with guarded(kraken, nodes=3) as cluster:
        first, second, away = cluster.nodes
        (logins,) = {set_access(node, "") for node in cluster.nodes}
        cluster.start()
        first.push_image("team-a/app", "v1", [b"from the open cluster"])
        away.stop()

        restart(first, logins)
        cluster.wait_ready([first])
        wait_until_it_says(second, "now requires logins")
        check_serves_nothing(second)
        assert push(first, basic("alice"), "team-a/app", "v2", b"private")[-1].status == 201, "the second node still votes and stores blobs"
        assert away.start().wait_exit() == 3, "it finds out when it has caught up"

        for node in (away, second):
            restart(node, logins)
            cluster.wait_ready([node])
            assert [node.registry("GET", MANIFEST, headers=who).status for who in ({}, basic("alice"))] == [401, 200]


def test_a_cluster_stays_closed_during_an_upgrade(kraken: str, tmp_path: Path) -> None:
    with guarded(kraken, nodes=3) as cluster:
        first, second, third = cluster.nodes
        first.binary = second.binary = third.binary = released_binary(str(tmp_path))
        cluster.start()
        assert push(first, basic("alice"), "team-a/app", "v1", b"private")[-1].status == 201

        first.stop()
        first.binary = kraken
        logins = set_access(first, "")
        assert first.start().wait_exit() == 3
        set_access(first, OPEN)
        wait_until_it_says(first.start(), "waiting for origin1, origin2$")
        check_serves_nothing(first)

        restart(first, logins)
        cluster.wait_ready([first])
        assert [first.registry("GET", MANIFEST, headers=who).status for who in ({}, basic("alice"))] == [401, 200]


def test_rollout_check_names_the_line_before_any_restart(kraken: str, tmp_path: Path) -> None:
    with Cluster(kraken, nodes=1) as cluster:
        (node,), file = cluster.nodes, tmp_path / "node.yaml"
        node.binary = released_binary(str(tmp_path))
        directory = cluster.certify()[node.name]
        cluster.start()
        for tls in ("{server: {disabled: true}}", f"{{dir: {directory}}}"):
            for line, variables, code in (("", {}, 3), (OPEN, {}, 0), ("", {"KRAKEN_OPEN": "true"}, 0)):
                file.write_text(f"hashstate: {{192.0.2.1: {{label: origin0}}}}\ntls: {tls}\n{line}")
                cluster.cli_environment = variables
                checked = cluster.run("rollout", "check", "--config", str(file))
                assert checked.returncode == code and ("`access: {open: true}`" in checked.stdout) == (code == 3), checked


def test_serve_opens_all_addresses_and_takes_its_directory_literally(kraken: str, tmp_path: Path) -> None:
    with Network(1) as network:
        (place,), data = network.places, tmp_path / "pay${x}"
        command = [*place.prefix, kraken, "serve", "--all-addresses", "--data", str(data)]
        with subprocess.Popen(command, env=isolated_environment(), stdout=subprocess.PIPE, text=True) as serve:
            try:
                assert serve.stdout is not None and serve.stdout.readline().startswith("Kraken is ready")
                status = subprocess.check_output([kraken, "status", "--host", place.address], env=isolated_environment(), text=True, timeout=30 * SLACK)
                assert "\nOpen: anyone" in status and (data / "metadata").is_dir(), status
            finally:
                serve.terminate()
