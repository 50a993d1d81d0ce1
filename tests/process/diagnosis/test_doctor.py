"""`kraken doctor`: each fault is found, with a sentence that says what to do, also by a user who may read nothing."""

import glob
import os
import tempfile

from tests.support.harness import Cluster, Process, require
from tests.support.harness.doctor import doctor
from tests.support.harness.netns import Network

NOBODY = 65534


def edit(process: Process, before: str, after: str) -> None:
    with open(process.config, encoding="utf-8") as file:
        text = file.read()
    assert before in text, text
    with open(process.config, "w", encoding="utf-8") as file:
        file.write(text.replace(before, after, 1))


def flip(path: str, at: int) -> None:
    with open(path, "r+b") as file:
        file.seek(at)
        byte = file.read(1)[0]
        file.seek(at)
        file.write(bytes([byte ^ 1]))


def test_a_healthy_node_and_agent_are_good_running_or_not(kraken: str) -> None:
    with Cluster(kraken, nodes=1, agents=1) as cluster:
        cluster.start()
        for process in cluster.nodes + cluster.agents:
            code, said = doctor(kraken, process.config)
            assert code == 0 and f"{process.role}: running and ready" in said["good"], said
        for process in cluster.agents + cluster.nodes:
            assert process.stop() == 0
        assert doctor(kraken, cluster.nodes[0].config)[0] == 0
        code, said = doctor(kraken, cluster.agents[0].config)
        assert code == 1 and [one for one in said["BAD"] if "no node is reachable" in one] == said["BAD"], said


def test_a_damaged_table_is_named_and_what_to_do(kraken: str) -> None:
    with Cluster(kraken, nodes=1) as cluster:
        cluster.start()
        node = cluster.nodes[0]
        node.push_taggable("r/x", b"content")
        for _ in range(2):  # what its log held goes into tables
            assert node.stop() == 0
            node.start()
            cluster.wait_ready()
        table = max(glob.glob(f"{node.folder}/metadata/*.sst"), key=os.path.getsize)
        for running in (True, False):
            if not running:
                assert node.stop() == 0
                table = max(glob.glob(f"{node.folder}/metadata/*.sst"), key=os.path.getsize)
            before = {path: os.path.getmtime(path) for path in glob.glob(f"{node.folder}/metadata/**", recursive=True)}
            assert "store: logs and tables are intact" in doctor(kraken, node.config)[1]["good"]
            flip(table, os.path.getsize(table) // 3)
            code, said = doctor(kraken, node.config)
            assert code == 1 and any(os.path.basename(table) in one and "kraken repair --set-aside" in one for one in said["BAD"]), said
            flip(table, os.path.getsize(table) // 3)
            after = {path: os.path.getmtime(path) for path in glob.glob(f"{node.folder}/metadata/**", recursive=True)}
            assert running or before.keys() == after.keys(), "it changes nothing"


def test_a_full_disk_of_each_store_is_found_with_how_much_to_free(kraken: str) -> None:
    with Cluster(kraken, nodes=1, agents=1) as cluster:
        for process, count in ((cluster.nodes[0], 2), (cluster.agents[0], 1)):
            for _ in range(count):
                edit(process, "reserve: 64MB", "reserve: 900TB")
            _, said = doctor(kraken, process.config)
            full = [one.split(":")[0] for one in said["BAD"] if "the disk is full. Free " in one]
            assert full == (["metadata.path", "blobs.path"] if process.role == "node" else ["store.path"]), said


def test_a_loopback_bind_that_others_cannot_reach_is_found(kraken: str) -> None:
    """On a host of its own, beside another one; DoctorAddresses in tests/unit/tools finds the same without root."""
    with Network(2) as network, Cluster(kraken, nodes=1, agents=1) as cluster:
        here, other = network.places
        node, agent = cluster.nodes[0], cluster.agents[0]
        cluster.write_config(node, f"  {node.host}:\n    label: origin0\n  {other.address}:\n    label: origin1\n")
        _, said = doctor(kraken, node.config, prefix=here.prefix)
        assert any(one.startswith("node.host: ") and other.address in one and "Set node.host to" in one for one in said["BAD"]), said
        assert any(one.startswith("hashstate: origin0 has the loopback address") and "use this host's network address" in one for one in said["BAD"]), said
        edit(agent, f"hosts: [{node.host}]", f"hosts: [{other.address}]")
        _, said = doctor(kraken, agent.config, prefix=here.prefix)
        assert any(one.startswith("agent.host: ") and "other agents cannot reach" in one for one in said["BAD"]), said


def test_without_root_it_says_what_it_could_not_look_at(kraken: str) -> None:
    require(os.geteuid() == 0, "running a command as another user needs root")
    with Cluster(kraken, nodes=1, agents=1) as cluster, tempfile.TemporaryDirectory(prefix="kraken-doctor-") as readable:
        os.chmod(readable, 0o755)
        cluster.start()
        for process in cluster.nodes + cluster.agents:
            with open(process.config, encoding="utf-8") as file:
                text = file.read()
            config = os.path.join(readable, f"{process.name}.yaml")
            with open(config, "w", encoding="utf-8") as file:
                file.write(text)
            os.chmod(config, 0o644)
            code, said = doctor(kraken, config, user=NOBODY)
            assert code == 0 and f"{process.role}: running and ready" in said["good"], said
            if process.role == "node":
                assert any(one.startswith("store: not checked") and "sudo" in one for one in said["note"]), said
