"""A real Prometheus scrapes a secured cluster with the shipped configuration, and runs every shipped query."""

import itertools
import json
import math
import re
import shutil
import subprocess
from pathlib import Path
from urllib.parse import urlencode

import pytest

from tests.process.monitoring.test_alerts import RULES
from tests.support.harness import ROOT, Production, answers, random_bytes, request, wait_for

pytestmark = [pytest.mark.full, pytest.mark.needs("prometheus")]
from tests.support.harness.access import basic

SHIPPED = ROOT / "deploy/monitoring"
DASHBOARDS = {path.stem: json.loads(path.read_text()) for path in SHIPPED.glob("dashboards/*.json")}
VARIABLES = {"$cluster": "kraken", "$__rate_interval": "5m", "$__range": "3h"}
PORT = 9090


class Prometheus:
    """Set up as docs/operations/monitoring.md describes, but with shorter intervals."""

    def __init__(self, cluster):
        self.host = f"{cluster.subnet.prefix}.210"
        directory = Path(shutil.copytree(SHIPPED, f"{cluster.folder}/prometheus"))
        config = directory / "prometheus.yml"
        config.write_text(config.read_text().replace("15s", "2s"))
        issued = cluster.run("cert", "issue", "client", "--dir", cluster.pki, "--label", "prometheus", "--out", f"{directory}/kraken")
        assert issued.returncode == 0, issued
        for name, processes, port in (("nodes", cluster.nodes, 14002), ("agents", cluster.agents, 16002)):
            (directory / f"kraken/{name}.yml").write_text(json.dumps([{"targets": [f"{process.host}:{port}" for process in processes]}]))
        process = cluster.cleanup.enter_context(
            subprocess.Popen(["prometheus", f"--config.file={config}", f"--storage.tsdb.path={directory}/data", f"--web.listen-address={self.host}:{PORT}"])
        )
        cluster.cleanup.callback(process.kill)
        wait_for(lambda: answers(self.host, PORT, "/-/ready"), 60, "Prometheus starts", 0.2)

    def get(self, path, **parameters):
        response = request("GET", self.host, PORT, f"/api/v1/{path}?{urlencode(parameters)}")
        assert response.status == 200, (parameters, response)
        return response.json()["data"]

    def query(self, expression):
        """The series that have a finite value."""
        expression = re.sub(r"\$\w+", lambda variable: VARIABLES[variable[0]], expression)
        return [series["metric"] for series in self.get("query", query=expression)["result"] if math.isfinite(float(series["value"][1]))]

    def wait(self, expression):
        wait_for(lambda: self.query(expression), 60, expression, 0.5)

    def active_alerts(self):
        """Pending or firing. Those about free space and speed depend on the test machine's disk."""
        alerts = self.get("alerts")["alerts"]
        assert "error expanding template" not in json.dumps(alerts)
        return {alert["labels"]["alertname"] for alert in alerts} - {"KrakenDiskFillingUp", "KrakenSlowDisk"}


def generate_traffic(cluster, seed):
    _, (layer,) = cluster.nodes[0].push_image("team-a/app", "v1", [random_bytes(5 << 20, seed)])
    for agent in cluster.agents:
        assert agent.pull_manifest("team-a/app", "v1").status == 200
        agent.pull_blob("team-a/app", layer)


def test_dashboards_can_be_provisioned_without_edits():
    assert DASHBOARDS.keys() == {"overview", "raft", "swarm", "storage"}
    for name, dashboard in DASHBOARDS.items():
        assert dashboard["uid"] == f"kraken-{name}" and "__inputs" not in dashboard
        assert {panel["datasource"]["uid"] for panel in dashboard["panels"]} == {"${datasource}"}
        places = [panel["gridPos"] for panel in dashboard["panels"]]
        cells = [cell for at in places for cell in itertools.product(range(at["x"], at["x"] + at["w"]), range(at["y"], at["y"] + at["h"]))]
        assert len(cells) == len(set(cells)), f"panels of {name} overlap"


def test_every_query_has_data_and_alerts_follow_the_cluster(kraken, tmp_path):
    with Production(kraken, replica=True, settings={"backup": {"to": str(tmp_path)}}) as cluster:
        prometheus = Prometheus(cluster.start())
        generate_traffic(cluster, 1)
        prometheus.wait("sum(up) == 5")
        generate_traffic(cluster, 2)
        assert cluster.run("quota", "set", "team-a/**", "100GB").returncode == 0
        secret = cluster.run("token", "create", "ci", "--may", "pull", "--on", "team-a/**").stdout.split()[-1]
        assert cluster.nodes[0].registry("GET", "/v2/", headers=basic("ci", secret), tls=cluster.no_certificate).status == 200
        for verb in ("create", "verify"):
            result = cluster.run("backup", verb)
            assert result.returncode == 0, result

        for target in (target for dashboard in DASHBOARDS.values() for panel in dashboard["panels"] for target in panel["targets"]):
            prometheus.wait(target["expr"])
            legend = set(re.findall(r"{{(\w+)}}", target.get("legendFormat", "")))
            assert all(legend <= labels.keys() for labels in prometheus.query(target["expr"])), target

        prometheus.wait("kraken_token_expiry_timestamp_seconds")
        # A misspelled metric or label would make an alert silent forever.
        for rule in RULES.values():
            selectors = re.findall(r"\b(?!kraken_cluster)(?:up|kr_\w+|kraken_\w+)(?:{.*?})?", rule["expr"])
            assert selectors and all(map(prometheus.query, selectors)), rule
            if code := rule["labels"].get("code"):
                assert prometheus.query(f'kraken_problems{{code="{code}"}}'), rule

        wait_for(lambda: not prometheus.active_alerts(), 60, "a healthy cluster has no alerts", 0.5)
        assert {rule["health"] for group in prometheus.get("rules")["groups"] for rule in group["rules"]} == {"ok"}
        cluster.nodes[2].kill()
        wait_for(lambda: prometheus.active_alerts() >= {"KrakenNodeDown", "KrakenNoFailureTolerance"}, 60, "alerts about one node", 0.5)
        cluster.nodes[1].kill()
        wait_for(lambda: "KrakenNoLeader" in prometheus.active_alerts(), 60, "an alert about the quorum", 0.5)
