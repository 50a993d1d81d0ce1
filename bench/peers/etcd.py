"""An etcd cluster with default settings."""

import contextlib
import signal
import subprocess
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from tests.support.harness import UNREACHABLE, request, require_program, wait_for

CLIENT_PORT, PEER_PORT = 2379, 2380


class Member:
    def __init__(self, host: str, prefix: Sequence[str], hosts: Sequence[str], root: Path) -> None:
        self.host, self.address = host, f"{host}:{CLIENT_PORT}"
        self.log = root / f"{host}.log"
        self.process: subprocess.Popen[bytes] | None = None
        self.command = [
            *prefix,
            "etcd",
            f"--name={host}",
            f"--data-dir={root / host}",
            f"--listen-client-urls=http://{self.address}",
            f"--advertise-client-urls=http://{self.address}",
            f"--listen-peer-urls=http://{host}:{PEER_PORT}",
            f"--initial-advertise-peer-urls=http://{host}:{PEER_PORT}",
            "--initial-cluster=" + ",".join(f"{peer}=http://{peer}:{PEER_PORT}" for peer in hosts),
            f"--initial-cluster-token={root.name}",
        ]

    def start(self) -> None:
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(self.command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()
            self.process = None

    def resume(self) -> None:
        assert self.process
        self.process.send_signal(signal.SIGCONT)

    def get(self, target: str) -> bytes:
        """The body of a successful response, or nothing."""
        with contextlib.suppress(*UNREACHABLE):
            response = request("GET", self.host, CLIENT_PORT, target, timeout=5)
            if response.status == 200:
                return response.body
        assert self.process and self.process.poll() is None, f"etcd exited: {self.log.read_text(encoding='utf-8')[-2000:]}"
        return b""


def etcd_leader(members: Sequence[Member]) -> Member:
    """Wait until every member is healthy, and return the leader."""
    wait_for(lambda: all(b"true" in member.get("/health") for member in members), 60, "etcd is healthy")
    leaders = wait_for(lambda: [member for member in members if b"\netcd_server_is_leader 1" in member.get("/metrics")], 60, "etcd has a leader")
    return leaders[0]


@contextlib.contextmanager
def etcd_cluster(hosts: Mapping[str, Sequence[str]]) -> Iterator[list[Member]]:
    """`hosts` maps each member's address to the prefix of its command, such as `ip netns exec NAME`."""
    require_program("etcd")
    with tempfile.TemporaryDirectory(prefix="kraken-etcd-") as root, contextlib.ExitStack() as stack:
        members = [Member(host, prefix, list(hosts), Path(root)) for host, prefix in hosts.items()]
        for member in members:
            stack.callback(member.kill)
            member.start()
        etcd_leader(members)
        yield members
