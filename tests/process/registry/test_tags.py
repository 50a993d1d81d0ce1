"""`kraken repo ls`, `kraken tag` and the /catalog routes."""

import json
from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Any

import pytest

from tests.support.harness import Production, wait_for
from tests.support.harness.access import basic
from tests.support.harness.client import Answer, request
from tests.support.harness.images import OCI_MANIFEST


@pytest.fixture(scope="module")
def site(kraken: str) -> Iterator[Production]:
    with Production(kraken, nodes=1, agents=0, replica=True, settings={"raft": {"shards": 4}}) as cluster:
        yield cluster.start()


def run(site: Production, *arguments: str) -> Any:
    result = site.run(*arguments, "-o", "json")
    assert result.returncode == 0, result.stdout
    return json.loads(result.stdout)


def history(site: Production, name: str) -> list[tuple[str, str | None, str | None]]:
    return [(event["action"], event["by"], event["digest"]) for event in run(site, "tag", "history", name)["history"]]


def push(site: Production, name: str, layer: bytes) -> str:
    return site.nodes[0].push_image(*name.split(":"), [layer])[0]


def as_user(site: Production, user: str, method: str, target: str) -> Answer:
    return request(method, site.nodes[0].host, 14002, f"/catalog/{target}", headers=basic(user), tls=site.no_certificate)


@pytest.mark.sanitized
def test_history_says_who_moved_a_tag_and_revert_moves_it_back(site: Production) -> None:
    node, name = site.nodes[0], "team-a/app:stable"
    good = push(site, name, b"good")
    began = datetime.now(UTC)
    bad = push(site, "team-a/app:next", b"bad")
    assert as_user(site, "alice", "PUT", f"tag/{name}?to=next").status == 200
    assert node.put_tag(name, bad).status == 200  # not a move
    assert history(site, name) == [("set", "alice", bad), ("push", "ci", good)]
    assert began <= datetime.fromisoformat(run(site, "tag", "get", name)["time"]) <= datetime.now(UTC)

    assert run(site, "tag", "revert", name)["digest"] == good
    assert node.pull_manifest("team-a/app", "stable").headers["Docker-Content-Digest"] == good
    run(site, "tag", "rm", name)
    assert site.run("tag", "get", name).returncode == 5
    assert run(site, "tag", "revert", name)["digest"] == good
    assert history(site, name)[:3] == [("revert", "admin", good), ("delete", "admin", None), ("revert", "admin", good)]
    wait_for(lambda: site.replica.nodes[0].get_tag(name).body.decode() == good, 60, "replication")

    revision = run(site, "tag", "history", name)["history"][-2]["revision"]
    assert run(site, "tag", "revert", name, "--to", str(revision))["digest"] == bad
    wait_for(lambda: site.replica.nodes[0].get_tag(name).body.decode() == bad, 60, "replication of the revert")
    assert history(site.replica, name)[0][0] == "replication"
    assert site.run("tag", "history", name).stdout.splitlines()[1].split()[2:] == ["admin", "revert", bad, "(current)"]
    assert any(record.get("digest") == bad and "/catalog/tag/" in str(record) for record in site.audit_records())


def test_revert_restores_a_deleted_image(site: Production) -> None:
    name = "team-a/gone:v1"
    digest = push(site, name, b"gone")
    assert site.nodes[0].registry("DELETE", f"/v2/team-a/gone/manifests/{digest}").status == 202
    assert "(image deleted)" in site.run("tag", "history", name).stdout
    run(site, "tag", "revert", name)
    assert site.nodes[0].pull_manifest("team-a/gone", "v1").status == 200
    run(site, "repo", "rm", "team-a/gone", "--yes")
    run(site, "repo", "undelete", name)
    assert [event[:2] for event in history(site, name)[:4]] == [("undelete", "admin"), ("delete", "admin"), ("revert", "admin"), ("delete", "ci")]


def test_history_names_retention_and_imports(site: Production) -> None:
    digest = push(site, "ci/app:base", b"ci")
    for number in range(3):
        assert site.nodes[0].put_tag(f"ci/app:pr-{number}", digest).status == 200
    assert site.run("retention", "run", "--yes").returncode == 0
    assert history(site, "ci/app:pr-0") == [("retention", None, None), ("push", "ci", digest)]
    cached = site.upstream.image("latest", [b"upstream"])
    assert run(site, "tag", "get", "upstream/app:latest")["origin"] == "cached"
    assert history(site, "upstream/app:latest") == [("import", None, cached)]


def test_refused_changes_leave_the_tag_alone(site: Production) -> None:
    first, second, foreign = push(site, "prod/app:v1", b"1"), push(site, "prod/app:edge", b"2"), push(site, "prod/other:edge", b"3")
    revision = run(site, "tag", "get", "prod/app:edge")["revision"]
    for code, *arguments in [
        (1, "set", "prod/app:v1", second),
        (1, "rm", "prod/app:v1"),
        (9, "set", "prod/app:edge", first, "--if-rev", "0"),
        (9, "rm", "prod/app:edge", "--if-rev", str(revision + 1)),
        (2, "rm", "prod/app:edge", "--if-rev", ""),
        (2, "rm", "prod/app"),
        (5, "set", "prod/app:edge", foreign),
        (5, "revert", "prod/app:edge"),
        (5, "history", "prod/app:never"),
        (5, "ls", "prod/never"),
    ]:
        assert site.run("tag", *arguments).returncode == code, arguments
    assert history(site, "prod/app:v1") == [("push", "ci", first)]
    assert run(site, "tag", "set", "prod/app:edge", first, "--if-rev", str(revision))["digest"] == first


def test_users_see_and_change_only_what_they_may(site: Production) -> None:
    names = ["public/seen", "team-a/seen", "team-b/seen", "team-c/seen"]
    for name in names:
        push(site, f"{name}:v1", b"seen")
    assert site.run("repo", "ls", "--search", "SEEN").stdout.split() == names
    first = as_user(site, "bob", "GET", "repositories?limit=1&q=seen").json()
    assert first == {"repositories": [{"name": "public/seen"}], "next": "public/seen"}
    second = as_user(site, "bob", "GET", "repositories?limit=1&q=seen&after=public/seen").json()
    assert second == {"repositories": [{"name": "team-b/seen"}], "next": None}

    push(site, "team-b/seen:v2", b"other")
    assert as_user(site, "bob", "PUT", "tag/team-b/seen:v3?to=v1").status == 200
    assert as_user(site, "bob", "PUT", "tag/team-b/seen:v3?to=v2").status == 403
    for query in ("limit=0", "limit=1001", "limit=x"):
        assert as_user(site, "bob", "GET", f"tags/team-b/seen?{query}").status == 400


def test_listing_and_search_cross_pages(kraken: str) -> None:
    # Without a backend and a webhook, which would run two tasks per tag.
    with Production(kraken, nodes=1, agents=0, settings={"raft": {"shards": 4}, "backends": [], "notifications": {"endpoints": []}}) as site:
        node, tags = site.start().nodes[0], [f"t{number:04}" for number in range(1040)]
        digest = node.push_taggable("team-a/many", b"{}")
        body = node.pull_manifest("team-a/many", digest).body
        for start in range(0, len(tags), 16):
            target = f"/v2/team-a/many/manifests/{digest}?" + "&".join(f"tag={tag}" for tag in tags[start : start + 16])
            assert node.registry("PUT", target, body=body, headers={"Content-Type": OCI_MANIFEST}).status == 201
        assert [tag["tag"] for tag in run(site, "tag", "ls", "team-a/many")["tags"]] == tags
        page = as_user(site, "alice", "GET", "tags/team-a/many?q=T103&limit=2").json()
        assert ([tag["tag"] for tag in page["tags"]], page["next"]) == (["t1030", "t1031"], "t1031")
