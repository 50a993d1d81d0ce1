"""Linters for the scripts and the chart."""

import subprocess

import pytest
import yaml

from tests.deploy import conda
from tests.support.harness import ROOT

pytestmark = pytest.mark.full


def helm(verb, values, *options):
    command = [conda.install(conda.HELM) / "helm", verb, ROOT / "deploy/helm", "--set", f"image=kraken:1,{values}", *options]
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)


@pytest.mark.needs("shellcheck")
def test_the_scripts_pass_shellcheck():
    scripts = [path for path in (ROOT / "examples/distributed").rglob("*.sh") if path.parent.name != "state"]
    assert len(scripts) > 10
    scripts += [ROOT / name for name in ("packaging/install_agent.sh", "packaging/setup", "scripts/toolchain.sh")]
    subprocess.run(["shellcheck", "--external-sources", *scripts], check=True)


def test_the_chart_passes_helm_lint():
    for values in (
        "",
        "runtime.name=none,node.replicas=1",
        "runtime.name=k3s,runtime.registries={docker.io},node.antiAffinity=preferred,node.storageClass=fast,service.hosts={example.org}",
        "networkPolicy.enabled=true,serviceMonitor.enabled=true,serviceMonitor.credentialsSecret=metrics",
    ):
        for result in (helm("lint", values, "--strict"), helm("template", values)):
            assert result.returncode == 0, result.stdout


def test_the_chart_installs_the_alerts_and_the_labels_that_they_need():
    rendered = helm("template", "serviceMonitor.enabled=true,serviceMonitor.credentialsSecret=metrics").stdout
    specs = {item["kind"]: item.get("spec") for item in yaml.safe_load_all(rendered) if item}
    assert specs["PrometheusRule"] == yaml.safe_load((ROOT / "deploy/monitoring/alerts.yml").read_text())
    for role, (endpoint,) in {"node": specs["ServiceMonitor"]["endpoints"], "agent": specs["PodMonitor"]["podMetricsEndpoints"]}.items():
        assert {rule["targetLabel"]: rule["replacement"] for rule in endpoint["relabelings"]} == {"kraken_cluster": "default/release-name", "kraken_role": role}


def test_the_chart_names_invalid_values():
    invalid = {"nod.replicas=3": "nod", "node.replicas=2": "replicas", "runtime.name=rkt": "runtime", "image=": "set `image`"}
    for values, name in (invalid | {"node.config.access.open=true": "always has logins"}).items():
        result = helm("template", values)
        assert result.returncode != 0 and name in result.stdout


def resources(values):
    result = helm("template", values)
    assert result.returncode == 0, result.stdout
    return {(item["kind"], item["metadata"]["name"].removeprefix("release-name")): item for item in yaml.safe_load_all(result.stdout) if item}


def test_the_chart_takes_the_usual_values():
    made = resources(
        "enabled=true,serviceAccount.create=true,node.priorityClassName=high,node.podAnnotations.a=b,agent.cacheSize=10Gi,service.port=443,"
        "node.extraVolumes[0].name=backups,node.extraVolumeMounts[0].name=backups,ingress.enabled=true,ingress.host=example.org,runtime.cleanup=false"
    )
    template = made["StatefulSet", ""]["spec"]["template"]
    pod = template["spec"]
    assert (pod["serviceAccountName"], pod["priorityClassName"], template["metadata"]["annotations"]["a"]) == ("release-name", "high", "b")
    assert {"name": "backups"} in pod["volumes"] and {"name": "backups"} in pod["containers"][0]["volumeMounts"]
    assert pod["topologySpreadConstraints"][0]["topologyKey"] == "topology.kubernetes.io/zone"
    assert made["Service", ""]["spec"]["ports"][0]["port"] == 443
    assert "example.org" in yaml.safe_load(made["ConfigMap", "-node-0.8.0"]["data"]["node.yaml"])["registry"]["names"]
    assert yaml.safe_load(made["ConfigMap", "-agent-0.8.0"]["data"]["agent.yaml"])["store"].items() >= {"size": "10GiB", "reserve": "20%"}.items()
    assert {("Ingress", ""), ("ResourceQuota", "")} <= set(made) and ("DaemonSet", "-cleanup") not in made


def test_the_chart_applies_documents_after_the_nodes(tmp_path):
    values = tmp_path / "values.yaml"
    values.write_text(
        "policy:\n  envFrom: [{secretRef: {name: secrets}}]\n  documents:\n"
        '    - {name: team-a, tokens: {ci: {may: [push], on: [team-a/**], secret: "${CI_SECRET}"}}}\n'
        "    - |\n      name: team-b\n      quotas: {team-b/**: 1GB}\n"
    )
    result = helm("template", "enabled=true", "--values", str(values))
    assert result.returncode == 0, result.stdout
    secret, job = (item for item in yaml.safe_load_all(result.stdout) if item and item["metadata"]["name"].endswith("-policy"))
    assert list(yaml.load_all(secret["stringData"]["documents.yaml"], yaml.BaseLoader)) == [
        {"name": "team-a", "tokens": {"ci": {"may": ["push"], "on": ["team-a/**"], "secret": "${CI_SECRET}"}}},
        {"name": "team-b", "quotas": {"team-b/**": "1GB"}},
    ]
    (container,) = job["spec"]["template"]["spec"]["containers"]
    assert container["args"][:2] == ["apply", "/policy/documents.yaml"] and container["envFrom"] == [{"secretRef": {"name": "secrets"}}]
    assert "post-upgrade" in job["metadata"]["annotations"]["helm.sh/hook"] and ("Job", "-policy") not in resources("enabled=true")


def test_nodes_need_workers_of_their_own_unless_that_is_turned_off():
    for values, kind in {"": "required", "node.antiAffinity=null": "required", "node.antiAffinity=preferred": "preferred"}.items():
        made = resources(values)
        assert list(made["StatefulSet", ""]["spec"]["template"]["spec"]["affinity"]["podAntiAffinity"]) == [f"{kind}DuringSchedulingIgnoredDuringExecution"]
        assert ("--own-workers" in made["Job", "-check"]["spec"]["template"]["spec"]["containers"][0]["args"]) == (kind == "required")
        assert "tags" not in yaml.safe_load(made["ConfigMap", "-agent-0.8.0"]["data"]["agent.yaml"])["agent"]


def test_the_chart_admits_pods_by_network_or_service_account():
    account = "podAccess.serviceAccounts[0]"
    made = resources(
        f"podAccess.trustedNetworks={{10.244.0.0/16}},{account}.namespace=ml,{account}.name=vllm,{account}.repositories={{hf/**}},node.config.access.issuers[0].issuer=own"
    )
    assert yaml.safe_load(made["ConfigMap", "-agent-0.8.0"]["data"]["agent.yaml"])["agent"]["trusted_networks"] == ["10.244.0.0/16"]
    access = yaml.safe_load(made["ConfigMap", "-node-0.8.0"]["data"]["node.yaml"])["access"]
    kubernetes, own = access["issuers"]
    assert own == {"issuer": "own"} and kubernetes["claims"] == {"sub": ["system:serviceaccount:ml:vllm"]}
    assert {"repositories": ["hf/**"], "to": [f"user:{kubernetes['issuer']}/system:serviceaccount:ml:vllm"], "may": ["pull"]} in access["rules"]
    assert made["StatefulSet", ""]["spec"]["template"]["spec"]["automountServiceAccountToken"]


def test_a_release_of_agents_needs_no_nodes_and_no_ca():
    made = resources("node.enabled=false,agent.joinSecret=join,agent.config.cluster.hosts={node1}")
    assert ("DaemonSet", "-agent") in made and ("StatefulSet", "") not in made and "-pki" not in str(made)


def test_the_chart_takes_a_companys_names_labels_and_proxies():
    made = resources(
        "fullnameOverride=images,commonLabels.cost=7,agent.affinity.nodeAffinity.x=y,agent.updateStrategy.type=OnDelete,runtime.restart=true,runtime.startupTaint=t,"
        "proxy.httpsProxy=http://proxy:3128,proxy.noProxy={a,b},ingress.enabled=true,ingress.host=example.org,ingress.trustedProxies={10.1.0.0/16},"
        "networkPolicy.enabled=true,serviceAccount.create=true,serviceMonitor.enabled=true,serviceMonitor.credentialsSecret=metrics"
    )
    for (kind, name), item in made.items():
        assert "images" in name and "release-name-" not in str(item) and "release-name." not in str(item), (kind, name)
        assert item["metadata"]["labels"]["cost"] == item.get("spec", {}).get("template", item)["metadata"]["labels"]["cost"] == "7", (kind, name)
    agents = made["DaemonSet", "images-agent"]["spec"]
    pod = agents["template"]["spec"]
    assert agents["updateStrategy"] == {"type": "OnDelete"} and "cost" not in agents["selector"]["matchLabels"]
    assert pod["affinity"] == made["DaemonSet", "images-cleanup"]["spec"]["template"]["spec"]["affinity"] == {"nodeAffinity": {"x": "y"}}
    assert pod["hostPID"] and "--restart" in pod["containers"][1]["args"]
    assert {"name": "NO_PROXY", "value": ".svc,.cluster.local,a,b"} in made["StatefulSet", "images"]["spec"]["template"]["spec"]["containers"][0]["env"]
    assert yaml.safe_load(made["ConfigMap", "images-node-0.8.0"]["data"]["node.yaml"])["http"] == {"trusted_proxies": ["10.1.0.0/16"]}


def test_only_the_container_that_restarts_the_runtime_is_unconfined():
    for version, count in {"1.29.0": 0, "1.30.0": 1}.items():
        assert helm("template", "runtime.restart=true,runtime.unpack=true", "--kube-version", version).stdout.count("type: Unconfined") == count


def test_only_the_unpack_container_gets_the_runtimes_socket():
    assert "/run/" not in str(resources("zoneLabel=")["DaemonSet", "-agent"])
    pod = resources("runtime.unpack=true,runtime.name=k3s")["DaemonSet", "-agent"]["spec"]["template"]["spec"]
    (container,) = (one for one in pod["initContainers"] + pod["containers"] if any(mount["name"] == "socket" for mount in one["volumeMounts"]))
    assert container["args"][:3] == ["runtime", "unpack", "--socket=/run/k3s/containerd/containerd.sock"]


def test_security_contexts_suit_openshift_and_can_be_replaced():
    assert "fsGroup:" in helm("template", "").stdout
    openshift = helm("template", "", "--api-versions", "security.openshift.io/v1").stdout
    assert "fsGroup:" not in openshift and "spc_t" in openshift
    made = resources(
        ",".join(f"{role}.{key}.runAsUser={uid}" for role, uid in {"node": 1, "agent": 2}.items() for key in ("podSecurityContext", "securityContext"))
    )
    for (kind, name), item in made.items():
        if kind in ("StatefulSet", "DaemonSet", "Job", "Pod"):
            pod = item["spec"].get("template", item)["spec"]
            contexts = [part["securityContext"] for part in (pod, *pod.get("initContainers", []), *pod["containers"])]
            assert contexts == [{"runAsUser": 2 if kind == "DaemonSet" else 1}] * len(contexts), (kind, name)
