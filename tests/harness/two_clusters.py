"""Two clusters that replicate to each other over links that a test can cut.

with Two(kraken) as two:
    two.here.push_image("library/app", "v1", [b"layer"])
    two.links[0].cut()
"""

import contextlib
import socket
import threading
import time
from collections.abc import Iterable, Sequence
from typing import Self

from tests.harness.cluster import Cluster
from tests.harness.waiting import wait_for


class Link:
    """A TCP proxy that counts bytes and can be cut."""

    def __init__(self, host: str, target: tuple[str, int]) -> None:
        self.listener = socket.create_server((host, 0))
        self.address = f"{host}:{self.listener.getsockname()[1]}"
        self.target = target
        self.bytes = 0
        self.is_cut = False
        self.cut_after: int | None = None  # bytes
        self.open: list[socket.socket] = []
        threading.Thread(target=self.accept, daemon=True).start()

    def connect(self) -> socket.socket | None:
        """Returns None if the link is cut or the target is down."""
        with contextlib.suppress(OSError):
            return None if self.is_cut else socket.create_connection(self.target)
        return None

    def accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                near, _ = self.listener.accept()
                far = self.connect()
                if far is None:
                    near.close()
                    continue
                self.open += [near, far]
                for source, sink in ((near, far), (far, near)):
                    threading.Thread(target=self.pass_on, args=(source, sink), daemon=True).start()

    def pass_on(self, source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                self.bytes += len(data)
                if self.cut_after and self.bytes > self.cut_after:
                    self.cut_after = None
                    self.cut()
                sink.sendall(data)
        self.hang_up((source, sink))

    @staticmethod
    def hang_up(ends: Iterable[socket.socket]) -> None:
        """Closes both directions, so that a sender fails instead of blocking."""
        for end in ends:
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
            end.close()

    def cut(self) -> None:
        self.is_cut = True
        self.hang_up(self.open)

    def mend(self) -> None:
        self.is_cut = False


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
            link.cut()
            link.listener.close()
        for cluster in self.clusters:
            cluster.__exit__(*what)

    def wait_silent(self) -> None:
        """Waits until the links are idle for longer than the delay between two tasks."""

        def is_silent() -> bool:
            before = [link.bytes for link in self.links]
            time.sleep(4)
            return before == [link.bytes for link in self.links]

        wait_for(is_silent, 30, "both clusters are silent")
