"""The examples for other services, and the diagnostics for service settings. `config check` contacts nothing."""

import re
import subprocess
from pathlib import Path

import pytest

from tests.support.harness import ROOT


def check(kraken: str, folder: Path, role: str, text: str) -> subprocess.CompletedProcess[str]:
    file = folder / f"{role}.yaml"
    file.write_text(text)
    return subprocess.run(
        [kraken, "config", "check", "--kind", role, "--config", file], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False
    )


def test_the_examples_are_valid(kraken: str, tmp_path: Path) -> None:
    services = [file.read_text() for file in (ROOT / "config/examples/services").iterdir()]
    migration = re.findall(r"```yaml\n(.*?)```", (ROOT / "docs/operations/migration.md").read_text(), re.DOTALL)
    assert services and migration
    for example in services + migration:
        result = check(kraken, tmp_path, "agent" if "agent.yaml" in example else "node", example)
        assert result.returncode == 0 and "warning" not in result.stdout, result


@pytest.mark.parametrize(
    ("entry", "is_error", "message"),
    [
        ("backend: {s3: {bucket: b, storage_class: GLACIER}}", True, "cannot be read"),
        ("backend: {s3: {bucket: b, sse: AES256, sse_kms_key_id: k}}", True, "requires `sse: aws:kms`"),
        ("backend: {registry_blob: {address: a.test, security: {credsStore: ../sh}}}", True, "invalid credsStore"),
        ("backend: {redis_tag: {redis_sentinel: {addrs: ['a.test:1']}}}", True, "master_name"),
        ("backend: {redis_tag: {redis: {addr: 'a.test:1'}, password: p}}", True, "`plaintext: true`"),
        ("backend: {testfs: {addr: 'a.test:1'}}, bandwidth: {enable: true}", False, "bandwidth.enable has no effect"),
        ("backend: {s3: {bucket: b, aws: user}}, bandwidth: {enabled: true, egress_bits_per_sec: 8}", False, "aws of the s3 backend is ignored"),
        ("backend: {s3: {bucket: b}}}, {namespace: team, backend: {s3: {bucket: c}}", True, "gets no repository"),
    ],
)
def test_backend_diagnostics(kraken: str, tmp_path: Path, entry: str, is_error: bool, message: str) -> None:
    result = check(kraken, tmp_path, "node", f"backends: [{{namespace: .*, {entry}}}]")
    assert bool(result.returncode) == is_error and message in result.stdout, result


def test_bandwidth_without_limits_draws_a_warning(kraken: str, tmp_path: Path) -> None:
    for limit in ("", ", egress_bits_per_sec: 1000000"):
        result = check(kraken, tmp_path, "agent", f"cluster: {{hosts: [127.0.0.1]}}\nscheduler: {{conn: {{bandwidth: {{enable: true{limit}}}}}}}")
        assert result.returncode == 0 and ("has no effect" in result.stdout) == (not limit), result


def test_uber_krakens_dns_form_makes_each_address_a_tracker(kraken: str, tmp_path: Path) -> None:
    for hosts, resolve in (("{dns: 'localhost:15003'}", "true"), ("{static: ['localhost:15003']}", "false")):
        (tmp_path / "agent.yaml").write_text(f"cluster: {{hosts: [127.0.0.1]}}\ntracker: {{hosts: {hosts}}}")
        assert f"resolve: {resolve}" in subprocess.check_output([kraken, "config", "print", "--kind", "agent", tmp_path / "agent.yaml"], text=True)


def test_origins_in_cluster_hosts_are_refused(kraken: str, tmp_path: Path) -> None:
    result = check(kraken, tmp_path, "node", "hashring: {max_replica: 2}\ncluster: {hosts: {static: ['a.test:15002', 'b.test:15002']}}")
    assert result.returncode == 3 and "would run alone" in result.stdout, result
