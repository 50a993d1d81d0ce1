"""Two clusters that replicate to each other over links that a test can cut.

with Two(kraken) as two:
    two.here.push_image("library/app", "v1", [b"layer"])
    two.links[0].cut()
"""

import time
from collections.abc import Sequence
from typing import Self

from tests.support.harness.cluster import Cluster
from tests.support.harness.link import Link
from tests.support.harness.waiting import wait_for


class Two:
    """Two clusters. `kinds` gives the type of remote that each has for the other, or None."""

    def __init__(self, kraken: str, kinds: Sequence[str | None] = ("kraken", "kraken"), more: str = "", match: str = ".*", nodes: int = 1) -> None:
        self.clusters = [Cluster(kraken, nodes=nodes), Cluster(kraken, nodes=nodes)]
        self.here, self.there = (cluster.nodes[0] for cluster in self.clusters)
        self.links = []
        for cluster, other, kind in zip(self.clusters, (self.there, self.here), kinds):
            link = Link(f"{cluster.subnet.prefix}.100", (other.host, 15004 if kind == "stock" else 15000))
            self.links.append(link)
            if kind == "stock":
                cluster.node_yaml = f"build_index: {{remotes: {{'{link.address}': ['{match}']}}}}\n"
            elif kind:
                cluster.node_yaml = f"remotes: {{there: {{address: 'http://{link.address}', match: ['{match}']{more}}}}}\n"
            for node in cluster.nodes:
                cluster.write_config(node)

    def __enter__(self) -> Self:
        for cluster in self.clusters:
            cluster.__enter__()
        for node in self.clusters[0].nodes + self.clusters[1].nodes:
            node.start()
        for cluster in self.clusters:
            cluster.wait_ready()
        return self

    def __exit__(self, *what: object) -> None:
        for link in self.links:
            link.close()
        for cluster in self.clusters:
            cluster.__exit__(*what)

    def wait_silent(self) -> None:
        """Waits until the links are idle for longer than the delay between two tasks."""

        def is_silent() -> bool:
            before = [link.bytes for link in self.links]
            time.sleep(4)
            return before == [link.bytes for link in self.links]

        wait_for(is_silent, 30, "both clusters are silent")
