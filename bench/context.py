"""What a benchmark is given: the options, the binaries, and the servers that its suite shares."""

import contextlib
import itertools
import tempfile
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from bench.clients import Clients
from bench.figure import Figure
from tests.support.harness import Cluster
from tests.support.harness.released import released_binary


@dataclass(frozen=True)
class Options:
    build: Path
    kraken: Path | None
    runs: int
    fleet_runs: int | None
    seconds: float
    tags: int
    old_tags: int
    agents: int
    faults: int
    metadata_mb: int
    mbit: float | None
    no_peers: bool


class Context(contextlib.ExitStack):
    """Lives for one suite."""

    def __init__(self, options: Options) -> None:
        super().__init__()
        self.options = options
        self.runs, self.seconds = options.runs, options.seconds
        self.fleet_runs = options.fleet_runs or options.runs
        self.kraken = str(options.kraken or options.build / "tools/kraken")
        self.clients = Clients(options.build)
        self._shared: dict[object, Any] = {}
        self._seeds: dict[object, Iterator[int]] = defaultdict(lambda: itertools.count(1000))

    def shared[Resource](self, fixture: Callable[[Context], AbstractContextManager[Resource]]) -> Resource:
        """Set up `fixture` on first use, and keep it until the suite ends."""
        if fixture not in self._shared:
            self._shared[fixture] = self.enter_context(fixture(self))
        resource: Resource = self._shared[fixture]
        return resource

    def next_seed(self, side: object) -> int:
        """Every side gets the same sequence, and therefore the same blobs with the same owners."""
        return next(self._seeds[side])

    def binaries(self) -> list[str]:
        """This build, then the release."""
        return [self.kraken, self.shared(release)]

    @contextlib.contextmanager
    def cluster_pair(self, **settings: Any) -> Iterator[list[Cluster]]:
        """A running cluster of each of `binaries()`."""
        with contextlib.ExitStack() as stack:
            yield [stack.enter_context(Cluster(binary, **settings)).start() for binary in self.binaries()]


Benchmark = Callable[[Context], Iterator[Figure]]


@contextlib.contextmanager
def release(_: Context) -> Iterator[str]:
    with tempfile.TemporaryDirectory(prefix="kraken-released-") as directory:
        yield released_binary(directory)
