"""The procedures of Uber Kraken's origin guide in a row, without pauses, in the production profile."""

import json
import os
import shutil

import pytest

from tests.support.harness import UNREACHABLE, Production, random_bytes, request, wait_for


def responds(node):
    try:
        return request("GET", node.host, 14002, "/livez").status == 200
    except UNREACHABLE:
        return None


@pytest.mark.slow
def test_add_resize_replace_and_remove(kraken):
    with Production(kraken, nodes=4, agents=0, settings={"backends": [], "raft": {"adopt_after": "5s"}}) as site:
        nodes = site.nodes

        def configure(*weights):
            members = nodes[: len(weights)]
            for node in members:
                site.write_config(node, "".join(f"  {one.host}: {{label: origin{one.index}, weight: {weights[one.index]}}}\n" for one in members))
                node.stop()
                node.start()
                wait_for(lambda node=node: responds(node), 60, "the node has started")
            return members

        def repair(members, *origins):
            """Each on its own node."""
            for node in origins or members:
                result = site.run("-origin", f"origin{node.index}", "-repair", "--host", node.host)
                assert result.returncode == 0, result.stdout
            for digest in digests:
                owners = {one.split(":")[0] for one in nodes[0].origin("GET", f"/blobs/{digest}/locations").headers["Origin-Locations"].split(",")}
                assert {node.host for node in members if node.has_file(digest)} == owners and len(owners) == 2
            ring = nodes[0].status()["nodes"][0]["ring"]
            assert ring["settled"] and "changes" not in ring
            return [one["weight"] for one in sorted(ring["nodes"], key=lambda one: one["label"]) if one["state"] == "active"]

        site.wait_ready(configure(30000, 30000, 30000))
        digests = [nodes[0].push_blob("team-a/app", random_bytes(2000, number)) for number in range(30)]
        assert repair(configure(30000, 30000, 30000, 15000), nodes[3], *nodes[:3]) == [30000, 30000, 30000, 15000]
        assert repair(configure(30000, 30000, 60000, 15000)) == [30000, 30000, 60000, 15000]

        nodes[2].kill()
        shutil.rmtree(nodes[2].folder)
        nodes[2].start()
        wait_for(lambda: responds(nodes[2]), 60, "the replacement has started")
        assert not json.loads(site.run("status", "-o", "json", "--host", nodes[2].host).stdout)["next"]["replace"]
        repair(nodes, nodes[2])
        repeated = site.run("repair", "replace", "origin2")
        assert repeated.returncode == 1 and "is running" in repeated.stdout, repeated

        assert repair(configure(30000, 30000, 60000)) == [30000, 30000, 60000]
        nodes[3].stop()
        os.remove(next(nodes[1].blob_file(digest) for digest in digests if nodes[1].has_file(digest)))
        repair(nodes[:3], nodes[1])
        job = json.loads(site.run("job", "ls", "-o", "json", "--host", nodes[1].host).stdout)["jobs"][0]
        assert (job["kind"], job["subject"], job["state"]) == ("repair", "origin1", "SUCCESS")
        assert site.run("status", "--exit-when", "redundant", "--timeout", "60").returncode == 0
