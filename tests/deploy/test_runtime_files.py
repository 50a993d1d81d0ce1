"""What `kraken runtime` does to files. test_runtimes.py runs the real runtimes."""

import http.server
import json
import subprocess
import threading
import tomllib

import pytest

CONFIG = "etc/containerd/config.toml"
HOSTS = "etc/containerd/certs.d/docker.io/hosts.toml"
V2, V3 = "io.containerd.grpc.v1.cri", "io.containerd.cri.v1.images"


class AgentHandler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header(self.server.header, "sha256:0")
        self.send_header("Content-Length", "0")
        self.end_headers()


class Host:
    def __init__(self, kraken, root, server):
        self.kraken, self.root, self.server = kraken, root, server
        self.agent = f"127.0.0.1:{server.server_port}"

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)
        (self.root / path).chmod(0o640)

    def read(self, path):
        return (self.root / path).read_text()

    def snapshot(self):
        return {path: (path.lstat().st_mode, path.is_file() and path.read_bytes()) for path in (self.root / "etc").rglob("*")}

    def run(self, line, code=0):
        port = [] if line.startswith("remove") else ["--port", str(self.server.server_port)]
        result = subprocess.run([self.kraken, "runtime", *line.split(), "--root", self.root, *port], input="", capture_output=True, text=True, check=False)
        assert result.returncode == code, result
        return result.stdout + result.stderr


@pytest.fixture
def host(kraken, tmp_path):
    with http.server.HTTPServer(("127.0.0.1", 0), AgentHandler) as server:
        server.header = "Docker-Content-Digest"
        thread = threading.Thread(target=server.serve_forever, args=[0.01])
        thread.start()
        yield Host(kraken, tmp_path, server)
        server.shutdown()
        thread.join()


@pytest.mark.parametrize(
    ("plugin", "text"),
    [
        pytest.param(V2, "", id="empty"),
        pytest.param("cri", 'disabled_plugins = ["cri"]', id="version-1"),
        pytest.param(V2, f'version = 2\r\n[plugins."{V2}".registry]\r\n\tconfig_path = "" # none\r\n[plugins."{V2}".registry.mirrors]\r\n', id="crlf"),
        pytest.param(V2, f'version = 2\n[plugins."{V2}".registry]', id="no-key"),
        pytest.param(V2, f'version = 2\n[plugins."{V2}".registry.configs.a.auth]\nusername = "u"\n', id="implicit-table"),
        pytest.param(V3, f"version = 3\n[plugins.'{V3}'.registry]\nconfig_path = '/etc/containerd/certs.d:/etc/docker/certs.d'\n", id="two-directories"),
    ],
)
def test_containerd_gets_one_config_path(host, plugin, text):
    host.write(CONFIG, "# comment\n" + text)
    before = host.snapshot()
    assert "restart containerd" in host.run("configure --yes --registry docker.io quay.io")
    assert tomllib.loads(host.read(CONFIG))["plugins"][plugin]["registry"]["config_path"] == "/etc/containerd/certs.d"
    assert "# comment" in host.read(CONFIG)
    host.run("remove --yes")
    assert host.snapshot() == before


@pytest.mark.sanitized
def test_existing_settings_are_merged_and_restored(host):
    host.write(HOSTS, 'server = "https://hub"\n[host."https://z"]\nca = "z.crt"\n[host."https://a"]\n')
    host.write("etc/containerd/certs.d/quay.io/ca.crt", "")
    host.write("etc/managed.json", '{"debug":true,"registry-mirrors":["https://old"]}')
    (host.root / "etc/docker").mkdir()
    (host.root / "etc/docker/daemon.json").symlink_to("../managed.json")
    host.write("etc/containers/registries.conf", '[[registry]]\nlocation = "quay.io"\ninsecure = true\n[[registry.mirror]]\nlocation = "old"\n')
    host.write("etc/rancher/k3s/registries.yaml", 'mirrors:\n  docker.io: {endpoint: ["https://old"]}\n  "*":\nconfigs:\n  old: {auth: {password: "0123"}}\n')
    before = host.snapshot()
    host.run("check", code=1)
    assert "0123" not in host.run("configure --yes --registry docker.io quay.io")
    host.run("check --registry docker.io quay.io")

    url = f"http://{host.agent}"
    assert list(tomllib.loads(host.read(HOSTS))["host"]) == [url, "https://z", "https://a"]
    assert tomllib.loads(host.read("etc/containerd/certs.d/quay.io/hosts.toml"))["ca"] == ["/etc/containerd/certs.d/quay.io/ca.crt"]
    assert json.loads(host.read("etc/managed.json")) == {"debug": True, "registry-mirrors": [url, "https://old"]}
    quay = tomllib.loads(host.read("etc/containers/registries.conf.d/50-kraken.conf"))["registry"][1]
    assert quay["insecure"] and [mirror["location"] for mirror in quay["mirror"]] == [host.agent, "old"]
    k3s = " ".join(host.read("etc/rancher/k3s/registries.yaml").split())
    assert f'endpoint: - "{url}" - "https://old" "*": ~' in k3s and 'password: "0123"' in k3s

    host.run("configure --yes --registry quay.io")
    assert url not in host.read(HOSTS) + host.read("etc/managed.json")
    host.run("remove --yes")
    assert host.snapshot() == before


def test_remove_leaves_a_file_that_others_changed(host):
    host.run("configure --yes --runtime containerd")
    edited = host.read(CONFIG) + "# edited\n"
    host.write(CONFIG, edited)
    host.run("configure --yes")
    assert f"/{CONFIG} was changed by another program" in host.run("remove --yes", code=1)
    assert host.read(CONFIG) == edited and not (host.root / HOSTS).exists()


def test_a_refusal_changes_nothing(host):
    host.write("etc/docker/daemon.json", "{,}")
    host.write(CONFIG, f'version = 2\n[plugins."{V2}".registry.mirrors."docker.io"]\nendpoint = ["https://old"]\n')
    before = host.snapshot()
    assert "registry.mirrors" in host.run("configure --yes", code=1)
    assert "daemon.json" in host.run("configure --yes --runtime k3s docker", code=1)
    assert "--yes" in host.run("configure --runtime k3s", code=1)
    host.run("configure --yes --registry ../x", code=2)
    host.server.header = "Another-Server"
    assert "no agent serves pulls" in host.run("configure --yes --runtime k3s", code=4)
    assert host.snapshot() == before
