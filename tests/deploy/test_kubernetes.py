"""The Helm chart on a real kubelet."""

import re

import pytest

from tests.deploy import kubernetes
from tests.deploy.images import hello_image
from tests.deploy.kubernetes import IPV4, IPV6
from tests.support.harness import ROOT
from tests.support.harness.released import LATEST, released_binary

pytestmark = [pytest.mark.long, pytest.mark.timeout(2400), pytest.mark.needs("containerd", "runc", "iptables", "busybox", "skopeo")]
CHART = ROOT / "deploy/helm"
REGISTRY = "kraken.default.svc.cluster.local:5000"
INSTALL = f"helm install kraken {CHART} --set image=localhost/kraken:1,agent.cacheReserve=64MB,node.antiAffinity=preferred --wait"
UPGRADE = f"helm upgrade kraken {CHART} --reuse-values --set"
CONTAINERS = "kubectl get pod kraken-{0,1,2} -o jsonpath='{.items[*].status.containerStatuses[*].containerID}'"
# A post-renderer that gives the nodes the labels that they have in the released data.
RELABEL = r"""#!/bin/sh
sed -e "s|fieldPath: metadata.name}|fieldPath: \"metadata.labels['apps.kubernetes.io/pod-index']\"}|" \
  -e 's/${POD}/origin&/; s/--label=$(POD)/--label=origin$(POD)/; s/--host=$(POD)/--host=kraken-$(POD)/; s/{label: kraken-/{label: origin/'
"""


def start_kubernetes(sandbox, image, families=(IPV4,)):
    kubernetes.start(sandbox, families)
    sandbox.callback(lambda: print(sandbox.attempt("kubectl get pods; tail -n 8 /var/log/pods/*/*/*").stdout))
    kubernetes.load(sandbox, image, "localhost/kraken")


def restart_containerd(sandbox):
    sandbox.wait("kubectl logs daemonset/kraken-agent -c runtime | grep 'restart containerd'")
    sandbox.run("kill $(cat containerd.pid); tail --pid $(cat containerd.pid) -f /dev/null")
    sandbox.start("containerd", "exec containerd")


def push(sandbox, *names):
    sandbox.run(r"""mkdir trust; kubectl get secret kraken-pki -o jsonpath='{.data.ca\.crt}' | base64 -d >trust/ca.crt
        kubectl get secret kraken-pki -o jsonpath='{.data.admin\.password}' | base64 -d >password""")
    sandbox.wait(f"curl -fs http://{REGISTRY}/health; kubectl exec daemonset/kraken-agent -- kraken health --local")
    for name in names:
        source = hello_image(sandbox.directory / name)
        sandbox.run(f"skopeo copy --quiet --dest-cert-dir trust --dest-creds admin:$(cat password) oci:{source} docker://{REGISTRY}/{name}:v1")


def start_pod(sandbox, name, registry=REGISTRY):
    """The worker has no CA and no password, so only the agent can serve the image."""
    sandbox.run(f"kubectl run {name} --restart Never --image {registry}/{name}:v1; kubectl wait --timeout 120s --for jsonpath={{.status.phase}}=Succeeded pod/{name}")
    assert sandbox.run(f"kubectl logs {name}; kubectl delete pod {name}").startswith("hello\n")


def test_install_grow_lose_a_volume_and_uninstall(sandbox, image):
    run = sandbox.run
    start_kubernetes(sandbox, image)

    def wait_until_redundant(count):
        sandbox.wait(f"sleep 3; kubectl exec kraken-0 -- kraken status --verbose | grep '^{count} nodes.*may be down or lose its disk'", 400)

    run("kubectl label node sandbox topology.kubernetes.io/zone=east")
    run(f"{INSTALL} --set service.hosts={{registry.test}},runtime.startupTaint=kraken.io/starting")
    run("kubectl taint node sandbox kraken.io/starting:NoSchedule")
    sandbox.wait("kubectl logs daemonset/kraken-agent -c runtime | grep 'keeping the taint'")
    restart_containerd(sandbox)
    push(sandbox, "first", "second", "third")
    start_pod(sandbox, "first", "registry.test:5000")  # scheduled only once the taint is gone
    run("helm test kraken")
    assert "Losing zone east" in sandbox.attempt("kubectl exec kraken-0 -- kraken status").stdout
    assert f"peer_id={b'zone'.hex()}" in run("kubectl logs daemonset/kraken-agent")

    containers = run(CONTAINERS)
    run(f"helm upgrade kraken {CHART} --reuse-values --set node.replicas=4 --wait")
    wait_until_redundant(4)
    assert "which is still in the ring" in run("helm rollback kraken 1", code=1)
    run("helm rollback kraken 2")  # ends the pending one
    assert "formt" in run(f"{UPGRADE} node.config.log.formt=json", code=1)
    assert "formt" not in run("kubectl get configmap kraken-node-0.8.0 -o yaml")
    run(f"{UPGRADE} runtime.registries={{quay.io}}")
    sandbox.wait("test -e /etc/containerd/certs.d/quay.io/hosts.toml")
    assert run(CONTAINERS) == containers != ""

    run("kubectl delete pvc data-kraken-1 --wait=false; kubectl delete pod kraken-1")
    sandbox.wait("kubectl wait --for condition=Ready pod/kraken-1; kubectl logs kraken-1 | grep raft.joined", 400)
    wait_until_redundant(4)
    start_pod(sandbox, "second")

    run(f"helm upgrade kraken {CHART} --reuse-values --set node.config.log.format=json,networkPolicy.enabled=true; kubectl rollout status statefulset/kraken")
    assert run("kubectl logs kraken-0 --tail 1").startswith("{")

    run(f"{UPGRADE} node.draining=1")
    sandbox.wait("sleep 3; kubectl exec kraken-0 -- kraken status | grep 'safe to stop'", 400)
    run(f"kubectl exec kraken-0 -- kraken repair; {UPGRADE} node.draining=0,node.replicas=3 --wait; kubectl delete pvc data-kraken-3")
    wait_until_redundant(3)
    run(f"kubectl delete statefulset kraken --cascade=orphan; {UPGRADE} node.storage=200Gi --wait")

    run("echo '{apiVersion: v1, kind: Node, metadata: {name: dead, labels: {kubernetes.io/os: linux}}}' | sed '1i ---' | kubectl create --validate=false -f -")
    assert "did not start their pod: dead" in run("helm uninstall kraken --wait; kubectl delete node dead")
    assert run("ls /etc/containerd; cat /etc/containerd/config.toml") == "config.toml\n" + kubernetes.CONTAINERD
    sandbox.wait('test -z "$(kubectl get pods,daemonsets,jobs,roles -o name)"')

    run(INSTALL)
    sandbox.wait(f"test -e /etc/containerd/certs.d/{REGISTRY}/hosts.toml")
    start_pod(sandbox, "third")


@pytest.mark.parametrize("families", [(IPV6,), (IPV6, IPV4)], ids=["ipv6", "dual-stack"])
def test_the_chart_works_with_ipv6(sandbox, image, families):
    start_kubernetes(sandbox, image, families)
    sandbox.run(f"{INSTALL} --set service.ipFamilyPolicy=PreferDualStack")
    restart_containerd(sandbox)
    push(sandbox, "first")
    start_pod(sandbox, "first")
    sandbox.run("helm test kraken")
    sandbox.wait("kubectl exec kraken-0 -- kraken status")
    sandbox.run(f"{UPGRADE} runtime.registries={{quay.io}}; helm uninstall kraken --wait")


def test_the_latest_release_is_upgraded_with_its_values(sandbox, image):
    start_kubernetes(sandbox, image)
    sandbox.run(f"""mkdir root; tar -C root -xf $(ls -Sd {image}/blobs/sha256/* | sed -n 1p)
        mv {released_binary(str(sandbox.directory))} root/usr/bin/kraken; patchelf --set-rpath /usr/lib/kraken root/usr/bin/kraken
        python3 {ROOT}/packaging/image.py --root root --to old --tag 1 --version 0.7.0 --seconds 0; git -C {ROOT} archive {LATEST} deploy/helm | tar -x""")
    kubernetes.load(sandbox, "old", "localhost/old")
    sandbox.run("helm install kraken deploy/helm --set image=localhost/old:1,runtime.registries={quay.io} --wait")
    sandbox.wait("test -e /etc/containerd/certs.d/quay.io/hosts.toml")
    assert "share the worker sandbox" in sandbox.run(f"helm upgrade kraken {CHART} --set image=localhost/kraken:1", code=1)
    sandbox.run("""kubectl patch statefulset kraken -p '{"spec": {"updateStrategy": {"rollingUpdate": {"partition": 2}}}}'""")
    sandbox.run(f"{UPGRADE} image=localhost/kraken:1; kubectl rollout status statefulset/kraken; kubectl delete pod kraken-0")
    sandbox.wait("kubectl wait --for condition=Ready pod/kraken-0; kubectl exec kraken-0 -- kraken version | grep 0.7.0")
    sandbox.run("""kubectl patch statefulset kraken -p '{"spec": {"updateStrategy": {"rollingUpdate": {"partition": 0}}}}'""")
    sandbox.run("kubectl rollout status statefulset/kraken")
    sandbox.wait("grep Upstream-Only /etc/containerd/certs.d/quay.io/hosts.toml")
    sandbox.run("helm test kraken")
    sandbox.run(f"{UPGRADE} image=localhost/kraken:1")
    assert "kraken-node-0.7.0" not in sandbox.run("kubectl get configmaps -o name")


def test_a_stopped_cluster_is_upgraded_with_its_data(sandbox, image):
    run, release = sandbox.run, "aaa4420"
    start_kubernetes(sandbox, image)
    # The release's own chart. Its nodes wait for their volumes, so they exist but do not respond.
    run(f"git -C {ROOT} archive {release} deploy/helm | tar -x; helm install kraken deploy/helm --set image=localhost/kraken:1,node.storageClass=old")
    sandbox.wait("kubectl get pod kraken-{0,1,2}")
    commands = re.findall(r"  (kubectl -n default [-\w =]+)", run(f"{UPGRADE} agent.cacheReserve=64MB", code=1))
    assert len(commands) == 2
    run("; ".join(commands))
    assert "data-kraken-1" in run(f"{UPGRADE} node.replicas=1", code=1)

    sandbox.add_archive(release)
    for number in range(3):
        run(f"""mv archive/node{number}/* /var/lib/volume{number}; chown -R 10001:10001 /var/lib/volume{number}
            kubectl patch pv v{number} -p '{{"spec": {{"storageClassName": "old", "claimRef": {{"namespace": "default", "name": "data-kraken-{number}"}}}}}}'""")
    sandbox.write("relabel", RELABEL)
    run(f"chmod +x relabel; {UPGRADE} agent.cacheReserve=64MB --post-renderer ./relabel --wait")
    assert "kraken rollout finish" in run("kubectl exec kraken-0 -- kraken rollout status")
    restart_containerd(sandbox)
    push(sandbox, "first")
    sandbox.check_archive(REGISTRY.partition(":")[0], "trust/ca.crt", "password")
    start_pod(sandbox, "first")


def test_a_pod_starts_from_an_image_that_preheat_unpacked(sandbox, image):
    start_kubernetes(sandbox, image)
    sandbox.run(f"{INSTALL} --set node.replicas=1,runtime.unpack=true")
    restart_containerd(sandbox)
    push(sandbox, "first")
    sandbox.run("kubectl exec kraken-0 -- kraken preheat start first:v1 --agents all --unpack")
    assert "localhost:16000/first@" not in sandbox.run("ctr -n k8s.io images ls -q")
    # From here on the layer can come only from containerd's own store.
    layer = max((sandbox.directory / "first/blobs/sha256").iterdir(), key=lambda path: path.stat().st_size).name
    sandbox.run(f"kubectl exec kraken-0 -- kraken block sha256:{layer} --reason test")
    sandbox.wait(f"curl -sI localhost:16000/v2/first/blobs/sha256:{layer} | grep ' 403 '")
    start_pod(sandbox, "first")
