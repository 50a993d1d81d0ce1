"""A cluster whose hosts have names, and a DNS that keeps silent about some of them (tests/support/fault/silent_names.cc)."""

import os
import time

from tests.support.harness import SLACK, Cluster, Node, random_bytes, wait_for
from tests.support.harness.tools import Tools


class Names:
    """node0.test, node1.test, .. for all processes of the cluster, and cluster.test for all nodes."""

    def __init__(self, cluster: Cluster, shim: str) -> None:
        self.cluster = cluster
        self.path = os.path.join(cluster.folder, "names")
        self.answer()
        for process in cluster.nodes + cluster.agents:
            process.environment = {"LD_PRELOAD": os.path.abspath(shim), "NAMES": self.path}
        hashstate = "".join(f"  node{node.index}.test:\n    label: origin{node.index}\n" for node in cluster.nodes)
        for node in cluster.nodes:
            cluster.write_config(node, hashstate)
            with open(node.config, encoding="utf-8") as file:
                text = file.read()
            with open(node.config, "w", encoding="utf-8") as file:
                file.write(text.replace("node:\n", f"node:\n  label: origin{node.index}\n", 1))
                file.write("access: {open: true}\ntls: {server: {disabled: true}}\n")  # a name may lead to another host

    def answer(self, silent: tuple[str, ...] = ()) -> None:
        nodes = self.cluster.nodes
        names = {f"node{node.index}.test": node.host for node in nodes}
        names["cluster.test"] = " ".join(node.host for node in nodes)
        with open(self.path + ".new", "w", encoding="utf-8") as file:
            file.writelines(f"{name} {'silent' if name in silent else to}\n" for name, to in names.items())
        os.rename(self.path + ".new", self.path)


def test_names_that_dns_never_answers_cost_neither_quorum_nor_time(kraken: str, tools: Tools) -> None:
    with Cluster(kraken, nodes=3, agents=1) as cluster:
        names = Names(cluster, tools.silent_names)
        agent = cluster.agents[0]
        with open(agent.config, encoding="utf-8") as file:
            text = file.read().replace(f"hosts: [{', '.join(node.host for node in cluster.nodes)}]", "dns: cluster.test")
        with open(agent.config, "w", encoding="utf-8") as file:
            file.write(text)
        cluster.start()
        first, second, third = cluster.nodes
        digest = first.push_taggable("r/x", random_bytes(2_000, 1))

        # One host is gone, and nobody knows its name any more. Another one comes back: the first must find it, where it was last.
        third.kill()
        second.kill()
        names.answer(silent=("node1.test", "node2.test", "cluster.test"))
        second.start()

        def writes(node: Node) -> bool:
            try:
                return bool(node.put_tag(f"r/x:{node.name}", digest).status == 200)
            except ConnectionRefusedError:  # a node votes before it serves clients
                return False

        wait_for(lambda: writes(first) and writes(second), 60, "two of three nodes are a quorum")
        assert "net.dns_silent name=node1.test" in first.log_text(), "it was asked, and did not answer"
        content = random_bytes(50_000, 2)
        assert agent.pull_blob("r/x", second.push_blob("r/x", content)) == content

        # Nor does the end of a process wait for DNS.
        began = time.monotonic()
        assert [process.stop() for process in (agent, first, second)] == [0, 0, 0]
        assert time.monotonic() - began < 20 * SLACK
        names.answer()
        cluster.start()
        assert third.get_tag("r/x:node1").body.decode().strip() == digest
