"""Whatever a real runtime pulls before `kraken runtime configure`, it pulls afterwards, whatever state the agent is in.

Every registry, every site mirror and the cluster have different images under one name, so any mix-up shows."""

import json
import os
import re
import subprocess
import sys

import pytest
import yaml

from tests.deploy.images import hello_image
from tests.deploy.sandbox import ADDRESS, Sandbox
from tests.support.harness import ROOT

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200), pytest.mark.needs("containerd", "podman", "busybox", "go")]
NEWEST = "v2.4.4"
UPSTREAMS = ["docker.io", "quay.test"]
REGISTRIES = [*UPSTREAMS, "other.test", "private.corp.test", "private.corp.test:5000"]
HOSTS = {"public": ["registry-1.docker.io", "quay.test", "other.test", "mirror.test"], "private": ["private.corp.test", "private-mirror.test"]}
CA = object()  # the private one
CRI = 'plugins."io.containerd.grpc.v1.cri"'
IMAGES = 'plugins."io.containerd.cri.v1.images"'
PLUGIN = f'[{CRI}]\ndisable_apparmor = true\n[{CRI}.containerd]\ndiscard_unpacked_layers = true\n[{CRI}.cni]\nbin_dir = "/run/cni"\n'
HEAD = 'version = 2\ndisabled_plugins = ["io.containerd.internal.v1.opt"]\n'
MAIN, CERTS, CONF, K3S = "containerd/config.toml", "containerd/certs.d", "containers/registries.conf", "rancher/k3s/registries.yaml"
ONE_PATH = f'[{CRI}.registry]\nconfig_path = "/etc/{CERTS}"\n'
TWO_PATHS = f'[{CRI}.registry]\nconfig_path = "/etc/{CERTS}:/etc/docker/certs.d"\n'
SITE_MIRROR = '[host."https://private-mirror.test"]\nca = "site.pem" # relative\n'


def inline(mirrors):
    return "".join(f'[{CRI}.registry.mirrors."{name}"]\nendpoint = {json.dumps(entry["endpoint"])}\n' for name, entry in mirrors.items())


# Files below /etc, and the registries whose layers must then come through the agent.
CONTAINERD = {
    "plain": ({MAIN: HEAD + PLUGIN}, UPSTREAMS),
    "eks": ({MAIN: HEAD + PLUGIN + TWO_PATHS, "docker/certs.d/private.corp.test/ca.crt": CA}, UPSTREAMS),
    "second-path": (
        {
            MAIN: HEAD + PLUGIN + TWO_PATHS + f"[{IMAGES}]\nuse_local_image_pull = true\n",
            "docker/certs.d/private.corp.test:5000/ca.crt": CA,
            "docker/certs.d/docker.io/hosts.toml": SITE_MIRROR,
            "docker/certs.d/docker.io/site.pem": CA,
        },
        ["quay.test"],
    ),
    "gke": ({MAIN: HEAD + PLUGIN + inline({"docker.io": {"endpoint": ["https://mirror.test", "https://registry-1.docker.io"]}})}, ["quay.test"]),
    "aks": (
        {
            MAIN: HEAD + PLUGIN + ONE_PATH + f'[{CRI}.registry.headers]\nX-Meta-Source-Client = ["azure/aks"]\n',
            f"{CERTS}/quay.test/hosts.toml": 'server = "https://mirror.test"\n[host."https://mirror.test/v2/cache"]\noverride_path = true\n',
            f"{CERTS}/private.corp.test_5000_/ca.crt": CA,
        },
        ["docker.io"],
    ),
    "default": ({MAIN: HEAD + PLUGIN + ONE_PATH, f"{CERTS}/_default/hosts.toml": SITE_MIRROR, f"{CERTS}/_default/site.pem": CA}, []),
    "imports": (
        {
            MAIN: HEAD + 'imports = ["/etc/containerd/conf.d/*.toml"]\n',
            "containerd/conf.d/site.toml": "version = 2\n" + PLUGIN + inline({"*": {"endpoint": ["https://mirror.test"]}, "quay.test": {"endpoint": []}}),
        },
        ["quay.test"],
    ),
    "k3s": ({K3S: 'mirrors:\n  "*": {endpoint: ["https://mirror.test"]}\n  quay.test: {endpoint: ["https://quay.test"]}\n'}, ["quay.test"]),
}
PODMAN = {
    "plain": ({CONF: "", "containers/certs.d/private.corp.test:5000/ca.crt": CA}, UPSTREAMS),
    "openshift": (
        {
            CONF: '[[registry]]\nprefix = ""\nlocation = "docker.io"\nmirror = [{location = "mirror.test/hub"}]\n'
            '[[registry]]\nprefix = ""\nlocation = "quay.test/team"\nmirror = [{location = "mirror.test/team", pull-from-mirror = "digest-only"}]\n'
            '[[registry]]\nprefix = ""\nlocation = "other.test"\nblocked = true\nmirror = [{location = "mirror.test"}]\n'
        },
        ["quay.test"],
    ),
    "remapped": (
        {CONF: '[[registry]]\nprefix = "docker.io"\nlocation = "quay.test/hub"\n', f"{CONF}.d/10.conf": '[[registry]]\nprefix = "*.corp.test"\ninsecure = true\n'},
        UPSTREAMS,
    ),
    "version-1": ({CONF: '[registries.insecure]\nregistries = ["private.corp.test:5000"]\n'}, UPSTREAMS),
}
DOCKER = {
    "plain": ({"docker/daemon.json": "{}"}, ["docker.io"]),
    "mirror": ({"docker/daemon.json": '{"registry-mirrors": ["https://mirror.test"]}'}, []),
}
VERSION_3 = HEAD.replace("= 2", "= 3") + '[plugins."io.containerd.cri.v1.runtime".cni]\nbin_dirs = ["/run/cni"]\n'
NEWEST_ONLY = {
    "version-3": ({MAIN: VERSION_3, "docker/certs.d/private.corp.test/ca.crt": CA}, UPSTREAMS),
    "eks-version-3": ({MAIN: VERSION_3 + f"[{IMAGES}]\ndiscard_unpacked_layers = true\n" + TWO_PATHS.replace(CRI, IMAGES)}, UPSTREAMS),
    "ignored-mirror": ({MAIN: HEAD + PLUGIN + TWO_PATHS, f"{CERTS}/quay.test/hosts.toml": '[host."https://mirror.test"]'}, []),
}
SHAPES = {"containerd": CONTAINERD, "newest": CONTAINERD | NEWEST_ONLY, "podman": PODMAN, "docker": DOCKER}
GRPC = "curl -s --http2-prior-knowledge --unix-socket /run/containerd/containerd.sock -H Content-Type:application/grpc -D- localhost/runtime.v1.ImageService"


def newest_containerd():
    directory = ROOT / f"build/tools/containerd-{NEWEST}"
    if not (directory / "containerd").exists():
        command = ["go", "install", "-gcflags=all=-N -l", f"github.com/containerd/containerd/v2/cmd/containerd@{NEWEST}"]
        subprocess.run(command, env={**os.environ, "GOBIN": str(directory), "CGO_ENABLED": "0"}, check=True)
    return directory / "containerd"


@pytest.fixture(scope="module")
def site(kraken):
    with Sandbox(kraken) as sandbox:
        for kind, hosts in HOSTS.items():
            sandbox.run(f"""echo {ADDRESS} {" ".join(hosts)} >>/etc/hosts
                openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout {kind}.key -out {kind}.pem -subj /CN={kind} \
                    -addext subjectAltName=DNS:{",DNS:".join(hosts)} 2>/dev/null""")
        sandbox.environment |= {"SSL_CERT_FILE": sandbox.directory / "public.pem", "SSL_CERT_DIR": "/nonexistent"}
        sandbox.start("registries", f"{sys.executable} -B -m tests.deploy.registries >>requests")
        sandbox.write("node.yaml", json.dumps({"raft": {"shards": 2}, "registry": {"mirrors": UPSTREAMS}}))
        sandbox.write("agent.yaml", json.dumps({"cluster": {"hosts": ["127.0.0.1"]}}))
        sandbox.start("node", "kraken node --config node.yaml")
        sandbox.wait("curl -f --cacert public.pem https://quay.test/v2/; kraken health --local")
        sandbox.run(f"kraken push {hello_image(sandbox.directory / 'own')} 127.0.0.1:15000/team/app:v1")
        yield sandbox


def pull_all(site, runtime, meanwhile=":"):
    """Starts the runtime with an empty store. Returns the image ID by registry, without those that failed."""
    script = "rm -rf /var/lib/{containerd,docker} /run/store*; trap 'kill $daemon 2>/dev/null || :; wait' EXIT\n"
    if k3s := site.attempt(f"cat /etc/{K3S} 2>/dev/null").stdout:  # k3s turns its file into containerd's
        site.write(f"/etc/{MAIN}", HEAD + PLUGIN + inline(yaml.safe_load(k3s)["mirrors"]))
    if runtime == "docker":
        script += "dockerd --bridge none --iptables=false -s vfs &>daemon.log & daemon=$!; until docker ps &>/dev/null; do kill -0 $daemon; sleep 0.2; done\n"
    elif runtime != "podman":
        script += f"""{newest_containerd() if runtime == "newest" else runtime} &>daemon.log & daemon=$!
            until head -c 5 /dev/zero | {GRPC}/ListImages --data-binary @- -o /dev/null | grep 'grpc-status: 0'; do kill -0 $daemon; sleep 0.1; done\n"""
    for i, registry in enumerate(REGISTRIES):
        image = f"{registry}/team/app:v1"
        (site.directory / f"request{i}").write_bytes(bytes([0, 0, 0, 0, len(image) + 4, 10, len(image) + 2, 10, len(image)]) + image.encode())
        command = {
            "podman": f"podman --root /run/store{i} --runroot /run/store{i}/run --storage-driver vfs pull --quiet {image} >id{i}",
            "docker": f"docker pull --quiet {image} && docker images --quiet --no-trunc {image.removeprefix('docker.io/')} >id{i}",
        }.get(runtime, f"{GRPC}/PullImage --data-binary @request{i} -o id{i} | grep grpc-message")
        script += f": >id{i}; {command} & pulls+=($!)\n"
    site.run(script + meanwhile + "; wait ${pulls[@]} || :", timeout=120)
    found = {registry: re.search(rb"[0-9a-f]{64}", (site.directory / f"id{i}").read_bytes()) for i, registry in enumerate(REGISTRIES)}
    return {registry: match[0] for registry, match in found.items() if match}


@pytest.mark.parametrize(
    ("runtime", "shape"),
    [pytest.param(runtime, shape, marks=[pytest.mark.needs("dockerd")] * (runtime == "docker")) for runtime in SHAPES for shape in SHAPES[runtime]],
)
def test_pulls_keep_their_result(site, runtime, shape):
    files, through_agent = SHAPES[runtime][shape]
    site.run("rm -rf /etc/{containerd,docker,rancher,containers/{registries.conf*,certs.d}} /var/lib/kraken-runtime; pkill -KILL -F agent.pid || :")
    for path, text in files.items():
        site.write(f"/etc/{path}", (site.directory / "private.pem").read_text() if text is CA else text)
    before = pull_all(site, runtime)
    assert set(before) >= set(UPSTREAMS)

    name = "k3s" if shape == "k3s" else runtime.replace("newest", "containerd")
    for chosen in (" ".join(REGISTRIES), "'*'"):
        site.start("agent", "exec kraken agent --config agent.yaml")
        site.run(f"kraken health --agent --wait 60; kraken runtime configure --yes --runtime {name} --registry {chosen}; : >requests")
        site.run(f"kraken runtime check --runtime {name}")
        assert pull_all(site, runtime).items() >= before.items()
        direct = re.findall(r"^(?:registry-1\.)?(\S+) (?:container|docker|libpod)", site.run("cat requests"), re.MULTILINE)
        assert direct and not set(direct) & set(through_agent)

        site.run("kill -STOP $(cat agent.pid)")
        watchdog = "until ss -Htn dport = :16000 | grep ESTAB; do sleep 0.1; done; kill -KILL $(cat agent.pid)"
        is_asked = shape not in ("mirror", "ignored-mirror")
        assert pull_all(site, runtime, watchdog if is_asked else "kill -KILL $(cat agent.pid)").items() >= before.items()
        assert pull_all(site, runtime).items() >= before.items()
