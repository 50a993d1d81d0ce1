"""What the cluster consumes, and whether that levels off."""

import contextlib
import os
import statistics
import time

GROWTH_MAX = 1.15  # from the fourth sixth of the run to the last; steady growth from zero gives 1.57
# Rows that outlast any run (docs/formats/metadata.md, "Limitations"), and so cannot level off.
ROWS_PER_DELETED_BUILD = 10  # metainfo of six blobs; the manifest's tombstone; the tag's history, version and expiry task
ROWS_PER_CACHED_IMAGE = 33  # 3 tag, 1 manifest, 18 blob, 5 metainfo and 6 ref rows
# Each reference also has a task until it is verified, which takes as long as a default run.
TASKS_PER_CACHED_IMAGE = 6
VERIFY_AFTER_SECONDS = 3600


def megabytes(directory):
    blocks = 0
    for parent, directories, files in os.walk(directory):
        for name in directories + files:
            with contextlib.suppress(FileNotFoundError):
                blocks += os.lstat(os.path.join(parent, name)).st_blocks
    return blocks * 512 / 1e6


def lasting_rows(load):
    unverified = sum(time.monotonic() - at < VERIFY_AFTER_SECONDS for at in load.cached_at)
    return ROWS_PER_DELETED_BUILD * load.counts["builds"] + ROWS_PER_CACHED_IMAGE * len(load.cached_at) + TASKS_PER_CACHED_IMAGE * unverified


def sample(site, load):
    """The largest value among the nodes, and among the agents that are never replaced."""
    usage = {}
    for role, processes in (("node", site.nodes), ("agent", site.agents[:2])):
        usage[f"{role} memory, MB"] = max(process.resident_bytes() for process in processes) / 1e6
        usage[f"{role} file descriptors"] = max(len(process.open_files()) for process in processes)
        usage[f"{role} disk, MB"] = max(megabytes(process.folder) for process in processes)
    usage["backups, MB"] = megabytes(f"{site.folder}/backups")
    rows = site.rows()
    usage["short-lived rows"] = sum(rows.values()) - rows["raft"] - lasting_rows(load)  # the log is compacted by size
    return usage | {f"  {family} rows": count for family, count in ({"all": sum(rows.values())} | rows).items()}


def by_thirds(samples):
    """For each figure, its mean over the second half of each third. `samples` maps the elapsed share of the run to a sample."""
    thirds = [[one for share, one in samples.items() if (third + 0.5) / 3 <= share <= (third + 1) / 3] for third in range(3)]
    return {name: [statistics.fmean([one.get(name, 0) for one in third] or [0]) for third in thirds] for name in samples[max(samples)]}


def growing(figures):
    """Indented figures are only reported."""
    return [name for name, (_, middle, last) in figures.items() if not name.startswith(" ") and last > GROWTH_MAX * middle]
