"""A short regression check against the released binary."""

from collections.abc import Iterator
from functools import partial

from bench.clients import Result
from bench.context import Context
from bench.figure import Figure, versus_release
from bench.host.memory import touched_memory
from bench.sampling import column, interleave
from bench.suites.core import TAG, cold_pulls, load_both, pair, tag_both
from tests.support.harness import Cluster

BLOB_BYTES = 256 << 20
KEYS = 100


def tags(context: Context) -> Iterator[Figure]:
    puts = partial(load_both, context, context.clients.put_tags, TAG, tag_both(context, KEYS), keys=KEYS)
    yield versus_release("released_tag_puts_64_clients", "1/s", puts())
    yield versus_release("released_tag_gets_64_clients", "1/s", load_both(context, context.clients.get_tags, TAG, keys=KEYS))
    yield versus_release("released_tag_put_one_client_p50", "ms", puts(clients=1, field="p50_ms"), at_most=True)


def blobs(context: Context) -> Iterator[Figure]:
    clusters = context.shared(pair)

    def push(cluster: Cluster) -> Result:
        with touched_memory(3 * BLOB_BYTES):
            return context.clients.push(cluster.nodes[0], BLOB_BYTES, seed=context.next_seed(cluster))

    pushes = interleave(push, clusters, context.runs)
    yield versus_release("released_push_256mb", "MB/s", column(pushes, "mb_per_second"))
    yield versus_release("released_pull_cold_three_agents", "MB/s", column(cold_pulls(context, 3, BLOB_BYTES), "mb_per_second"))

    def pull(cluster: Cluster) -> Result:
        return context.clients.pull(cluster.agents[:1], pushes[0][-1]["digest"])

    for cluster in clusters:
        pull(cluster)  # fills the cache
    yield versus_release("released_pull_cached", "MB/s", column(interleave(pull, clusters, 5 * context.runs), "mb_per_second"))
