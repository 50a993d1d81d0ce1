"""Upgrade a production cluster from the latest release, and keep it under pushes, pulls, retention, backups and agent churn."""

import argparse
import itertools
import os
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from tests.process.soak import usage
from tests.process.soak.load import Load
from tests.process.soak.site import Site
from tests.support.harness.cluster import DEFAULT_SHARDS
from tests.support.harness.released import released_binary

ROUNDS = 180  # of the operator, in a run of any length
UPGRADE_ROUND = 9


def soak(site, seconds):
    """Raises if a pull fails twice, a command fails or an image is lost. Returns the usage by thirds."""
    load, upgrade, samples = Load(site), site.upgrade(), {}
    chores, rounds = itertools.cycle((site.apply_retention, site.replace_host, site.back_up)), itertools.count()
    began, failed = time.monotonic(), threading.Event()

    def operate():
        number = next(rounds)
        if number >= UPGRADE_ROUND:
            next(upgrade, None)
        next(chores)()
        latest = samples[(time.monotonic() - began) / seconds] = usage.sample(site)
        if number % 15 == 0:
            print(f"{time.strftime('%T')} {dict(load.counts)}", {name.strip(): round(value) for name, value in latest.items() if value}, flush=True)

    def repeat(action, interval):
        try:
            while (start := time.monotonic()) < began + seconds and not failed.is_set():
                action()
                failed.wait(start + interval - time.monotonic())
        except BaseException:
            failed.set()
            raise

    intervals = {load.build: 5, load.release: 10, load.pull_cold: 15, operate: seconds / ROUNDS}
    with ThreadPoolExecutor(len(intervals)) as pool:
        list(pool.map(repeat, intervals, intervals.values()))
    print(dict(load.counts))
    assert site.kraken == site.upgraded, "the run was too short for the upgrade"
    assert 0 < site.rows()["pull"] <= 2 * load.counts["pulls"], "a pull adds at most two rows to its record"
    load.check()
    site.check()
    return usage.by_thirds(samples)


def main():
    parser = argparse.ArgumentParser(prog="scripts/soak --cluster", description=__doc__)
    parser.add_argument("--kraken", required=True, type=os.path.abspath)
    parser.add_argument("--minutes", type=float, default=60)
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory, Site(released_binary(directory), arguments.kraken, DEFAULT_SHARDS) as site:
        figures = soak(site.start(), arguments.minutes * 60)
    for name, values in ({"minute": [arguments.minutes * third / 3 for third in (1, 2, 3)]} | figures).items():
        if any(values):
            print(f"{name:36}" + "".join(f"{value:9.0f}" for value in values))
    if names := usage.growing(figures):
        sys.exit(f"error: still growing: {'; '.join(names)}")


if __name__ == "__main__":
    main()
