"""Changes to a deployed cluster while a client that retries once uses it, and the other ways to deploy one."""

import contextlib
import json
import re
import sys

import pytest

from tests.deploy.hosts import add_released_package, boot, write_env
from tests.support.harness.released import LATEST, RELEASES

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800), pytest.mark.needs("systemd-nspawn", "sshd", "sudo")]
DEPLOY = "./scripts/production_deploy.sh"
PATTERN_ADMIN = 'access: {rules: [{repositories: ["team/**"], to: ["user:lead"], may: [admin]}]}\n'


@pytest.fixture(autouse=True)
def quick_ring_changes(sandbox):
    sandbox.write("quick.yaml", "raft: {shards: 16, adopt_after: 5s}\n")


@contextlib.contextmanager
def losing_no_request(sandbox, nodes):
    sandbox.start("client", f"exec {sys.executable} -B -m tests.deploy.client {' '.join(nodes)}")
    yield
    output = sandbox.wait("touch stop; test ! -d /proc/$(cat client.pid); cat client.log")
    assert re.fullmatch(r"verified \d\d+\n", output)


def status(sandbox):
    return json.loads(sandbox.attempt("./test/cluster_status.sh -o json 2>/dev/null").stdout)


def restore(sandbox, nodes):
    """Gives the nodes the data of a release in which `admin` on a pattern allowed only preheating."""
    sandbox.add_archive("a5d0580")
    for number, node in enumerate(nodes):
        sandbox.run(f"tar -C archive/node{number} -c . | ssh {node} 'sudo mkdir /var/lib/kraken; sudo tar -C /var/lib/kraken -x; sudo chown -R 461:461 /var/lib/kraken'")
    sandbox.write("widened.yaml", (sandbox.directory / "quick.yaml").read_text() + PATTERN_ADMIN)


def test_upgrade_interruptions_and_rollback(sandbox, deb):
    *nodes, agent = boot(sandbox, deb, 4)
    add_released_package(sandbox, deb)
    write_env(sandbox, nodes, [agent])

    def old_nodes():
        return [node["version"] for node in status(sandbox)["nodes"]].count("0.7.0")

    sandbox.run(f"KRAKEN_VERSION={LATEST} timeout -s KILL 3 {DEPLOY}; exit", code=137)
    sandbox.run(f"KRAKEN_VERSION={LATEST} {DEPLOY}")
    assert old_nodes() == 3
    with losing_no_request(sandbox, nodes):
        assert "kraken rollout finish" in sandbox.run(DEPLOY)
        assert old_nodes() == 0 and "0.7.0" not in agent.run("kraken version")
        sandbox.run(f"KRAKEN_VERSION=0.7.0 {DEPLOY}")
        assert old_nodes() == 3 and "0.7.0" in agent.run("kraken version")

        interruptions = 0
        while (result := sandbox.attempt(f"timeout -s KILL {0.5 * 1.5**interruptions} {DEPLOY} &>interrupted.log; exit")).returncode == 137:
            interruptions += 1
        print(f"killed {interruptions} times")
        assert result.returncode == 0 and interruptions >= 3 and old_nodes() == 0

        pids = [node.main_pid() for node in nodes[1:]]
        sandbox.write("broken.yaml", "node: {host: 10.88.0.99}\n")
        output = sandbox.run(f"NODE_CONFIG=broken.yaml {DEPLOY}", code=1)
        assert "10.88.0.99" in output and f"stopped at {nodes[0]}" in output
        sandbox.run(DEPLOY)
        assert [node.main_pid() for node in nodes[1:]] == pids
    nodes[0].run("sudo kraken rollout finish")
    assert "cannot go back" in sandbox.run(f"KRAKEN_VERSION=0.7.0 {DEPLOY}", code=1)


def test_an_open_cluster_is_upgraded_and_rolled_back(sandbox, deb):
    node, agent = boot(sandbox, deb, 2)
    add_released_package(sandbox, deb)
    write_env(sandbox, [node], [agent], NODE_CONFIG="quick.yaml", ENABLE_TLS="false", ENABLE_AUTH="false")
    for version in ("0.7.0", "", "0.7.0"):
        assert "The cluster is open" in sandbox.run(f"KRAKEN_VERSION={version} {DEPLOY}")
        assert ("0.7.0" in node.run("kraken version")) == bool(version)


def test_a_stopped_cluster_is_upgraded_with_its_data(sandbox, deb):
    nodes = boot(sandbox, deb, 3)
    restore(sandbox, nodes)
    write_env(sandbox, nodes, NODE_CONFIG="quick.yaml")
    # A stand-in for the release's package, whose node runs but does not respond.
    sandbox.write("old/DEBIAN/control", "Package: kraken\nVersion: 0.0.1\nArchitecture: all\nMaintainer: test\nDescription: test\n")
    sandbox.write("old/lib/systemd/system/kraken-node.service", "[Service]\nExecStart=sleep infinity\n")
    sandbox.run("dpkg-deb -b old shared/old.deb")
    for node in nodes:
        node.run("sudo dpkg -i /mnt/shared/old.deb; sudo systemctl start kraken-node")

    commands = re.findall(r"  (ssh .*)", sandbox.run(DEPLOY, code=1))
    assert len(commands) == 3
    sandbox.run("test ! -e state; " + "; ".join(commands))
    assert "preheat" in sandbox.run(f"NODE_CONFIG=widened.yaml {DEPLOY}", code=1)
    assert [node.run("dpkg-query -W kraken").split()[1] for node in nodes] == ["0.0.1"] * 3

    assert "kraken rollout finish" in sandbox.run(DEPLOY)
    sandbox.check_archive(nodes[0], "state/pki/ca.crt", "state/pki/admin.password")


def test_a_cluster_at_a_lower_version_is_upgraded_one_node_at_a_time(sandbox, deb):
    nodes = boot(sandbox, deb, 3)
    restore(sandbox, nodes)
    add_released_package(sandbox, deb)
    write_env(sandbox, nodes, NODE_CONFIG="quick.yaml")
    sandbox.run(f"KRAKEN_VERSION={LATEST} {DEPLOY}")
    assert status(sandbox)["rollout"]["version"] < RELEASES[LATEST]
    pids = [node.main_pid() for node in nodes]
    output = sandbox.run(f"NODE_CONFIG=widened.yaml {DEPLOY}", code=1)
    assert "nothing was stopped" in output and "preheat" in output
    assert [node.main_pid() for node in nodes] == pids
    with losing_no_request(sandbox, nodes):
        sandbox.run(DEPLOY)
    assert status(sandbox)["rollout"]["version"] == RELEASES[LATEST]
    sandbox.check_archive(nodes[0], "state/pki/ca.crt", "state/pki/admin.password")


def test_replace_add_and_remove_a_node_without_restarts(sandbox, deb):
    *survivors, lost, replacement, fourth = boot(sandbox, deb, 5)
    sandbox.environment["NODE_CONFIG"] = "quick.yaml"
    sandbox.run(f"MAX_REPLICA=2 ./scripts/deploy_cluster.sh {' '.join(survivors)} {lost}")
    sandbox.run(f"./scripts/deploy_agent.sh {fourth}")
    sandbox.run("./test/e2e_test.sh --failover --yes")
    survivors[0].run("sudo kraken health --wait 120")
    pids = [node.main_pid() for node in survivors]
    with losing_no_request(sandbox, survivors):
        write_env(sandbox, [*survivors, replacement])
        assert "origin2 is still running" in sandbox.run(DEPLOY, code=1)
        lost.crash()
        for nodes in ([*survivors, replacement], [*survivors, replacement, fourth], [*survivors, replacement]):
            write_env(sandbox, nodes, [fourth])
            sandbox.run(DEPLOY)
            assert [node["host"] for node in status(sandbox)["nodes"] if node.get("ready") and not node.get("leaves")] == nodes
    assert [node.main_pid() for node in survivors] == pids


def test_nodes_started_one_by_one_with_other_ports_and_a_shared_secret(sandbox, deb):
    *nodes, agent = boot(sandbox, deb, 4)
    secret = "a secret with spaces & signs"
    ports = {"ORIGIN_PORT": 8080, "TRACKER_PORT": 8081, "BUILD_INDEX_PORT": 8082, "PROXY_PORT": 8083}
    write_env(sandbox, nodes, AUTH_SECRET=secret, PACKAGE_DIR=".", NODE_CONFIG="quick.yaml", CACHE_RESERVE=sandbox.environment["CACHE_RESERVE"], **ports)

    def start(number, host, **options):
        return host.run(f"NODE_ID={number} NODE_IP={host} ./cluster/cluster_start_node.sh", **options)

    def prepare(host):
        sandbox.run(f"scp .env quick.yaml {deb} {host}:")
        host.run("sudo dpkg -i kraken_*.deb >/dev/null; cp -r /usr/share/kraken/distributed/. .")

    for node in nodes:
        prepare(node)
    assert "once these nodes have been reached" in start(1, nodes[0])
    assert "copy state/pki from the first node" in start(2, nodes[1], code=3)
    sandbox.run(f"scp -rp {nodes[0]}:state .; for host in {nodes[1]} {nodes[2]} {agent}; do scp -rp state scripts $host:; done")
    start(2, nodes[1])
    start(3, nodes[2])
    agent.run(f"AUTH_SECRET='{secret}' AGENT_REGISTRY_PORT=8090 ./scripts/install_agent.sh {nodes[0]}:5000 {agent} vm-worker-01")
    sandbox.run(f"./test/test_cluster.sh {nodes[1]}:8083 {agent}:8090")
    sandbox.wait("./test/cluster_status.sh | grep vm-worker-01")

    prepare(agent)
    start(4, agent)
    for number, node in enumerate(nodes, 1):
        node.run(f"echo CLUSTER_NODE_4={agent} >>.env")
        start(number, node)
    agent.run("sudo kraken health --local --wait 300")


def test_a_manual_cluster_is_adopted_with_its_settings(sandbox, deb):
    node, agent = boot(sandbox, deb, 2)
    sandbox.write("node.yaml", f"hashstate: {{{node}: {{label: origin0, weight: 7}}}}\ntls: {{server: {{disabled: true}}}}\naccess: {{open: true}}\nblobs: {{path: /var/lib/kraken/own}}\n")
    sandbox.run(f"scp node.yaml {deb} {node}:")
    node.run("sudo sh -ec 'dpkg -i kraken_*.deb; cp node.yaml /etc/kraken; systemctl start kraken-node; kraken health --wait 60'")
    write_env(sandbox, [node])
    output = sandbox.run(DEPLOY, code=1)
    assert "set NODE_CONFIG" in output and "ENABLE_TLS differs" in output
    write_env(sandbox, [node], NODE_CONFIG="node.yaml", ENABLE_TLS="false", ENABLE_AUTH="false")
    sandbox.run(DEPLOY)
    (row,) = status(sandbox)["nodes"]
    assert (row["weight"], row["disk"]["blobs"]["path"]) == (7, "/var/lib/kraken/own")
    agent.run(f"curl -fsSL http://{node}:5000/install | bash")


def test_a_cluster_with_generated_certificates_is_adopted(sandbox, deb):
    *nodes, agent = boot(sandbox, deb, 4)
    members = ", ".join(f"{node}: {{label: origin{number}, weight: 100}}" for number, node in enumerate(nodes))
    sandbox.write("node.yaml", f"hashstate: {{{members}}}\nraft: {{shards: 16}}\ncluster: {{token: {'t' * 48}}}\n")
    for host in (*nodes, agent):
        sandbox.run(f"scp node.yaml {deb} {host}:")
        host.run("sudo dpkg -i kraken_*.deb")
    for node in nodes:
        node.run("sudo sh -ec 'cp node.yaml /etc/kraken; systemctl start kraken-node'")
    token = nodes[0].run("sudo kraken health --local --wait 60 >/dev/null; sudo kraken cert token --agents 2>/dev/null").strip()
    agent.run(f"printf 'KRAKEN_JOIN={nodes[0]}:5000\\nKRAKEN_TOKEN={token}\\n' | sudo tee -a /etc/default/kraken; sudo systemctl start kraken-agent")

    write_env(sandbox, nodes, NODE_CONFIG="node.yaml")
    output = sandbox.run(DEPLOY, code=1)
    assert "trusts another CA" in output and "remove cluster.token" in output
    sandbox.run(f"""mkdir -p state/pki; sed -i /^cluster:/d node.yaml
        ssh {nodes[0]} sudo tar -C /var/lib/kraken/tls -c ca.crt ca.key | tar -C state/pki -x; {DEPLOY}""")
    assert [row["up"] for row in status(sandbox)["nodes"]] == [True] * 3
    sandbox.run(f"""curl -fsS -o /dev/null --cacert state/pki/ca.crt https://{nodes[1]}:5000/v2/ -u admin:$(cat state/pki/admin.password)
        mkdir files; echo text >files/a.txt
        KRAKEN_CA=state/pki/ca.crt KRAKEN_CERT=state/pki/admin kraken push files {nodes[1]}:5000/team/file:v1""")
    agent.run("sudo kraken pull localhost:16000/team/file:v1 pulled")


def test_a_company_certificate_and_a_new_password(sandbox, deb):
    (node,) = boot(sandbox, deb, 1)
    sandbox.run(f"""echo {node} registry.test >>/etc/hosts
        openssl req -x509 -newkey rsa:2048 -nodes -keyout own.key -out own.crt -subj /CN=own -addext subjectAltName=DNS:registry.test 2>/dev/null""")
    write_env(sandbox, [node], CERT_PATH="own.crt", KEY_PATH="own.key", NODE_CONFIG="quick.yaml")
    login = "curl -fsS -o /dev/null --cacert own.crt https://registry.test:5000/v2/ -u admin:"
    sandbox.run(f"{DEPLOY}; cp state/pki/admin.password old; {login}$(cat old)")
    pid = node.main_pid()
    sandbox.run(f"rm state/pki/users; {DEPLOY}; {login}$(cat state/pki/admin.password)")
    assert "401" in sandbox.run(f"{login}$(cat old)", code=22) and node.main_pid() == pid
