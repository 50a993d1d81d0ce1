"""`kraken preheat`, Harbor's driver and Uber Kraken's prefetch route."""

import json
import platform
from collections.abc import Iterator
from pathlib import Path
from typing import Any, ClassVar

import pytest

from tests.support.harness import Agent, Process, Production, wait_for
from tests.support.harness.access import basic
from tests.support.harness.client import Answer, request
from tests.support.harness.images import MANIFEST_TYPES, OCI_MANIFEST, digest_of, random_bytes

MB = 1 << 20


class Site(Production):
    """The third agent has a small cache, and no agent may pull team-b/."""

    eviction: ClassVar = {"disabled": True}

    def extra_yaml(self, process: Process) -> str:
        return ("  size: 8MB\n" if process.name == "agent2" else "") + super().extra_yaml(process)

    def complete(self, process: Process, text: str) -> str:
        (rule,) = (rule for rule in self.deployed["node"]["access"]["rules"] if rule["to"] == ["group:agents"])
        return super().complete(process, text).replace(json.dumps(rule), json.dumps(rule | {"repositories": ["upstream/**", "team-a/**"]}))

    def preheat(self, *arguments: str, code: int = 0) -> Any:
        result = self.run("preheat", *arguments, "-o", "json")
        assert result.returncode == code, result.stdout
        return json.loads(result.stdout)["jobs"][0]

    def heartbeat(self, *agents: Agent) -> None:
        """A restart saves the wait for the next heartbeat."""
        for agent in agents:
            agent.stop()
            agent.start()
        self.wait_ready(agents)

    def as_user(self, user: str, method: str, target: str, body: Any = None, port: int = 14002) -> Answer:
        return request(method, self.nodes[0].host, port, target, body=json.dumps(body).encode(), headers=basic(user), tls=self.no_certificate)


@pytest.fixture(scope="module")
def shared_site(kraken: str) -> Iterator[Site]:
    with Site(kraken, agents=3, max_replica=3, settings={"raft": {"shards": 4}}) as cluster:
        yield cluster.start()


@pytest.fixture
def site(shared_site: Site) -> Site:
    for process in shared_site.nodes + shared_site.agents:
        if not process.alive():  # the harness kills what an earlier test restarted
            process.kill()
            process.start()
    shared_site.wait_ready()
    wait_for(lambda: len({agent["name"] for agent in shared_site.nodes[0].status()["agents"]}) == 3, 60, "the agents' heartbeats")
    return shared_site


def is_cached(agent: Agent, layer: bytes) -> bool:
    return any(agent.find(f"**/{digest_of(layer)[7:]}/data"))


def harbor_event(event_id: str, repository: str, digest: str) -> Any:
    target = {"mediaType": MANIFEST_TYPES[2], "digest": digest, "repository": repository, "url": "", "tag": "v1"}
    return {"events": [{"id": event_id, "timestamp": "2026-12-01T10:00:00Z", "action": "push", "target": target}]}


def test_a_preheated_agent_needs_no_network(site: Site) -> None:
    chosen, other, _ = site.agents
    layers = [random_bytes(size, size) for size in (6 * MB, 100_000, 10)]
    site.upstream.image("cold", layers)
    job = site.preheat("start", "--agents", chosen.name, "upstream/app:cold")
    assert (job["state"], job["done"], job["of"], job["by"]) == ("SUCCESS", 2, 2, "admin")
    assert job["done_bytes"] == job["total_bytes"] == 2 * (sum(map(len, layers)) + len(b"{}"))
    assert all(node.has_file(digest_of(layer)) for node in site.nodes for layer in layers)
    assert not is_cached(other, layers[0])
    assert any(record.get("image") == "upstream/app:cold" for record in site.audit_records())
    for node in site.nodes:
        node.pause()
    try:
        assert [chosen.pull_blob("upstream/app", digest_of(layer)) for layer in layers] == layers
    finally:
        for node in site.nodes:
            node.resume()
        site.wait_ready()


@pytest.mark.sanitized
def test_harbor_preheats_an_index_and_agents_take_their_platform(site: Site) -> None:
    node, own = site.nodes[0], {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()]
    layers, entries = {name: random_bytes(100_000, name) for name in (own, "s390x")}, []
    for name, layer in layers.items():
        digest, _ = node.push_image("team-a/multi", name, [layer])
        size = len(node.pull_manifest("team-a/multi", digest).body)
        entries.append({"mediaType": OCI_MANIFEST, "digest": digest, "size": size, "platform": {"os": "linux", "architecture": name}})
    index = json.dumps({"schemaVersion": 2, "mediaType": MANIFEST_TYPES[1], "manifests": entries}).encode()
    assert node.registry("PUT", "/v2/team-a/multi/manifests/v1", body=index, headers={"Content-Type": MANIFEST_TYPES[1]}).status == 201

    event = harbor_event("harbor1", "team-a/multi", digest_of(index))
    assert site.as_user("alice", "GET", "/preheat/agent*/health", port=5000).status == 200
    for user, status in [("bob", 403), ("alice", 200), ("alice", 200)]:
        assert site.as_user(user, "POST", "/preheat/agent*/registry/notifications", event, 5000).status == status
    site.heartbeat(*site.agents)
    assert site.preheat("status", "harbor1", "--watch")["done"] == 4
    assert all(is_cached(agent, layers[own]) and not is_cached(agent, layers["s390x"]) for agent in site.agents)
    assert site.run("preheat", "ls").stdout.count("team-a/multi") == 1
    assert site.as_user("bob", "GET", "/preheat/harbor1").status == 404
    assert b"team-a" not in site.as_user("bob", "GET", "/preheat").body
    assert "no image for linux/mips" in site.preheat("start", "team-a/multi:v1", "--platform", "linux/mips", code=1)["failures"]["nodes"]


def test_notifications_and_prefetch_fill_the_nodes(site: Site) -> None:
    node = site.nodes[0]
    event = harbor_event("pushed", "upstream/app", site.upstream.image("notified", [b"notified"]))
    event["events"][:0] = [7, {"action": "pull"}, *harbor_event("bad", "UPPER", "x")["events"]]
    assert site.as_user("replicator", "POST", "/registry/notifications", event, 15000).status == 200
    assert site.preheat("status", "pushed", "--watch")["state"] == "SUCCESS"
    assert node.has_file(digest_of(b"notified"))
    assert node.registry("POST", "/registry/notifications", body=b"nonsense").status == 400

    site.upstream.image("prefetched", [b"prefetched"])
    assert node.registry("POST", "/proxy/v1/registry/prefetch", body=b'{"tag": "host/upstream/app:prefetched"}', tls=site.admin).status == 200
    wait_for(lambda: node.has_file(digest_of(b"prefetched")), 30, "the prefetch")


def test_failures_name_the_target_and_the_cause(site: Site) -> None:
    site.nodes[0].push_image("team-a/large", "v1", [random_bytes(5 * MB, seed) for seed in (1, 2)])
    site.nodes[0].push_image("team-b/secret", "v1", [b"secret"])
    site.upstream.image("broken", [b"missing"])
    del site.upstream.blobs[digest_of(b"missing")]
    cases = [
        (["team-a/large:v1", "--agents", "agent1,agent2"], "agent2", "does not fit", 2),
        (["team-b/secret:v1", "--agents", "agent1"], "agent1", "no pull permission", 1),
        (["upstream/app:broken", "--agents", "agent1"], "nodes", "not found", 0),
        (["team-b/secret:v1", "--agents", "absent", "--timeout", "15"], "absent", "no report", 1),
    ]
    ids = [site.preheat("start", *case[0], "--detach")["id"] for case in cases]
    site.heartbeat(*site.agents[1:])
    for job_id, (_, target, cause, done) in zip(ids, cases, strict=True):
        job = site.preheat("status", job_id, "--watch", code=8 if done else 1)
        assert (job["state"], job["done"], list(job["failures"])) == ("FAIL", done, [target])
        assert cause in job["failures"][target]


def test_selection_cancellation_and_bad_requests(site: Site, tmp_path: Path) -> None:
    site.nodes[0].push_image("team-a/app", "v1", [b"layer"])
    (tmp_path / "hosts").write_text("".join(f"host-{number}\n" for number in range(5000)))
    start = ["start", "team-a/app:v1", "--detach", "--agents"]
    job = site.preheat(*start, f"{tmp_path}/hosts")
    assert job["of"] == 5001
    assert site.preheat(*start, f"{tmp_path}/hosts")["id"] == job["id"]
    assert site.as_user("alice", "DELETE", f"/preheat/{job['id']}").status == 403
    assert site.preheat("cancel", job["id"])["state"] == "CANCELLED"
    assert site.preheat(*start, "50%")["of"] == 3
    for selector, code in [("db-*", 5), ("0%", 2), ("x%", 2), ("", 2), (f"{tmp_path}/none", 5)]:
        assert site.run("preheat", *start, selector).returncode == code, selector
    assert site.run("preheat", "start", "team-a/app:none").returncode == 5
    for body in ([], {"image": 1}, {"image": "team-a/app:v1", "timeout_seconds": -1}, {"image": "team-a/app:v1", "platform": "x"}):
        assert site.as_user("alice", "PUT", "/preheat", body).status == 400
    assert site.preheat("status", job["id"], code=1)["state"] == "CANCELLED"


def test_a_job_survives_the_loss_of_every_node(site: Site) -> None:
    first, late, _ = site.agents
    layer = random_bytes(3 * MB, "survives")
    site.upstream.image("survives", [layer])
    late.stop()
    job_id = site.preheat("start", "upstream/app:survives", "--agents", "agent0,agent1", "--detach")["id"]
    site.heartbeat(first)
    wait_for(lambda: site.preheat("status", job_id)["done"] == 2, 60, "the first agent")
    job = site.preheat("status", job_id)
    assert (job["state"], 3 * job["done_bytes"]) == ("RUNNING", 2 * job["total_bytes"])
    for node in site.nodes:
        node.kill()
    site.wait_ready([node.start() for node in site.nodes])
    late.start()
    assert site.preheat("status", job_id, "--watch")["done"] == 3
    assert is_cached(late, layer)


def test_a_moved_tag_is_looked_up_again(site: Site) -> None:
    def pulled() -> set[str]:
        return {digest_of(process.pull_manifest("upstream/app", "moving").body) for process in site.nodes + site.agents}

    old = site.upstream.image("moving", [b"old"])
    assert pulled() == {old}
    new = site.upstream.image("moving", [b"new"])
    assert site.preheat("start", "upstream/app:moving")["digest"] == new
    assert pulled() == {new}


def test_only_the_included_files_are_downloaded(site: Site) -> None:
    agent = site.agents[0]
    files = {path: random_bytes(100_000, path) for path in ("config.json", "fp16/model.safetensors", "model.onnx")}
    manifest = json.loads(site.upstream.blobs[site.upstream.image("model", list(files.values()))])
    for layer, path in zip(manifest["layers"], files, strict=True):
        layer["annotations"] = {"org.cncf.model.filepath" if "/" in path else "org.opencontainers.image.title": path}
    site.upstream.tags["model"] = site.upstream.put(json.dumps(manifest).encode())
    job = site.preheat("start", "--include", "*.json", "--include", "*.safetensors", "upstream/app:model", "--agents", agent.name, "--detach")
    site.heartbeat(agent)
    site.preheat("status", job["id"], "--watch")
    assert [is_cached(agent, content) for content in files.values()] == [True, True, False]
    assert not any(node.has_file(digest_of(files["model.onnx"])) for node in site.nodes)
    assert "no file of the image matches" in site.preheat("start", "upstream/app:model", "--include", "*.gguf", code=1)["failures"]["nodes"]
    assert site.run("preheat", "start", "upstream/app:model", "--include", "x" * 3000).returncode == 2


def test_a_reader_may_preheat_only_the_nodes(site: Site) -> None:
    digest, _ = site.nodes[0].push_image("public/base", "v1", [b"public"])
    assert site.as_user("bob", "PUT", "/preheat", {"image": "public/base:v1"}).status == 200
    assert site.as_user("bob", "PUT", "/preheat", {"image": "public/base:v1", "agents": ["all"]}).status == 403
    assert site.as_user("bob", "POST", "/preheat/all/registry/notifications", harbor_event("reader", "public/base", digest), 5000).status == 403


def test_a_node_and_then_the_upstream_are_down(kraken: str) -> None:
    with Site(kraken, agents=1, max_replica=2, settings={"build_index": {"upstream_tag_ttl": "1s"}}) as site:
        agent = site.start().agents[0]
        for content in (b"old", b"new"):
            site.upstream.image("short", [content])
            wait_for(lambda: digest_of(agent.pull_manifest("upstream/app", "short").body) == site.upstream.tags["short"], 40, "the tag expires", 0.5)

        site.nodes[2].stop()
        site.wait_ready(site.nodes[:2])
        layers = [b"layer %d" % number for number in range(8)]
        digest = site.upstream.image("v1", layers)
        assert site.as_user("replicator", "POST", "/registry/notifications", harbor_event("down", "upstream/app", digest), 5000).status == 200
        site.preheat("status", "down", "--watch")
        site.upstream.fault = "limited"
        assert digest_of(agent.pull_manifest("upstream/app", "v1").body) == digest
        assert [agent.pull_blob("upstream/app", digest_of(layer)) for layer in layers] == layers
        assert "the tag may be out of date" in site.preheat("start", "upstream/app:v1")["warning"]
