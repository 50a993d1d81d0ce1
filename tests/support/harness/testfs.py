"""`kraken testfs` as a storage backend."""

import os
import shutil
import subprocess
from collections.abc import Sequence
from typing import Self

from tests.support.harness.client import answers
from tests.support.harness.cluster import Cluster
from tests.support.harness.waiting import wait_for

PORT = 14000


class TestFs:
    """`kraken testfs` on an address of the cluster's subnet; its files outlive the process."""

    __test__ = False  # not a test class, despite its name

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.host = f"{cluster.subnet.prefix}.200"
        self.root = os.path.join(cluster.folder, "store")
        self.process: subprocess.Popen[bytes] | None = None

    def start(self) -> Self:
        os.makedirs(self.root, exist_ok=True)
        command = [self.cluster.kraken, "testfs", "--host", self.host, "--port", str(PORT), "--root", self.root]
        with open(os.path.join(self.cluster.folder, "testfs.log"), "ab") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        wait_for(lambda: answers(self.host, PORT, "/health"), 20, "testfs answers")
        return self

    def stop(self) -> None:
        if self.process is not None:
            self.process.kill()
            self.process.wait()
            self.process = None

    def tag(self, repository: str, tag: str) -> str | None:
        """The tag's digest, or None."""
        path = os.path.join(self.root, "docker/registry/v2/repositories", repository, "_manifests/tags", tag, "current/link")
        try:
            with open(path, encoding="utf-8") as file:
                return file.read()
        except FileNotFoundError:
            return None


class Site:
    """A cluster that writes to testfs, or to the backends in `entries`."""

    def __init__(self, kraken: str, agents: int = 0, entries: Sequence[str] | None = None) -> None:
        self.cluster = Cluster(kraken, agents=agents)
        self.store = TestFs(self.cluster)
        entries = entries or [f"{{testfs: {{addr: '{self.store.host}:{PORT}'}}}}"]
        self.cluster.node_yaml = "backends:\n" + "".join(f"  - {{namespace: .*, backend: {entry}}}\n" for entry in entries)
        for process in self.cluster.nodes + self.cluster.agents:
            self.cluster.write_config(process)

    def __enter__(self) -> Self:
        self.cluster.__enter__()
        return self

    def __exit__(self, *what: object) -> None:
        self.store.stop()
        self.cluster.__exit__(*what)

    def wipe(self) -> None:
        """Restarts all processes with empty data directories."""
        for process in self.cluster.nodes + self.cluster.agents:
            process.kill()
        for process in self.cluster.nodes + self.cluster.agents:
            shutil.rmtree(process.folder, ignore_errors=True)
        self.cluster.start()
