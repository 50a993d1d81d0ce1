"""Hosts in network namespaces around a router, on links that the kernel limits in both directions."""

import contextlib
import ctypes
import os
import subprocess
import sys
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Self

from tests.support.harness import require, require_program
from tests.support.harness.netns import Network, Place, ip

QUEUE_MS = 10
BURST_BYTES = 80_000  # holds the largest segment that TCP hands to a device


@contextlib.contextmanager
def inside(namespace: str) -> Iterator[None]:
    """Applies to this thread, and to the threads and processes that it starts meanwhile."""

    def switch(descriptor: int) -> None:
        if ctypes.CDLL(None, use_errno=True).setns(descriptor, 0) != 0:
            raise OSError(ctypes.get_errno(), "setns")

    with open("/proc/thread-self/ns/net", "rb") as previous, open(f"/run/netns/{namespace}", "rb") as target:
        switch(target.fileno())
        try:
            yield
        finally:
            switch(previous.fileno())


def batch(program: str, commands: Iterable[str]) -> None:
    subprocess.run([program, "-batch", "-"], input="".join(f"{command}\n" for command in commands), text=True, check=True)


class Links(contextlib.ExitStack):
    """The calling thread is inside the router until the block ends."""

    def __init__(self, nodes: int, hosts: int) -> None:
        super().__init__()
        self.nodes = [Place(f"kf{os.getpid()}n{i}", f"node{i}", f"10.1.0.{i + 1}") for i in range(nodes)]
        self.hosts = [Place(f"kf{os.getpid()}h{i}", f"host{i}", f"10.2.0.{i + 1}") for i in range(hosts)]
        self.store = Place(f"kf{os.getpid()}s", "store", "10.3.0.1")  # an upstream or a bucket
        self.places = [*self.nodes, *self.hosts, self.store]
        self.flows: list[str] = []  # the counter of each iptables rule

    def connect(self, host_process: str = "") -> Self:
        """With `host_process`, the first host is the network namespace of the process with that ID."""
        reason = Network.missing()
        require(not reason, reason)
        router = f"kf{os.getpid()}"
        for name in [router, *(place.name for place in self.places)]:
            ip("netns", *(("attach", name, host_process) if host_process and name == self.hosts[0].name else ("add", name)))
            self.callback(ip, "netns", "del", name)
        self.enter_context(inside(router))
        for setting, value in {"ip_forward": "1", "conf/all/rp_filter": "0", "conf/default/rp_filter": "0"}.items():
            Path("/proc/sys/net/ipv4", setting).write_text(value, encoding="ascii")
        for place in self.places:
            batch("ip", [f"link add {place.link} up type veth peer eth0 netns {place.name}", f"addr add 10.0.0.1 peer {place.address} dev {place.link}"])
            with inside(place.name):
                address, route = f"addr add {place.address} peer 10.0.0.1 dev eth0", "route add default via 10.0.0.1 congctl cubic"
                batch("ip", ["link set lo up", "link set eth0 up", address, route])
        return self

    def limit(self, mbit: float, round_trip_ms: float, node_share: float = 1, node_queue_ms: float = QUEUE_MS) -> None:
        """The round trip is added to all traffic except that between nodes."""
        for place in self.places:
            rate, queue_ms = (mbit * node_share, node_queue_ms) if place in self.nodes else (mbit, QUEUE_MS)
            bucket = f"root tbf rate {rate}mbit burst {max(BURST_BYTES, int(rate * 500))} latency {queue_ms + round_trip_ms}ms"
            batch("tc", [f"qdisc add dev {place.link} {bucket}"])
            with inside(place.name):
                batch("tc", [f"qdisc add dev eth0 {bucket}"])
        if round_trip_ms:
            command = [sys.executable, str(Path(__file__).with_name("delay.py")), "delay", str(round_trip_ms / 2e3)]
            delay = self.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE))
            self.callback(delay.kill)
            assert delay.stdout and delay.stdout.readline(), "the delay device did not start"
            exempt = [f"rule add priority 1 {match} table main" for match in ("iif delay", "iif lo", "from 10.1.0.0/16 to 10.1.0.0/16")]
            batch("ip", ["link set delay up txqueuelen 20000", "route add default dev delay table 7", *exempt, "rule add priority 2 table 7"])

    def count(self, name: str, sources: Iterable[Place], targets: Iterable[Place]) -> None:
        """Adds a counter to `traffic`, or replaces one. Needs iptables."""
        addresses = [[place.address for place in places] for places in (sources, targets)]
        subprocess.run([require_program("iptables"), "-A", "FORWARD", "-s", ",".join(addresses[0]), "-d", ",".join(addresses[1])], check=True)
        self.flows += [name] * len(addresses[0]) * len(addresses[1])

    @contextlib.contextmanager
    def vanished(self, places: Sequence[Place]) -> Iterator[None]:
        """Their packets are dropped silently, in both directions."""
        rules = [f"{side} {place.address} blackhole" for place in places for side in ("from", "to")]
        batch("ip", (f"rule add {rule}" for rule in rules))
        yield
        batch("ip", (f"rule del {rule}" for rule in rules))

    def traffic(self) -> dict[str, float]:
        """Bytes on the wire so far. What nodes send each other cancels out."""
        rows = {name.strip(): fields.split() for name, _, fields in (line.partition(":") for line in Path("/proc/thread-self/net/dev").read_text(encoding="ascii").splitlines())}
        traffic: dict[str, float] = {
            "from_nodes": sum(int(rows[node.link][0]) - int(rows[node.link][8]) for node in self.nodes),
            "into_hosts": sum(int(rows[host.link][8]) for host in self.hosts),
            "from_store": int(rows[self.store.link][0]),
        }
        traffic |= dict.fromkeys(self.flows, 0)
        rules = subprocess.check_output(["iptables", "-nvxL", "FORWARD"], text=True).splitlines()[2:] if self.flows else []
        for name, rule in zip(self.flows, rules, strict=True):
            traffic[name] += int(rule.split()[1])
        return traffic
