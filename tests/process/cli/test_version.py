"""The CLI, the status API and the metrics identify the running build."""

import json
import re
import subprocess

import pytest

from tests.support.harness import ROOT, Production
from tests.support.harness.released import released_binary


def build_info(kraken: str) -> tuple[str, str]:
    """The version and commit that `kraken version` prints."""
    line = subprocess.check_output([kraken, "version"], text=True)
    match = re.fullmatch(r"kraken (\d+\.\d+\.\d+) \(commit ([0-9a-f]{7,}(?:-dirty)?|unknown)\)\n", line)
    assert match, line
    return match[1], match[2]


def test_the_binary_prints_the_project_version_and_its_commit(kraken: str) -> None:
    version, commit = build_info(kraken)
    assert f"project(kraken VERSION {version} " in (ROOT / "CMakeLists.txt").read_text()
    assert subprocess.check_output([kraken, "--version"], text=True) == f"kraken {version} (commit {commit})\n"


@pytest.mark.sanitized
@pytest.mark.shared
def test_nodes_and_agents_export_build_info(kraken: str, cluster: Production) -> None:
    version, commit = build_info(kraken)
    for process in cluster.nodes + cluster.agents:
        assert process.metric("kraken_build_info", version=version, commit=commit) == 1, process.name
        for name, labels in (("kraken_built_info", {}), ("kraken_build_info", {"release": version})):
            with pytest.raises(KeyError):  # a typing error in a test must not read as zero
                process.metric(name, **labels)


def test_status_shows_each_build_in_a_mixed_cluster(kraken: str) -> None:
    version, commit = build_info(kraken)
    with Production(kraken, nodes=2, agents=0, settings={"backup": None}) as cluster:
        cluster.kraken = released_binary(cluster.folder)
        old_version, old_commit = build_info(cluster.kraken)
        assert old_version != version
        cluster.nodes[1].start()
        cluster.kraken = kraken
        cluster.nodes[0].start()
        cluster.wait_ready()
        for node in cluster.nodes:
            status = json.loads(cluster.run("status", "--host", node.host, "-o", "json").stdout)
            builds = {row["label"]: (row["version"], row.get("commit")) for row in status["nodes"]}
            assert builds == {"origin0": (version, commit), "origin1": (old_version, old_commit)}

            table = cluster.run("status", "--host", node.host).stdout
            header, *rows = table[table.index("NODE ") :].splitlines()[:3]
            assert [row[header.index("VERSION") :].strip() for row in rows] == [f"{version} ({commit})", f"{old_version} ({old_commit})"], table
