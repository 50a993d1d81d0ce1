"""Commands that do not have the requested effect say so."""

import json
import signal

import pytest

from tests.support.harness import Production, wait_for


@pytest.mark.sanitized
def test_commands_that_match_nothing_or_wait_in_vain(kraken):
    with Production(kraken, nodes=1, agents=0, settings={"raft": {"adopt_after": "1h"}}) as site:
        node = site.start().nodes[0]

        def expect(line, code, text):
            result = site.run(*line.split())
            assert result.returncode == code and text in result.stdout, result
            return result.stdout

        expect("grant user:alicia pull a/b", 0, "user:alicia has no password")
        expect("grant group:qa pull a/b", 0, "has no members")
        expect("group remove qa user:alice", 0, "nothing changed")
        assert "warning" not in expect("group add qa user:alice", 0, "") + expect("grant group:qa pull a/c", 0, "")
        expect("cert revoke agent:nobody", 5, "--unknown")
        expect("repair replace origin0 --dry-run", 2, "no --dry-run")

        site.write_config(node, f"  {node.host}: {{label: origin0, weight: 7}}\n")
        node.running.send_signal(signal.SIGHUP)
        wait_for(lambda: "config.reloaded" in node.log_text(), 30, "the node has the new weight")
        expect("repair --patience 2", 4, "hashstate")
        job = json.loads(expect("job ls -o json", 0, "RUNNING"))["jobs"][0]
        expect(f"job cancel {job['id']}", 0, "CANCELLED")
        expect("repair adopt --force", 0, "Adopted the new hashstate; the ring has epoch 2")
        expect("repair adopt --force", 0, "No running node has a new hashstate")
        expect("repair", 0, "ring 2")
