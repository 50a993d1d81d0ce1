"""Preheat unpacks into real runtimes, and reports the truth when it cannot. test_kubernetes.py has the kubelet."""

import json
import re

import pytest

from tests.deploy.containerd import newest_containerd
from tests.deploy.hosts import boot, write_env
from tests.deploy.images import hello_image
from tests.support.harness import digest_of
from tests.support.harness.peers import field

pytestmark = [pytest.mark.long, pytest.mark.needs("containerd", "runc", "busybox")]
NAME = "registry.test/team/app"  # sorts after localhost
CRI = "curl -s --http2-prior-knowledge --unix-socket /run/containerd/containerd.sock -H Content-Type:application/grpc -D- -o /dev/null --data-binary @request"
SETTINGS = """version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri".registry]
config_path = "/etc/containerd/certs.d"
"""
START = {"containerd": "exec containerd", "docker": "exec dockerd --bridge none --iptables=false"}


def with_other_platform(layout):
    """Puts the image into an index, after one that no runtime could unpack."""

    def store(kind, document):
        content = json.dumps(document).encode()
        (layout / "blobs" / digest_of(content).replace(":", "/")).write_bytes(content)
        return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": digest_of(content), "size": len(content)}

    (own,) = json.loads((layout / "index.json").read_text())["manifests"]
    other = store("manifest.v1+json", {"schemaVersion": 2, "mediaType": own["mediaType"], "config": store("config.v1+json", {}), "layers": [store("layer.v1.tar", "")]})
    entries = [entry | {"platform": {"os": "linux", "architecture": name}} for entry, name in ((other, "s390x"), (own, "amd64"))]
    index = store("index.v1+json", {"schemaVersion": 2, "mediaType": "application/vnd.oci.image.index.v1+json", "manifests": entries})
    (layout / "index.json").write_text(json.dumps({"schemaVersion": 2, "manifests": [index]}))
    return layout


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("runtime", ["containerd", "newest", pytest.param("docker", marks=pytest.mark.needs("dockerd"))])
def test_a_preheated_image_starts_without_its_layers(sandbox, runtime):
    if runtime == "newest":
        sandbox.path.insert(1, newest_containerd())
        runtime = "containerd"
    run, name = sandbox.run, NAME if runtime == "containerd" else "127.0.0.1:16000/team/app"

    def preheat(tag, code=0):
        return run(f"(sleep 3; curl -sX POST localhost:16002/x/heartbeat) & kraken preheat start team/app:{tag} --agents host --unpack", code=code)

    sandbox.write("node.yaml", json.dumps({"raft": {"shards": 2}, "registry": {"names": ["registry.test"]}}))
    sandbox.write("agent.yaml", json.dumps({"cluster": {"hosts": ["127.0.0.1"]}, "agent": {"label": "host"}}))
    sandbox.write("/etc/containerd/config.toml", SETTINGS)
    sandbox.write("/etc/containerd/certs.d/_default/hosts.toml", 'server = "http://127.0.0.1:1"\n[host."http://127.0.0.1:1"]\n')
    for role in ("node", "agent"):
        sandbox.start(role, f"kraken {role} --config {role}.yaml")
    sandbox.start("unpack", "kraken runtime unpack")
    sandbox.wait("kraken health --local; kraken runtime configure --yes --runtime containerd --with-cluster-list --registry '*'")
    for tag in ("v1", "v2"):
        run(f"kraken push {with_other_platform(hello_image(sandbox.directory / tag))} 127.0.0.1:15000/team/app:{tag}")
    assert "no runtime's socket" in preheat("v1", code=8)

    run(f"mount --mkdir -t tmpfs -o size=100m tmpfs /var/lib/{runtime}")
    sandbox.start(runtime, START[runtime])
    (sandbox.directory / "request").write_bytes(bytes(5))
    sandbox.wait("docker ps" if runtime == "docker" else f"{CRI} localhost/runtime.v1.ImageService/ListImages | grep 'grpc-status: 0'")
    assert "SUCCESS" in preheat("v1")
    # From here on the layer can come only from the runtime's own store.
    layer = max((sandbox.directory / "v1/blobs/sha256").iterdir(), key=lambda path: path.stat().st_size).name
    run(f"kraken block sha256:{layer} --reason test; curl -sX POST localhost:16002/x/heartbeat")
    sandbox.wait(f"curl -sI localhost:16000/v2/team/app/blobs/sha256:{layer} | grep ' 403 '")
    if runtime == "docker":
        assert "hello" in run(f"docker run --network none --oom-score-adj $(cat /proc/self/oom_score_adj) {name}:v1")
    else:
        message = field(1, field(1, f"{name}:v1".encode()))
        (sandbox.directory / "request").write_bytes(len(message).to_bytes(5) + message)
        assert "hello" in run(f"{CRI} localhost/runtime.v1.ImageService/PullImage | grep 'grpc-status: 0'; ctr -n k8s.io run --rm {name}:v1 app")
        run(f"{CRI.replace('/dev/null', 'status')} localhost/runtime.v1.ImageService/ImageStatus")
        assert re.findall(rb"[a-z][\w.:]*/team/app@", (sandbox.directory / "status").read_bytes())[0].endswith(f"{name}@".encode())
        assert "localhost" not in run("ctr -n k8s.io images ls -q")
    assert "blocked" in preheat("v1", code=1)

    run(f"head -c $(($(df -B1 --output=avail /var/lib/{runtime} | tail -1) - 20000000)) /dev/zero >/var/lib/{runtime}/filler")
    assert "must keep 17.0 MB" in preheat("v2", code=8)
    run(f"kill $(cat {runtime}.pid); tail --pid $(cat {runtime}.pid) -f /dev/null")
    assert "FAIL" in preheat("v2", code=8)


@pytest.mark.timeout(1200)
@pytest.mark.needs("systemd-nspawn", "sshd")
def test_the_ssh_deployment_turns_the_service_on_and_off(sandbox, deb):
    node, agent = boot(sandbox, deb, 2)
    write_env(sandbox, [node], [agent], UNPACK_IMAGES="true")
    sandbox.run(f"./scripts/production_deploy.sh; KRAKEN_CERT=state/pki/admin kraken push {hello_image(sandbox.directory / 'image')} {node}/app:v1")
    assert node.run("systemctl is-active kraken-unpack || true").split() == ["inactive"]
    sandbox.run(f"scp /usr/bin/{{containerd,ctr}} {agent}:")
    agent.run("sudo mount --mkdir -t tmpfs tmpfs /var/lib/containerd; sudo systemd-run -p Type=notify $PWD/containerd; sudo systemctl restart kraken-agent")
    sandbox.wait(f"KRAKEN_CERT=state/pki/admin kraken preheat start app:v1 --agents all --unpack --host {node}")
    assert re.fullmatch(r"sha256:\w+\n", agent.run("sudo ./ctr -n k8s.io images ls -q"))

    write_env(sandbox, [node], [agent])
    sandbox.run("./scripts/production_deploy.sh")
    assert agent.run("systemctl is-enabled kraken-unpack || systemctl is-active kraken-unpack || true").split() == ["disabled", "inactive"]
