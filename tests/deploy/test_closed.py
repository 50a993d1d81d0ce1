"""Whatever is shipped starts closed: to another host without credentials, and to another account of its own hosts."""

import fnmatch
import subprocess

import pytest

from tests.deploy import installations
from tests.deploy.machines import NOBODY, Request, Site
from tests.support.harness import ROOT, digest_of, image_manifest

pytestmark = pytest.mark.needs("curl")

DISTRIBUTED = "examples/distributed"
TEMPLATE = f"{DISTRIBUTED}/.env.template"
ONE_HOST = "config/examples/three-nodes-on-one-host"
# Each installer, with the files that it starts.
WITH_LOGINS = {
    "by-hand": (installations.by_hand, "config/examples/node.yaml", "config/examples/agent.yaml"),
    "from-env": (installations.from_env, TEMPLATE),
    "install-script": (installations.install_script, TEMPLATE, f"{DISTRIBUTED}/scripts/install_agent.sh"),
    "compose": (installations.compose, f"{DISTRIBUTED}/compose.yaml", f"{DISTRIBUTED}/compose/node.yaml", f"{DISTRIBUTED}/compose/agent.yaml"),
    "chart": (installations.chart, "deploy/helm"),
}
ON_LOOPBACK = {
    "one-host": (installations.on_one_host, f"{ONE_HOST}/node.yaml", f"{ONE_HOST}/agent.yaml"),
    "single-node": (installations.single_node, "scripts/install"),
    "serve": (installations.serve,),
}
# In DISTRIBUTED. The scripts deploy what from-env renders, and the rest configures no process of Kraken.
NOT_STARTED = ("*.sh", "README.md", "Makefile", "compose/nginx.conf", "compose/prometheus.yml", "compose/alerts.yml")

LAYER = "the content of a private layer"
BLOB = digest_of(LAYER.encode())
MANIFEST = image_manifest((BLOB, len(LAYER)), []).decode()
# In this order, each one succeeds if it is allowed.
TO_NODE = (
    Request("POST", 5000, f"/v2/team/app/blobs/uploads/?digest={BLOB}", LAYER),
    Request("PUT", 15000, "/v2/team/app/manifests/v1", MANIFEST),
    Request("GET", 5000, "/v2/_catalog"),
    Request("GET", 5000, "/v2/team/app/manifests/v1"),
    Request("GET", 15000, f"/v2/team/app/blobs/{BLOB}"),
    Request("GET", 15002, f"/namespace/team%2Fapp/blobs/{BLOB}"),
    Request("GET", 15003, f"/namespace/team%2Fapp/blobs/{BLOB}/metainfo"),
    Request("GET", 15004, "/tags/team%2Fapp:v1"),
    Request("PUT", 5000, "/catalog/tag/team/app:v2?to=v1"),
    Request("DELETE", 5000, "/v2/team/app/manifests/v2"),
    Request("GET", 14002, "/status"),
    Request("PUT", 14002, "/quotas?repositories=other/**&size=1GB"),
)
TO_AGENT = (
    Request("GET", 16000, f"/v2/team/app/blobs/{BLOB}"),
    Request("GET", 16000, "/v2/team/app/manifests/v1"),
    Request("GET", 16002, "/tags/team%2Fapp:v1"),
    Request("GET", 16002, "/x/pulls"),
    Request("DELETE", 16002, f"/blobs/{BLOB}"),
    Request("GET", 16002, f"/namespace/team%2Fapp/blobs/{BLOB}"),
)


@pytest.fixture
def site(kraken, tmp_path):
    with Site(kraken, tmp_path) as made:
        yield made


def servers_of(installed):
    """(machine, its address for local clients, requests)"""
    yield installed.node, "127.0.0.1", TO_NODE
    if installed.agent:
        yield installed.agent, installed.agent_host, TO_AGENT


def assert_allowed(client, server, requests, login=""):
    failed = {request: status for request, status in client.send(server, requests, login).items() if status // 100 != 2}
    assert not failed, f"from {client.name} to {server}"


def assert_refused(client, host, requests):
    """A port answers the wrong protocol with 400, or not at all."""
    for scheme in ("http", "https"):
        passed = {request: status for request, status in client.send(f"{scheme}://{host}", requests).items() if status not in (0, 400, 401, 403)}
        assert not passed, f"from {client.name} to {scheme}://{host}"


def assert_files_are_private(site, *secrets):
    texts = (LAYER, "PRIVATE KEY", "KRAKEN_TOKEN=", *secrets)
    assert any(machine.files_with([LAYER]) for machine in site.machines)
    assert [file for machine in site.machines for file in machine.files_with(texts, NOBODY)] == []


def test_every_example_is_started_here():
    shipped = set(subprocess.check_output(["git", "ls-files", "config/examples", "examples"], cwd=ROOT, text=True).splitlines())
    started = {file for _, *files in (WITH_LOGINS | ON_LOOPBACK).values() for file in files}
    others = {file for pattern in NOT_STARTED for file in fnmatch.filter(shipped, f"{DISTRIBUTED}/{pattern}")}
    entries = set(fnmatch.filter(shipped, "config/examples/services/*"))  # no whole configurations
    assert TEMPLATE in shipped and shipped - started - others - entries == set()


@pytest.mark.parametrize("name", [pytest.param(name, marks=[pytest.mark.full] * (name == "chart")) for name in WITH_LOGINS])  # Helm is from conda-forge
def test_a_cluster_serves_neither_strangers_nor_other_accounts(site, name):
    installed = installations.start(site, *WITH_LOGINS[name])
    for machine, loopback, requests in servers_of(installed):
        for client, host in ((site.stranger, machine.address), (machine, loopback)):
            assert_allowed(client, f"https://{host}", requests, f"admin:{installed.password}")
            assert_refused(client, host, requests)
    assert_files_are_private(site, installed.password)


@pytest.mark.parametrize("name", ON_LOOPBACK)
def test_a_trial_serves_only_its_own_host(site, name):
    """Its local clients need no login."""
    for machine, loopback, requests in servers_of(installations.start(site, *ON_LOOPBACK[name])):
        assert_allowed(machine, f"http://{loopback}", requests)
        assert_refused(site.stranger, machine.address, requests)
    assert_files_are_private(site)


def test_a_cluster_that_its_owner_has_opened_serves_strangers(site):
    for machine, _, requests in servers_of(installations.start(site, installations.open_from_env, TEMPLATE)):
        assert_allowed(site.stranger, f"http://{machine.address}", requests)
