"""A cold layer from an upstream that limits each connection, in the production profile."""

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.support.harness import Production, digest_of, random_bytes, wait_for

MB = 1 << 20


@pytest.mark.sanitized
def test_ranges_outlast_an_outage_and_are_shared(kraken):
    layer = random_bytes(40 * MB, 1)
    digest = digest_of(layer)
    with Production(kraken, agents=2) as site, ThreadPoolExecutor() as pool:
        upstream, (whole, in_parts) = site.start().upstream, site.agents
        upstream.image("v1", [layer])
        upstream.rate = MB // 2
        path = f"/v2/upstream/app/blobs/{digest}"
        pulls = [
            pool.submit(whole.pull_blob, "upstream/app", digest),
            pool.submit(b"".join, (in_parts.registry("GET", path, headers={"Range": f"bytes={at}-{at + MB - 1}"}).body for at in range(0, len(layer), MB))),
        ]
        # A busy machine responds late, which makes the ranges longer and fewer.
        wait_for(lambda: upstream.blob_reads > 4 and upstream.bytes_sent > 6 * MB, 60, "the node reads ranges")
        upstream.refusals[digest], asked = 503, len(upstream.requests)
        wait_for(lambda: len(upstream.requests) > asked + 3, 60, "ranges fail")
        upstream.rate = None
        upstream.refusals.clear()
        assert [digest_of(pull.result()) for pull in pulls] == [digest, digest]
        assert in_parts.metric("kraken_p2p_range_bytes_total") == 0

        wait_for(lambda: sum(node.has_file(digest) for node in site.nodes) >= 2, 60, "the owners have it")
        for node in site.nodes:
            for file in Path(node.folder).rglob(digest[7:]):
                assert digest_of(file.read_bytes()) == digest
