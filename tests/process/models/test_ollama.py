"""Ollama pushes to a node and pulls through an agent."""

import os
import struct
import subprocess
import urllib.parse
from pathlib import Path

import pytest

from tests.deploy import conda
from tests.support.harness import Cluster, Production, digest_of, wait_for
from tests.support.harness.client import answers

OLLAMA = {"User-Agent": "ollama/0.24.0 (amd64 linux) Go/go1.26"}


@pytest.mark.shared
def test_ollama_gets_the_locations_that_it_needs(cluster: Production, team: str) -> None:
    first, second, _ = cluster.nodes
    blob, uploads = team.encode(), f"/v2/{team}/model/blobs/uploads/"
    assert "Docker-Upload-Location" not in first.registry("POST", uploads).headers
    path = first.registry("POST", uploads, headers=OLLAMA).headers["Location"]
    # As behind a load balancer, which sends the next request to a node that must forward it.
    url = second.registry("PATCH", path, body=blob, headers=OLLAMA | {"Host": "registry.test:5000"}).headers["Docker-Upload-Location"]
    assert url == f"https://registry.test:5000{path}"
    assert first.registry("PUT", f"{urllib.parse.urlsplit(url).path}?digest={digest_of(blob)}", headers=OLLAMA).status == 201

    target = f"/v2/{team}/model/blobs/{digest_of(blob)}"
    assert cluster.agents[0].registry("GET", target, headers=OLLAMA).headers["Location"] == target
    assert "Location" not in cluster.agents[0].registry("GET", target).headers


def gguf(weights: bytes) -> bytes:
    """A model with one tensor of 32-bit floats."""
    key, architecture, tensor = (struct.pack("<Q", len(text)) + text for text in (b"general.architecture", b"llama", b"output.weight"))
    header = b"GGUF" + struct.pack("<IQQ", 3, 1, 1) + key + struct.pack("<I", 8) + architecture + tensor + struct.pack("<IQIQ", 1, len(weights) // 4, 0, 0)
    return header.ljust(128, b"\0") + weights


@pytest.mark.long
def test_real_ollama_pushes_and_pulls(kraken: str, tmp_path: Path) -> None:
    program, model = conda.install("ollama=0.24.0=cpu*") / "ollama", gguf(os.urandom(4 << 20))
    (tmp_path / "model.gguf").write_bytes(model)
    (tmp_path / "Modelfile").write_text("FROM ./model.gguf\n")
    with Cluster(kraken, nodes=1, agents=1, max_replica=1) as cluster:
        (node,), (agent,) = cluster.start().nodes, cluster.agents
        environment = {"HOME": str(tmp_path), "OLLAMA_HOST": f"{agent.host}:11434", "OLLAMA_NO_CLOUD": "1"}

        def ollama(*words: str) -> None:
            subprocess.run([program, *words], cwd=tmp_path, env=environment, check=True, timeout=60)

        with subprocess.Popen([program, "serve"], env=environment) as server:
            try:
                wait_for(lambda: answers(agent.host, 11434, "/"), 60, "Ollama responds")
                name = f"{node.host}:5000/team/tiny:v1"
                ollama("create", name)
                ollama("push", "--insecure", f"http://{name}")
                ollama("rm", name)
                assert not any((tmp_path / ".ollama/models/blobs").iterdir())
                ollama("pull", "--insecure", f"http://{agent.host}:16000/team/tiny:v1")
            finally:
                server.terminate()
        assert any(path.read_bytes().endswith(model[128:]) for path in (tmp_path / ".ollama/models/blobs").iterdir())
