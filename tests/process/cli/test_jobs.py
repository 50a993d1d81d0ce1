"""`kraken job`, and long commands that lose their connection, their client or their node."""

import contextlib
import json
import signal
import struct
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.support.harness import Production, request, wait_for
from tests.support.harness.link import Link
from tests.support.harness.object_store import BUCKET, PORT, ObjectStore, Step
from tests.support.harness.tools import Tools


def job(cluster: Production, *arguments: str, code: int = 0) -> Any:
    """Asks the last node; the other commands use the first."""
    result = cluster.run("job", *arguments, "--host", cluster.nodes[-1].host, "-o", "json")
    assert result.returncode == code, result.stdout
    return json.loads(result.stdout)


def wait_for_state(cluster: Production, state: str) -> Any:
    return wait_for(lambda: [one for one in job(cluster, "ls")["jobs"][:1] if one["state"] == state], 60, f"the newest job is {state}", 0.5)[0]


@contextlib.contextmanager
def backup_through(cluster: Production, link: Link) -> Iterator[subprocess.Popen[str]]:
    # A test runner in the background ignores SIGINT, which its children inherit.
    command = ["env", "--default-signal=INT", cluster.kraken, "backup", "create", "--host", link.address]
    with subprocess.Popen(command, env=cluster.cli_environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as client:
        try:
            yield client
        finally:
            client.kill()


@pytest.mark.sanitized
@pytest.mark.cluster(agents=0)
def test_results_and_schedules_survive_restarts(cluster: Production) -> None:
    node = cluster.nodes[0]
    for number in range(4):
        node.push_image("ci/app", f"pr-{number}", [b"%d" % number])
    for command in ("preheat start ci/app:pr-3", "repair --backend", "retention run --yes", "repo rm ci/app --yes", "gc run --dry-run"):
        result = cluster.run(*command.split())
        assert result.returncode == 0, result.stdout
    wait_for(lambda: [one["state"] for one in job(cluster, "ls")["jobs"]] == ["SUCCESS"] * 5, 60, "another node has the results", 0.5)
    before = job(cluster, "ls")
    gc, removal, retention, repair, preheat = before["jobs"]
    assert (gc["dry_run"], gc["done"], gc["node"], gc["by"]) == (True, cluster.shards, "origin0", "admin")
    assert (removal["counts"]["manifests"], retention["counts"]["tags"], repair["counts"]["tags"]) == (4, 2, 4)
    assert job(cluster, "cancel", preheat["id"])["state"] == "SUCCESS"
    assert [schedule["kind"] for schedule in before["schedules"]] == ["retention", "tag-history", "metadata-cleanup", "cache-expiry"]

    for one in cluster.nodes:
        one.kill()
    cluster.start()
    wait_for(lambda: job(cluster, "ls")["schedules"] == before["schedules"], 30, "the next runs are due at the same times", 0.5)
    wait_for(lambda: job(cluster, "ls")["jobs"] == before["jobs"], 30, "the results are the same", 0.5)
    assert "repo-rm ci/app" in cluster.run("job", "show", removal["id"]).stdout
    assert cluster.run("job", "show", "absent").returncode == 5
    assert request("POST", node.host, 14002, "/gc?dry_run=true&job=x").status == 400
    assert request("POST", node.host, 14002, "/gc?dry_run=true").body == b'{"blobs":0,"bytes":0,"condemned":0}\n'


@pytest.mark.cluster(nodes=1, agents=0, replica=True)
def test_a_node_that_has_just_restarted_runs_what_is_due(cluster: Production, tools: Tools) -> None:
    node, clock = cluster.nodes[0], Path(cluster.folder, "clock")
    for number in range(3):
        node.push_image("ci/app", f"pr-{number}", [b"%d" % number])
    assert job(cluster, "ls")["jobs"] == []
    assert node.stop() == 0
    clock.write_bytes(struct.pack("qq", 25 * 3600, 0))
    node.environment = {"LD_PRELOAD": tools.nemesis_shim, "NEMESIS_CONTROL": str(clock)}
    cluster.wait_ready([node.start()])
    wait_for(lambda: all(schedule["last_ms"] for schedule in job(cluster, "ls")["schedules"]), 120, "every schedule has run", 1)
    assert {one["kind"] for one in job(cluster, "ls")["jobs"]} == {"retention", "replicate", "tag-history", "metadata-cleanup", "cache-expiry"}
    assert node.registry("GET", "/v2/ci/app/tags/list").json()["tags"] == ["pr-1", "pr-2"]


def test_a_job_outlives_its_connection_until_it_is_cancelled(kraken: str) -> None:
    with Production(kraken, agents=0) as cluster, contextlib.closing(ObjectStore(f"{cluster.subnet.prefix}.210")) as store:
        s3 = {"endpoint": f"{store.host}:{PORT}", "bucket": BUCKET, "region": "eu", "disable_ssl": True}
        cluster.settings["backup"] = {"to": {"backend": {"s3": s3 | {"aws_access_key_id": "key", "aws_secret_access_key": "secret"}}}}
        for node in cluster.nodes:
            cluster.write_config(node)
        node = cluster.start().nodes[0]
        link = cluster.cleanup.enter_context(contextlib.closing(Link(node.host, (node.host, 14002))))

        for event in ("cut", "cancel", "interrupt", "crash"):
            held = store.hold("PUT", "set.json", Step.BEGIN)
            with backup_through(cluster, link) as client:
                held.wait()
                running = wait_for_state(cluster, "RUNNING")["id"]
                if event == "cut":
                    link.cut()
                    assert any(f"reconnecting to job {running}" in line for line in client.stdout)
                    held.release()
                    assert job(cluster, "show", running, "--watch")["state"] == "SUCCESS"
                    link.mend()
                    code, text = 0, "Copied"
                elif event == "cancel":
                    assert job(cluster, "cancel", running)["state"] == "CANCELLED"
                    code, text = 1, "was cancelled"
                elif event == "interrupt":
                    client.send_signal(signal.SIGINT)
                    assert job(cluster, "show", running, "--watch", code=1)["state"] == "CANCELLED"
                    code, text = -signal.SIGINT, ""
                else:
                    node.kill()
                    cluster.wait_ready([node.start()])
                    assert "origin0 restarted" in cluster.run("job", "show", running).stdout
                    code, text = 4, f"kraken job show {running}"
                assert text in client.communicate(timeout=90)[0] and client.returncode == code
