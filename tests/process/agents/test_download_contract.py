"""Every origin and size of a blob, read in every way through agents, under each kind of trouble."""

import contextlib
import http.client
import json
import os
import shutil
import threading
import time
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.support.harness import Agent, Connection, Node, Production, digest_of, request, wait_for
from tests.support.harness.client import SLACK, UNREACHABLE
from tests.support.harness.cpu_limit import cpu_limit
from tests.support.harness.disks import small_disk

MB = 1 << 20
ORIGINS = ("evicted", "pushed", "upstream", "being pushed")
SIZES = {"tiny": 3000, "ordinary": 2 * MB + 1, "oversized": 18 * MB + 1}  # for the cache, and for a window in memory
CACHE_BYTES = 10 * MB
READS = ("whole", "ranged", "resumed")  # one agent each


@dataclass(eq=False)
class Blob:
    origin: str
    size: str

    def __post_init__(self):
        self.content = os.urandom(SIZES[self.size])
        self.digest = digest_of(self.content)
        self.repository = "upstream/app" if self.origin == "upstream" else "team-a/app"
        self.path = f"/v2/{self.repository}/blobs/{self.digest}"
        self.wrong = bytes([self.content[0] ^ 1]) + self.content[1:]
        self.begun = threading.Event()


class Site(Production):
    def __init__(self, kraken: str, cache_bytes: int = CACHE_BYTES, **options):
        self.cache_bytes = cache_bytes
        super().__init__(kraken, agents=len(READS), bucket_link={"rate": 15 * MB}, **options)
        self.blobs = [Blob(origin, size) for origin in ORIGINS for size in SIZES]
        self.pool = ThreadPoolExecutor(64)
        self.cleanup.callback(self.pool.shutdown, wait=False)

    def complete(self, process, text):
        return super().complete(process, text).replace('store: {', f'store: {{"size": "{self.cache_bytes}B", ')

    def of(self, origin: str) -> list[Blob]:
        return [blob for blob in self.blobs if blob.origin == origin]

    def describe(self, blob: Blob) -> dict:
        target = f"/namespace/{blob.repository.replace('/', '%2F')}/blobs/{blob.digest}/metainfo?hashes=0"
        answer = request("GET", self.nodes[0].host, 15003, target)
        return json.loads(answer.body) if answer.status == 200 else {"Pending": True} if answer.status == 202 else {}

    def prepare(self, is_corrupt: bool = False) -> Node:
        """Leaves the upstream's responses and the pushes half done. Returns the node that fetches the largest blob."""
        node, evicted = self.start().nodes[0], self.of("evicted")
        node.push_image("team-a/app", "old", [blob.content for blob in evicted])
        wait_for(lambda: not any(one.has_file(blob.digest) for one in self.nodes for blob in evicted[1:]), 60, "all but the tiny blob are evicted")
        for blob in self.of("pushed"):
            node.push_blob(blob.repository, blob.content)
        self.upstream.second_halves.clear()
        self.upstream.blobs |= {blob.digest: blob.wrong if is_corrupt else blob.content for blob in self.of("upstream")}
        if is_corrupt:
            for blob in evicted[1:]:
                next(Path(self.backend.root).rglob(f"{blob.digest[7:]}/data")).write_bytes(blob.wrong)
            for blob in [*self.of("pushed"), evicted[0]]:
                Path(next(one for one in self.nodes if one.has_file(blob.digest)).blob_file(blob.digest)).write_bytes(blob.wrong)
        label = wait_for(lambda: self.describe(self.of("upstream")[-1]).get("Growing"), 30, "the fetch begins")["Source"]
        fetcher = next(one for one in self.nodes if f"origin{one.index}" == label)
        other = next(one for one in self.nodes if one is not fetcher)
        self.pushes = [self.pool.submit(self.push_slowly, other, blob, blob.wrong if is_corrupt else blob.content) for blob in self.of("being pushed")]
        wait_for(lambda: all(self.describe(blob) for blob in self.of("being pushed")), 30, "the pushes begin")
        return fetcher

    def push_slowly(self, node: Node, blob: Blob, content: bytes) -> int:
        def halves():
            yield content[: len(content) // 2]
            self.upstream.second_halves.wait()
            yield content[len(content) // 2 :]

        return node.registry("POST", f"/v2/{blob.repository}/blobs/uploads/?digest={blob.digest}", body=halves(), headers={"Content-Length": str(len(content))}).status

    def begin_reads(self) -> dict[tuple[Blob, str], Future]:
        """Returns once the whole reads have their first bytes, which no source has finished by then."""
        reads = {(blob, how): self.pool.submit(read, agent, blob, how) for blob in self.blobs for agent, how in zip(self.agents, READS, strict=True)}
        for blob in self.blobs:
            assert blob.size == "tiny" or blob.begun.wait(30 * SLACK), blob
        return reads

    def finish(self, reads: dict[tuple[Blob, str], Future]) -> dict[tuple[Blob, str], str]:
        """The reads that did not return the right bytes."""
        self.upstream.second_halves.set()
        return {key: future.result() for key, future in reads.items() if future.result() != "right"}


def read(agent: Agent, blob: Blob, how: str) -> str:
    size = len(blob.content)
    ranges = {"whole": [(0, None)], "ranged": [(0, 2), (size - 51, size), (size // 3, size // 2)], "resumed": [(size // 4, None)]}[how]
    for first, end in ranges:
        with contextlib.closing(http.client.HTTPConnection(agent.host, 16000, timeout=60 * SLACK)) as connection:
            try:
                connection.request("GET", blob.path, headers={} if how == "whole" else {"Range": f"bytes={first}-{end - 1 if end else ''}"})
                response = connection.getresponse()
                body = response.read(1)
                if how == "whole":
                    blob.begun.set()
                body += response.read()
            except UNREACHABLE as error:
                return "timed out" if isinstance(error, TimeoutError) else "failed: cut off"
        if len(body) < int(response.headers["Content-Length"]):
            return "failed: cut off"
        if response.status >= 300:
            return f"failed: {response.status} {body!r}"
        if body != blob.content[first:end]:
            return "wrong"
    return "right"


@pytest.mark.sanitized
def test_agents_share_every_blob_and_the_upstream_sends_it_once(kraken):
    with Site(kraken) as site:
        site.prepare()
        reads = site.begin_reads()
        for blob in site.of("upstream"):
            assert reads[blob, "ranged"].result() == "right"  # while half of it is missing
            assert site.agents[0].registry("HEAD", blob.path).headers["Content-Length"] == str(len(blob.content))
        assert site.finish(reads) == {}
        assert [push.result() for push in site.pushes] == [201] * 3
        # Not the bytes sent: a node that changes to parallel ranges drops what its first connection has in flight.
        assert sorted(site.upstream.whole_reads) == sorted(blob.digest for blob in site.of("upstream"))
        assert not {size // 4 for size in SIZES.values()} & set(site.upstream.resumed_at)
        assert site.upstream.range_bytes < 1.2 * sum(SIZES.values())  # a sixth may have been read lazily too
        assert sum(agent.metric("kr_p2p_received_bytes_total", **{"from": "peer"}) for agent in site.agents) > 4 * MB
        for agent in site.agents:
            assert 0 < agent.bytes_in("**/data") <= CACHE_BYTES


def test_nodes_that_are_short_of_cpu_break_no_response(kraken):
    with Site(kraken) as site:
        site.prepare()
        with cpu_limit(site.nodes, 0.1):
            assert site.finish(site.begin_reads()) == {}
            assert [push.result() for push in site.pushes] == [201] * 3


def test_the_download_limit_holds_for_every_origin(kraken):
    rate = 3 * MB
    limits = {"enable": True, "ingress_bits_per_sec": 10**10, "egress_bits_per_sec": 10**10, "torrent_ingress_bits_per_sec": 8 * rate}
    with Site(kraken, agent_yaml=f"scheduler: {json.dumps({'conn': {'bandwidth': limits}})}\n") as site:
        site.prepare()
        began, seconds = time.monotonic(), {}
        reads = site.begin_reads()
        for (blob, how), future in reads.items():
            if (blob.size, how) == ("oversized", "whole"):
                future.add_done_callback(lambda _, origin=blob.origin: seconds.update({origin: time.monotonic() - began}))
        assert site.finish(reads) == {}
        assert min(seconds.values()) > 0.9 * SIZES["oversized"] / rate, seconds


@pytest.mark.parametrize("fault", [pytest.param("kill", marks=pytest.mark.sanitized), "pause"])
def test_losing_the_fetching_node_breaks_no_response(kraken, fault):
    with Site(kraken) as site:
        fetcher, largest = site.prepare(), site.of("upstream")[-1]
        reads = site.begin_reads()
        other = next(node for node in site.nodes if node is not fetcher)
        with contextlib.closing(Connection(other.host, 15000, site.ci, timeout=60 * SLACK)) as direct:
            direct.request("GET", largest.path)
            response = direct.getresponse()
            assert response.read(8 * MB) == largest.content[: 8 * MB]
            getattr(fetcher, fault)()
            assert site.finish(reads) == {}
            assert response.read() == largest.content[8 * MB :]
        assert max(site.upstream.resumed_at, default=0) > 0, "another owner continues from its copy"
        fetcher.kill()


def test_a_pause_of_the_node_that_receives_a_push_breaks_no_response(kraken):
    with Site(kraken) as site:
        fetcher = site.prepare()
        reads = site.begin_reads()
        receiver = next(node for node in site.nodes if node is not fetcher)
        receiver.pause()
        time.sleep(6)  # the fault: long enough for the other nodes to look for a new source
        receiver.resume()
        # A new request may get 404 meanwhile, since only that node knows of the push.
        broken = [(blob, how) for blob, how in site.finish(reads) if blob.origin != "being pushed" or (how == "whole" and blob.size != "tiny")]
        assert broken == []


def test_a_blob_stays_readable_while_the_commit_of_its_push_waits(kraken):
    # A second read of an uncommitted blob takes room again, and must not evict a blob that the test still waits for.
    with Site(kraken, cache_bytes=2 * CACHE_BYTES) as site:
        site.start().upstream.second_halves.clear()
        receiver, paused = site.nodes[:2]
        blobs = [Blob("being pushed", "ordinary") for _ in range(4)] + [Blob("being pushed", "tiny") for _ in range(12)]  # the paused node owns some
        pushes = [site.pool.submit(site.push_slowly, receiver, blob, blob.content) for blob in blobs]
        wait_for(lambda: all(site.describe(blob) for blob in blobs), 30, "the pushes begin")

        def read_twice(blob):
            assert read(site.agents[0], blob, "whole") == "right"
            wait_for(lambda: any(site.agents[0].find(f"cache/*/*/{blob.digest[7:]}")), 30, "the agent has cached it")
            return read(site.agents[0], blob, "ranged")

        reads = site.pool.map(read_twice, blobs)
        assert all(blob.begun.wait(30 * SLACK) for blob in blobs[:4])
        paused.pause()
        site.upstream.second_halves.set()
        assert set(reads) == {"right"}
        paused.resume()
        assert {push.result() for push in pushes} == {201}


def test_a_full_disk_breaks_no_response(kraken):
    with Site(kraken) as site:
        for agent in site.agents:
            site.cleanup.enter_context(small_disk(agent.folder, "4m"))
        site.prepare()
        for agent in site.agents:
            with contextlib.suppress(OSError):
                Path(agent.folder, "other").write_bytes(bytes(4 * MB))
            assert shutil.disk_usage(agent.folder).free == 0
        assert site.finish(site.begin_reads()) == {}


def test_corrupt_bytes_complete_no_response_and_are_not_kept(kraken):
    with Site(kraken) as site:
        site.prepare(is_corrupt=True)
        lost = [*site.of("evicted")[1:], *site.of("upstream"), *site.of("being pushed")]  # the others have a good copy
        failures = site.finish(site.begin_reads())
        assert {blob for blob, _ in failures} == set(lost), failures
        for blob in lost:
            assert failures[blob, "whole"].startswith("failed") and failures[blob, "resumed"].startswith("failed"), blob
        for agent in site.agents:
            wrong = {blob.wrong[:100] for blob in lost}

            def is_clean(agent=agent, wrong=wrong):
                with contextlib.suppress(FileNotFoundError):
                    return not any(path.read_bytes()[:100] in wrong for path in agent.find("**/data"))

            wait_for(is_clean, 30, "the agent has removed the wrong pieces")


def assert_reads_fail(site: Site, blob: Blob):
    """The agents read together, so each has peers, which lack the same piece."""
    results = list(site.pool.map(lambda agent: read(agent, blob, "whole"), site.agents))
    assert all(result.startswith("failed") for result in results), results


def test_reads_fail_once_the_bucket_has_lost_a_blob_and_until_it_is_back(kraken):
    with Site(kraken) as site:
        blob = Blob("evicted", "ordinary")
        site.start().nodes[0].push_image(blob.repository, "old", [blob.content])
        wait_for(lambda: not any(node.has_file(blob.digest) for node in site.nodes), 60, "the blob is evicted")
        stored = next(Path(site.backend.root).rglob(f"{blob.digest[7:]}/data"))
        stored.write_bytes(blob.wrong)
        assert read(site.agents[0], blob, "whole").startswith("failed")
        wait_for(lambda: any("blobs.lost_by_backend" in node.log_text() for node in site.nodes), 30, "the loss is recorded")
        assert_reads_fail(site, blob)
        stored.write_bytes(blob.content)
        wait_for(lambda: read(site.agents[1], blob, "whole") == "right", 60, "the restored object is served")


def test_reads_fail_when_every_replica_is_corrupt_unless_an_agent_has_the_blob(kraken):
    with Site(kraken) as site:
        site.start()
        lost, cached = blobs = [Blob("pushed", "ordinary") for _ in range(2)]
        for blob in blobs:
            site.nodes[0].push_blob(blob.repository, blob.content)
        assert read(site.agents[0], cached, "whole") == "right"
        for blob in blobs:
            for node in site.nodes:
                if node.has_file(blob.digest):
                    Path(node.blob_file(blob.digest)).write_bytes(blob.wrong)
        assert_reads_fail(site, lost)
        assert read(site.agents[1], cached, "whole") == "right"
