"""Record the profile for profile-guided optimization. scripts/pgo builds the programs and then calls this."""

import argparse
import contextlib
import itertools
import os
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from bench.clients import TRACKER_PORT, Clients, announce_body, escape
from bench.clusters import REPOSITORIES, SHARDS, SPREAD_TAG, add_manifest, evict
from tests.support.harness import Agent, Cluster, Node, Production, digest_of, random_bytes

IMAGE_REPOSITORY = "bench/image"
LAYER_SIZES = (100, 2000, 32_000, 600_000, 1_400_000, 6_000_000)  # on both sides of agent.direct_max
LARGE_BLOB_BYTES = 64 << 20


def train_tags(clients: Clients, cluster: Cluster, seconds: float) -> None:
    digests = [add_manifest(cluster, REPOSITORIES, content) for content in (b"one", b"two")]
    put = partial(clients.put_tags, cluster.nodes, SPREAD_TAG, keys=1024, groups=SHARDS, clients=500, values=digests, seconds=seconds)
    put(digests[0], requests=1024)  # the reads need every key, however slow the host
    loads = {
        "moving tags": partial(put, "{v}"),
        "unchanged tags": partial(put, digests[0]),
        "one repository": partial(put, digests[0], groups=1),
        "one client": partial(put, digests[0], clients=1),
        "tag reads": partial(clients.get_tags, cluster.nodes, SPREAD_TAG, keys=1024, groups=SHARDS, seconds=seconds),
    }
    for name, load in loads.items():
        print(f"{name}: {load()['answers']} requests", flush=True)


def train_lookups(clients: Clients, cluster: Cluster, seconds: float) -> None:
    """The small requests of a pull, which a real fleet sends far more often than three agents do."""
    _, (layer,) = cluster.nodes[0].push_image(IMAGE_REPOSITORY, "latest", [random_bytes(2_000_000, 0)])
    manifest = f"/v2/{IMAGE_REPOSITORY}/manifests/latest"
    loads = {
        "manifests from nodes": partial(clients.rate, cluster.nodes, Node.registry_port, manifest),
        "manifests from agents": partial(clients.rate, cluster.agents, Agent.registry_port, manifest),
        "metainfo": partial(clients.rate, cluster.nodes, TRACKER_PORT, f"/namespace/{escape(IMAGE_REPOSITORY)}/blobs/{layer}/metainfo"),
        "announces": partial(clients.rate, cluster.nodes, TRACKER_PORT, f"/announce/{1:040}", method="POST", body=announce_body(layer), keys=200),
    }
    for name, load in loads.items():
        print(f"{name}: {load(seconds=seconds / 2)['answers']} requests", flush=True)


def pull_everywhere(cluster: Cluster, repository: str, tag: str, layers: Sequence[bytes]) -> None:
    def pull(server: Node | Agent) -> None:
        config = server.pull_manifest(repository, tag).json()["config"]["digest"]
        for digest in (config, *map(digest_of, layers)):
            server.pull_blob(repository, digest)

    servers: list[Node | Agent] = [*cluster.agents, *cluster.nodes]
    with ThreadPoolExecutor(len(servers)) as pool:
        list(pool.map(pull, servers))


def transfer_image(cluster: Cluster, number: int) -> None:
    layers = [os.urandom(size) for size in LAYER_SIZES]
    cluster.nodes[number % 3].push_image(IMAGE_REPOSITORY, f"v{number}", layers)
    pull_everywhere(cluster, IMAGE_REPOSITORY, f"v{number}", layers)


def mirror_image(cluster: Production, number: int) -> None:
    layers = [os.urandom(size) for size in LAYER_SIZES]
    cluster.upstream.image(f"v{number}", layers)
    pull_everywhere(cluster, "upstream/image", f"v{number}", layers)


def transfer_large_blob(clients: Clients, cluster: Cluster, number: int) -> None:
    digest = clients.push(cluster.nodes[number % 3], LARGE_BLOB_BYTES, seed=number)["digest"]
    clients.pull(cluster.agents, digest)  # through the swarm
    clients.pull(cluster.agents, digest)  # from the cache
    clients.pull(cluster.nodes, digest)
    evict(cluster.agents, digest)


def repeat(name: str, transfer: Callable[[int], None], seconds: float) -> None:
    deadline = time.monotonic() + seconds
    for number in itertools.count(1):
        transfer(number)
        if number >= 3 and time.monotonic() > deadline:  # at least one push to each node
            break
    print(f"{name}: {number} transferred", flush=True)


@contextlib.contextmanager
def recording[C: Cluster](cluster: C, counters: Path) -> Iterator[C]:
    with cluster:
        processes = [*cluster.agents, *cluster.nodes]
        for process in processes:
            process.environment["LLVM_PROFILE_FILE"] = str(counters / "%p.profraw")
        yield cluster.start()
        for process in processes:
            status = process.stop()  # a process writes its counters when it exits
            assert status == 0, f"{process.name} exited with status {status}"


def train(kraken: str, clients: Clients, seconds: float, counters: Path) -> None:
    with recording(Cluster(kraken, nodes=3, agents=3, max_replica=2), counters) as cluster:
        train_tags(clients, cluster, seconds)
        train_lookups(clients, cluster, seconds)
        repeat("images", partial(transfer_image, cluster), 2 * seconds)
        repeat("large blobs", partial(transfer_large_blob, clients, cluster), 2 * seconds)
    # The compiler optimizes for size what never ran, so TLS, permissions and upstreams need their turn.
    with recording(Production(kraken, agents=3), counters) as secured:
        repeat("images with TLS", partial(transfer_image, secured), 3 * seconds)
        repeat("cold images", partial(mirror_image, secured), 3 * seconds)


def main() -> None:
    parser = argparse.ArgumentParser(prog="python3 -m bench.profile", description=__doc__)
    parser.add_argument("--kraken", required=True, help="the instrumented binary")
    parser.add_argument("--build", required=True, type=Path, help="a build with http_rate, blob_push and blob_pull")
    parser.add_argument("--to", required=True, type=Path, help="the profile to write")
    parser.add_argument("--seconds", type=float, default=4, help="the length of one tag load; all loads together take seventeen times as long")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="kraken-pgo-") as directory:
        os.environ["LLVM_PROFILE_FILE"] = os.devnull  # for the load generators, in case they are instrumented too
        kraken, clients = os.path.abspath(arguments.kraken), Clients(arguments.build.absolute())
        with contextlib.chdir(directory):  # A command that runs without the variable writes default_*.profraw there.
            train(kraken, clients, arguments.seconds, Path(directory))
        counters = list(Path(directory).glob("[0-9]*.profraw"))
        if not counters or not all(file.stat().st_size for file in counters):
            raise SystemExit(f"error: {arguments.kraken} wrote no profile, or an empty one; build it with the pgo preset")
        subprocess.run(["llvm-profdata-19", "merge", "--sparse", "-o", arguments.to, *counters], check=True)
    print(f"{arguments.to}: {arguments.to.stat().st_size / 1e6:.1f} MB. Next: run scripts/bench released, and commit the file.")


if __name__ == "__main__":
    main()
