"""Who pulled an image: `where`, `explain pull`, the last pull of a tag, webhooks and the audit log."""

import json
from typing import Any

import pytest

from tests.process.teams.site import Build, Image, TeamSite
from tests.support.harness import Process, digest_of, random_bytes, wait_for
from tests.support.harness.access import basic

ALICE, BOB = basic("alice"), basic("bob")


class PullSite(TeamSite):
    """Pulls are audited and sent to the webhook, and all agents serve their host."""

    def agent_section(self, agent: Process) -> str:
        return super().agent_section(agent).replace("access: user", "access: host")

    def extra_yaml(self, process: Process) -> str:
        return super().extra_yaml(process).replace('"required": true', '"required": true, "pulls": true').replace('"backoff"', '"pulls": true, "backoff"')


def pull(agent: Process, repository: str, reference: str, image: Image) -> None:
    """In containerd's order."""
    for name in (reference, image.digest):
        assert agent.pull_manifest(repository, name).status == 200
    assert agent.pull_blob(repository, image.layer) == image.content


def states(found: dict[str, Any]) -> dict[str, str]:
    return {one["host"]: one["state"] for one in found["pulls"]}


@pytest.mark.sanitized
def test_the_hosts_that_pulled_an_image_are_found(kraken: str) -> None:
    with PullSite(kraken, nodes=3, agents=4) as site:
        site.start().must("grant", "user:alice", "admin", "team-a/**")
        cached, evicted, off, foreign = site.agents
        build, secret = Build("app", 100_000, 90_000), Image("secret")
        for login, repository in ((ALICE, "team-a/app"), (BOB, "team-b/copy")):
            assert site.push_build(login, repository, "v1", build).status == 201
        assert site.push(ALICE, "team-a/app", "unused", Image("unused")).status == site.push(BOB, "team-b/copy", "secret", secret).status == 201
        pull(cached, "team-a/app", "v1", build.platforms[0])
        pull(evicted, "team-a/app", build.platforms[1].digest, build.platforms[1])
        pull(foreign, "team-b/copy", "v1", build.platforms[0])
        pull(off, "team-a/app", "v1", build.platforms[0])
        off.stop()
        assert evicted.api("DELETE", f"/blobs/{build.platforms[1].digest}").status == 200

        own = {"agent0": "cached", "agent1": "not cached", "agent2": "not running"}
        assert states(json.loads(site.cli("where", "team-a/app:v1", "-o", "json").stdout)) == own | {"agent3": "cached"}
        assert states(json.loads(site.cli("where", build.platforms[0].layer, "-o", "json").stdout)).keys() == {"agent0", "agent2", "agent3"}
        said = site.run_as("alice", "where team-a/app:v1 -o json").stdout
        assert states(json.loads(said)) == own and "team-b" not in said and "agent3" not in said and foreign.host not in said
        explained = json.loads(site.run_as("alice", "explain pull team-a/app:v1 -o json").stdout)
        assert sorted(one["agent"] for one in explained["pulls"]) == ["agent0", "agent1"]
        for command, present, absent in (
            ("where", "team-b/copy:v1", "team-b/copy:v2"),
            ("explain pull", "team-b/copy:v1", "team-b/copy:v2"),
            ("where", secret.digest, digest_of(b"unknown")),
        ):
            one, other = (site.run_as("alice", f"{command} {name}") for name in (present, absent))
            assert one.returncode == other.returncode != 0 and one.stderr.replace(present, "") == other.stderr.replace(absent, "") and not one.stdout

        tags = {tag["tag"]: tag["last_pulled"] for tag in site.report("tag", "ls", "team-a/app")["tags"]}
        assert tags == {"unused": None, "v1": site.report("tag", "get", "team-a/app:v1")["last_pulled"]} and tags["v1"]

        def events() -> list[dict[str, Any]]:
            return [
                event for event in site.webhook.events if event["action"] == "pull" and event["request"].get("agent") == "agent2" and "tag" in event["target"]
            ]

        wait_for(events, 20, "the webhook hears of the pull")
        target, request = events()[0]["target"], events()[0]["request"]
        assert (target["tag"], target["digest"], target["size"], request["addr"]) == ("v1", build.digest, len(build.manifest), off.host)
        assert target["url"] == f"https://{request['host']}/v2/team-a/app/manifests/{build.digest}" and request["host"].endswith(":15000")
        line = {"verb": "pull", "who": "agent:agent2", "host": "agent2", "repository": "team-a/app", "tag": "v1", "digest": build.digest}
        assert any(line.items() <= record.items() for record in site.audit_records())

        cached.pause()
        partial = site.cli("where", "team-a/app:v1")
        cached.resume()
        assert partial.returncode == 8 and "no response from: agent0" in partial.stderr, partial
        site.must("repo", "rm", "team-a/app", "--yes")
        site.restart_nodes()
        assert states(json.loads(site.run_as("alice", f"where {build.digest} -o json").stdout)).keys() == {"agent0", "agent2"}


def test_a_slow_upstream_is_named(site: TeamSite) -> None:
    layer = random_bytes(600_000, "slow")
    site.upstream.image("v1", [layer])
    site.upstream.rate = 300_000
    (agent,) = site.start().agents
    assert agent.pull_manifest("upstream/app", "v1").status == 200 and agent.pull_blob("upstream/app", digest_of(layer)) == layer
    said = site.must("explain", "pull", "upstream/app:v1")
    assert "waiting for the upstream" in said and f"{site.subnet.prefix}.201" in said, said
    assert site.report("tag", "get", "upstream/app:v1")["last_pulled"]


@pytest.mark.cluster(agents=0, backends=[])
def test_gc_free_releases_uploads_without_a_manifest(site: TeamSite) -> None:
    def upload(repository: str, content: bytes) -> None:
        path = f"/namespace/{repository.replace('/', '%2F')}/blobs/{digest_of(content)}/uploads"
        path += "/" + site.node.origin("POST", path).headers["Location"]
        assert site.node.origin("PATCH", path, body=content, headers={"Content-Range": f"0-{len(content)}"}).status == 200
        assert site.node.origin("PUT", path).status in (200, 409)

    site.start()
    own, shared, foreign, used = random_bytes(1000, 1), random_bytes(2000, 2), random_bytes(4000, 3), Image("used")
    for repository, content in (("team-b/app", shared), ("team-b/app", foreign), ("team-a/app", own), ("team-a/app", shared), ("team-a/app", used.content)):
        upload(repository, content)
    assert site.push(ALICE, "team-a/app", "v1", used).status == 201
    assert site.report("usage", "team-a/**")["teams"][0]["unreferenced_bytes"] == 3000
    asked = site.cli("gc", "free", "team-a/**")
    assert asked.returncode != 0 and "1 upload through Uber Kraken's API" in asked.stderr and site.node.has_file(digest_of(own)), asked
    assert "1 blob" in site.must("gc", "free", "team-a/**", "--yes")
    assert [site.node.has_file(digest_of(content)) for content in (own, shared, foreign, used.content)] == [False, True, True, True]
    assert site.report("usage", "team-a/**")["teams"][0]["unreferenced_bytes"] == 0
