"""What agents keep of their peers between blobs: connections, zones, and a way to pull while all nodes are down."""

import contextlib
import http.client
import json
import os
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

from tests.support.harness import Agent, Cluster, Process, Production, digest_of, request, wait_for
from tests.support.harness.client import SLACK, dial
from tests.support.harness.production import RULES
from tests.support.harness.released import released_binary

MB = 1 << 20


class Site(Production):
    eviction = Production.eviction | {"idle": "1h"}


def push(site: Cluster, repository: str, *sizes: int) -> tuple[str, str]:
    manifest, layers = site.nodes[0].push_image(repository, os.urandom(4).hex(), [os.urandom(size) for size in sizes])
    copies = min(site.max_replica, len(site.nodes))
    wait_for(lambda: all(sum(node.has_file(layer) for node in site.nodes) >= copies for layer in layers), 30, "the copies are made")
    return repository, manifest


def pull(agent: Agent, image: tuple[str, str]) -> None:
    response = agent.pull_manifest(*image)
    assert digest_of(response.body) == image[1], response
    for blob in [response.json()["config"], *response.json()["layers"]]:
        assert digest_of(agent.pull_blob(image[0], blob["digest"])) == blob["digest"]


@pytest.mark.sanitized
def test_an_image_takes_one_connection_and_a_closed_one_is_replaced(kraken):
    with Site(kraken, nodes=1, agents=1) as site:
        node, agent = site.start().nodes[0], site.agents[0]
        first, second = push(site, "team-a/app", *[200_000] * 12), push(site, "team-b/app", 200_000)
        pull(agent, first)
        assert agent.metric("kraken_p2p_handshakes_total", connection="new") == 1
        assert agent.metric("kraken_p2p_handshakes_total", connection="reused") == 11
        node.kill()
        node.start()
        site.wait_ready()
        pull(agent, second)
        assert agent.metric("kraken_p2p_handshakes_total", connection="new") == 2
        assert agent.metric("kr_p2p_dials_failed_total") == 0


@pytest.mark.alone  # slow responses cause further requests
def test_an_image_takes_fewer_tracker_requests_than_it_has_layers(kraken):
    with Site(kraken, nodes=1, agents=1) as site:
        node, image = site.start().nodes[0], push(site, "team-a/app", *[200_000] * 12)
        before = node.metric("kr_http_requests_total", server="tracker")
        pull(site.agents[0], image)
        assert node.metric("kr_http_requests_total", server="tracker") - before < 12


def is_listed(site: Cluster, agent: Agent, digest: str) -> bool:
    peer = {"peer_id": [1] * 20, "ip": agent.host, "port": 1, "origin": False, "complete": False}
    response = request("POST", site.nodes[0].host, 15003, "/announce", body=json.dumps({"namespace": "team-a/app", "digest": digest, "peer": peer}).encode())
    return any(one["ip"] == agent.host and one["complete"] for one in response.json()["peers"])


def check_refuses_plaintext(process: Process) -> None:
    """Begins a message without TLS. A peer that accepted plaintext would wait for the rest."""
    denied = process.metric("kraken_p2p_denied_total")
    with dial(process.host, 15001 if process.role == "node" else 16001, timeout=20 * SLACK) as stream:
        stream.sendall(bytes([0, 0, 0, 8]))
        wait_for(lambda: process.metric("kraken_p2p_denied_total") > denied, 10, f"{process.name} refuses plaintext")
    wait_for(lambda: "the peer connected without TLS" in process.log_text(), 10, f"{process.name} says why")


def test_released_agents_exchange_pieces_with_new_ones_and_none_accepts_plaintext(kraken, tmp_path):
    with Site(released_binary(str(tmp_path)), nodes=1, agents=2) as site:
        (node,), (old, new) = site.start().nodes, site.agents
        site.kraken = os.path.abspath(kraken)

        def upgrade(process):
            process.stop()
            site.wait_ready([process.start()])

        def gets_pieces(downloader, seeder):
            """The node has the image too, and may deliver all of it before the first connection to the seeder is up."""
            image = push(site, "team-a/app", 4 * MB, 4 * MB)
            pull(seeder, image)
            layers = seeder.pull_manifest(*image).json()["layers"]
            wait_for(partial(is_listed, site, seeder, layers[-1]["digest"]), 30, "the tracker lists the seeder")
            pull(downloader, image)
            return downloader.metric("kr_p2p_received_bytes_total", **{"from": "peer"}) > 0

        upgrade(node)
        upgrade(new)
        for downloader, seeder in ((new, old), (old, new)):
            assert any(gets_pieces(downloader, seeder) for _ in range(4)), downloader.name
        assert not any(one.metric("kr_p2p_protocol_violations_total") or one.metric("kraken_p2p_denied_total") for one in site.agents)

        rollout = node.status()["rollout"]
        assert rollout["version"] < rollout["next"]
        for agent in site.agents:  # The response to a heartbeat tells an agent whether to accept plaintext.
            assert agent.api("POST", "/x/heartbeat").status == 200
        for process in (node, old, new):
            check_refuses_plaintext(process)
        assert site.run("rollout", "finish").returncode == 0, "no agent holds it up"


@pytest.mark.parametrize("fault", [pytest.param("kill", marks=pytest.mark.sanitized), "pause"])
def test_peers_serve_what_a_host_may_pull_while_all_nodes_are_down(kraken, fault):
    rules = [
        *RULES,
        {"repositories": ["**"], "to": ["user:admin"], "may": ["admin"]},
        {"repositories": ["**"], "to": ["agent:agent0", "agent:agent1"], "may": ["pull"]},
        {"repositories": ["team-a/**"], "to": ["agent:agent2"], "may": ["pull"]},
    ]
    with Site(kraken, agents=3) as site, ThreadPoolExecutor() as pool:
        site.deployed["node"]["access"].pop("rules")
        site.settings["access"] = {"htpasswd": f"{site.folder}/users", "rules": rules}
        for node in site.nodes:
            site.write_config(node)
        holder, unrestricted, restricted = site.start().agents
        earlier, allowed, private, nowhere = (push(site, repository, MB, 3000) for repository in ("team-a/app", "team-a/app", "team-b/app", "team-a/app"))
        for agent in site.agents:
            pull(agent, earlier)
        pull(holder, allowed)
        pull(holder, private)
        assert restricted.registry("GET", f"/v2/{private[0]}/manifests/{private[1]}").status in (401, 403, 404)
        for node in site.nodes:
            getattr(node, fault)()

        def fails_soon(agent: Agent, repository: str, digest: str) -> None:
            began = time.monotonic()
            assert agent.registry("GET", f"/v2/{repository}/manifests/{digest}").status == 503
            assert time.monotonic() - began < 20 * SLACK

        checks = [pool.submit(pull, unrestricted, private), pool.submit(pull, restricted, allowed), pool.submit(fails_soon, unrestricted, *nowhere)]
        checks += [pool.submit(fails_soon, restricted, repository, private[1]) for repository in ("team-a/app", "team-b/app")]
        for check in checks:
            check.result()
        for node in site.nodes:
            node.kill()


def test_revoking_an_agent_ends_its_plaintext_transfer(kraken):
    limits = {"enable": True, "ingress_bits_per_sec": 2_000_000, "egress_bits_per_sec": 10**10}
    agent_yaml = f"scheduler: {json.dumps({'conn': {'bandwidth': limits}})}\n"
    with Site(kraken, nodes=1, agents=1, agent_yaml=agent_yaml, settings={"p2p": {"encryption": "off"}}) as site:
        node, agent = site.start().nodes[0], site.agents[0]
        digest = node.push_blob("team-a/app", os.urandom(15 * MB))
        with contextlib.closing(http.client.HTTPConnection(agent.host, 16000, timeout=30)) as connection:
            connection.request("GET", f"/v2/team-a/app/blobs/{digest}")
            response = connection.getresponse()
            assert response.read(1000)
            assert site.run("cert", "revoke", f"agent:{agent.name}").returncode == 0
            with pytest.raises((http.client.IncompleteRead, ConnectionError)):
                response.read()
        assert "the peer's certificate was revoked" in node.log_text()


class Zoned(Site):
    zones = {"node": ("east", "EAST", "west"), "agent": ("west", "north", "north", "north")}  # noqa: RUF012

    def complete(self, process, text):
        self.deployed[process.role].setdefault(process.role, {})["zone"] = self.zones[process.role][process.index]
        return super().complete(process, text)


@pytest.mark.alone  # a neighbour that responds slowly is passed over
def test_an_image_enters_each_zone_once(kraken):
    with Zoned(kraken, agents=4, max_replica=3) as site:
        beside_node, first, second, last = site.start().agents
        wait_for(lambda: all(node.log_text().count("node.zone_learned") == 3 for node in site.nodes), 40, "the nodes know their zones")
        image = push(site, "team-a/app", 3 * MB)
        for agent in (beside_node, first, second):
            pull(agent, image)
        first.pause()
        second.kill()
        pull(last, image)  # its zone has no working source
        first.resume()
        assert [agent.metric("kraken_p2p_cross_zone_bytes_total") for agent in (beside_node, first, last)] == [0, 3 * MB, 3 * MB]
        assert first.metric("kr_p2p_given_bytes_total") >= 3 * MB
        status = site.run("status").stdout
        assert "Warning: Losing zone east (origin0, origin1) would lose the quorum" in status
        assert "zone west" not in status
