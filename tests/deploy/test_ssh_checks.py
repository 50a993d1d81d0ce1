"""What the ssh deployment checks on the hosts before it stops anything, and what it keeps afterwards."""

import pytest

from tests.deploy.hosts import boot, write_env

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200), pytest.mark.needs("systemd-nspawn", "sshd", "sudo")]
DEPLOY = "./scripts/production_deploy.sh"


def test_unfit_hosts_and_settings_stop_nothing(sandbox, deb):
    nodes = boot(sandbox, deb, 3)
    write_env(sandbox, nodes, NODE_CONFIG="node.yaml", HOOK_TOKEN="it's secret")

    def deploy(settings, variables="", code=1):
        hook = '{name: hook, url: "http://127.0.0.1:9/", headers: {Authorization: ["${HOOK_TOKEN}"]}}'
        sandbox.write("node.yaml", f"raft: {{shards: 4}}\nnotifications: {{endpoints: [{hook}]}}\n{settings}")
        return sandbox.run(f"{variables} {DEPLOY}", code=code)

    disk = "blobs: {path: /srv/disk/blobs}\nmetadata: {path: /srv/metadata}\n"
    for node in nodes:
        node.run("sudo mkdir -p /srv/disk; echo tmpfs /srv/disk tmpfs size=4G,mode=755 | sudo tee -a /etc/fstab")
    assert "/srv/disk is in /etc/fstab but is not mounted" in deploy(disk)
    for node in nodes:
        node.run("sudo mount /srv/disk")
    assert "must be on one file system" in deploy("blobs: {path: /srv/disk}")
    nodes[0].run("sudo install -d -m 777 /srv/open")
    assert "other accounts have access to /srv/open" in deploy("metadata: {path: /srv/open}")
    assert "ProtectHome" in deploy("blobs: {path: /home/kraken/blobs}")
    assert "is not shared with" in deploy(disk, "BACKUP_DIR=/mnt/unmounted/kraken")
    nodes[2].run("sudo useradd --system kraken")
    assert "need one UID" in deploy(disk, "BACKUP_DIR=/mnt/shared/kraken")
    nodes[2].run("sudo userdel kraken; test ! -e /etc/kraken -a ! -e /mnt/unmounted")

    sandbox.run("install -d -m 700 -o 777 shared/kraken")  # the backups of an earlier cluster
    sandbox.environment["BACKUP_DIR"] = "/mnt/shared/kraken"
    deploy(disk, code=0)
    sandbox.run("./scripts/backup_recovery.sh backup")
    pids = [node.main_pid() for node in nodes]
    assert "HOOK_TOKEN=it's secret\0" in nodes[0].run(f"sudo cat /proc/{pids[0]}/environ")
    assert "move /srv/metadata there first" in deploy("blobs: {path: /srv/disk/blobs}")
    for node in nodes[:2]:
        node.run("sudo cp /etc/kraken/tls/users /etc/absent; sudo chown kraken /etc/absent")
    assert "no node was restarted" in deploy(disk + "access: {htpasswd: /etc/absent}")
    assert "[1/" not in deploy(disk, code=0)
    assert [node.main_pid() for node in nodes] == pids

    nodes[1].run("sudo systemctl stop kraken-node")
    assert f"Starting kraken-node on {nodes[1]}" in sandbox.attempt("./scripts/cluster_recovery.sh recover --wait 0").stdout
    nodes[1].run("sudo kraken health --wait 60")
    nodes[0].crash()
    output = deploy(disk, f"AGENT_HOSTS={nodes[2]}", code=8)
    assert f"left out {nodes[0]}: unreachable" in output and "pulled the test image" in output


def test_the_mirrors_follow_the_settings_without_restarts(sandbox, deb):
    *nodes, agent = boot(sandbox, deb, 4)
    agent.run("sudo mkdir /etc/containerd")
    write_env(sandbox, nodes, [agent], MIRROR_REGISTRIES="first.test", BACKUP_DIR="/mnt/shared/kraken", CLUSTER_LB_PROXY="lb.test:5000")
    sandbox.run(DEPLOY)
    mirrors = "ls /etc/containerd/certs.d"
    before = agent.run(f"sudo kraken runtime check >/dev/null; {mirrors}")

    nodes[1].run("sudo umount /mnt/shared")
    pids = [node.main_pid() for node in nodes]
    assert f"{nodes[1]}: /mnt/shared/kraken is not shared" in sandbox.run(f"MIRROR_REGISTRIES=second.test CLUSTER_LB_PROXY= {DEPLOY}", code=8)
    assert set(agent.run(mirrors).split()) ^ set(before.split()) == {"first.test", "second.test"}
    assert [node.main_pid() for node in nodes] == pids
    assert "does not match the list" in agent.run("sudo rm -r /etc/containerd/certs.d/second.test; sudo kraken doctor", code=1)

    sandbox.run(DEPLOY, code=8)
    assert agent.run(mirrors) == before
    agent.run("sudo dpkg --purge kraken; sudo rmdir /etc/containerd")
