"""Runs alert_cases.yml with `promtool test rules`."""

import re
import subprocess
from pathlib import Path

import pytest
import yaml

from tests.support.harness import ROOT

pytestmark = [pytest.mark.full, pytest.mark.needs("promtool")]

ALERTS = ROOT / "deploy/monitoring/alerts.yml"
RULES = {rule["alert"]: rule for group in yaml.safe_load(ALERTS.read_text())["groups"] for rule in group["rules"]}
CASES = yaml.load(Path(__file__).with_name("alert_cases.yml").read_text(), yaml.BaseLoader)  # keeps 0x20 a string


def with_target_labels(series):
    labels = {"kraken_cluster": "main", "kraken_role": "node", **dict(re.findall(r'(\w+)="(.*?)"', series))}
    return series.partition("{")[0] + "{" + ",".join(f'{name}="{value}"' for name, value in labels.items() if value) + "}"


@pytest.mark.parametrize("alert", sorted(RULES.keys() | CASES.keys()))
def test_an_alert_fires_only_past_its_threshold(alert, tmp_path):
    case = CASES[alert]
    interval = case.get("interval", "1m")
    firing = f'count by (kraken_cluster) (ALERTS{{alertname="{alert.split()[0]}", alertstate="firing"}})'
    expected = {time: [] for time in case["quiet"]} | {case["fires"]: [{"labels": '{kraken_cluster="main"}', "value": 1}]}
    test = {
        "interval": interval,
        "input_series": [{"series": with_target_labels(series), "values": values} for series, values in case["series"].items()],
        "promql_expr_test": [{"expr": firing, "eval_time": time, "exp_samples": samples} for time, samples in expected.items()],
    }
    path = tmp_path / "test.yml"
    path.write_text(yaml.safe_dump({"rule_files": [str(ALERTS)], "evaluation_interval": interval, "tests": [test]}))
    subprocess.run(["promtool", "test", "rules", path], check=True)


def test_the_manual_lists_every_alert():
    assert set(re.findall(r"`(Kraken\w+)`", (ROOT / "docs/reference/alerts.md").read_text())) == RULES.keys()
