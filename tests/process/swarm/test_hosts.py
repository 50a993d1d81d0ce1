"""A fleet of real hosts: three nodes and three agents' hosts, each in namespaces of its own, with an address, a host name, /etc and a localhost of
its own, and the example configurations as they stand. What a /24 of loopback hides shows here: localhost against the host's address, names.
Needs root."""
import hashlib
import json
import os
import re
import subprocess

from tests.support.harness import ROOT, SLACK, UNREACHABLE, Cluster, random_bytes, request, wait_for, write_layout
from tests.support.harness.netns import Network, ip

NODES = [f"kraken-origin-master0{i}-sjc1" for i in (1, 2, 3)]
AGENTS = ["app1", "app2", "app3"]


def example(role, folder):
    """The shipped file, for a trusted network."""
    with open(os.path.join(ROOT, "config", "examples", f"{role}.yaml"), encoding="utf-8") as file:
        text = file.read()
    text = re.sub(r"reserve: \d+(GB|%)", "reserve: 64MB", text).replace("/var/lib/kraken", folder)
    text = re.sub(r"(?m)^(cluster:\n(  #.*\n)*  token:|tls:\n  dir:).*\n", "", text) + "tls: {server: {disabled: true}}\n"
    if role == "node":
        text += "access: {open: true}\n"
    return re.sub(r"hosts: \[.*\]", f"hosts: [{', '.join(NODES)}]", text)


class Fleet(Cluster):
    def __init__(self, kraken, network):
        super().__init__(kraken, nodes=len(NODES), agents=len(AGENTS))
        self.hosts = dict(zip(NODES + AGENTS, network.places))
        for process, (name, place) in zip(self.nodes + self.agents, self.hosts.items()):
            # Debian's installer gives the host its own name as 127.0.1.1; one of each kind has not been installed so.
            debian = process.index > 0
            others = [f"{other.address} {n}" for n, other in self.hosts.items() if n != name or not debian]
            place.become_host(os.path.join(self.folder, f"etc{name}"), name, "\n".join(["127.0.0.1 localhost", *([f"127.0.1.1 {name}"] if debian else []), *others, ""]))
            process.host, process.prefix = place.address, place.prefix
            process.environment = {"KRAKEN_HOST": name} if process.role == "node" else {}
            with open(process.config, "w", encoding="utf-8") as file:
                file.write(example(process.role, process.folder))

    def run(self, name, *words, code=0, **environment):
        """On that host, in a shell that knows no KRAKEN_HOST but a given one."""
        clean = {key: value for key, value in os.environ.items() if key != "KRAKEN_HOST"}
        done = subprocess.run([*self.hosts[name].prefix, self.kraken, *words], capture_output=True, text=True, timeout=120 * SLACK, env={**clean, **environment},
                              check=False)
        assert done.returncode == code, (name, words, done.returncode, done.stdout[-1000:], done.stderr[-1000:])
        return done.stdout

    def installed(self, name, role):
        """The host's configuration is where a package puts it."""
        folder = os.path.join(self.folder, f"etc{name}", "kraken")
        os.makedirs(folder, exist_ok=True)
        with open(os.path.join(folder, f"{role}.yaml"), "w", encoding="utf-8") as file:
            file.write(example(role, self.folder))


def told(agent):
    """Address and peer id that it tells, as its log has them last."""
    return re.findall(r"agent\.(?:started|moved).* told=(\S+).* peer_id=(\w+)", agent.log_text())[-1]


def answers(host, port, target):
    try:
        return request("GET", host, port, target, timeout=5).status == 200
    except UNREACHABLE:
        return False


def check_pulls_from_localhost(fleet):
    digest = write_layout(os.path.join(fleet.folder, "image"), [random_bytes(24 << 20, 1), random_bytes(24 << 20, 2)])
    assert fleet.run("app1", "push", os.path.join(fleet.folder, "image"), f"{NODES[0]}:5000/fleet/app:v1").strip() == digest
    pulls = [subprocess.Popen([*fleet.hosts[name].prefix, fleet.kraken, "pull", "localhost:16000/fleet/app:v1", os.path.join(fleet.folder, f"pulled-{name}")],
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) for name in AGENTS]
    for pull in pulls:
        output = pull.communicate(timeout=120 * SLACK)[0]
        assert pull.returncode == 0 and output.strip().endswith(digest), output[-2000:]
    given = {source: sum(agent.metric("kr_p2p_received_bytes_total", **{"from": source}) for agent in fleet.agents) for source in ("peer", "origin")}
    assert given["peer"] >= 0.05 * sum(given.values()) > 0, given
    return digest


def check_what_is_told(fleet):
    """Each agent tells its own address, and an id that is made of it as stock's are."""
    for agent in fleet.agents:
        assert told(agent) == (agent.host, hashlib.sha1(f"{agent.host}:16001".encode()).hexdigest()), told(agent)
        assert answers(agent.host, 16000, "/v2/")


def check_whom_the_verbs_ask(fleet):
    """Without an argument on a node's and on an agent's host."""
    fleet.installed(NODES[1], "node")
    fleet.installed("app2", "agent")
    for name in (NODES[0], NODES[1], "app2"):  # the first has no file in /etc
        status = json.loads(fleet.run(name, "status", "-o", "json"))
        assert [node["up"] for node in status["nodes"]] == [True] * 3, (name, status["nodes"])
        assert "tag" in fleet.run(name, "inspect", "families")
        assert "origin0" in fleet.run(name, "ring", "explain", "sha256:" + "0" * 64)
        fleet.run(name, "repair", "--dry-run")
        fleet.run(name, "pull", "/fleet/app:v1", os.path.join(fleet.folder, f"found-{name}"))
    # What an agent binds is no node to ask; what is another host is.
    fleet.run("app2", "status", KRAKEN_HOST=fleet.hosts["app2"].address)
    fleet.run("app2", "status", KRAKEN_HOST=NODES[2])
    fleet.run("app3", "status", code=4)  # neither file nor node
    fleet.run("app3", "status", "--host", NODES[2])


def check_another_address(fleet):
    """As by DHCP: the ports follow, and neighbours are told."""
    agent, place = fleet.agents[2], fleet.hosts["app3"]
    new = re.sub(r"\d+$", "77", place.address)
    ip("-n", place.name, "addr", "add", f"{new}/24", "dev", "eth0")
    ip("-n", place.name, "addr", "del", f"{place.address}/24", "dev", "eth0")  # the first of a network takes the others along
    ip("-n", place.name, "addr", "replace", f"{new}/24", "dev", "eth0")
    wait_for(lambda: told(agent)[0] == new, 20, "the new address is told")
    assert told(agent)[1] == hashlib.sha1(f"{new}:16001".encode()).hexdigest()
    wait_for(lambda: answers(new, 16002, "/health"), 20, "the ports are at the new address")


def test_nodes_and_agents_on_hosts_of_their_own(kraken):
    with Network(len(NODES) + len(AGENTS)) as network, Fleet(kraken, network) as fleet:
        fleet.start()
        check_pulls_from_localhost(fleet)
        check_what_is_told(fleet)
        check_whom_the_verbs_ask(fleet)
        check_another_address(fleet)
