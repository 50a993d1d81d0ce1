"""Each fault is reported once, with its cause, subject and remedy, and the report ends when the fault does."""

import json
import os
import re
import shutil
import signal
import struct
import subprocess
import tarfile
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from tests.process.diagnosis.checks import SMALL, output, restart, sole_problem, wait_healthy
from tests.support.harness import ROOT, SLACK, Node, Process, Production, digest_of, random_bytes, request, wait_for
from tests.support.harness.access import HASH
from tests.support.harness.object_store import ObjectStore
from tests.support.harness.tools import Tools

SCRIPTS = ROOT / "examples/distributed/scripts"
pytestmark = [pytest.mark.full, pytest.mark.slow]


class Site(Production):
    """Repositories under s3/ go to a bucket of their own."""

    def _start_services(self):
        settings = super()._start_services()
        self.bucket = ObjectStore(f"{self.subnet.prefix}.203")
        self.cleanup.callback(self.bucket.close)
        settings["backends"].insert(0, {"namespace": "^s3/", "name": "images", "backend": "BUCKET"})
        return settings

    def extra_yaml(self, process: Process) -> str:
        return super().extra_yaml(process).replace('"BUCKET"', self.bucket.backend())

    def script_environment(self) -> dict[str, str]:
        """With a systemctl that keeps kraken-node's state in files, so that no test reaches the machine's own."""
        systemctl = Path(self.folder, "systemctl")
        systemctl.write_text(
            '#!/bin/sh\ncd "$(dirname "$0")"\ncase "$*" in\n  *show*kraken-node) cat "$5" ;;\n'
            "  *start*) echo >>starts; [ ! -e broken ] && echo active >ActiveState ;;\nesac\n"
        )
        systemctl.chmod(0o755)
        path = f"{self.folder}:{os.defpath}"
        return {"PATH": path, "KRAKEN": self.kraken, "KRAKEN_SITE": self.folder, "KRAKEN_HOST": self.nodes[0].host, **self.cli_environment}

    def script(self, name: str, *arguments: str) -> subprocess.CompletedProcess[str]:
        done = subprocess.run([SCRIPTS / name, *arguments], env=self.script_environment(), input="", capture_output=True, text=True, check=False)
        print(done.stderr, done.stdout, sep="")
        return done


@pytest.fixture(scope="module")
def shared_site(kraken: str) -> Iterator[Site]:
    with Site(kraken, max_replica=2, settings=SMALL) as made:
        yield made.start()


@pytest.fixture
def site(shared_site: Site) -> Iterator[Site]:
    for process in shared_site.nodes + shared_site.agents:
        if not process.alive():  # the harness kills whatever the previous test started
            process.kill()
            shared_site.write_config(process)
            process.start()
    shared_site.wait_ready()
    wait_healthy(shared_site)
    yield shared_site
    shared_site.bucket.status = None
    wait_healthy(shared_site)


def edit(process: Process, pattern: str, replacement: str) -> None:
    text, count = re.subn(pattern, replacement, Path(process.config).read_text())
    assert count == 1
    Path(process.config).write_text(text)


def flip_a_byte(node: Node, digest: str) -> None:
    with open(node.blob_file(digest), "r+b") as file:
        first = file.read(1)[0]
        file.seek(0)
        file.write(bytes([first ^ 1]))


def test_a_healthy_cluster_reports_its_data_and_no_problem(site: Site) -> None:
    for number, node in enumerate(site.nodes):
        node.push_blob("team-a/app", random_bytes(1 << 20, number))
        assert node.status()["problems"] == []

    def blob_bytes() -> int:
        return sum(node["disk"]["blobs"].get("used_bytes", 0) for node in site.nodes[0].status()["nodes"])

    wait_for(lambda: 6 << 20 <= blob_bytes() < 50 << 20, 90, "two replicas of each blob are counted, and no other files", interval=1)
    assert site.run("repair").returncode == 0
    assert sum(node.metric("kraken_blob_copies", copies="2") for node in site.nodes) >= 3
    assert sum(node.metric("kraken_agents") for node in site.nodes) >= 2
    for certificate in ("server", "ca", "agents_ca"):
        assert site.nodes[0].metric("kraken_cert_not_after_timestamp_seconds", cert=certificate) > datetime.now(UTC).timestamp()
    for process, port, limit in ((site.nodes[0], 14002, 1500), (site.agents[0], 16002, 300)):
        assert len(re.findall(rb"(?m)^\w", request("GET", process.host, port, "/metrics").body)) <= limit
    assert site.run("status", "--exit-when", "redundant", "--timeout", "120").returncode == 0
    assert site.script("cluster_recovery.sh", "check").stdout.count(" yes ") == 3
    assert "COMMITS/S" in site.script("performance_monitor.sh", "monitor", "--interval", "1").stdout


def test_top_shows_the_node_that_is_busy(site: Site) -> None:
    command = [SCRIPTS / "performance_monitor.sh", "watch", "--interval", "1", "-o", "json"]
    with subprocess.Popen(command, env=site.script_environment(), stdout=subprocess.PIPE) as top:  # exits when the pipe closes

        def busy() -> list[str]:
            site.nodes[1].registry("GET", "/v2/")
            return [node["node"] for node in json.loads(top.stdout.readline())["nodes"] if node["registry_requests_per_second"]]

        wait_for(lambda: busy() == ["origin1"], 30, "the requests are counted")


def test_a_killed_node(site: Site) -> None:
    victim, log = site.nodes[2], Path(site.folder, "monitor")
    with log.open("w") as file:  # it starts with the node that is about to die
        command = [SCRIPTS / "cluster_recovery.sh", "monitor", "--host", victim.host]
        monitor = subprocess.Popen(
            command, env=site.script_environment() | {"CHECK_INTERVAL": "1", "RECOVERY_ENABLED": "false"}, stdout=file, stderr=file, start_new_session=True
        )
    try:
        wait_for(lambda: "Healthy" in log.read_text(), 30, "the monitor runs")
        victim.kill()
        killed = datetime.now(UTC)
        wait_for(lambda: re.search(r"down +origin2", site.run("events").stdout), 60, "the outage is an event", interval=1)
        problem = sole_problem(site, "down", "refused")
        assert problem["subject"] == "origin2"
        assert killed - timedelta(seconds=5 * SLACK) < datetime.fromisoformat(problem["since"]) <= killed + timedelta(seconds=1)
        assert "pushes and pulls work; no further node may fail" in site.run("status").stdout
        assert site.nodes[0].metric("kraken_failure_tolerance") == 0
        checked = site.script("cluster_recovery.sh", "check")
        assert checked.returncode == 4 and re.search("origin2 +no", checked.stdout)
        assert site.run("status", "--exit-when", "ok", "--timeout", "1").returncode == 4

        Path(site.folder, "UnitFileState").write_text("masked\n")
        healed = site.script("cluster_recovery.sh", "recover", "--wait", "0")
        assert healed.returncode == 1 and "systemctl unmask kraken-node" in healed.stderr and "origin2: unreachable" in healed.stdout
        victim.start()
        wait_for(lambda: "resolved down origin2" in log.read_text(), 60, "the monitor sees the node return")
        assert "Recovery attempt" not in log.read_text()
    finally:
        os.killpg(monitor.pid, signal.SIGTERM)
        monitor.wait()


def test_the_monitor_tries_to_recover_each_outage_a_few_times(site: Site) -> None:
    files = {
        "UnitFileState": "enabled",
        "ActiveState": "failed",
        "starts": "",
        "broken": "",
        ".env": 'CHECK_INTERVAL=1\r\nexport MAX_RECOVERY_ATTEMPTS="2" # few\r\n',
    }
    for name, content in files.items():
        Path(site.folder, name).write_text(content)
    log = Path(site.folder, "monitor")
    with log.open("w") as file:
        monitor = subprocess.Popen(
            [SCRIPTS / "cluster_recovery.sh", "monitor"], env=site.script_environment(), stdout=file, stderr=file, start_new_session=True
        )
    try:
        for outage in (1, 2):
            site.nodes[2].stop()
            wait_for(lambda outage=outage: log.read_text().count("Giving up on origin2 after") == outage, 90, "the attempts are used up")
            assert log.read_text().count("of 2 for origin2") == 2 * outage <= len(Path(site.folder, "starts").read_text())
            site.nodes[2].start()
            wait_for(lambda outage=outage: log.read_text().count("Recovered") >= outage, 90, "the monitor sees the node return")
    finally:
        os.killpg(monitor.pid, signal.SIGTERM)
        monitor.wait()
        Path(site.folder, ".env").unlink()


def test_heal_starts_a_failed_unit_and_restores_a_replica(site: Site) -> None:
    for name, content in {"UnitFileState": "enabled", "ActiveState": "failed", "starts": "", "broken": ""}.items():
        Path(site.folder, name).write_text(content)
    assert "Would start kraken-node" in site.script("cluster_recovery.sh", "recover", "--dry-run").stdout
    failed = site.script("cluster_recovery.sh", "recover")
    assert failed.returncode == 1 and "journalctl -u kraken-node" in failed.stderr
    assert Path(site.folder, "starts").read_text() == "\n" * 3

    Path(site.folder, "broken").unlink()
    digest = site.nodes[0].push_blob("team-a/app", b"deleted by mistake")
    holder = next(node for node in site.nodes if node.has_file(digest))
    os.unlink(holder.blob_file(digest))
    healed = site.script("cluster_recovery.sh", "recover")
    assert healed.returncode == 0 and "Started kraken-node" in healed.stdout
    wait_for(lambda: holder.has_file(digest), 60, "the replica is back")


def test_a_full_blob_disk(site: Site) -> None:
    node = site.nodes[1]
    edit(node, r'(uploads", "reserve":) "64MB"', r"\1 900TB")
    restart(node)
    problem = sole_problem(site, "not_ready", r"uploads go to the other nodes.* free, reserve 900.0 TB; [\d.]+ TB short")
    assert problem["subject"] == f"origin1:{node.folder}/blobs"
    site.write_config(node)
    restart(node)


def test_a_flipped_byte_is_an_event(site: Site) -> None:
    digest = site.nodes[0].push_blob("team-a/app", random_bytes(200_000, 4))
    damaged, intact = (node for node in site.nodes if node.has_file(digest))
    flip_a_byte(damaged, digest)
    damaged.registry("GET", f"/v2/team-a/app/blobs/{digest}")
    told = rf"(?s){digest} +the copy on origin{damaged.index} is corrupt.*{digest} [^\n]* replaced from origin{intact.index}"
    wait_for(lambda: re.search(told, site.run("events").stdout), 30, "the repair is listed", interval=0.5)
    assert damaged.metric("kraken_integrity_failures_total", where="blob") >= 1
    assert len(output(site, "events", "--limit", "2")["events"]) == 2


def test_a_blob_whose_copies_are_all_damaged(site: Site) -> None:
    content = random_bytes(200_000, 5)
    digest = site.nodes[0].push_blob("team-a/app", content)  # no manifest names it, so the backend has no copy
    holders = [node for node in site.nodes if node.has_file(digest)]
    for node in holders:
        flip_a_byte(node, digest)
    assert holders[0].registry("GET", f"/v2/team-a/app/blobs/{digest}").status != 200
    sole_problem(site, "no_copy", digest)
    # The shard's leader counts, and may just have changed.
    wait_for(lambda: sum(node.metric("kraken_blob_copies", copies="0") for node in site.nodes) == 1, 60, "the blob is counted once")
    site.nodes[0].push_blob("team-a/app", content)


def test_a_different_weight_in_one_hashstate(site: Site) -> None:
    node = site.nodes[1]
    edit(node, r'("origin2", "weight":) 100', r"\1 200")
    node.running.send_signal(signal.SIGHUP)
    problem = sole_problem(site, "config_differs", r"hashstate.origin2 differs .*weight 200 here, .*weight 100 on origin0.*until all nodes agree")
    assert problem["subject"] == "origin1"
    site.write_config(node)
    node.running.send_signal(signal.SIGHUP)


def test_different_protect_rules(site: Site) -> None:
    node = site.nodes[0]
    edit(node, "prod/", "staging/")
    restart(node)
    site.wait_ready([node])
    assert sole_problem(site, "config_differs", "protect differs")["subject"] == "origin0"
    assert [one["id"] for one in output(site, "doctor", "--config", node.config) if one["kind"] == "BAD"] == ["D04"]
    site.write_config(node)
    restart(node)


def test_revoked_s3_credentials(site: Site) -> None:
    site.bucket.status = 403
    for number in range(4):
        site.nodes[0].push_image(f"s3/app{number}", "v1", [random_bytes(1000, number)])
    problem = sole_problem(site, "backend", r"403.*pending writes: 8, the oldest for \d")  # four manifests and their tags
    assert "images" in problem["subject"]
    assert min(node.metric("kraken_backend_up", backend=problem["subject"]) for node in site.nodes) == 0
    assert max(node.metric("kraken_task_oldest_age_seconds") for node in site.nodes) > 0
    site.bucket.status = None
    wait_healthy(site)


def test_a_slow_disk(site: Site, tools: Tools) -> None:
    node, control = site.nodes[1], Path(site.folder, "faults")
    node.environment = {"LD_PRELOAD": tools.disk_faults, "FAULT_CONTROL": str(control)}
    restart(node)
    wait_healthy(site)
    control.with_suffix(".new").write_text("sync-slow */metadata/*.log 1500\n")
    control.with_suffix(".new").rename(control)

    def write_and_look() -> bool:
        site.run("health")
        return node.metric("kraken_problems", code="slow_disk") == 1

    try:
        wait_for(write_and_look, 60, "the disk is found slow", interval=1)
        assert sole_problem(site, "slow_disk", r"a sync takes 1\.\d s; this node now leads")["subject"] == "origin1"
    finally:
        control.unlink()  # the next tests use the same node


def test_a_wrong_clock(site: Site, tools: Tools) -> None:
    node, control = site.nodes[2], Path(site.folder, "clock")
    control.write_bytes(struct.pack("qq", -150, 0))
    node.environment = {"LD_PRELOAD": tools.nemesis_shim, "NEMESIS_CONTROL": str(control)}
    restart(node)
    assert sole_problem(site, "clock_skew", r"the clock is 2m \d+s behind")["subject"] == "origin2"
    with control.open("r+b") as file:
        file.write(bytes(8))


def test_a_list_in_containerds_config_path(site: Site, tmp_path: Path) -> None:
    agent = site.agents[0]
    restart(agent)
    site.wait_ready([agent])
    settings = 'version = 3\n[plugins."io.containerd.cri.v1.images".registry]\nconfig_path = "/etc/containerd/certs.d{}"\n'
    for name, content in {
        "etc/containerd/config.toml": settings.format(":/etc/docker/certs.d"),
        "etc/containerd/certs.d/docker.io/hosts.toml": '[host."http://127.0.0.1:16000"]\n',
        "var/lib/containerd/io.containerd.content.v1.content/blobs/sha256/00": "",
    }.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(content)
    doctor = ("doctor", "--config", agent.config, "--root", str(tmp_path))
    done = site.run(*doctor)
    assert done.returncode == 1 and re.search(r"BAD +containerd .* skips every mirror \[D41\]\n +next: kraken runtime configure", done.stdout), done.stdout
    assert "requested none from this agent [D48]" in done.stdout and "checks: 1 bad" in done.stdout, done.stdout

    (tmp_path / "etc/containerd/config.toml").write_text(settings.format(""))
    agent.pull_blob("team-a/app", site.nodes[0].push_blob("team-a/app", b"through the agent"))
    assert [one["kind"] for one in output(site, *doctor) if one["what"] == "containerd" and "preheat.md" not in one["text"]] == ["good"]


def test_a_slow_agent(site: Site) -> None:
    fast, slow = site.agents
    with open(slow.config, "a", encoding="utf-8") as file:
        file.write("scheduler: {conn: {bandwidth: {enable: true, ingress_bits_per_sec: 8Mbit}}}\n")
    restart(slow)
    site.wait_ready([slow])
    layer = random_bytes(10 << 20, 10)
    site.nodes[0].push_image("team-a/large", "v1", [layer])
    assert "No running agent" in site.run("explain", "pull", "team-a/large:v1").stdout
    for agent in (fast, slow, slow):
        assert agent.pull_manifest("team-a/large", "v1").status == 200
        assert agent.pull_blob("team-a/large", digest_of(layer)) == layer
    said = site.run("explain", "pull", "team-a/large:v1").stdout
    print(said)
    assert re.search(r"agent1 spent \d+% .* network: it receives (1\.\d MB|[\d.]+ KB)/s, the others .* scheduler.conn.bandwidth", said)
    wait_for(lambda: slow.metric("kraken_pull_duration_seconds_count", size="medium", result="ok") == 2, 30, "each pull is counted")
    assert [pull["agent"] for pull in output(site, "explain", "pull", "team-a/large:v1", "--agent", "agent0")["pulls"]] == ["agent0"]
    assert site.run("explain", "pull", "team-a/large:none").returncode == 5


@pytest.mark.sanitized
def test_a_debug_bundle_has_no_secrets(site: Site, tmp_path: Path) -> None:
    node, config, log, out = site.nodes[0], tmp_path / "node.yaml", tmp_path / "log", tmp_path / "bundle.tar"
    text = re.sub(r'("url": "[^"]+)', r"\1hooks/hunter1", Path(node.config).read_text())
    config.write_text(f"{text}cluster: {{token: hunter2}}\nlog: {{file: {log}}}\n")
    log.write_text(node.log_text() + "POST /hooks/hunter1 hunter2 Bearer word https://user:hunter3@bucket.example/key?signature=hunter4\n")
    command = ("debug", "bundle", "--config", str(config), "--out", str(out))
    assert site.run(*command).returncode == 1 and not out.exists()
    assert site.run(*command, "--yes").returncode == 0 and out.stat().st_mode & 0o077 == 0
    assert site.run(*command, "--yes").returncode == 1
    with tarfile.open(out) as archive:
        files = {member.name.removeprefix("kraken-debug/"): archive.extractfile(member).read().decode() for member in archive}
    assert files.keys() >= {"events.json", "tasks.json", "metrics/origin2.txt", "node/config.yaml", "node/doctor.txt"}, files.get("missing.txt")
    assert len(json.loads(files["status.json"])["nodes"]) == 3 and "https://bucket.example" in files["node/log.txt"]
    for secret in ("hunter", "Bearer word", "PRIVATE KEY", HASH):
        assert not [name for name, content in files.items() if secret in content], secret


@pytest.mark.cluster(nodes=5, agents=0, settings={"raft": {"shards": 32}})
def test_shards_on_other_nodes_lack_a_leader_only_without_a_quorum(cluster: Production) -> None:
    def counts() -> set[float]:
        return {node.metric("kraken_shards_without_leader") for node in cluster.nodes if node.alive()}

    wait_for(lambda: counts() == {0} and not any(node.metric("kraken_problems") for node in cluster.nodes), 30, "no node sees a problem", interval=0.5)
    lost = sum(2 * len({"origin3", "origin4"} & set(shard["voters"])) >= len(shard["voters"]) for shard in cluster.nodes[0].status()["shards"])
    assert lost > 0
    for node in cluster.nodes[3:]:
        node.kill()
    wait_for(lambda: counts() == {lost}, 60, f"every node counts {lost} shards", interval=0.5)


@pytest.mark.cluster(nodes=4, agents=0, settings=SMALL)
def test_a_removed_node_is_no_problem_but_two_lost_disks_are(cluster: Production) -> None:
    wait_healthy(cluster)
    *staying, removed = cluster.nodes
    for node in staying:
        edit(node, rf', "{removed.host}": {{.*?}}', "")
        node.running.send_signal(signal.SIGHUP)
    wait_for(lambda: "safe to stop" in cluster.run("status").stdout or len(staying[0].status()["nodes"]) == 3, 120, "the node has left", interval=1)
    assert [node.status()["problems"] for node in staying] == [[], [], []]
    assert removed.metric("kraken_problems") == 0
    removed.kill()
    assert staying[0].status()["problems"] == []

    for node in staying[1:]:
        node.kill()
        shutil.rmtree(node.folder)
    for is_one_back_empty in (False, True):
        if is_one_back_empty:
            staying[1].start()
            wait_for(lambda: staying[0].status()["nodes"][1]["up"], 60, "the empty node runs", interval=0.5)
        problem = sole_problem(cluster, "no_leader", "no quorum without origin1, origin2")
        status = cluster.run("status")
        assert status.returncode == 4 and "repair replace" not in status.stdout
    for node in staying:
        node.kill()
    assert problem["next"] == "kraken heal  # on origin2"
    preview = cluster.run(*problem["text"].split("`")[1].replace("/etc/kraken/node.yaml", staying[0].config).replace("'", "").split()[1:])
    assert preview.returncode == 0 and "Nothing was written" in preview.stdout, preview
