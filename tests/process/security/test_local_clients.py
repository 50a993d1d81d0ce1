"""An address is not a credential: other accounts of a host, and pages in a browser."""

import os
import subprocess

import pytest

from tests.process.security.site import Site
from tests.support.harness import Cluster, Process, Production, answers, request, require, require_program, testfs, wait_for
from tests.support.harness.access import PASSWORD, basic

LISTED, OTHER = 70001, 70002  # accounts
LIKE_AN_AGENT = {"Kraken-Timeout-Ms": "10000"}
PORTS = {"node": (5000, 5003, 14002, 15000, 15002, 15003, 15004), "agent": (16000, 16002)}


class SharedHost(Site):
    """One account is in `agent.local_users`."""

    def __init__(self, kraken: str) -> None:
        super().__init__(kraken, registry={"names": ["registry.example:5000"]})

    def make_upstream_public(self) -> None:
        self.settings["backends"][0]["backend"]["registry_blob"]["strip_prefix"] = "upstream/"
        self.write_config(self.node)
        self.restart(self.node)

    def agent_section(self, agent: Process) -> str:
        return f"{super().agent_section(agent)}  local_users: ['{LISTED}']\n"


def curl(account: int, url: str, *options: str) -> tuple[int, str]:
    command = [require_program("curl"), "--silent", "--noproxy", "*", "--write-out", "%{http_code}", *options, url]
    output = subprocess.run(command, user=account, group=account, extra_groups=[], cwd="/", capture_output=True, text=True, timeout=60, check=True).stdout
    return int(output[-3:]), output[:-3]


def test_other_accounts_and_foreign_names_get_nothing_private_from_an_agent(kraken: str) -> None:
    require(os.geteuid() == 0, "running a command as another user needs root")
    with SharedHost(kraken) as site:
        (agent,) = site.start().agents
        layers = {team: f"/v2/{team}/app/blobs/{site.node.push_blob(f'{team}/app', team.encode())}" for team in ("team-a", "public")}
        site.upstream.image("v1", [b"mirrored"])
        site.node.push_manifest("upstream/pushed", "own", (site.node.push_blob("upstream/pushed", b"{}"), 2), [])
        site.make_upstream_public()
        site.wait_ready([agent])
        registry, api = f"http://{agent.host}:16000", f"http://{agent.host}:16002"
        private = registry + layers["team-a"]

        assert curl(0, private) == curl(LISTED, private) == curl(OTHER, private, "--user", f"alice:{PASSWORD}") == (200, "team-a")
        for url in (private, f"{registry}/v2/_catalog", f"{api}/metrics", f"{api}/x/swarm", f"{api}/preload/tags/team-a%2Fapp:v1?runtime=none"):
            status, body = curl(OTHER, url)
            assert status == 401 and f"account {OTHER}" in body and "agent.local_users" in body, (url, status, body)
        assert curl(OTHER, registry + layers["public"]) == (200, "public")
        assert curl(OTHER, f"{registry}/v2/upstream/app/manifests/v1")[0] == 200
        assert curl(OTHER, f"{api}/readyz")[0] == 200
        assert [curl(account, f"{registry}/v2/upstream/pushed/manifests/own")[0] for account in (0, OTHER)] == [200, 401]

        def under(name: str) -> int:
            return curl(0, private, "--header", f"Host: {name}")[0]

        assert (under("registry.example:16000"), under("page.example:16000")) == (200, 403)
        site.node.kill()
        agent.stop()
        agent.start()
        wait_for(lambda: answers(agent.host, 16002, "/livez"), 30, "the agent listens")
        assert (under("registry.example:16000"), under("page.example:16000")) == (200, 403)
        assert curl(OTHER, private)[0] == 503


@pytest.mark.shared(profile=Cluster)
def test_without_logins_every_port_refuses_a_foreign_name(cluster: Cluster) -> None:
    for process in (cluster.nodes[0], cluster.agents[0]):
        for port in PORTS[process.role]:
            page = {"Host": f"page.example:{port}"}
            for headers in (page, page | basic("anybody"), page | LIKE_AN_AGENT | {"Accept-Encoding": "identity"}):
                answer = request("GET", process.host, port, "/v2/_catalog", headers=headers)
                assert answer.status == 403 and b"registry.names" in answer.body, (port, answer)
            assert request("GET", process.host, port, "/health", headers=page).status == 200


@pytest.mark.shared(profile=Cluster)
def test_only_nodes_answer_agents_under_any_name(cluster: Cluster) -> None:
    options = [word for name, value in (LIKE_AN_AGENT | {"Host": "alias.example"}).items() for word in ("--header", f"{name}: {value}")]
    urls = (f"http://{cluster.nodes[0].host}:15000/v2/", f"http://{cluster.agents[0].host}:16000/v2/")
    assert [curl(0, url, *options)[0] for url in urls] == [200, 403]


@pytest.mark.shared
def test_every_port_refuses_other_sites_but_they_may_link_to_the_console(cluster: Production) -> None:
    link = {"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "navigate"}
    for process in (cluster.nodes[0], cluster.agents[0]):
        for port in PORTS[process.role]:
            for headers in ({"Origin": "https://page.example"}, link):
                answer = request("GET", process.host, port, "/v2/_catalog", headers=headers)
                assert answer.status == 403 and b"cross-site" in answer.body, (port, answer)
    assert request("POST", cluster.backend.host, testfs.PORT, "/files/a", b"a", {"Origin": "https://page.example"}).status == 403
    for port, page in ((14002, "/"), (14002, "/swarm"), (5000, "/console")):
        assert request("GET", cluster.nodes[0].host, port, page, headers=link).status == 200
