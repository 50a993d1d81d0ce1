"""Commands and settings that do not have the requested effect say so."""

import json
import signal

import pytest

from tests.harness import Production, digest_of, wait_for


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
        expect("cert revoke agent:nobody", 0, "no agent is registered")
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


@pytest.mark.parametrize(("namespace", "extra", "cause"), [(".*", {"roots": "x"}, "roots"), ("*", {}, "regular expression")])
def test_an_invalid_backend_is_down_and_not_absent(kraken, namespace, extra, cause):
    with Production(kraken, nodes=1, agents=1, settings={"build_index": {"write_through": True}}) as site:
        node, entry = site.nodes[0], site.settings["backends"][1]
        site.settings["backends"][1] = entry | {"namespace": namespace, "backend": {"testfs": entry["backend"]["testfs"] | extra}}
        site.write_config(node)
        site.start()
        assert any(problem["code"] == "backend" and cause in problem["text"] for problem in node.status()["problems"])
        for process in (node, site.agents[0]):
            for path in ("manifests/old", f"blobs/{digest_of(b'old')}"):
                assert process.registry("GET", f"/v2/team-a/app/{path}").status == 503
        with pytest.raises(AssertionError, match="503"):
            node.push_image("team-a/app", "v1", [b"layer"])

        site.settings["backends"][1] = entry
        site.write_config(node)
        node.stop()
        site.wait_ready([node.start()])
        node.push_image("team-a/app", "v1", [b"layer"])
        wait_for(lambda: not node.status()["backends"][-1]["waiting"] and "tag_written_back" in node.log_text(), 60, "the push is written back")
