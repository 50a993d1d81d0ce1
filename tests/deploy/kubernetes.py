"""A Kubernetes cluster with one worker, in a sandbox."""

import ipaddress
import json
import secrets
from typing import NamedTuple

from tests.deploy import conda
from tests.deploy.images import write_image
from tests.deploy.sandbox import ADDRESS, IPV6_ADDRESS


class Family(NamedTuple):
    address: str
    pods: str
    services: str


IPV4 = Family(ADDRESS, "10.89.0.0/24", "10.96.0.0/24")
IPV6 = Family(IPV6_ADDRESS, "fd89::/64", "fd96::/112")
CONTAINERD = """version = 2
[plugins."io.containerd.internal.v1.opt"]
  path = "/var/lib/opt"
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "localhost/pause:1"
  restrict_oom_score_adj = true
  cni = {bin_dir = "/usr/lib/cni", conf_dir = "/etc/pods"}
"""
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1",
    "kind": "KubeletConfiguration",
    "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
    "authorization": {"mode": "AlwaysAllow"},
    "clusterDomain": "cluster.local",
    "evictionHard": {"memory.available": "100Mi"},
    "failCgroupV1": False,
    "failSwapOn": False,
    "imageGCHighThresholdPercent": 100,
    "maxOpenFiles": 16384,
    "oomScoreAdj": 0,
    "syncFrequency": "10s",
    "volumePluginDir": "/var/lib/plugins",
}


def load(sandbox, layout, name):
    sandbox.run(f"tar -C {layout} -c . | ctr -n k8s.io images import --base-name {name} --index-name {name}:1 -")


def start_control_plane(sandbox, families):
    token = secrets.token_hex()
    address, service = families[0].address, ipaddress.ip_network(families[0].services)[1]
    services = ",".join(family.services for family in families)
    sandbox.run(f"""echo {token},test,test,system:masters >tokens
        openssl req -x509 -newkey rsa:2048 -nodes -keyout api.key -out api.crt -subj /CN=api -addext subjectAltName=IP:127.0.0.1,IP:{service} 2>/dev/null
        kubectl config set-cluster test --server https://127.0.0.1:6443 --certificate-authority api.crt --embed-certs
        kubectl config set-credentials test --token {token}
        kubectl config set-context test --cluster test --user test
        kubectl config use-context test""")
    sandbox.start("etcd", "etcd --data-dir /run/etcd")
    sandbox.start("apiserver", f"""kube-apiserver --etcd-servers http://127.0.0.1:2379 --watch-cache=false --advertise-address {address} \
        --service-cluster-ip-range {services} --tls-cert-file api.crt --tls-private-key-file api.key --token-auth-file tokens --authorization-mode RBAC \
        --service-account-key-file api.key --service-account-signing-key-file api.key --service-account-issuer https://kubernetes.default.svc""")
    sandbox.wait("kubectl get --raw /readyz")
    common = "--kubeconfig .kube/config --leader-elect=false --secure-port 0"
    sandbox.start("controllers", f"kube-controller-manager {common} --root-ca-file api.crt --flex-volume-plugin-dir /var/lib/plugins")
    sandbox.start("scheduler", f"kube-scheduler {common}")
    sandbox.write("Corefile", f".:53 {{\nbind {address}\ncache 30\nkubernetes cluster.local {{\nkubeconfig .kube/config test\nttl 30\n}}\n}}\n")
    sandbox.start("coredns", "coredns")


def start_worker(sandbox, families):
    addresses, pods, _ = map(",".join, zip(*families, strict=True))
    ipam = {"type": "host-local", "ranges": [[{"subnet": family.pods}] for family in families]}
    bridge = {"type": "bridge", "isDefaultGateway": True, "hairpinMode": True, "ipam": ipam}
    sandbox.write("/etc/pods/pods.conflist", json.dumps({"cniVersion": "1.0.0", "name": "pods", "plugins": [bridge]}))
    sandbox.write("/etc/containerd/config.toml", CONTAINERD)
    sandbox.write("kubelet.json", json.dumps(KUBELET | {"clusterDNS": [families[0].address]}))
    sandbox.start("containerd", "exec containerd")
    sandbox.wait("ctr version")
    load(sandbox, write_image(sandbox.directory / "pause", ["/bin/busybox", "sleep", "86400"]), "localhost/pause")
    # kubelet would set these for the whole machine, so it gets private files instead.
    sandbox.run("""for setting in /proc/sys/{vm/{overcommit_memory,panic_on_oom},kernel/{panic,panic_on_oops,keys/root_max{keys,bytes}}}; do
        file=$(mktemp); echo 0 >$file; mount --bind $file $setting; done""")
    for family in families:
        sandbox.run(f"ip route add {family.services} dev lan")
    sandbox.start("kubelet", f"kubelet --kubeconfig .kube/config --config kubelet.json --node-ip {addresses}")
    sandbox.start("proxy", f"kube-proxy --kubeconfig .kube/config --cluster-cidr {pods} --conntrack-max-per-core 0 --oom-score-adj 0")


def create_volumes(sandbox, count):
    here = {"required": {"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}]}}
    for number in range(count):
        spec = {"capacity": {"storage": "1Ti"}, "accessModes": ["ReadWriteOnce"], "local": {"path": f"/var/lib/volume{number}"}, "nodeAffinity": here}
        sandbox.write(f"volumes/{number}.json", json.dumps({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": f"v{number}"}, "spec": spec}))
    sandbox.run(f"mkdir /var/lib/volume{{0..{count - 1}}}; kubectl create --validate=false -f volumes")


def start(sandbox, families=(IPV4,)):
    """The first family is the primary one, which Services get by default."""
    if IPV6 in families:
        sandbox.add_ipv6()
    if IPV4 not in families:
        sandbox.run("ip -4 address flush dev lan")
    sandbox.write("/etc/hosts", "127.0.0.1 localhost\n" + "".join(f"{family.address} sandbox\n" for family in families))
    sandbox.write("/etc/resolv.conf", f"nameserver {families[0].address}\n")
    sandbox.path += [conda.install(conda.HELM), conda.install("kubernetes-server=1.34", "kubernetes-client=1.34", "etcd", "coredns")]
    start_control_plane(sandbox, families)
    start_worker(sandbox, families)
    create_volumes(sandbox, 8)
    sandbox.wait("kubectl get serviceaccount default; kubectl wait --for condition=Ready node/sandbox")
