"""`kraken preheat start --unpack` and `kraken runtime unpack`, with a mock runtime. tests/deploy has real ones."""

import contextlib
import http.server
import json
import platform
import socketserver
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any, ClassVar

import pytest

from tests.process.agents.mock_cri import MockRuntime
from tests.support.harness import Agent, Cluster, Node, Production, wait_for
from tests.support.harness.access import basic
from tests.support.harness.client import request
from tests.support.harness.images import MANIFEST_TYPES, OCI_MANIFEST, digest_of, image_manifest

OWN = {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()]
REPOSITORY = "team-a/app"


def push(node: Node, tag: str, architecture: str = OWN, layer_type: str = "application/vnd.oci.image.layer.v1.tar") -> dict[str, Any]:
    """Returns the image's entry for an index."""
    config, layer = ((node.push_blob(REPOSITORY, blob), len(blob)) for blob in (json.dumps({"os": "linux", "architecture": architecture}).encode(), tag.encode()))
    manifest = image_manifest(config, [layer]).replace(b"application/vnd.oci.image.layer.v1.tar", layer_type.encode())
    assert node.registry("PUT", f"/v2/{REPOSITORY}/manifests/{tag}", body=manifest, headers={"Content-Type": OCI_MANIFEST}).status == 201
    return {"mediaType": OCI_MANIFEST, "digest": digest_of(manifest), "size": len(manifest), "platform": {"os": "linux", "architecture": architecture}}


@contextlib.contextmanager
def unpacking(kraken: str, agent: Agent, socket: Path, reserve: int = 0) -> Iterator[None]:
    command = [kraken, "runtime", "unpack", "--config", agent.config, "--socket", str(socket), "--reserve", str(reserve)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        try:
            assert process.stdout and any("unpack.connected" in line for line in process.stdout)
            yield
        finally:
            process.terminate()
    assert process.returncode == 0


def wake(cluster: Cluster, agent: Agent) -> None:
    """Saves the wait for the next heartbeat."""
    wait_for(lambda: "RUNNING" in cluster.run("preheat", "ls").stdout, 30, "the job runs")
    assert agent.api("POST", "/x/heartbeat").status == 200


def start(cluster: Cluster, agent: str, tag: str) -> str:
    done = cluster.run("preheat", "start", f"{REPOSITORY}:{tag}", "--agents", agent, "--unpack", "--detach", "-o", "json")
    assert done.returncode == 0, done.stdout
    return str(json.loads(done.stdout)["jobs"][0]["id"])


def failures(cluster: Cluster, job_id: str) -> dict[str, str]:
    done = cluster.run("preheat", "status", job_id, "--watch", "-o", "json")
    (job,) = json.loads(done.stdout)["jobs"]
    assert job["unpack"] and (done.returncode == 0) == (job["state"] == "SUCCESS") == (not job["failures"]), done.stdout
    return dict(job["failures"])


@pytest.mark.sanitized
@pytest.mark.cluster(nodes=1, agents=1, max_replica=1)
def test_a_job_ends_when_the_runtime_has_the_image(cluster: Production, kraken: str, tmp_path: Path) -> None:
    (node,), (agent,) = cluster.nodes, cluster.agents
    entries = [push(node, "foreign", "s390x"), push(node, "own")]
    index = json.dumps({"schemaVersion": 2, "mediaType": MANIFEST_TYPES[1], "manifests": entries}).encode()
    assert node.registry("PUT", f"/v2/{REPOSITORY}/manifests/v1", body=index, headers={"Content-Type": MANIFEST_TYPES[1]}).status == 201
    push(node, "model", layer_type="application/vnd.ollama.image.model")
    for words, cause in [(["model"], "only container images"), (["v1", "--include", "*"], "the whole image")]:
        refused = cluster.run("preheat", "start", "--unpack", "--agents", agent.name, f"{REPOSITORY}:{words[0]}", *words[1:])
        assert refused.returncode == 2 and cause in refused.stdout, refused.stdout

    with contextlib.closing(MockRuntime(tmp_path / "cri")) as runtime:
        runtime.hangs = True
        with unpacking(kraken, agent, tmp_path / "cri"):
            event = {"id": "harbor", "action": "push", "target": {"mediaType": MANIFEST_TYPES[1], "digest": digest_of(index), "repository": REPOSITORY}}
            endpoint, body = f"/preheat/{agent.name}/unpack/registry/notifications", json.dumps({"events": [event]}).encode()
            assert request("POST", node.host, 15000, endpoint, body=body, headers=basic("alice"), tls=cluster.no_certificate).status == 200
            wake(cluster, agent)
            wait_for(lambda: runtime.open_pulls, 60, "the pull")
            foreign = start(cluster, agent.name, "foreign")
            assert "RUNNING" in cluster.run("preheat", "status", "harbor").stdout
            assert request("POST", agent.host, 16000, "/unpack/work", body=b'{"worker": "second"}').status == 409
            assert request("POST", agent.host, 16000, "/unpack/work", body=b'{"worker": "page"}', headers={"Origin": "http://page"}).status == 403
        runtime.hangs = False
        with unpacking(kraken, agent, tmp_path / "cri"):  # takes the task over
            assert failures(cluster, "harbor") == {}
            assert "the image is for linux/s390x" in failures(cluster, foreign)[agent.name]
            assert agent.api("GET", "/preload/tags/team-a%2Fapp:own?runtime=containerd").status == 200
        assert runtime.pulled == [f"{agent.host}:16000/{REPOSITORY}@{digest_of(index)}"]  # the preload found its image there
        assert runtime.images == {digest_of(json.dumps({"os": "linux", "architecture": OWN}).encode())}


class MockDocker(http.server.BaseHTTPRequestHandler):
    """Has no image, and fails every pull."""

    info: ClassVar[dict[str, Any]] = {}

    def do_GET(self) -> None:
        body = json.dumps(self.info if self.path.endswith("/info") else {"errorDetail": {"message": "layer refused"}}).encode() + b"\n"
        self.wfile.write(b"HTTP/1.1 %d OK\r\nContent-Length: %d\r\n\r\n%s" % (404 if self.path.endswith("/json") else 200, len(body), body))

    do_POST = do_GET

    def log_message(self, *_: Any) -> None:
        pass


@pytest.mark.cluster(nodes=1, agents=1, max_replica=1)
def test_dockers_disk_is_that_of_its_image_store(cluster: Production, kraken: str, tmp_path: Path) -> None:
    (node,), (agent,) = cluster.nodes, cluster.agents
    push(node, "v1")
    with contextlib.closing(MockRuntime(tmp_path / "cri")), socketserver.ThreadingUnixStreamServer(str(tmp_path / "docker"), MockDocker) as docker:
        threading.Thread(target=docker.serve_forever, args=[0.02], daemon=True).start()
        with unpacking(kraken, agent, tmp_path / "docker"):
            for status, cause in [(None, "cannot measure"), ([["driver-type", "io.containerd.snapshotter.v1"]], "layer refused")]:
                MockDocker.info = {"DockerRootDir": str(tmp_path / "absent"), "Driver": "overlayfs", "DriverStatus": status, "Containerd": {"Address": str(tmp_path / "cri")}}
                assert cause in agent.api("GET", "/preload/tags/team-a%2Fapp:v1?runtime=docker").body.decode()
        docker.shutdown()


@pytest.mark.cluster(nodes=1, agents=2, max_replica=1)
def test_a_host_that_cannot_unpack_says_why(cluster: Production, kraken: str, tmp_path: Path) -> None:
    (node,), (agent, unprepared) = cluster.nodes, cluster.agents
    digest = push(node, "v1")["digest"]
    absent = start(cluster, unprepared.name, "v1")
    wake(cluster, unprepared)

    def preload() -> str:
        response = agent.api("GET", "/preload/tags/team-a%2Fapp:v1?runtime=containerd")
        assert response.status == 500, response
        return response.body.decode()

    with unpacking(kraken, agent, tmp_path / "cri", reserve=100):
        assert "is the runtime running?" in preload()
        runtime = MockRuntime(tmp_path / "cri")
        assert "must keep" in preload() and not runtime.images
    with contextlib.closing(runtime), unpacking(kraken, agent, tmp_path / "cri"):
        runtime.error = "no space left on device"
        assert preload().endswith('"IMAGE": no space left on device')
        assert "is not running on this host" in failures(cluster, absent)[unprepared.name]

        runtime.hangs = True
        blocked = start(cluster, agent.name, "v1")
        wake(cluster, agent)
        wait_for(lambda: runtime.open_pulls, 60, "the pull")
        assert cluster.run("block", digest, "--reason", "malware").returncode == 0
        assert "malware" in failures(cluster, blocked)[agent.name]
        wait_for(lambda: not runtime.open_pulls, 30, "the pull is cancelled")
