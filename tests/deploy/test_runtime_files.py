"""What `kraken runtime` does to files. test_runtimes.py runs the real runtimes."""

import http.server
import json
import os
import signal
import subprocess
import sys
import threading
import tomllib

import pytest
import yaml

CONFIG = "etc/containerd/config.toml"
HOSTS = "etc/containerd/certs.d/docker.io/hosts.toml"
V2, V3 = "io.containerd.grpc.v1.cri", "io.containerd.cri.v1.images"
WITH_PATH = f'version = 2\n[plugins."{V2}".registry]\nconfig_path = "/etc/containerd/certs.d"\n'


class AgentHandler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = json.dumps(self.server.cluster).encode()
        self.send_response(200)
        self.send_header(self.server.header, "sha256:0")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


class Host:
    def __init__(self, kraken, root, server):
        self.kraken, self.root, self.server = kraken, root, server
        self.agent = f"127.0.0.1:{server.server_port}"
        self.local = f"localhost:{server.server_port}"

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
        server.cluster = {"registries": [], "names": ["kraken.test"], "upstreams": ["docker.io", "quay.io"], "rejects_unknown": False}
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
        pytest.param(V3, f"version = 3\n[plugins.'{V3}'.registry]\nconfig_path = ''\n", id="version-3"),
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
    host.write(CONFIG, WITH_PATH)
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
    assert tomllib.loads(host.read(HOSTS))["host"][url]["capabilities"] == ["pull"]
    assert tomllib.loads(host.read("etc/containerd/certs.d/quay.io/hosts.toml"))["ca"] == ["/etc/containerd/certs.d/quay.io/ca.crt"]
    assert json.loads(host.read("etc/managed.json")) == {"debug": True, "registry-mirrors": ["https://old", f"http://[::ffff:127.0.0.1]:{host.server.server_port}"]}
    quay = tomllib.loads(host.read("etc/containers/registries.conf.d/50-kraken.conf"))["registry"][1]
    assert quay["insecure"] and [mirror["location"] for mirror in quay["mirror"]] == [f"{host.agent}/kraken--digests/quay.io", "old", f"{host.agent}/kraken--mirror/quay.io"]
    k3s = " ".join(host.read("etc/rancher/k3s/registries.yaml").split())
    assert f'endpoint: - "{url}/v2/kraken--digests/docker.io" - "https://old" "*": ~' in k3s and 'password: "0123"' in k3s

    host.run("configure --yes --registry quay.io")
    assert "127.0.0.1" not in host.read(HOSTS) + host.read("etc/managed.json")
    host.run("remove --yes")
    assert host.snapshot() == before


def test_remove_leaves_a_file_that_others_changed(host):
    host.run("configure --yes --runtime containerd")
    edited = host.read(CONFIG) + "# edited\n"
    host.write(CONFIG, edited)
    host.run("configure --yes")
    assert f"/{CONFIG} was changed by another program" in host.run("remove --yes", code=1)
    assert host.read(CONFIG) == edited and not (host.root / HOSTS).exists()


def test_a_file_that_cannot_be_restored_is_a_failure(host):
    host.run("configure --yes --runtime containerd --registry docker.io")
    host.write(HOSTS, host.read(HOSTS) + "# edited\n")
    for command in ("configure --yes", "check"):
        assert f"/{HOSTS} was changed by another program" in host.run(f"{command} --runtime containerd --registry quay.io", code=1)


def test_a_refusal_changes_nothing(host):
    host.write("etc/docker/daemon.json", "{,}")
    host.write(CONFIG, f'{WITH_PATH}[plugins."{V2}".registry.mirrors."docker.io"]\nendpoint = ["https://old"]\n')
    before = host.snapshot()
    assert "registry.mirrors" in host.run("configure --yes", code=1)
    assert "daemon.json" in host.run("configure --yes --runtime k3s docker", code=1)
    assert "--yes" in host.run("configure --runtime k3s", code=1)
    host.run("configure --yes --registry ../x", code=2)
    host.server.cluster = None
    assert "no list of registries" in host.run("configure --yes --runtime k3s", code=4)
    host.server.header = "Another-Server"
    assert "no agent serves pulls" in host.run("configure --yes --runtime k3s", code=4)
    assert host.snapshot() == before


@pytest.mark.parametrize(
    ("path", "text", "cause"),
    [
        (HOSTS, '[host."https://ignored-so-far"]', "could activate the mirror"),
        (CONFIG, 'imports = ["absent.toml"]', "cannot read /etc/containerd/absent.toml"),
        (CONFIG, f'version = 3\n[plugins."{V2}".registry]', "only some versions"),
        (CONFIG, f'version = 2\n[plugins."{V3}".registry.configs.a.auth]', "only some versions"),
        ("etc/default/docker", "DOCKER_OPTS=--registry-mirror=https://old", "dockerd would not start"),
        ("etc/containers/policy.json", '{"transports": {"docker": {"docker.io/team": [{"type": "signedBy"}]}}}', "requires signatures"),
        ("etc/rancher/k3s/config.yaml", "disable-default-registry-endpoint: true", "only source"),
        ("etc/containers/registries.conf.d/99.conf", '[[registry]]\nprefix = ""\nlocation = "docker.io"', "would override"),
    ],
)
def test_settings_that_a_mirror_would_break_are_refused(host, path, text, cause):
    host.write(path, text)
    before = host.snapshot()
    assert cause in host.run("configure --yes --runtime containerd docker podman k3s", code=1)
    assert host.snapshot() == before


def test_a_failed_write_undoes_the_earlier_ones(host):
    host.write(CONFIG, WITH_PATH)
    (host.root / "etc/docker").symlink_to("absent/directory")
    before = host.snapshot()
    assert "--- /etc/docker/daemon.json" in host.run("configure --yes --runtime containerd docker", code=1)
    assert host.snapshot() == before


def mirrored(host, runtime="containerd"):
    return {path.parent.name for path in (host.root / "etc" / runtime).glob("certs.d/*/hosts.toml") if host.agent in path.read_text()}


@pytest.mark.parametrize("is_inline", [False, True])
def test_the_agents_own_address_escapes_a_default_mirror(host, is_inline):
    host.write(CONFIG, f'version = 2\n[plugins."{V2}".registry.mirrors."*"]\nendpoint = ["https://site"]\n' if is_inline else WITH_PATH)
    host.write("etc/containerd/certs.d/_default/hosts.toml", 'server = "https://site"\n')
    host.write("etc/containers/registries.conf", "")
    host.write("etc/rancher/k3s/registries.yaml", 'mirrors: {"*": {endpoint: ["https://site"]}}')
    host.run("configure --yes")
    host.run("check")
    url = f"http://{host.local}"
    if is_inline:
        assert tomllib.loads(host.read(CONFIG))["plugins"][V2]["registry"]["mirrors"][host.local] == {"endpoint": [url]}
    else:
        assert tomllib.loads(host.read(HOSTS.replace("docker.io", host.local))) == {"server": url, "host": {}}
    assert {"prefix": host.local, "location": host.local, "insecure": True} in tomllib.loads(host.read("etc/containers/registries.conf.d/50-kraken.conf"))["registry"]
    assert yaml.safe_load(host.read("etc/rancher/k3s/registries.yaml"))["mirrors"][host.local] == {"endpoint": [url]}


def test_only_listed_imports_count_and_none_drops_the_config_path(host):
    drop_in = "etc/containerd/conf.d/site.toml"
    host.write(CONFIG, "version = 3\n")
    host.write(drop_in, f'version = 3\n[plugins."{V3}".registry]\nconfig_path = "/etc/unread"\n')
    host.run("configure --yes")
    assert "/etc/containerd/certs.d" in host.read(CONFIG) and not (host.root / "etc/unread").exists()
    host.run("remove --yes")

    host.write(CONFIG, 'imports = ["conf.d/*.toml"]\n' + WITH_PATH)
    host.write(drop_in, f'version = 2\n[plugins."{V2}".containerd]\ndefault_runtime_name = "gpu"\n')
    host.run("configure --yes")
    host.run("check")
    assert tomllib.loads(host.read(drop_in))["plugins"][V2]["registry"] == {"config_path": "/etc/containerd/certs.d"}


@pytest.mark.parametrize(
    ("daemon", "hub", "expected"),
    [
        ({}, "", {"docker.io", "quay.io", "kraken.test", "_default"}),
        ({"registry-mirrors": ["https://old"]}, "", {"quay.io", "kraken.test", "_default"}),
        ({"registry-mirrors": ["https://old"]}, '[host."https://site"]\n', {"docker.io", "quay.io", "kraken.test", "_default"}),
        ({"insecure-registries": ["kraken.test", "plain.test:5000", "127.0.0.0/8"]}, "", {"docker.io", "quay.io", "_default"}),
        ({"insecure-registries": ["10.0.0.0/8"]}, "", {"docker.io"}),
    ],
)
def test_docker_gets_hosts_files_unless_they_would_hide_its_settings(host, daemon, hub, expected):
    host.write(CONFIG, WITH_PATH if hub else "")
    host.write("etc/docker/daemon.json", json.dumps(daemon))
    if hub:
        host.write("etc/docker/certs.d/docker.io/hosts.toml", hub)
    before = host.snapshot()
    host.run("configure --yes --registry *")
    host.run("check")
    assert mirrored(host, "docker") == expected
    if "_default" in expected:  # It applies to every registry without a directory.
        assert all((host.root / "etc/docker/certs.d" / name).is_dir() for name in ["docker.io", *daemon.get("insecure-registries", [])[:2]])
    host.run("remove --yes")
    assert host.snapshot() == before


def test_a_host_follows_the_cluster_and_remembers_its_own_choice(host):
    host.server.cluster["registries"] = ["kraken.test", "quay.io"]
    host.run("configure --yes --runtime containerd --with-cluster-list --registry own.test")
    host.run("check")
    host.server.cluster["registries"] = ["kraken.test", "docker.io"]
    host.run("check", code=1)
    host.run("configure --yes")
    assert mirrored(host) == {"kraken.test", "docker.io", "own.test"}
    host.run("remove --yes")
    assert not (host.root / "var/lib/kraken-runtime").exists()


def test_a_runtime_is_restarted_on_request(host):
    host.write(CONFIG, "version = 2\n")
    listen = "import socket; s = socket.socket(socket.AF_UNIX); s.bind('sock'); s.listen(); print(flush=True); input()"
    with subprocess.Popen([sys.executable, "-c", listen], cwd=host.root, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as runtime:
        runtime.stdout.readline()
        os.utime(host.root / "sock", (1, 1))
        options = f"--yes --until-stopped --restart --socket /sock --root . --port {host.server.server_port}"
        with subprocess.Popen([host.kraken, "runtime", "configure", *options.split()], cwd=host.root) as command:
            try:
                assert runtime.wait(60) == -signal.SIGTERM and "config_path" in host.read(CONFIG)
            finally:
                command.terminate()


PARALLEL = '[plugins."io.containerd.transfer.v1.local"]\nmax_concurrent_unpacks = 4\n'
STARGZ, SOCI = "etc/containerd-stargz-grpc/config.toml", "etc/soci-snapshotter-grpc/config.toml"


def with_snapshotters(used, *others):
    proxies = "".join(f'[proxy_plugins.{name}]\ntype = "snapshot"\naddress = "/run/{name}.sock"\n' for name in (used, *others))
    return f'{WITH_PATH}[plugins."{V2}".containerd]\nsnapshotter = "{used}"\n{proxies}'


def test_snapshotters_get_their_own_mirrors(host):
    host.write(CONFIG, with_snapshotters("stargz", "soci", "nydus"))
    host.write(STARGZ, '# comment\n[[resolver.host."docker.io".mirrors]]\nhost = "old"\n')
    before = host.snapshot()
    output = host.run("configure --yes --registry docker.io kraken.test")
    assert "restart containerd-stargz-grpc" in output and "restart containerd`" not in output and "nydus" not in output
    host.run("check")

    stargz, soci = (tomllib.loads(host.read(path)) for path in (STARGZ, SOCI))
    own = {"host": host.agent, "insecure": True}
    upstream = own | {"header": {"Kraken-Registry": "docker.io", "Kraken-Upstream-Only": "true"}}
    assert stargz["resolver"]["host"] == {"docker.io": {"mirrors": [upstream, {"host": "old"}]}, "kraken.test": {"mirrors": [own]}}
    assert stargz["blob"]["max_retries"] > 5 and "# comment" in host.read(STARGZ)
    assert [entry["mirrors"] for entry in soci["resolver"]["host"].values()] == [[{"host": f"http://{host.agent}{path}"}] for path in ("/v2/kraken--mirror/docker.io", "")]
    host.run("remove --yes")
    assert host.snapshot() == before


@pytest.mark.parametrize(
    ("config", "note"),
    [
        pytest.param(with_snapshotters("soci"), "ignores all mirrors in its parallel pull mode", id="soci"),
        pytest.param(with_snapshotters("gcfs"), "the snapshotter gcfs streams bypass the agent", id="gcfs"),
        pytest.param(f'{WITH_PATH}{PARALLEL}[plugins."{V3}"]\ndiscard_unpacked_layers = true\n', "one at a time, because discard_unpacked_layers", id="serial"),
    ],
)
def test_a_bypass_or_slowdown_that_remains_is_named(host, config, note):
    host.write(CONFIG, config)
    host.write(SOCI, "[pull_modes.parallel_pull_unpack]\nenable = true\n")
    assert note in host.run("configure --yes")


@pytest.mark.parametrize("setting", ["", 'config_path = "/etc/containerd/certs.d:/etc/docker/certs.d"'])
def test_parallel_unpacking_is_kept_with_dockers_certificates(host, setting):
    host.write(CONFIG, f'version = 3\nimports = ["conf.d/*.toml"]\n[plugins."{V3}".registry]\n{setting}\n')
    host.write("etc/containerd/conf.d/fast.toml", PARALLEL)
    host.write("etc/docker/certs.d/private.test:5000/ca.crt", "")
    before = host.snapshot()
    host.run("configure --yes --runtime containerd")
    host.run("check --runtime containerd")
    assert tomllib.loads(host.read(CONFIG))["plugins"][V3] == {"registry": {"config_path": "/etc/containerd/certs.d"}}
    assert tomllib.loads(host.read(HOSTS.replace("docker.io", "private.test:5000"))) == {"ca": ["/etc/docker/certs.d/private.test:5000/ca.crt"]}
    assert host.agent in host.read(HOSTS)
    host.run("remove --yes")
    assert host.snapshot() == before
