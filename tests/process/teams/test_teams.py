"""What the teams guide promises, as its readers would try it."""

import json
import re
import shutil
import subprocess
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.process.security.test_peers import Blob
from tests.process.teams.site import Build, Image
from tests.support.harness import OCI_MANIFEST, Cluster, answers, digest_of, image_manifest, random_bytes, request, wait_for
from tests.support.harness.access import HASH, PASSWORD, basic, bearer

ALICE, BOB = basic("alice"), basic("bob")


@pytest.mark.sanitized
@pytest.mark.cluster(nodes=3, agents=0, backends=[])
def test_a_flood_meets_its_quota_and_its_space_returns(site):
    site.start().must("quota", "set", "team-b/**", "250KB")
    flood = [Image(seed) for seed in range(3)]
    assert site.push(ALICE, "team-a/app", "v1", flood[0]).status == 201
    assert b"the blob has at least" in site.upload(BOB, "team-b/ci", random_bytes(300_000, 9)).body
    opened = site.ask(site.node, "POST", "/v2/team-b/ci/blobs/uploads/", BOB, b"").headers["Location"]
    assert site.ask(site.node, "PATCH", opened, BOB, b"12345").status == 202
    for index, image in enumerate(flood):
        assert site.push(BOB, "team-b/ci", f"v{index}", image).status == 201
    for node in site.nodes:
        wait_for(lambda node=node: re.search(rb"DENIED.*stores 29.*limit is 250", site.upload(BOB, "team-b/other", b"{}", node).body), 20, "the quota is reached")
    assert site.ask(site.node, "GET", "/v2/team-b/ci/manifests/v1", BOB).status == 200

    stored = 2 + sum(len(image.content) + len(image.manifest) for image in flood)
    usage = site.report("usage")
    assert {"name": "team-b/**", "stored_bytes": stored, "quota_bytes": 256_000, "pushes": 3, "uploads": 1, "upload_bytes": 5}.items() <= usage["teams"][0].items()
    assert [one["name"] for one in usage["subjects"]] == ["user:bob", "user:alice"]
    own = site.run_as("alice", "usage").stdout
    assert "team-a/**" in own and "team-b" not in own and "bob" not in own
    wait_for(lambda: b"kraken_team_stored_bytes" in request("GET", site.node.host, 14002, "/metrics").body, 90, "the first measurement", interval=0.5)
    wait_for(lambda: site.node.metric("kraken_team_stored_bytes", team="team-b/**") == stored, 90, "the metric", interval=0.5)
    own = request("GET", site.node.host, 14002, "/metrics", headers=ALICE, tls=site.no_certificate).body
    assert b'team="team-a/**"' in own and b"team-b" not in own
    assert site.report("upload", "cancel", "bob", "--host", site.nodes[1].host)["uploads"] == 1
    assert site.ask(site.node, "GET", opened, BOB).status == 404

    site.must("repo", "rm", "team-b/ci", "--yes")
    wait_for(lambda: site.report("usage", "team-b/**")["teams"][0]["unreferenced_bytes"] > 200_000, 30, "the deleted images count as unreferenced")
    assert site.upload(BOB, "team-b/ci", random_bytes(200_000, 10)).status == 201
    site.restart_nodes()
    assert b"kraken gc free 'team-b/**'" in site.upload(BOB, "team-b/ci", random_bytes(200_000, 11), site.nodes[1]).body
    unconfirmed = site.cli("gc", "free", "team-b/**")
    assert unconfirmed.returncode != 0 and "2 deleted images can then no longer be undeleted" in unconfirmed.stderr, unconfirmed
    assert "5 blobs" in site.must("gc", "free", "team-b/**", "--dry-run")
    assert "5 blobs" in site.must("gc", "free", "team-b/**", "--yes")
    assert [any(node.has_file(image.layer) for node in site.nodes) for image in flood] == [True, False, False]
    assert site.push(BOB, "team-b/ci", "v1", flood[1]).status == 201


@pytest.mark.cluster(agents=0)
def test_a_team_at_its_quota_helps_itself(site):
    site.start().must("grant", "user:alice", "admin", "team-a/**")
    site.must("quota", "set", "team-a/**", "500KB")
    builds = [Build(seed, 150_000, 100_000, 1000) for seed in range(4)]
    assert [site.push_build(ALICE, "team-a/app", "latest", build).status for build in builds[:3]] == [201, 201, 201]
    refused = site.push_build(ALICE, "team-a/app", "latest", builds[3])
    assert refused.status == 403 and b"kraken gc free --untagged 'team-a/**'" in refused.body

    payload = json.dumps({"critical": {"image": builds[2].digest}}).encode()
    signature = image_manifest((digest_of(b"{}"), 2), [(digest_of(payload), len(payload))])
    assert site.upload(ALICE | {"User-Agent": "cosign/v3"}, "team-a/app", payload).status == 201
    assert site.upload(ALICE | {"User-Agent": "cosign/v3"}, "team-a/app", b"a layer").status == 403
    assert site.ask(site.node, "PUT", f"/v2/team-a/app/manifests/{builds[2].digest.replace(':', '-')}.sig", ALICE | {"Content-Type": OCI_MANIFEST}, signature).status == 201

    def usage():
        return json.loads(site.run_as("alice", "usage -o json").stdout)["teams"][0]

    before = usage()
    assert 500_000 < before["untagged_bytes"] < 510_000
    assert "permission" in site.run_as("alice", "gc free --untagged --yes **").stderr
    assert (done := site.run_as("alice", "gc free --untagged --yes team-a/**")).returncode == 0, done
    assert {"stored_bytes": before["stored_bytes"] - before["untagged_bytes"], "untagged_bytes": 0, "unreferenced_bytes": 0}.items() <= usage().items()
    assert site.push_build(ALICE, "team-a/app", "next", builds[3]).status == 201

    assert site.push(BOB, "team-b/app", "old", Image(1)).status == site.push(BOB, "team-b/app", "new", Image(2)).status == 201
    site.must("retention", "set", "team-b/**", "--tags", ".*", "--newest", "1")
    assert "permission" in site.run_as("alice", "retention set team-b/** --tags .* --newest 5").stderr
    assert "which tags to keep" in site.run_as("alice", "retention set team-a/** --tags pr-.*").stderr
    assert site.run_as("alice", "retention set team-a/** --tags .* --newest 1").returncode == 0
    assert "team-b" not in site.run_as("alice", "retention ls").stdout
    assert "1 tag and 0 manifests deleted" in site.run_as("alice", "retention run --yes team-a/**").stdout
    assert [site.get(f"/v2/{name}", basic("replicator")).status for name in ("team-a/app/manifests/latest", "team-b/app/manifests/old")] == [404, 200]


@pytest.mark.cluster(agents=0)
def test_a_team_manages_its_people_and_robots(site):
    site.start().must("grant", "user:alice", "admin", "team-a/**")
    assert site.push(basic("replicator"), "base/debian", "12", Image(1)).status == 201
    assert site.cli("user", "add", "carol", stdin=PASSWORD).returncode == 0
    for command in ("grant group:team-a/devs push team-a/**", "grant user:carol pull team-a/app", "group add team-a/devs user:carol"):
        assert (done := site.run_as("alice", command)).returncode == 0, done
    assert site.push(basic("carol"), "team-a/app", "v1", Image(2)).status == 201
    assert "keeps its permissions on team-a/app" in site.run_as("alice", "revoke user:carol all team-a/**").stderr
    site.must("grant", "group:team-a", "pull", "base/**")
    site.must("group", "add", "ops", "user:bob")
    assert [site.run_as("alice", f"group add {group} user:alice").returncode for group in ("ops", "team-b", "team-a")] == [1, 1, 1]
    assert site.run_as("alice", "group list").stdout.split()[3:] == ["team-a/devs", "user:carol", "command"]

    assert site.run_as("carol", "usage").returncode == 0
    assert site.cli("user", "password", stdin="another one", HOME=f"{site.folder}/home-carol").returncode == 0
    assert site.run_as("carol", "usage").returncode == 0 and site.get("/v2/", basic("carol")).status == 401
    assert site.ask(site.node, "PUT", "/rights/password", bearer(site.node, basic("carol", "another one")), HASH.encode()).status == 400

    def create():
        return basic("ci", site.run_as("alice", "token create ci --may push --on team-a/** --ttl 20s").stdout.strip())

    robot = create()
    site.must("group", "add", "team-a", "robot:ci")
    assert site.get("/v2/base/debian/manifests/12", robot).status == 200 and site.get("/token", robot).json()["expires_in"] <= 20
    wait_for(lambda: "token ci is in use and expires" in site.cli("status").stdout, 20, "the announcement", interval=0.5)
    site.must("backup", "create")
    assert site.run_as("alice", "token rm ci").returncode == 0
    assert site.get("/v2/base/debian/manifests/12", create()).status == 403, "a new token of that name inherits nothing"
    site.must("token", "rm", "ci")
    assert "robot token: ci" in site.must("backup", "restore", "--repo", "team-a/app", "--rights", "--yes")
    site.must("grant", "robot:deploy", "pull", "base/**")
    assert "already has permissions" in site.run_as("alice", "token create deploy --may pull --on team-a/**").stderr


@pytest.mark.needs("skopeo")
@pytest.mark.cluster(agents=0)
def test_skopeo_deletes_a_blocked_image_but_does_not_read_it(site, tmp_path):
    assert site.start().push(ALICE, "team-a/app", "v1", Image(1)).status == 201
    site.must("block", Image(1).digest, "--reason", "backdoor")
    shutil.copy(site.ca, tmp_path / "ca.crt")
    options = ["--cert-dir", tmp_path, "--creds", f"alice:{PASSWORD}", f"docker://{site.node.host}:5000/team-a/app:v1"]
    assert b"backdoor" in subprocess.run(["skopeo", "inspect", "--raw", *options], capture_output=True, check=False).stderr
    subprocess.run(["skopeo", "delete", *options], check=True)
    assert site.get("/v2/team-a/app/manifests/v1", ALICE).status == 404


def test_a_team_administrator_stays_inside_the_team(site):
    site.start().must("user", "disable", "replicator")
    site.must("grant", "user:bob", "admin", "team-b/**")
    for repository, login in (("team-a/app", ALICE), ("team-b/app", BOB)):
        assert site.push(login, repository, "v1", Image(1)).status == 201
    for command in ("repo rm {}/app --yes", "repo undelete {}/app:v1", "preheat start {}/app:v1", "explain access --as user:bob --repository {}/app --verb pull"):
        assert "permission" in site.run_as("bob", command.format("team-a")).stderr
        assert (done := site.run_as("bob", command.format("team-b"))).returncode == 0, done
    assert "no file of the image matches" in site.run_as("bob", "preheat start team-b/app:v1 --include *.json").stdout
    site.must("repo", "rm", "team-a/app", "--yes")
    site.must("gc", "run", "--dry-run")
    jobs = {job["subject"]: job["id"] for job in site.report("job", "ls")["jobs"] if job["kind"] in ("repo-rm", "gc")}
    for subject, status in {"team-b/app": 200, "team-a/app": 403, "": 403}.items():
        for command in ("show", "cancel"):
            assert ((done := site.run_as("bob", f"job {command} {jobs[subject]}")).returncode == 0) == (status == 200), done
        assert site.get(f"/jobs/{jobs[subject]}/output", BOB).status == status
    assert site.ask(site.node, "DELETE", f"/repository?name=team-b/app&job={jobs['team-a/app']}", BOB).status == 409
    for pattern in ("**", "team-b*/**", "team-b/** --on team-a/app"):
        assert "permission" in site.run_as("bob", f"token create ci --may pull --on {pattern}").stderr
    site.must("token", "create", "other", "--may", "pull", "--on", "team-a/**")
    assert "permission" in site.run_as("bob", "token rotate other").stderr

    first = site.run_as("bob", "token create ci --may push --on team-b/** --ttl 90d").stdout.strip()
    second = site.run_as("bob", "token rotate ci --overlap 1h").stdout.strip()
    assert "other" not in site.run_as("bob", "token ls").stdout
    site.must("user", "disable", "bob")
    logins = [bearer(site.node, basic("ci", secret), "repository:team-b/app:pull,push") for secret in (first, second)]
    assert [site.push(login, "team-b/app", "v2", Image(2)).status for login in logins] == [201, 201]
    wait_for(lambda: site.report("token", "ls")["tokens"][0]["last_used"], 30, "the use is recorded", interval=0.5)
    site.must("token", "rotate", "ci")
    assert [site.get("/v2/team-b/app/manifests/v1", login).status for login in logins] == [401, 401]
    assert b"expired" in site.get("/token", basic("ci", second)).body
    assert second not in json.dumps(site.audit_records()) + site.node.log_text()


@pytest.mark.sanitized
def test_a_blocked_index_stops_everywhere_and_is_found(kraken):
    with Cluster(kraken, nodes=1, agents=2) as cluster:
        node, (agent, idle) = cluster.start().nodes[0], cluster.agents
        content = random_bytes(300_000, 1)
        platform, (layer,) = node.push_image("app", "amd64", [content])
        index = json.dumps({"schemaVersion": 2, "manifests": [{"mediaType": OCI_MANIFEST, "digest": platform, "size": len(node.pull_manifest("app", platform).body)}]}).encode()

        def push_index():
            return node.registry("PUT", "/v2/app/manifests/v1", body=index, headers={"Content-Type": "application/vnd.oci.image.index.v1+json"})

        assert push_index().status == 201 and agent.pull_manifest("app", "v1").status == 200 and agent.pull_blob("app", layer) == content
        peer = SimpleNamespace(metainfo=request("GET", node.host, 15003, f"/namespace/app/blobs/{layer}/metainfo").json())
        wait_for(lambda: len(node.status()["agents"]) == 2, 40, "the agents have reported")
        assert "2 of 2" in cluster.run("block", digest_of(index), "--reason", "backdoor").stdout
        for answer in [push_index(), *(one.pull_manifest("app", name) for one in (node, agent, idle) for name in ("v1", "amd64", platform))]:
            assert answer.status == 403 and b"backdoor" in answer.body, answer
        assert "backdoor" in cluster.run("preheat", "start", "app:v1").stdout and cluster.run("unblock", platform).returncode != 0
        assert [Blob.first_bytes(peer, one, "", is_plain=True) for one in (node, agent)] == [content[:100]] * 2
        assert sorted(json.loads(cluster.run("where", layer, "-o", "json").stdout)["tags"]) == ["app:amd64", "app:v1"]

        assert cluster.run("block", layer, "--reason", "backdoor").returncode == 0 and Blob.first_bytes(peer, node, "", is_plain=True) == b""
        node.stop()
        (policy,) = Path(agent.folder).rglob("_policy")
        for stored, status, reason in ((policy.read_text(), 403, b"backdoor"), ("{", 503, b"node")):
            agent.stop()
            policy.write_text(stored)
            agent.start()
            wait_for(lambda: answers(agent.host, 16002, "/livez") and answers(agent.host, 16000, "/v2/"), 30, "the agent listens")
            answer = agent.registry("GET", f"/v2/other/blobs/{layer}")
            assert answer.status == status and reason in answer.body and Blob.first_bytes(peer, agent, "", is_plain=True) == b"", answer
        idle.stop()
        cluster.wait_ready([node.start(), agent])
        wait_for(lambda: node.status()["agents"], 40, "the agent has reported")
        assert cluster.run("unblock", layer).returncode == 0 and agent.pull_blob("app", layer) == content
        assert cluster.run("repo", "rm", "app", "--yes").returncode == 0
        found = json.loads(cluster.run("where", digest_of(index), "-o", "json").stdout)
        assert found["deleted_tags"] == ["app:v1"] and agent.host in found["agents"][0]


@pytest.mark.cluster(agents=3)
def test_a_cloned_host_gets_its_own_identity(site):
    template, _, clone = site.agents
    site.wait_ready([site.node.start()])
    site.join(template)
    site.wait_ready([template])
    shutil.copytree(site.tls_dir(template), site.tls_dir(clone))
    clone.start()
    wait_for(lambda: "has the certificate of agent agent0" in str(site.node.status()["agents"]), 60, "the status names the clone")
    assert "nothing was revoked" in site.cli("cert", "revoke", "agent:agent2").stderr
    clone.stop()
    site.join(clone)
    site.wait_ready([clone])
    assert len({Path(site.tls_dir(one), "agent.key").read_text() for one in (template, clone)}) == 2
    site.must("cert", "revoke", "agent:agent2")
    assert site.push(ALICE, "team-a/app", "v1", Image(1)).status == 201
    assert [one.pull_manifest("team-a/app", "v1").status for one in (template, clone)] == [200, 503]
