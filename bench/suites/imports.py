"""`kraken import` against `skopeo sync`, from docker-registry behind a slow link."""

import contextlib
import os
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from bench.context import Context
from bench.figure import Figure
from bench.peers.registry import PORT, docker_registry
from bench.sampling import timed
from tests.support.harness import OCI_MANIFEST, Cluster, LockedSubnet, digest_of, image_manifest, request, require_program
from tests.support.harness.link import Link

TAGS = 500
REPOSITORIES = 5
ROUND_TRIP_SECONDS = 0.02
BASE_LAYERS, BASE_BYTES, OWN_BYTES = 3, 20_000_000, 100_000


def upload(host: str, repository: str, content: bytes) -> tuple[str, int]:
    location = request("POST", host, PORT, f"/v2/{repository}/blobs/uploads/", body=b"").headers["Location"]
    done = request("PUT", host, PORT, f"{location[location.index('/v2/') :]}&digest={digest_of(content)}", body=content)
    assert done.status == 201, done
    return digest_of(content), len(content)


def fill(host: str, bases: list[bytes], repository: str) -> None:
    shared = [upload(host, repository, base) for base in bases]
    for number in range(TAGS // REPOSITORIES):
        config = upload(host, repository, f'{{"os":"linux","architecture":"amd64","author":"{repository} {number}"}}'.encode())
        manifest = image_manifest(config, [*shared, upload(host, repository, os.urandom(OWN_BYTES))])
        done = request("PUT", host, PORT, f"/v2/{repository}/manifests/v{number}", body=manifest, headers={"Content-Type": OCI_MANIFEST})
        assert done.status == 201, done


def by_import(cluster: Cluster, source: str) -> None:
    result = cluster.run("import", f"{source}/team/**")
    assert result.returncode == 0 and f"{TAGS} tags" in result.stdout, result.stdout


def by_skopeo(cluster: Cluster, source: str) -> None:
    options = ["--preserve-digests", "--src=docker", "--dest=docker", "--src-tls-verify=false", "--dest-tls-verify=false"]
    for number in range(REPOSITORIES):
        places = [f"{source}/team/app{number}", f"{cluster.nodes[0].host}:15000/team"]
        subprocess.run([require_program("skopeo"), "--insecure-policy", "sync", *options, *places], check=True, capture_output=True)


def against_skopeo(context: Context) -> Iterator[Figure]:
    """Each copy goes into a new cluster. The bytes that the registry sends include manifests and headers."""
    ours: list[float] = []
    theirs: list[float] = []
    sent: list[float] = []
    with contextlib.closing(LockedSubnet()) as subnet, docker_registry(host := f"{subnet.prefix}.1"), ThreadPoolExecutor() as pool:
        bases = [os.urandom(BASE_BYTES) for _ in range(BASE_LAYERS)]
        list(pool.map(partial(fill, host, bases), [f"team/app{number}" for number in range(REPOSITORIES)]))
        for copy, seconds in [(by_import, ours), (by_skopeo, theirs)] * context.runs:
            with (
                contextlib.closing(Link(host, (host, PORT), latency=ROUND_TRIP_SECONDS)) as link,
                Cluster(context.kraken, node_yaml=f"registry: {{mirrors: ['http://{link.address}']}}\n") as cluster,
            ):
                seconds.append(timed(partial(copy, cluster.start(), link.address)))
                if copy is by_import:
                    sent.append(link.bytes / (BASE_LAYERS * BASE_BYTES + TAGS * OWN_BYTES))
    yield Figure("import/seconds", "s", ours, theirs, peer="skopeo sync", target=0.5, at_most=True, note=f"{TAGS} tags")
    yield Figure("import/sent", "x", sent, target=1.1, at_most=True)
