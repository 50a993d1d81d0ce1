"""An agent shares its disk with other programs."""

import shutil
from pathlib import Path

import pytest

from tests.harness import Production, digest_of, random_bytes, wait_for
from tests.harness.disks import small_disk

MB = 1 << 20


@pytest.mark.sanitized
@pytest.mark.external
def test_an_agent_keeps_its_reserve_free_and_evicts_no_more(kraken: str) -> None:
    with Production(kraken, nodes=1, agents=1, upstream_link={"rate": 2 * MB}) as cluster:
        (node,), (agent,) = cluster.nodes, cluster.agents
        cluster.cleanup.enter_context(small_disk(agent.folder, "40m"))
        Path(agent.config).write_text(Path(agent.config).read_text().replace("64MB", "25%"))
        cluster.start()
        assert agent.metric("kraken_disk_reserve_bytes") == 10 * MB
        layers = [random_bytes(size * MB, seed) for seed, size in enumerate((6, 6, 6, 10))]

        def cached() -> list[bool]:
            return [any(agent.find(f"cache/*/*/{digest_of(layer)[7:]}")) for layer in layers]

        for layer in layers[:3]:
            assert agent.pull_blob("team-a/app", node.push_blob("team-a/app", layer)) == layer
        # This one just fits, and takes longer than the interval between two checks.
        assert agent.pull_blob("upstream/app", cluster.upstream.put(layers[3])) == layers[3]
        wait_for(lambda: all(cached()), 10, "all layers are cached")

        Path(agent.folder, "unpacked").write_bytes(bytes(9 * MB))
        wait_for(lambda: shutil.disk_usage(agent.folder).free >= 10 * MB, 30, "the reserve is free again")
        assert cached() == [False, False, True, True]
        assert agent.pull_blob("team-a/app", digest_of(layers[0])) == layers[0]
