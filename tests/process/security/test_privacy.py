"""Caches in front, and the other accounts of a host, get nothing private."""

from pathlib import Path

import pytest

from tests.support.harness import Production, random_bytes, request


@pytest.mark.shared
def test_only_what_anyone_may_read_can_be_cached(cluster: Production, team: str) -> None:
    node, agent, layer = cluster.nodes[0], cluster.agents[0], random_bytes(1000, team)
    for name in (f"{team}/app", f"public/{team}"):
        node.push_image(name, "v1", [layer])
        digest, is_private = node.push_blob(name, layer), not name.startswith("public/")
        paths = [f"/v2/{name}/{rest}" for rest in (f"blobs/{digest}", "manifests/v1", "tags/list", f"referrers/{digest}")]
        answers = [node.registry("GET", path) for path in [*paths, f"/namespace/{name.replace('/', '%2F')}/blobs/{digest}"]]
        assert [(one.status, "private" in one.headers.get("Cache-Control", "")) for one in answers] == [(200, is_private)] * 5
        assert answers[0].headers.get_all("Cache-Control") == ["private, " * is_private + "max-age=31536000"]
        assert all("private" in agent.registry("GET", path).headers["Cache-Control"] for path in paths)
    assert node.registry("GET", "/v2/_catalog").headers["Cache-Control"] == "private"
    assert "Cache-Control" not in request("GET", node.host, 15000, "/health").headers


@pytest.mark.shared
def test_data_directories_are_private(cluster: Production) -> None:
    for folder in (
        Path(cluster.agents[0].folder, "cache"),
        Path(cluster.agents[0].folder, "download"),
        *(Path(cluster.nodes[0].folder, name) for name in ("blobs", "uploads", "metadata")),
    ):
        assert folder.stat().st_mode & 0o777 == 0o700, folder
