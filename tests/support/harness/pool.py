"""Running clusters that consecutive tests share."""

import contextlib

from tests.support.harness.cluster import Cluster


def running_pids(cluster: Cluster) -> list[int]:
    return [process.running.pid for process in cluster.nodes + cluster.agents if process.alive()]


class Pool:
    """Keeps one cluster of each profile, with three nodes and two agents."""

    def __init__(self, kraken: str) -> None:
        self.kraken = kraken
        self.clusters: dict[type[Cluster], tuple[Cluster, list[int]]] = {}

    def take(self, profile: type[Cluster]) -> Cluster:
        if profile not in self.clusters:
            with contextlib.ExitStack() as unless_started:
                cluster = unless_started.enter_context(profile(self.kraken, nodes=3, agents=2)).start()
                unless_started.pop_all()
            self.clusters[profile] = cluster, running_pids(cluster)
        return self.clusters[profile][0]

    def give_back(self, profile: type[Cluster], failed: bool) -> None:
        """Discards the cluster if the test failed, and fails the test if a process has exited."""
        cluster, pids = self.clusters[profile]
        if failed or running_pids(cluster) != pids:
            del self.clusters[profile]
            cluster.close(failed=True)
            assert failed, "a process of the shared cluster exited; a test that injects faults cannot be marked `shared`"

    def close(self) -> None:
        with contextlib.ExitStack() as closing:
            for cluster, _ in self.clusters.values():
                closing.callback(cluster.close)
