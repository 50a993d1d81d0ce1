"""Three deployed hosts are wiped, and backup_recovery.sh brings the cluster back."""

import json
import sys

import pytest

from tests.deploy.hosts import Host, boot, write_env
from tests.deploy.sandbox import ADDRESS
from tests.process.backup import acceptance
from tests.support.harness import random_bytes, write_layout

pytestmark = [pytest.mark.long, pytest.mark.timeout(2400), pytest.mark.needs("systemd-nspawn", "sshd", "sudo")]
SCRIPT = "./scripts/backup_recovery.sh"


def test_disaster_recovery(sandbox, deb):
    run = sandbox.run
    *nodes, agent = boot(sandbox, deb, 4)
    sandbox.write("remote.yaml", json.dumps({"node": {"host": ADDRESS}, "raft": {"shards": 2}, "tls": {"server": {"disabled": True}}, "access": {"open": True}}))
    sandbox.start("remote", "kraken node --config remote.yaml")
    remotes = {"remote": {"address": f"http://{ADDRESS}:15000", "match": ["^team-c/"], "deletes": True}}
    sandbox.write("node.yaml", json.dumps({"retention": acceptance.RETENTION, "remotes": remotes}))
    write_env(sandbox, nodes, [agent], NODE_CONFIG="node.yaml", BACKUP_DIR="/mnt/shared/kraken", AUTO_BACKUP="true", BACKUP_SCHEDULE="0 2 29 2 *")
    run("./scripts/production_deploy.sh")
    check, remote_tag = f"{sys.executable} -B -m tests.process.backup.acceptance", f"curl -fs http://{ADDRESS}:15004/tags/team-c%2Fapp:moved"
    run(f"{check} fill {nodes[0]}")
    before, pid = json.loads(run(f"{check} answers {nodes[1]}")), agent.main_pid("agent")
    sandbox.wait(remote_tag)

    good, damaged = (json.loads(run(f"{SCRIPT} backup -o json").splitlines()[-1]) for _ in range(2))
    assert damaged["new_blobs"] == 0 and good["id"] in run(f"{SCRIPT} list")
    assert "keeping 2 backups" in run(f"{SCRIPT} cleanup 7")
    assert "Would restore 0 tags" in run(f"{SCRIPT} restore /mnt/shared/kraken", code=1)
    assert "belongs to this running cluster" in run(f"{SCRIPT} disaster-recovery", code=2)
    assert "passed" in nodes[2].run("sudo kraken backup drill")
    run(f"truncate -s 10 shared/kraken/kraken-backup/{damaged['id']}/settings.ndjson.zst")
    newer = write_layout(str(sandbox.directory / "newer"), [random_bytes(1000, "newer")])
    run(f"kraken push newer {ADDRESS}:15000/team-c/app:moved")

    for node in nodes:
        node.destroy()
    for node in nodes:
        Host(sandbox, node.number, name=f"new{node.number}")
    for node in nodes:
        sandbox.wait(f"ssh {node} systemctl is-active multi-user.target")
        node.run("test ! -e /var/lib/kraken; test ! -e /etc/kraken; test ! -e /usr/bin/kraken")
    output = run(f"{SCRIPT} disaster-recovery")
    assert "settings.ndjson.zst differs" in output and f"serves backup {good['id']}" in output

    assert json.loads(run(f"{check} answers {nodes[1]}")) == before
    sandbox.wait(f"ssh {agent} sudo kraken pull localhost:16000/team-c/app:v1 /tmp/pulled")
    assert agent.main_pid("agent") == pid
    assert f"team-c/app:moved is {newer}" in run(f"{SCRIPT} resume --yes")
    sandbox.wait(f"ssh {nodes[0]} sudo kraken task ls >tasks; ! grep replicate tasks")
    assert run(remote_tag) == newer
    run(f"{SCRIPT} backup")
    assert "Problem" not in run("./test/cluster_status.sh")
