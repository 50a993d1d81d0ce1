"""No client's way of reading adds up to a wrong file."""

import http.client
import random
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress

import pytest

from tests.process.models.site import Site
from tests.support.harness import SLACK, random_bytes, wait_for
from tests.support.harness.disks import small_disk

KB, SIZE = 1 << 10, 5 << 20


def chunks(length: int) -> list[tuple[int, int]]:
    return [(first, min(first + length, SIZE)) for first in range(0, SIZE, length)]


PATTERNS = {
    "whole": [(0, SIZE)],
    "resumed": [(0, 2000 * KB), (2000 * KB, SIZE)],
    "probe_then_chunks": [(0, 1), *chunks(2048 * KB)],
    "small_chunks": chunks(512 * KB),
    "header_first": [(0, 8), (8, 50 * KB), (50 * KB, SIZE)],
    "footer_first": [(SIZE - 8, SIZE), (SIZE - 64 * KB, SIZE - 8), (0, SIZE - 64 * KB)],
    "backwards": chunks(700 * KB)[::-1],
}


class Reader:
    """Keeps every byte that it gets, verifies nothing, and continues after any failure but a refusal."""

    def __init__(self, host: str, path: str, ranges: list[tuple[int, int]]) -> None:
        self.host, self.path, self.ranges = host, path, list(ranges)
        self.file, self.received, self.is_refused = bytearray(SIZE), [], False

    def step(self, timeout: float) -> bool:
        """Returns whether it has ended."""
        if self.ranges and not self.is_refused:
            at, end = self.ranges[0]
            with closing(http.client.HTTPConnection(self.host, 16000, timeout=timeout)) as connection, suppress(OSError, http.client.HTTPException):
                connection.request("GET", f"/hf/acme/patterns/resolve/main/{self.path}", headers={"Range": f"bytes={at}-{end - 1}"} if end - at < SIZE else {})
                response = connection.getresponse()
                self.is_refused = response.status == 412
                while response.status < 300 and (part := response.read1(1 << 20)):
                    self.file[at : at + len(part)] = part
                    self.received.append(slice(at, at := at + len(part)))
            self.ranges[:1] = [(at, end)] if at < end else []
        return self.is_refused or not self.ranges

    def finish(self) -> Reader:
        wait_for(lambda: self.step(10 * SLACK), 180, f"{self.path} is complete or refused")
        return self


@pytest.mark.parametrize("seed", [pytest.param(1, marks=pytest.mark.sanitized), *(pytest.param(seed, marks=pytest.mark.long) for seed in range(2, 6))])
def test_wrong_bytes_outages_and_restarts(kraken: str, seed: int) -> None:
    rng = random.Random(seed)
    patterns = {f"{kind}-{name}.bin": ranges for name, ranges in PATTERNS.items() for kind in ("wrong", "cut")}
    files = {path: rng.randbytes(SIZE) for path in patterns}
    with Site(kraken, nodes=1, agents=1) as site, ThreadPoolExecutor(len(files)) as pool:
        (node,), (agent,), hub = site.nodes, site.agents, site.hub
        hub.publish("acme/patterns", files)
        hub.wrong, hub.cut = ({path for path in files if path.startswith(kind)} for kind in ("wrong", "cut"))
        site.start()
        readers = [Reader(agent.host, path, ranges) for path, ranges in patterns.items()]
        next(reader for reader in readers if reader.path == "wrong-header_first.bin").step(60)
        for fault in rng.sample([node, agent, hub], 3):
            hub.is_down = fault is hub
            steps = [pool.submit(reader.step, 2) for reader in readers]
            rng.choice(steps).result()
            if fault is not hub:
                fault.kill()
                site.wait_ready([fault.start()])
            for step in steps:
                step.result()
        hub.is_down, hub.wrong = False, set()
        for reader in pool.map(Reader.finish, readers):
            has_wrong_bytes = any(reader.file[part] != files[reader.path][part] for part in reader.received)
            assert reader.is_refused == has_wrong_bytes, reader.path
        assert any(reader.is_refused for reader in readers)
        for path, ranges in patterns.items():
            assert Reader(agent.host, path, ranges).finish().file == files[path], path


def test_a_wrong_header_that_is_requested_again_is_forgiven_once(kraken: str) -> None:
    files = {"healed.bin": random_bytes(SIZE, 1), "wrong-twice.bin": random_bytes(SIZE, 2)}
    with Site(kraken, nodes=1, agents=1) as site:
        site.hub.publish("acme/patterns", files)
        site.hub.wrong = set(files)
        site.start()

        def read(path: str, first: int, end: int) -> Reader:
            return Reader(site.agents[0].host, path, [(first, end)]).finish()

        for path in ("healed.bin", "wrong-twice.bin", "wrong-twice.bin"):
            assert read(path, 0, 8).file[:8] != files[path][:8]
        site.hub.wrong = set()
        site.nodes[0].kill()  # it remembers ranges
        site.wait_ready([site.nodes[0].start()])
        assert read("healed.bin", 0, 8).file[:8] == files["healed.bin"][:8]
        assert [read(path, 8, SIZE).is_refused for path in ("healed.bin", "healed.bin", "wrong-twice.bin")] == [False, True, True]


def test_headers_fetch_no_file_and_a_file_may_exceed_the_cache(kraken: str) -> None:
    content, target = random_bytes(48 << 20, 1), "/hf/acme/large/resolve/main/large.bin"
    with Site(kraken, nodes=1, agents=1) as site:
        (agent,) = site.agents
        site.cleanup.enter_context(small_disk(agent.folder, "32m"))
        site.write_config(agent)
        site.hub.publish("acme/large", {"large.bin": content})
        site.start()
        for wanted, part in {"0-7": content[:8], "8-99999": content[8:100_000], "-65536": content[-65536:]}.items():
            assert agent.registry("GET", target, headers={"Range": f"bytes={wanted}"}).body == part
        assert site.hub.sent["acme/large", "large.bin"] == 100_000 + 65536
        assert agent.registry("GET", target, headers={"Range": "bytes=100000-"}).body == content[100_000:]


@pytest.mark.sanitized
def test_a_slow_host_streams_once_a_node_has_verified_the_file(kraken: str) -> None:
    content = random_bytes(32 << 20, 1)
    slow = "scheduler: {conn: {bandwidth: {enable: true, ingress_bits_per_sec: 2Mbit, egress_bits_per_sec: 1Gbit}}}\n"
    with Site(kraken, nodes=1, agents=1, agent_yaml=slow) as site:
        (agent,) = site.agents
        site.hub.publish("acme/slow", {"slow.bin": content})
        held = site.hub.held["slow.bin"] = threading.Event()
        site.start()
        with closing(http.client.HTTPConnection(agent.host, 16000, timeout=10 * SLACK)) as connection:
            connection.request("GET", "/hf/acme/slow/resolve/main/slow.bin")
            wait_for(lambda: agent.metric("kr_p2p_received_bytes_total") > 0, 60, "the agent has a piece of the growing file")
            held.set()
            assert connection.getresponse().read(512 * KB) == content[: 512 * KB]
            assert agent.metric("kr_p2p_received_bytes_total") < len(content)
