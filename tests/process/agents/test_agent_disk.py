"""An agent shares its disk with other programs."""

import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.request import urlopen

import pytest

from tests.support.harness import Production, digest_of, random_bytes, wait_for
from tests.support.harness.disks import small_disk
from tests.support.harness.slow_disks import slow_file_system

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


@pytest.mark.long
def test_a_pull_bypasses_a_slow_disk_and_a_preheat_still_fills_it(kraken: str) -> None:
    with ThreadPoolExecutor() as pool, Production(kraken, nodes=1, agents=1) as cluster:
        (node,), (agent,) = cluster.nodes, cluster.agents
        cluster.cleanup.enter_context(slow_file_system(agent.folder, MB))
        cluster.start()
        layer = random_bytes(50 * MB, 1)
        manifest, (digest,) = node.push_image("team-a/app", "v1", [layer])

        def is_cached(blob: str) -> bool:
            return any(agent.find(f"cache/*/*/{blob[7:]}"))

        received = bytearray()
        with urlopen(f"http://{agent.host}:{agent.registry_port}/v2/team-a/app/blobs/{digest}", timeout=60) as response:
            while agent.metric("kr_agent_passed_through_total") == 0:
                received += response.read(MB)
                assert len(received) < len(layer) / 2, "the download has not left the disk"
            preheat = pool.submit(cluster.run, "preheat", "start", "--agents", agent.name, "team-a/app:v1")
            wait_for(lambda: received.extend(response.read(MB // 8)) or is_cached(manifest), 60, "the agent has begun to preheat", interval=0.5)
            received += response.read()
        assert received == layer
        assert preheat.result().returncode == 0, preheat.result().stdout
        assert is_cached(digest)
