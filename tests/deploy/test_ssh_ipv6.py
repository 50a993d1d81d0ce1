"""Both installers on hosts that have only IPv6."""

import pytest

from tests.deploy.hosts import boot, write_env
from tests.deploy.sandbox import IPV6_ADDRESS

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200), pytest.mark.needs("systemd-nspawn", "sshd", "sudo", "nginx")]
DEPLOY = "./scripts/production_deploy.sh"


def test_the_installers_need_no_ipv4(sandbox, deb):
    *nodes, agent, spare = boot(sandbox, deb, 5, ipv6=True)
    sandbox.write("node.yaml", "raft: {shards: 4}")
    write_env(sandbox, nodes, [agent], NODE_CONFIG="node.yaml", CLUSTER_LB_PROXY=f"[{IPV6_ADDRESS}]:5000", BACKUP_DIR="/mnt/shared/kraken")
    assert f"{agent}  pulled the test image" in sandbox.run(DEPLOY)
    assert "[1/" not in sandbox.run(DEPLOY)

    sandbox.run("./cluster/load_balancer_start.sh --nginx; nginx -e $PWD/nginx.log -c $PWD/deploy/nginx.conf &>>nginx.log")
    sandbox.run(f"./test/test_cluster.sh [{IPV6_ADDRESS}]:5000")

    token = nodes[0].run("sudo kraken cert token --agents 2>/dev/null").strip()
    sandbox.run(f"scp -r scripts/ state/pki/ca.crt [{spare}]:")
    spare.run(f"sudo mkdir /etc/containerd; KRAKEN_TOKEN={token} KRAKEN_CA=~/ca.crt scripts/install_agent.sh {nodes[0]}")
    spare.run(f"grep 127.0.0.1:16000 '/etc/containerd/certs.d/[{nodes[0]}]:5000/hosts.toml'")
    assert 'from="peer"' in spare.run("sudo curl -fs localhost:16002/metrics | grep '^kr_p2p_received_bytes_total.* [1-9]'")

    sandbox.wait(f"./test/cluster_status.sh -o json | grep '\"{spare}\"'")
    assert f"[{spare}]:16000" in sandbox.run("./test/e2e_test.sh --failover --yes")
    sandbox.run("./scripts/backup_recovery.sh backup")
