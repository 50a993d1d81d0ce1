"""The Helm chart on a real kubelet."""

import pytest

from tests.deploy import kubernetes
from tests.deploy.images import hello_image
from tests.harness import ROOT

pytestmark = [pytest.mark.long, pytest.mark.timeout(2400), pytest.mark.needs("containerd", "runc", "iptables", "busybox", "skopeo")]
CHART = ROOT / "deploy/helm"
REGISTRY = "kraken.default.svc.cluster.local:5000"
CONTAINERS = "kubectl get pod kraken-{0,1,2} -o jsonpath='{.items[*].status.containerStatuses[*].containerID}'"


def test_install_grow_lose_a_volume_and_uninstall(sandbox, image):
    run = sandbox.run
    kubernetes.start(sandbox)
    sandbox.callback(lambda: print(sandbox.attempt("kubectl get pods; tail -n 8 /var/log/pods/*/*/*").stdout))
    kubernetes.load(sandbox, image, "localhost/kraken")

    def push(name):
        run(f"skopeo copy --quiet --dest-cert-dir trust --dest-creds admin:$(cat password) oci:{hello_image(sandbox.directory / name)} docker://{REGISTRY}/{name}:v1")

    def start_pod(name):  # the worker has no CA and no password, so only the agent can serve it
        run(f"kubectl run {name} --restart Never --image {REGISTRY}/{name}:v1; kubectl wait --timeout 120s --for jsonpath={{.status.phase}}=Succeeded pod/{name}")
        assert run(f"kubectl logs {name}; kubectl delete pod {name}").startswith("hello\n")

    def wait_until_redundant(count):
        sandbox.wait(f"sleep 3; kubectl exec kraken-0 -- kraken status | grep '^{count} nodes.*may be down or lose its disk'", 400)

    install = f"helm install kraken {CHART} --set image=localhost/kraken:1 --wait"
    run(install)
    sandbox.wait("kubectl logs daemonset/kraken-agent -c runtime | grep 'restart containerd'")
    run("kill $(cat containerd.pid); tail --pid $(cat containerd.pid) -f /dev/null")
    sandbox.start("containerd", "exec containerd")
    run(r"""mkdir trust; kubectl get secret kraken-pki -o jsonpath='{.data.ca\.crt}' | base64 -d >trust/ca.crt
        kubectl get secret kraken-pki -o jsonpath='{.data.admin\.password}' | base64 -d >password""")
    sandbox.wait(f"curl -fs http://{REGISTRY}/health; kubectl exec daemonset/kraken-agent -- kraken health --local")
    for name in ("first", "second", "third"):
        push(name)
    start_pod("first")
    run("helm test kraken")

    containers = run(CONTAINERS)
    run(f"helm upgrade kraken {CHART} --reuse-values --set node.replicas=4 --wait")
    wait_until_redundant(4)
    assert run(CONTAINERS) == containers != ""

    run("kubectl delete pvc data-kraken-1 --wait=false; kubectl delete pod kraken-1")
    sandbox.wait("kubectl wait --for condition=Ready pod/kraken-1; kubectl logs kraken-1 | grep raft.joined", 400)
    wait_until_redundant(4)
    start_pod("second")

    run(f"helm upgrade kraken {CHART} --reuse-values --set node.config.log.format=json,networkPolicy.enabled=true; kubectl rollout status statefulset/kraken")
    assert run("kubectl logs kraken-0 --tail 1").startswith("{")

    run("helm uninstall kraken --wait")
    assert run("ls /etc/containerd; cat /etc/containerd/config.toml") == "config.toml\n" + kubernetes.CONTAINERD
    sandbox.wait('test -z "$(kubectl get pods,daemonsets,jobs,roles -o name)"')

    run(f"{install} --set node.replicas=4")
    sandbox.wait(f"test -e /etc/containerd/certs.d/{REGISTRY}/hosts.toml")
    start_pod("third")
