"""examples/distributed as an operator types it, on five systemd hosts. The tests share one deployment."""

import subprocess
from types import SimpleNamespace

import pytest

from tests.deploy.hosts import boot, write_env
from tests.deploy.sandbox import ADDRESS, Sandbox

pytestmark = [pytest.mark.full, pytest.mark.timeout(1200), pytest.mark.needs("systemd-nspawn", "sshd", "sudo", "nginx")]
DEPLOY = "./scripts/production_deploy.sh"


@pytest.fixture(scope="module")
def empty(kraken, deb):
    with Sandbox(kraken) as sandbox:
        *nodes, agent, spare = boot(sandbox, deb, 5)
        sandbox.write("agent.yaml", f"agent: {{local_users: [{int(agent.run('id -u guest'))}]}}")
        write_env(sandbox, nodes, [agent], CLUSTER_LB_PROXY=f"{ADDRESS}:5000", AGENT_CONFIG=sandbox.directory / "agent.yaml")
        yield SimpleNamespace(sandbox=sandbox, run=sandbox.run, nodes=nodes, agent=agent, spare=spare)


@pytest.fixture(scope="module")
def site(empty):
    empty.output = empty.run(DEPLOY)
    return empty


def test_bad_input_and_dry_runs_change_nothing(empty):
    empty.run("mkdir typo; sed s/^ENABLE_TLS/ENABEL_TLS/ .env >typo/.env")
    assert "unknown variable ENABEL_TLS; did you mean ENABLE_TLS?" in empty.run(f"KRAKEN_SITE=typo {DEPLOY}", code=3)
    assert "no Debian package of version 9.9" in empty.run(f"KRAKEN_VERSION=9.9 {DEPLOY}", code=3)
    assert empty.run(f"SSH_USER=guest {DEPLOY}", code=1).count("needs sudo without a password") == 3
    output = empty.run(f"PROXY_PORT=22 CLUSTER_NODE_3={ADDRESS} {DEPLOY}", code=1)
    assert f"{empty.nodes[0]}: port 22 is in use by sshd" in output and f"{ADDRESS}: unreachable" in output
    assert "origin0, origin1, origin2: would install" in empty.run(f"{DEPLOY} --dry-run")
    assert empty.run("shopt -s nullglob; echo stat[e] host*/root/{etc,usr/bin}/kraken*") == "\n"


def test_the_default_cluster_is_secured_and_works(site):
    node = site.nodes[1]
    assert f"{site.agent}  pulled the test image" in site.output and "ok 1 - push" in site.output
    status = "curl -s -o /dev/null -w '%{http_code}' --cacert state/pki/ca.crt"
    assert site.run(f"curl -fs http://{node}:{{5000,5003,15003}}/health") == "OK\n" * 3
    assert site.run(f"curl -s http://{{{node}:15000,{site.agent}:16000}}/v2/").count("use https://") == 2
    pull = "curl -s -o /dev/null -w '%{http_code} ' http://localhost:16000/v2/kraken/dist/manifests/latest"
    assert site.agent.run(f"sudo {pull}; sudo -u guest {pull}; {pull}") == "200 200 401 "
    assert site.run(f"{status} https://{node}:5000/v2/") == "401"
    assert site.run(f"{status} -u admin:$(cat state/pki/admin.password) https://{node}:14002/status") == "200"
    node.run("systemctl is-enabled kraken-node; test ! -e /etc/kraken/tls/ca.key; test ! -r /etc/kraken/tls/node.key; sudo kraken health --local")
    assert "agent.joined" in site.agent.run("sudo cat /var/log/kraken/agent.log")
    assert "origin2" in site.run("./test/cluster_status.sh")
    assert "1..18" in site.run("./test/e2e_test.sh")
    assert "not ok 2" in site.run(f"./test/test_cluster.sh {node}:5000 {ADDRESS}:16000", code=1)


def test_a_second_run_only_renews_expiring_certificates(site):
    node = site.nodes[0]
    served = f"kraken cert show {node}:5000 --ca state/pki/ca.crt | grep -m 1 SHA-256"
    before, pid = site.run(served), node.main_pid()
    site.run(f"kraken cert issue node --dir state/pki --label origin0 --host {node} --host localhost --host {ADDRESS} --days 20 --replace; cp state/pki/origin0/node.crt expiring")
    output = site.run(f"AGENT_HOSTS='{site.agent} {ADDRESS}' {DEPLOY}", code=8)
    assert [line for line in output.splitlines() if line.startswith("[")] == ["[1/1] origin0: update files and reload"]
    assert f"left out {ADDRESS}: unreachable" in output
    site.run("cmp expiring state/pki/origin0/node.crt", code=1)
    assert before != site.run(served) == site.run("kraken cert show state/pki/origin0/node.crt | grep -m 1 SHA-256")
    assert node.main_pid() == pid


def test_a_lost_state_directory_or_renumbered_nodes_are_refused(site):
    assert "trusts another CA" in site.run(f"mkdir other; cp .env other; KRAKEN_SITE=other {DEPLOY}", code=1)
    assert "must keep its number" in site.run(f"./scripts/deploy_cluster.sh {' '.join(reversed(site.nodes))}", code=1)


def test_nginx_balances_the_nodes(site):
    assert f"https://{site.nodes[0]}:5003" in site.run("./cluster/load_balancer_start.sh --nginx")
    site.run("nginx -e $PWD/nginx.log -c $PWD/deploy/nginx.conf &>>nginx.log")
    site.run(f"curl -fsS --cacert state/pki/ca.crt https://{ADDRESS}:5003/health")
    site.run("./test/test_cluster.sh localhost:5000")


def test_the_install_script_makes_a_host_an_agent(site):
    host, fetch = site.spare, f"curl -fsSk https://{site.nodes[0]}:5000/install"
    token = site.nodes[0].run("sudo kraken cert token --agents 2>/dev/null").strip()
    assert "set KRAKEN_TOKEN" in host.run(f"{fetch} | bash", code=1)
    assert "does not match this cluster's CA" in host.run(f"{fetch} | KRAKEN_TOKEN=K1.{'0' * 64}{token[67:]} bash", code=1)
    for variable, cause in {"VM_IP=10.88.0.99": "not an address", "CACHE_SIZE=lots": "must be a size", "AGENT_PEER_PORT=22": "port 22 is in use"}.items():
        assert cause in host.run(f"{fetch} | {variable} bash", code=1)
    assert "would install" in host.run(f"{fetch} | bash -s -- --dry-run; test ! -e /etc/kraken; sudo mkdir /etc/containerd")
    host.run(f"{fetch} | KRAKEN_TOKEN={token} bash; grep 127.0.0.1:16000 /etc/containerd/certs.d/{site.nodes[0]}:5000/hosts.toml")

    pid = host.main_pid("agent")
    site.run(f"scp -r scripts/ {host}:kraken-scripts; scp state/pki/ca.crt {host}:")
    host.run(f"cd kraken-scripts; KRAKEN_CA=~/ca.crt ./install_agent.sh {site.nodes[1]}:5000")
    assert host.main_pid("agent") == pid
    assert "agent ready" in host.run("kraken-scripts/deploy_agent.sh")
    assert host.main_pid("agent") != pid
    host.run(f"{fetch} | bash -s -- --uninstall; test ! -e /usr/bin/kraken; sudo rmdir /etc/containerd")


def test_a_truncated_install_script_runs_nothing(site):
    script = site.run(f"curl -fsSk https://{site.nodes[0]}:5000/install").rstrip()

    def runs(text):  # the option ends it before it could change this machine
        return "TRACE" in subprocess.run(["bash", "-s", "--", "--invalid"], input="PS4=TRACE; set -x\n" + text, capture_output=True, errors="replace", check=False).stderr

    assert runs(script)
    cuts = {*range(0, len(script), 53), *range(len(script) - 20, len(script)), *(i for i, c in enumerate(script) if c == "\n")}
    assert [cut for cut in cuts if runs(script[:cut])] == []
