"""What a registry's client is answered: by a node and by an agent alike, also for what is gone; and images that an agent has its host's runtime pull."""
import http.server
import json
import os
import socketserver
import sys
import tempfile
import threading
import time

import pytest

from tests.support.harness import Cluster, digest_of, image_manifest, random_bytes, request

DOCKER_MANIFEST = "application/vnd.docker.distribution.manifest.v2+json"


def untyped_manifest(node, repository):
    """One that does not say what it is, pushed as docker's; its digest."""
    config = node.push_blob(repository, b"{}")
    content = json.loads(image_manifest((config, 2), []))
    del content["mediaType"]
    body = json.dumps(content).encode()
    done = node.registry("PUT", f"/v2/{repository}/manifests/untyped", body=body, headers={"Content-Type": DOCKER_MANIFEST})
    assert done.status == 201, done
    return digest_of(body)


@pytest.mark.shared(profile=Cluster)
def test_an_agent_answers_as_a_node_does(cluster, team):
    node, agent = cluster.nodes[0], cluster.agents[0]
    layer = random_bytes(3_000_000, team)
    for tag in ("v1", "v2", "v3", "v4", "v5"):
        image, layers = node.push_image(f"{team}/app", tag, [layer])
    untyped = untyped_manifest(node, f"{team}/untyped")
    node.push_taggable(f"{team}/untagged", b"by digest alone")
    blob = f"/v2/{team}/app/blobs/{layers[0]}"
    asked = [("GET", target, None) for target in (
        "/", "/v2/", "/v2/_catalog", "/v2/_catalog?n=1", f"/v2/_catalog?n=1&last={team}%2Fapp", "/v2/_catalog?n=0",
        f"/v2/{team}/app/tags/list", f"/v2/{team}/app/tags/list/", f"/v2/{team}/app/tags/list?n=2", f"/v2/{team}/app/tags/list?n=2&last=v2", f"/v2/{team}/app/tags/list?n=0",
        f"/v2/{team}/app/tags/list?last=v5", f"/v2/{team}/app/tags/list?n=1&last=v4", f"/v2/{team}/untagged/tags/list", f"/v2/{team}/absent/tags/list", f"/v2/{team}/absent/tags/list?n=0",
        f"/v2/{team}/app/manifests/v1", f"/v2/{team}/app/manifests/{image}", f"/v2/{team}/app/manifests/absent", f"/v2/{team}/app/manifests/.no_tag",
        f"/v2/{team}/untyped/manifests/untyped", f"/v2/{team}/untyped/manifests/{untyped}", f"/v2/{team}/Upper/tags/list")]
    # What a repository lacks is unknown there, though the agent has it of another one.
    asked += [(method, f"/v2/{name}/manifests/{image}", None) for name in (f"{team}/untyped", f"{team}/absent") for method in ("GET", "HEAD")]
    asked += [("GET", f"/v2/{team}/app/blobs/{digest_of(b'never pushed')}", None)]
    asked += [("HEAD", f"/v2/{team}/app/manifests/.no_tag", None), ("HEAD", f"/v2/{team}/untyped/manifests/untyped", None), ("HEAD", blob, {"Range": "bytes=0-1,5-6"}),
              ("GET", blob, {"Range": "bytes=5-6"}), ("GET", blob, {"Range": "bytes=9999999-"})]
    for method, target, headers in asked:
        ours, theirs = (process.registry(method, target, headers=headers) for process in (node, agent))
        for name in ("Content-Type", "Content-Length", "Content-Range", "Link", "Docker-Content-Digest", "Etag"):
            assert ours.headers[name] == theirs.headers[name], (method, target, name, ours.headers[name], theirs.headers[name])
        assert (ours.status, ours.body) == (theirs.status, theirs.body), (method, target, ours, theirs)
    assert node.registry("GET", f"/v2/{team}/absent/tags/list").status == 404
    assert agent.registry("GET", f"/v2/{team}/untyped/manifests/untyped").headers["Content-Type"] == DOCKER_MANIFEST
    for process in (node, agent):
        parts = process.registry("GET", blob, headers={"Range": "bytes=2000000-2000999,0-99"})
        kind, boundary = parts.headers["Content-Type"].split("; boundary=")
        assert (parts.status, kind) == (206, "multipart/byteranges"), parts
        found = [part.split(b"\r\n\r\n", 1)[1][:-2] for part in parts.body.split(b"--" + boundary.encode())[1:-1]]
        assert found == [layer[:100], layer[2000000:2001000]]


def test_what_is_gone_everywhere_is_503_from_an_agent_too(kraken):
    with Cluster(kraken, nodes=3, agents=1) as cluster:
        cluster.start()
        agent = cluster.agents[0]
        image, layers = cluster.nodes[0].push_image("team/app", "v1", [random_bytes(3_000_000, 1)])
        for node in cluster.nodes:
            node.stop()  # else it still has the manifest in memory
            for digest in (image, *layers):
                if node.has_file(digest):
                    os.remove(node.blob_file(digest))
        for node in cluster.nodes:
            node.start()
        cluster.wait_ready()
        for target, seconds in (("/v2/team/app/manifests/v1", 15), (f"/v2/team/app/blobs/{layers[0]}", 45)):
            start = time.monotonic()
            answer = agent.registry("GET", target)
            print(f"  {target[:30]}: {answer.status} after {time.monotonic() - start:.1f} s", flush=True)
            assert answer.status == 503, answer
            assert time.monotonic() - start < seconds, target
            assert cluster.nodes[0].registry("GET", target).status == 503


PULLED = []  # by the engine


class Engine(http.server.BaseHTTPRequestHandler):
    """Docker's, as far as a pull goes: it offers one version of its API and takes no other."""
    version = "1.44"

    def address_string(self):
        return "unix"

    def log_message(self, *_):
        pass

    def answer(self, status, body, headers=()):
        self.send_response(status)
        for name, value in headers:
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        self.answer(200 if self.path == "/_ping" else 404, b"OK", [("Api-Version", self.version)])

    def do_POST(self):
        path, query = self.path.split("?")
        if path != f"/v{self.version}/images/create":
            self.answer(400, b'{"message":"client version is too old"}')
            return
        words = dict(word.split("=") for word in query.split("&"))
        host, repository = words["fromImage"].replace("%2F", "/").replace("%3A", ":").split("/", 1)
        found = request("GET", host.split(":")[0], int(host.split(":")[1]), f"/v2/{repository}/manifests/{words['tag']}")
        PULLED.append((repository, words["tag"], found.status))
        self.answer(200, b'{"status":"Pulling"}\r\n' + (b"" if found.status == 200 else b'{"error":"manifest unknown"}\r\n'))


CTR = """#!{python}
import sys, urllib.request
with open({log!r}, "a") as log:
    log.write(" ".join(sys.argv[1:]) + "\\n")
host, rest = sys.argv[-1].split("/", 1)
repository, tag = rest.rsplit(":", 1)
print("resolving")
try:
    urllib.request.urlopen(f"http://{{host}}/v2/{{repository}}/manifests/{{tag}}").read()
except Exception as error:
    sys.exit(f"ctr: failed to resolve reference: {{error}}")
"""


def test_an_agent_has_its_hosts_runtime_pull(kraken):
    with tempfile.TemporaryDirectory() as folder:
        path, log, tools = (os.path.join(folder, name) for name in ("docker.sock", "log", "tools"))
        os.mkdir(tools)
        yaml = f"container_runtime:\n  docker:\n    docker_host: unix://{path}\n"
        with Cluster(kraken, nodes=1, agents=1, max_replica=1, agent_yaml=yaml) as cluster, socketserver.ThreadingUnixStreamServer(path, Engine) as engine:
            threading.Thread(target=engine.serve_forever, daemon=True).start()
            agent = cluster.agents[0]
            agent.environment = {"PATH": tools}
            cluster.start()
            cluster.nodes[0].push_image("team/app", "v1", [b"layer"])
            preload = "/preload/tags/team%2Fapp:"
            assert agent.api("GET", preload + "v1").status == 200
            failed = agent.api("GET", preload + "v2")
            assert failed.status == 500 and b"manifest unknown" in failed.body, failed
            assert PULLED == [("team/app", "v1", 200), ("team/app", "v2", 404)], PULLED

            missing = agent.api("GET", preload + "v1?runtime=containerd")
            assert missing.status == 500 and b"ctr or crictl" in missing.body, missing
            with open(os.path.join(tools, "ctr"), "w", encoding="utf-8") as script:
                script.write(CTR.format(python=sys.executable, log=log))
            os.chmod(script.name, 0o755)
            assert agent.api("GET", preload + "v1?runtime=containerd").status == 200
            assert agent.api("GET", preload + "v1?runtime=containerd&namespace=k8s.io").status == 200
            failed = agent.api("GET", preload + "v2?runtime=containerd")
            assert failed.status == 500 and b"failed to resolve" in failed.body, failed
            assert agent.api("GET", preload + "v1?runtime=containerd&namespace=--help").status == 400
            with open(log, encoding="utf-8") as lines:
                image = f"images pull --plain-http {agent.host}:16000/team/app:"
                assert lines.read().splitlines() == [image + "v1", f"--namespace k8s.io {image}v1", image + "v2"]
