"""Emulated agents. Each sends the nodes what src/agent would, over its own connections, but exchanges no pieces."""

import asyncio
import hashlib
import json
import random
import re
import resource
import time
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from bench.clients import ORIGIN_PORT, TAG_PORT, TRACKER_PORT, escape, tag_path
from bench.fleet.image import REPOSITORY

CACHED_BLOBS = 1000
HEARTBEAT_SECONDS = 30
REFRESH_SECONDS = 1800
REFRESH_SPREAD_PER_AGENT = 0.1
TIMEOUT_SECONDS = 10

Seed = dict[str, str]  # "digest" and "info_hash"
Tally = Counter[tuple[str, int]]  # by kind and second

# Together, the agents hold more records than a tracker keeps.
BLOBS = [{"digest": f"sha256:{name}", "info_hash": name[:40]} for name in (hashlib.sha256(b"%d" % i).hexdigest() for i in range(5 * CACHED_BLOBS))]


@dataclass(frozen=True)
class Plan:
    nodes: Sequence[str]
    start: float  # monotonic; the other times are seconds after it
    pull: range
    end: float
    layers: Sequence[str]
    swarm_layers: Sequence[Seed]
    direct_layers: Sequence[str]


class Connection(asyncio.Protocol):
    transport: asyncio.Transport

    def __init__(self) -> None:
        self.received = b""
        self.response: asyncio.Future[bytes] | None = None

    def data_received(self, data: bytes) -> None:
        self.received += data
        head, separator, body = self.received.partition(b"\r\n\r\n")
        length = re.search(rb"(?i)content-length: (\d+)", head)
        if separator and length and len(body) == int(length[1]) and self.response and not self.response.done():
            self.received = b""
            if head.startswith(b"HTTP/1.1 200"):
                self.response.set_result(body)
            else:
                self.response.set_exception(OSError(head[:12].decode()))

    def connection_lost(self, error: Exception | None) -> None:
        if self.response and not self.response.done():
            self.response.set_exception(ConnectionResetError())


class Agent:
    def __init__(self, number: int, plan: Plan, tally: Tally) -> None:
        self.number, self.plan, self.tally = number, plan, tally
        self.address = f"127.2.{number // 250}.{number % 250 + 1}"
        self.peer = {"peer_id": list(hashlib.sha1(self.address.encode()).digest()), "ip": self.address, "port": 16001, "origin": False, "complete": False}
        self.idle: dict[tuple[str, int], Connection] = {}
        self.fleet_size = 0

    def count(self, kind: str) -> None:
        self.tally[kind, int(time.monotonic() - self.plan.start)] += 1

    async def exchange(self, server: tuple[str, int], request: bytes) -> bytes:
        loop, connection = asyncio.get_running_loop(), self.idle.pop(server, None)
        if connection is None or connection.transport.is_closing():
            transport, connection = await loop.create_connection(Connection, *server, local_addr=(self.address, 0))
            connection.transport = transport
        self.count("requests")
        connection.response = loop.create_future()
        connection.transport.write(request)
        try:
            body = await connection.response
            self.idle.setdefault(server, connection)
            return body
        finally:
            if self.idle.get(server) is not connection:
                connection.transport.abort()

    async def request(self, key: int, port: int, target: str, body: Any = None, headers: str = "") -> bytes | None:
        """Tries each node once, beginning with the one that `key` selects."""
        text = "" if body is None else json.dumps(body)
        head = f"{'POST' if text else 'GET'} {target} HTTP/1.1\r\nHost: localhost\r\nKraken-Swarm: 1\r\n{headers}Content-Length: {len(text)}\r\n\r\n"
        for attempt in range(len(self.plan.nodes)):
            try:
                async with asyncio.timeout(TIMEOUT_SECONDS):
                    return await self.exchange((self.plan.nodes[(key + attempt) % len(self.plan.nodes)], port), (head + text).encode())
            except OSError:
                self.count("failovers")
        self.count("failures")
        return None

    def tracker_of(self, seed: Seed) -> int:
        return int(seed["digest"][7:11], 16) % len(self.plan.nodes)

    async def report(self, seeds: Sequence[Seed], is_refresh: bool) -> None:
        batches: dict[int, list[Seed]] = {}
        for seed in seeds:
            batches.setdefault(self.tracker_of(seed), []).append(seed)
        for tracker, blobs in batches.items():
            self.count("announces")
            await self.request(tracker, TRACKER_PORT, "/seeds", {"peer": self.peer, "refresh": is_refresh, "blobs": blobs})

    async def refresh(self, within: float) -> None:
        await asyncio.sleep(random.uniform(0, within))
        await self.report(random.Random(self.number).sample(BLOBS, CACHED_BLOBS), is_refresh=True)

    async def heartbeats(self, tasks: asyncio.TaskGroup) -> None:
        await asyncio.sleep(random.uniform(0, HEARTBEAT_SECONDS))
        is_ready, was_reachable, backoff = True, True, 1
        while True:
            probes = [] if is_ready else [await self.request(self.number, port, "/readiness") for port in (TAG_PORT, TRACKER_PORT)]
            body = await self.request(self.number, TRACKER_PORT, "/agents", {"name": f"agent{self.number}", "address": self.address})
            response = json.loads(body or "{}")
            self.fleet_size = max(self.fleet_size, response.get("agents", 0))
            if body and not was_reachable:
                tasks.create_task(self.refresh(self.fleet_size * REFRESH_SPREAD_PER_AGENT))
            is_ready, was_reachable = bool(response.get("ready")) and all(probes), bool(body)
            await asyncio.sleep((HEARTBEAT_SECONDS if is_ready else backoff) * random.uniform(0.75, 1))
            backoff = 1 if is_ready else min(2 * backoff, HEARTBEAT_SECONDS)

    async def pull(self) -> None:
        await asyncio.sleep(self.plan.start + random.uniform(self.plan.pull.start, self.plan.pull.stop) - time.monotonic())
        namespace = f"/namespace/{escape(REPOSITORY)}"
        await self.request(0, TAG_PORT, tag_path(f"{REPOSITORY}:v1"), headers=f"Kraken-Agent: name=agent{self.number}&address={self.address}\r\n")
        await self.request(self.number, TRACKER_PORT, f"{namespace}/lookup", {"digests": self.plan.layers, "content_max": 65536, "hashes": True})
        for digest in self.plan.direct_layers:
            await self.request(self.number, ORIGIN_PORT, f"{namespace}/blobs/{digest}?stale=true")
        digests = [seed["digest"] for seed in self.plan.swarm_layers]
        self.count("announces")
        await self.request(0, TRACKER_PORT, f"{namespace}/announce", {"image": digests[0], "digests": digests, "peer": self.peer})
        await asyncio.sleep(1)  # the layers, at 1 Gbit/s
        await self.report(self.plan.swarm_layers, is_refresh=False)
        self.count("pulls")


def play(numbers: range, plan: Plan) -> Tally:
    """Plays these agents in this process."""
    tally: Tally = Counter()

    async def run() -> None:
        async with asyncio.timeout_at(plan.start + plan.end), asyncio.TaskGroup() as tasks:
            for number in numbers:
                agent = Agent(number, plan, tally)
                for activity in (agent.heartbeats(tasks), agent.refresh(REFRESH_SECONDS), agent.pull()):
                    tasks.create_task(activity)

    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    try:
        asyncio.run(run())
    except TimeoutError:
        return tally
    raise AssertionError("heartbeats never end")
