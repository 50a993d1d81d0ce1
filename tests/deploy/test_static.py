"""Linters for the scripts and the chart."""

import subprocess

import pytest

from tests.deploy import conda
from tests.harness import ROOT

pytestmark = pytest.mark.full


def helm(verb, values, *options):
    command = [conda.install(conda.HELM) / "helm", verb, ROOT / "deploy/helm", "--set", f"image=kraken:1,{values}", *options]
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)


@pytest.mark.needs("shellcheck")
def test_the_scripts_pass_shellcheck():
    scripts = [path for path in (ROOT / "examples/distributed").rglob("*.sh") if path.parent.name != "state"]
    assert len(scripts) > 10
    subprocess.run(["shellcheck", "--external-sources", *scripts, ROOT / "packaging/install_agent.sh"], check=True)


def test_the_chart_passes_helm_lint():
    for values in (
        "",
        "runtime.name=none,node.replicas=1",
        "runtime.name=k3s,runtime.registries={docker.io},node.antiAffinity=required,node.storageClass=fast,service.hosts={example.org}",
        "networkPolicy.enabled=true,serviceMonitor.enabled=true,serviceMonitor.credentialsSecret=metrics",
    ):
        for result in (helm("lint", values, "--strict"), helm("template", values)):
            assert result.returncode == 0, result.stdout


def test_the_chart_names_invalid_values():
    for values, name in {"nod.replicas=3": "nod", "node.replicas=2": "replicas", "runtime.name=rkt": "runtime", "image=": "set `image`"}.items():
        result = helm("template", values)
        assert result.returncode != 0 and name in result.stdout
