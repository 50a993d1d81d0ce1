"""A tag is right, or the pull fails: tags of upstreams, the names that belong to them, and agents without nodes."""

import asyncio
import itertools
import resource
import time
from collections import Counter
from pathlib import Path

import pytest

from bench.clients import TAG_PORT, tag_path
from bench.fleet import emulated
from tests.process.content.images import Client, make_image
from tests.process.content.sites import Site
from tests.support.harness import Cluster, Production, answers, digest_of, wait_for
from tests.support.harness.production import UPSTREAM_PORT
from tests.support.harness.upstream import Upstream


def pulled(server, repository, reference):
    """The digest or the status of an error, and whether the response has a warning."""
    answer = Client(server, repository).request("GET", f"manifests/{reference}")
    return digest_of(answer.body) if answer.status == 200 else answer.status, "Warning" in answer.headers


def registry_entry(namespace, upstream, **settings):
    host, port = upstream.server.server_address
    return {"namespace": namespace, "backend": {"registry_blob": {"address": f"http://{host}:{port}", **settings}}}


@pytest.mark.shared
def test_the_next_pull_gets_a_tag_that_the_upstream_has_moved(cluster: Production, team: str) -> None:
    repository, agent = f"upstream/{team}", cluster.agents[0]
    for server in (agent, agent, cluster.nodes[0]):
        moved = cluster.upstream.image(team, [str(time.monotonic()).encode()])
        assert pulled(server, repository, team) == (moved, False)
    moved = cluster.upstream.image(team, [b"last"])
    before = agent.api("GET", tag_path(f"{repository}:{team}")), cluster.nodes[0].get_tag(f"{repository}:{team}")
    assert [answer.body.decode() for answer in before] == [moved, moved]
    revisions = {node.get_tag(f"{repository}:{team}").headers["Kraken-Tag-Revision"] for node in cluster.nodes[1:]}
    assert revisions == {before[1].headers["Kraken-Tag-Revision"]}, "an unchanged tag is not written again"


@pytest.mark.shared
def test_a_runtime_that_names_an_upstream_gets_no_pushed_tag(cluster: Production, team: str) -> None:
    repository, ns = f"upstream/{team}", f"?ns={cluster.subnet.prefix}.201:{UPSTREAM_PORT}"
    pushed, _ = cluster.nodes[0].push_image(repository, team, [team.encode()])
    assert pulled(cluster.agents[0], repository, team + ns) == (404, False)
    released = cluster.upstream.image(team, [b"released"])
    for server in (cluster.agents[0], cluster.nodes[0]):
        assert [pulled(server, repository, team + query)[0] for query in (ns, "", "?ns=unknown.example")] == [released, pushed, 404]


def test_only_a_deletion_ends_a_cached_tag_and_nothing_is_pushed_under_its_name(kraken: str) -> None:
    with Site(kraken, agents=1) as site:
        upstream = Upstream(f"{site.subnet.prefix}.203", 5000)
        site.cleanup.callback(upstream.close)
        upstream.referrers = {}  # so that it lists its tags
        early, (node,), (agent,) = make_image("early"), site.nodes, site.agents
        assert site.start().client("hub/app").push(early, "early") == 201
        link = Path(site.backend.root, "docker/registry/v2/repositories/hub/app/_manifests/tags/adopted/current/link")
        link.parent.mkdir(parents=True)
        link.write_text(early.name)
        wait_for(lambda: pulled(node, "hub/app", "adopted")[0] == pulled(node, "hub/app", "adopted?stale=true")[0] == early.name, 30, "the tag is adopted")
        entries = [registry_entry("^hub/", upstream, strip_prefix="hub/"), registry_entry("^kept/", upstream, strip_prefix="kept/", keep_deleted_tags=True)]
        site.configure(backends=[*entries, *site.settings["backends"]])
        site.restart()
        site.wait_ready()

        digests = {tag: upstream.image(tag, [tag.encode()]) for tag in ("pulled", "idle", "pinned", "denied", "early")}
        for repository, tag in [("hub/app", "pulled"), ("hub/app", "idle"), ("hub/denied", "denied"), ("kept/app", "pulled")]:
            assert pulled(agent, repository, tag) == (digests[tag], False)
            wait_for(lambda repository=repository, tag=tag: pulled(node, repository, f"{tag}?stale=true")[0] == digests[tag], 30, "the tag is cached")
        upstream.headers = {"Kraken-Stale": "age=unknown, index=0"}  # another cache, whose own upstream is down
        assert pulled(agent, "hub/app", "pulled") == (digests["pulled"], True)
        upstream.headers, upstream.refusals = {"Content-Type": "text/html"}, {"/": 404}  # a proxy without a route
        assert pulled(agent, "hub/app", "idle") == (digests["idle"], True)
        upstream.headers, upstream.refusals = {}, {}
        site.command("cache", "pin", "hub/app:pinned")
        for tag in ("pulled", "idle", "pinned", "denied"):
            del upstream.tags[tag]
        upstream.refusals["/denied/"] = 401
        assert pulled(agent, "hub/app", "pulled") == (404, False)
        assert pulled(agent, "hub/app", digests["pulled"]) == pulled(agent, "kept/app", "pulled") == (digests["pulled"], False)
        assert pulled(agent, "hub/app", "pinned") == (digests["pinned"], False)
        assert pulled(agent, "hub/denied", "denied") == (digests["denied"], True)
        assert pulled(agent, "hub/app", "adopted") == (early.name, False)
        assert site.client("hub/app").tags() == ["adopted", "early", "pinned"]

        for repository in ("hub/app", "ns--other.example/app"):
            escaped, client = repository.replace("/", "%2F"), site.client(repository)
            writes = [
                client.request("POST", "blobs/uploads/"),
                client.request("POST", f"blobs/uploads/?mount={next(iter(early.blobs))}&from=hub/app"),
                node.registry("PUT", f"/v2/{repository}/manifests/new", body=early.body),
                node.put_tag(f"{repository}:new", early.name),
                node.origin("POST", f"/namespace/{escaped}/blobs/{early.name}/uploads"),
            ]
            assert [(answer.status, b"repository of an upstream" in answer.body) for answer in writes] == [(403, True)] * len(writes)
        assert "repository of an upstream" in site.run("tag", "set", "hub/app:new", "early").stdout

        wait_for(lambda: "hub/app:early" in site.run("status").stdout, 30, "status lists the pushed tag")
        site.command("cache", "drop", "hub/app:early")
        assert pulled(agent, "hub/app", "early") == (digests["early"], False)
        wait_for(lambda: "hub/app:early" not in site.run("status").stdout, 30, "status no longer lists it")
        assert site.client("hub/app").delete("early") == 202
        assert "repository of an upstream" in site.run("repo", "undelete", "hub/app:early").stdout


@pytest.mark.cluster(nodes=1, agents=1)
def test_without_nodes_an_agent_serves_digests_and_protected_tags_only(cluster: Production) -> None:
    (node,), (agent,) = cluster.nodes, cluster.agents
    digests = {tag: node.push_image("prod/app", tag, [tag.encode()])[0] for tag in ("v1", "latest")}
    assert {tag: pulled(agent, "prod/app", tag)[0] for tag in digests} == digests
    node.kill()
    agent.stop()
    agent.start()
    wait_for(lambda: answers(agent.host, 16000, "/v2/"), 30, "the agent listens")
    references = {"v1": digests["v1"], "latest": 503, "v1?ns=unknown.example": 503, digests["latest"]: digests["latest"]}
    assert {reference: pulled(agent, "prod/app", reference)[0] for reference in references} == references


def test_a_thousand_agents_cost_the_upstream_one_request_a_second_from_each_node(kraken: str) -> None:
    agents, seconds, path = 1000, 4, tag_path("library/app:latest")
    with Cluster(kraken) as cluster:
        # A port for each node tells their requests apart.
        upstreams = [Upstream(f"{cluster.subnet.prefix}.200", 5000 + node.index) for node in cluster.nodes]
        for node, upstream in zip(cluster.nodes, upstreams, strict=True):
            cluster.cleanup.callback(upstream.close)
            cluster.node_yaml = f"backends: [{registry_entry('^library/', upstream) | {'name': 'upstream'}}]\n"
            cluster.write_config(node)
        (digest,) = {upstream.image("latest", [b"layer"]) for upstream in upstreams}
        assert pulled(cluster.start().nodes[0], "library/app", "latest") == (digest, False)
        plan = emulated.Plan([node.host for node in cluster.nodes], time.monotonic(), range(seconds), seconds, [], [], [])
        bodies: Counter[bytes | None] = Counter()

        async def keep_pulling(agent: emulated.Agent) -> None:
            while time.monotonic() < plan.start + plan.end:
                bodies[await agent.request(agent.number, TAG_PORT, path)] += 1
            for connection in agent.idle.values():
                connection.transport.abort()

        async def play() -> None:
            await asyncio.gather(*(keep_pulling(emulated.Agent(number, plan, Counter())) for number in range(agents)))

        resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
        asyncio.run(play())
        assert set(bodies) == {digest.encode()} and bodies.total() >= agents
        for upstream in upstreams:
            times = [at for at, asked in upstream.arrivals if asked.endswith("/manifests/latest")]
            # One interval's worth for the delays of this process, which is the upstream too.
            assert len(times) >= 2 and all(times[last] - times[first] >= last - first - 1 for first, last in itertools.combinations(range(len(times)), 2)), (
                times
            )
